//! An upload by PUT. Whatever can be refused is refused before the body is read; then the body streams to the disks, and one command
//! makes the file appear.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::error::PayloadError;
use actix_web::http::header;
use bytes::Bytes;
use flotilla_files::StoredBlob;
use flotilla_model::{AccountName, FilePath, Outcome, PutCondition, State};
use futures::Stream;
use serde::Serialize;

use crate::access::authenticate;
use crate::context::{Context, now_ms};
use crate::files::target::check_target;
use crate::request::body::Body;
use crate::request::conditions::Conditions;
use crate::request::head::{Head, text};
use crate::request::path::{Target, encode};
use crate::request::time::read_seconds;
use crate::request::{digest, etag};
use crate::webdav::check_locks;
use flotilla_partners::Problem;
use flotilla_partners::Touched;
use flotilla_partners::admission::{Copies, SizeLimit, check_folder_above, check_size, check_slot, slot};
use flotilla_partners::codes;
use flotilla_partners::commit::Committed;
use flotilla_partners::pressure;
use flotilla_partners::storage::{IncomingFile, NewFile, Owner, store};
use flotilla_partners::{Direction, paced};

/// An upload that may begin.
struct Plan {
    account: AccountName,
    owner: Owner,
    path: FilePath,
    condition: PutCondition,
    replaces: bool,
    file: NewFile,
    state: Arc<State>,
    client_modified_ms: Option<u64>,
}

/// How clients of Nextcloud and many others say when a file was last changed, in seconds.
const MODIFIED: &str = "x-oc-mtime";

#[derive(Serialize)]
struct Stored<'a> {
    path: &'a str,
    length: u64,
    sha256: String,
    transfer: u64,
    replicas: Vec<u64>,
}

/// Refuses what can be refused by the head alone: this is what `Expect: 100-continue` waits for.
pub(crate) async fn check(context: &Context, head: Head<'_>) -> Result<(), Problem> {
    let plan = plan(context, head).await?;
    check_slot(context, &plan.state, &plan.account)
}

pub(crate) async fn put<S>(context: &Context, head: Head<'_>, payload: S) -> Result<HttpResponse, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let started_ms = now_ms();
    let plan = plan(context, head).await?;
    pressure::slow_upload(context, &plan.account).await;
    let _slot = slot(context, &plan.state, &plan.account)?;
    let target = (&plan.account, &plan.path);
    let mut incoming = IncomingFile::new(context, &head.sender(), target, plan.condition, started_ms, None);
    let config = &context.config;
    let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let body = paced(&context.partners, &plan.account, Direction::Upload, body);
    let result = store(context, &plan.file, &mut incoming, body, |command| {
        plan.owner.only_as_of(&command, plan.client_modified_ms)
    })
    .await;
    let result = result.map(|(stored, committed)| created(&plan, &stored, &committed));
    incoming.span.end_with(&result);
    result
}

async fn plan(context: &Context, head: Head<'_>) -> Result<Plan, Problem> {
    let (account, mut state) = authenticate(context, head).await?;
    let owner = Owner::of(&state, &account);
    let path = match Target::parse(head.uri.path())?.spelled(&state, &account) {
        Target::File(path) => path,
        Target::Folder(_) => {
            return Err(Problem::new(&codes::BAD_PATH, "a file's path does not end with '/'").field("path"));
        }
    };
    refuse_partial_and_encoded(head)?;
    let length = head.content_length()?;
    if length.is_none() && !head.headers.contains_key(header::TRANSFER_ENCODING) {
        return Err(Problem::new(&codes::LENGTH_MISSING, "a file without bytes is sent with Content-Length: 0"));
    }
    let sha256 = digest::announced(head.headers)?;
    let conditions = Conditions::parse(head.headers)?;

    check_size(context, &state, length)?;
    let target = (&account, &path);
    let (old, condition) = check_target(context, &mut state, target, length.unwrap_or(0), &conditions).await?;
    check_folder_above(context, &state, &account, &path)?;
    let touched = if old.is_some() { Touched::itself(path.as_str()) } else { Touched::new_name(path.as_str()) };
    check_locks(&state, &account, head, &[touched])?;
    pressure::check_upload(&state, &account)?;
    let size_limit = SizeLimit::check(context, &state, target, length, old.as_ref().map_or(0, |old| old.length))?;
    let copies = Copies::plan(&state, context.node)?;
    let file = NewFile { length, sha256, size_limit, copies };
    let client_modified_ms = client_modified_ms(head)?;
    Ok(Plan { account, owner, path, condition, replaces: old.is_some(), file, state, client_modified_ms })
}

