//! Receives the files that answer a request. The log checks the request's limits again, because several nodes may receive at a time.

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_file_space::admission::SizeLimit;
use flotilla_file_space::storage::{IncomingFile, NewFile};
use flotilla_file_space::{Caller, Direction, Operation, Problem, codes, pressure};
use flotilla_languages::Language;
use flotilla_model::PutCondition;
use flotilla_model::grants::GrantId;
use flotilla_model::links::LinkRefusal;
use multer::{Field, parse_boundary};

use super::{LinkTarget, show};
use crate::context::{Context, now_ms};
use crate::files::{new_file, record_failure, slot_for, store_body};
use crate::guests::Guest;
use crate::page::fields::Fields;
use crate::page::form::bad;
use crate::page::frame::see_other;
use crate::page::language;
use crate::page::send::short;
use crate::request::body::Body;
use crate::request::head::{RequestHead, text};

pub(super) async fn receive(
    context: &Context,
    head: RequestHead<'_>,
    guest: &Guest,
    caller: &Caller,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let content_type = text(head.headers, header::CONTENT_TYPE.as_str())?.unwrap_or_default();
    let config = &context.config;
    let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let mut fields = Fields::new(body, parse_boundary(content_type).map_err(bad)?);
    // The token must precede the first file, so that no file from a forged request is read.
    let token = fields.next().await?.filter(|field| field.name() == Some("csrf"));
    guest.check_token(short(token.ok_or_else(|| bad("the form does not begin with its token"))?).await?.as_bytes())?;
    let mut stored = 0_u32;
    while let Some(field) = fields.next().await? {
        let name = field.file_name().filter(|name| field.name() == Some("file") && !name.is_empty());
        let name = name.ok_or_else(|| bad("a field has no file"))?.to_owned();
        match store(context, head, guest.id, caller, &name, field).await {
            Ok(()) => stored += 1,
            Err(problem) if problem.is_of(&codes::LINK_UNAVAILABLE) => return Err(problem),
            Err(problem) => {
                let state = context.state();
                let language = language::of(&state, head);
                let refusal = (problem.code().status, in_words(language, &name, stored, &problem));
                return show(context, head, guest, state.as_ref(), Some(refusal));
            }
        }
    }
    if stored == 0 {
        return Err(bad("no file is selected"));
    }
    Ok(see_other(&guest.home()))
}

async fn store(
    context: &Context,
    head: RequestHead<'_>,
    grant: GrantId,
    caller: &Caller,
    name: &str,
    field: Field<'_>,
) -> Result<(), Problem> {
    let state = context.latest_or_refuse().await?;
    let request = state.grants.get(&grant).and_then(|grant| grant.link()?.request()).ok_or(LinkRefusal::Over)?;
    let path = LinkTarget::upload_path(&request.folder, name).ok_or(LinkRefusal::Name)?;
    let record = |problem: &Problem| record_failure(caller, path.as_str(), problem);
    let write = Operation::Write { path: path.clone(), length: 0 };
    let mut permit = caller.authorise(state.clone(), write).inspect_err(record)?;
    let mut file = new_file(&permit, None).inspect_err(record)?;
    if request.bytes_left() <= file.size_limit.bytes {
        file = NewFile { size_limit: SizeLimit { bytes: request.bytes_left(), is_quota: false }, ..file };
    }
    pressure::slow_upload(context, &caller.account).await;
    let _slot = slot_for(&permit)?;
    drop(state);
    permit.release_state();
    let mut incoming = IncomingFile::new(&permit, &head.sender(), PutCondition::Requested(grant), now_ms(), None)?;
    let result = store_body(&permit, &file, &mut incoming, permit.metered(Direction::Upload, field)).await.map(drop);
    incoming.span.end_with(&result);
    result
}

/// The usual explanations name the account's folders and quota, which are not a guest's business.
fn in_words(language: Language, name: &str, stored: u32, problem: &Problem) -> String {
    let reason = if problem.is_of(&codes::REQUEST_FULL) || problem.is_of(&codes::TOO_LARGE) {
        language.text("link.too-much")
    } else if problem.is_of(&codes::NOT_ROUTED) || problem.is_of(&codes::BAD_PATH) {
        language.text("link.wrong-name")
    } else if problem.is_of(&codes::OUTCOME_UNKNOWN) {
        language.text("link.unknown-outcome")
    } else if problem.is_of(&codes::UPLOADS_FULL) {
        language.text("link.uploads-full")
    } else {
        language.text("link.not-now")
    };
    let name: String = name.chars().take(255).collect();
    let others =
        if stored == 0 { language.text("link.no-other") } else { language.text("link.stored-before").count(stored) };
    format!("{} {others}", reason.with("name", name))
}
