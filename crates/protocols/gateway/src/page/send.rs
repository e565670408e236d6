//! Form uploads, for browsers that do not run our script. Each file is stored as if by PUT.

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_model::{PutCondition, Rejection};
use multer::{Field, parse_boundary};

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::files::{new_file, permit_upload, record_failure, replaced, slot_for, store_body};
use crate::page::change::{NAME_TAKEN, back, parse};
use crate::page::fields::{Fields, unreadable};
use crate::page::form::bad;
use crate::request::body::Body;
use crate::request::conditions::Conditions;
use crate::request::head::{RequestHead, text};
use flotilla_file_space::Problem;
use flotilla_file_space::codes;
use flotilla_file_space::pressure;
use flotilla_file_space::storage::IncomingFile;
use flotilla_file_space::{Direction, Operation};

/// The size limit for fields before the first file. The folder path is the longest of them.
const FIELD_BYTES_MAX: usize = 8 << 10;

pub(super) async fn send(
    context: &Context,
    head: RequestHead<'_>,
    mut session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let content_type = text(head.headers, header::CONTENT_TYPE.as_str())?.unwrap_or_default();
    let boundary = parse_boundary(content_type).map_err(bad)?;
    let config = &context.config;
    let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let mut fields = Fields::new(body, boundary);
    session.state.release();
    let mut folder = String::new();
    let mut into = String::new();
    let mut is_signed = false;
    let mut count = 0;
    let mut condition = PutCondition::MustNotExist;
    let mut taken = Vec::new();
    while let Some(field) = fields.next().await? {
        match field.name().unwrap_or_default() {
            "csrf" => {
                session.check_token(short(field).await?.as_bytes())?;
                is_signed = true;
            }
            "folder" => folder = short(field).await?,
            "into" => into = short(field).await?,
            "replace" => condition = PutCondition::Any,
            // The token must precede the first file, so that no file from a forged request is read.
            "file" if is_signed => {
                let name = field.file_name().unwrap_or_default().to_owned();
                if name.is_empty() {
                    continue;
                }
                let path = [folder.as_str(), into.trim().trim_matches('/'), &name];
                let path = path.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/");
                match one(context, head, &session, &path, condition, field).await {
                    Err(problem) if problem.is_of(&codes::PRECONDITION_FAILED) => taken.push(path),
                    result => result?,
                }
                count += 1;
            }
            _ => return Err(bad("a field is unknown or out of order")),
        }
    }
    let language = super::language::of(&session.state, head);
    if count == 0 {
        return Err(bad("no file is selected").explained(language.text("files.none-selected")));
    }
    if !taken.is_empty() {
        let detail = format!("files with these names already exist and were not replaced: {}", taken.join(", "));
        return Err(Problem::new(&NAME_TAKEN, detail)
            .explained(language.text("files.not-replaced").with("names", taken.join(", "))));
    }
    let shown = if into.trim().is_empty() { folder } else { format!("{folder}/{}", into.trim()) };
    Ok(back(context, &session, shown.trim_matches('/'), "sent"))
}

async fn one(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    path: &str,
    condition: PutCondition,
    field: Field<'_>,
) -> Result<(), Problem> {
    let write = Operation::Write { path: parse(path)?, length: 0 };
    let (mut permit, _) = permit_upload(&session.caller, head, write, &Conditions::default()).await?;
    if replaced(&permit).is_some() && condition == PutCondition::MustNotExist {
        return Err(Rejection::ConditionFailed.into());
    }
    let file =
        new_file(&permit, None).inspect_err(|problem| record_failure(&session.caller, permit.path(), problem))?;
    pressure::slow_upload(context, &session.account).await;
    let _slot = slot_for(&permit)?;
    permit.release_state();
    let mut incoming = IncomingFile::new(&permit, &head.sender(), condition, now_ms(), None)?;
    let result = store_body(&permit, &file, &mut incoming, permit.metered(Direction::Upload, field)).await.map(drop);
    incoming.span.end_with(&result);
    result
}

pub(crate) async fn short(mut field: Field<'_>) -> Result<String, Problem> {
    let mut bytes = Vec::new();
    while let Some(piece) = field.chunk().await.map_err(unreadable)? {
        bytes.extend_from_slice(&piece);
        if bytes.len() > FIELD_BYTES_MAX {
            return Err(bad(format!("a field is larger than {FIELD_BYTES_MAX} bytes")));
        }
    }
    String::from_utf8(bytes).map_err(bad)
}