fn client_modified_ms(head: Head<'_>) -> Result<Option<u64>, Problem> {
    let Some(value) = text(head.headers, MODIFIED)? else { return Ok(None) };
    read_seconds(&value).map(Some).map_err(|error| Problem::header(MODIFIED, error.to_string()))
}

/// Makes an empty file under a name that nobody has, as a lock does.
pub(crate) async fn put_empty(
    context: &Context,
    head: Head<'_>,
    account: &AccountName,
    path: &FilePath,
) -> Result<(), Problem> {
    let state = context.state();
    check_folder_above(context, &state, account, path)?;
    let owner = Owner::of(&state, account);
    let size_limit = SizeLimit::check(context, &state, (account, path), Some(0), 0)?;
    let file = NewFile { length: Some(0), sha256: None, size_limit, copies: Copies::plan(&state, context.node)? };
    let (sender, condition) = (head.sender(), PutCondition::MustNotExist);
    let mut incoming = IncomingFile::new(context, &sender, (account, path), condition, now_ms(), None);
    let nothing = futures::stream::empty::<Result<Bytes, PayloadError>>();
    let result = store(context, &file, &mut incoming, nothing, |command| owner.only(&command)).await.map(drop);
    incoming.span.end_with(&result);
    result
}

fn refuse_partial_and_encoded(head: Head<'_>) -> Result<(), Problem> {
    if head.headers.contains_key(header::CONTENT_RANGE) {
        return Err(Problem::new(&codes::PARTIAL_PUT, "Content-Range is not allowed with PUT").field("content-range"));
    }
    match text(head.headers, header::CONTENT_ENCODING.as_str())? {
        Some(encoding) if !encoding.eq_ignore_ascii_case("identity") => {
            let detail = format!("the encoding {encoding:.80} is not undone, and files are stored as they come");
            Err(Problem::new(&codes::ENCODING_UNSUPPORTED, detail).field("content-encoding"))
        }
        _ => Ok(()),
    }
}

fn created(plan: &Plan, stored: &StoredBlob, committed: &Committed) -> HttpResponse {
    let (transfer, replaced) = match &committed.outcome {
        // The log knows whether there was a file, the state of this node may be old. Only a repeated command cannot tell.
        Outcome::FileStored { transfer, replaced, .. } => {
            (transfer.0, *replaced || (committed.after_unknown && plan.replaces))
        }
        _ => (0, plan.replaces),
    };
    let mut response = if replaced { HttpResponse::NoContent() } else { HttpResponse::Created() };
    // No `Content-Digest`: it would be that of this answer.
    response
        .insert_header((header::ETAG, etag::of(&stored.sha256)))
        .insert_header((digest::REPR_DIGEST, digest::format(&stored.sha256)))
        .insert_header(("flotilla-transfer", transfer.to_string()));
    if plan.client_modified_ms.is_some() && plan.state.has_folders() {
        response.insert_header((MODIFIED, "accepted"));
    }
    if replaced {
        return response.finish();
    }
    response.insert_header((header::LOCATION, format!("/files/{}", encode(plan.path.as_str()))));
    response.json(Stored {
        path: plan.path.as_str(),
        length: stored.length,
        sha256: stored.sha256.to_string(),
        transfer,
        replicas: stored.nodes.iter().map(|node| node.0).collect(),
    })
}
