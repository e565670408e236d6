//! Uploads by PUT. All possible checks run before the body is read. The body then streams to disk, and a single command makes the file
//! visible.

use actix_web::HttpResponse;
use actix_web::error::PayloadError;
use actix_web::http::header;
use bytes::Bytes;
use flotilla_files::StoredBlob;
use flotilla_model::{FilePath, Outcome, PutCondition};
use futures::Stream;
use serde::Serialize;

use crate::access::authenticate;
use crate::context::{Context, now_ms};
use crate::files::target::{permit_upload, record_failure, replaced, slot_for};
use crate::request::body::Body;
use crate::request::conditions::Conditions;
use crate::request::head::{RequestHead, text};
use crate::request::path::{PathTarget, encode};
use crate::request::time::read_seconds;
use crate::request::{digest, etag};
use flotilla_file_space::Problem;
use flotilla_file_space::admission::{ReplicaPlan, SizeLimit, check_folder_above, check_size, check_slot};
use flotilla_file_space::codes;
use flotilla_file_space::commit::Committed;
use flotilla_file_space::pressure;
use flotilla_file_space::storage::{IncomingFile, NewFile, appear, receive, store};
use flotilla_file_space::{BoxError, Caller, Direction, Operation, Permit};

/// An upload that may begin.
struct AdmittedUpload {
    permit: Permit,
    condition: PutCondition,
    file: NewFile,
    client_modified_ms: Option<u64>,
}

/// The header in which Nextcloud clients and many others send a file's modification time, in seconds.
const MODIFIED: &str = "x-oc-mtime";

#[derive(Serialize)]
struct UploadReceipt<'a> {
    path: &'a str,
    length: u64,
    sha256: String,
    transfer: u64,
    replicas: Vec<u64>,
}

/// Runs the checks that need only the headers. `Expect: 100-continue` waits for these.
pub(crate) async fn check(context: &Context, head: RequestHead<'_>) -> Result<(), Problem> {
    let permit = plan(context, head).await?.permit;
    check_slot(context, permit.state(), permit.account())
        .inspect_err(|problem| record_failure(permit.caller(), permit.path(), problem))
}

pub(crate) async fn put<S>(context: &Context, head: RequestHead<'_>, payload: S) -> Result<HttpResponse, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let started_ms = now_ms();
    let mut plan = plan(context, head).await?;
    pressure::slow_upload(context, plan.permit.account()).await;
    let _slot = slot_for(&plan.permit)?;
    let replaces = replaced(&plan.permit).is_some();
    plan.permit.release_state();
    let mut incoming = IncomingFile::new(&plan.permit, &head.sender(), plan.condition, started_ms, None)?;
    incoming.client_modified_ms = plan.client_modified_ms;
    let config = &context.config;
    let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let body = plan.permit.metered(Direction::Upload, body);
    let result = store_body(&plan.permit, &plan.file, &mut incoming, body).await;
    let result = result.map(|(stored, committed)| created(&plan, replaces, &stored, &committed));
    incoming.span.end_with(&result);
    result
}

/// Stores the file that a client is sending, and records a failure in the activity log.
pub(crate) async fn store_body<S, E>(
    permit: &Permit,
    file: &NewFile,
    incoming: &mut IncomingFile,
    body: S,
) -> Result<(StoredBlob, Committed), Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<BoxError>,
{
    let record = |problem: &Problem| record_failure(permit.caller(), permit.path(), problem);
    let mut receiving = ReceivingGuard(Some(permit));
    let received = receive(file, incoming, body).await;
    // From here on the file may appear even if the client has left.
    receiving.0.take();
    let mut stored = received.inspect_err(record)?;
    let committed = appear(incoming, &mut stored).await.inspect_err(record)?;
    Ok((stored, committed))
}

/// Records an upload whose handler is dropped. The server does that when the connection is reset, without an error in the body.
struct ReceivingGuard<'a>(Option<&'a Permit>);

impl Drop for ReceivingGuard<'_> {
    fn drop(&mut self) {
        if let Some(permit) = self.0 {
            let problem = Problem::new(&codes::BODY_CUT_OFF, "the connection was lost during the upload");
            record_failure(permit.caller(), permit.path(), &problem);
        }
    }
}

async fn plan(context: &Context, head: RequestHead<'_>) -> Result<AdmittedUpload, Problem> {
    let caller = authenticate(context, head).await?;
    let path = match PathTarget::parse(head.uri.path())? {
        PathTarget::File(path) => path,
        PathTarget::Folder(_) => {
            return Err(Problem::new(&codes::BAD_PATH, "a file path must not end with '/'").field("path"));
        }
    };
    refuse_partial_and_encoded(head)?;
    let length = head.content_length()?;
    if length.is_none() && !head.headers.contains_key(header::TRANSFER_ENCODING) {
        return Err(Problem::new(&codes::LENGTH_MISSING, "send an empty file with Content-Length: 0"));
    }
    let sha256 = digest::announced(head.headers)?;
    let conditions = Conditions::parse(head.headers)?;

    check_size(context, &context.state(), length)
        .inspect_err(|problem| record_failure(&caller, path.as_str(), problem))?;
    let write = Operation::Write { path, length: length.unwrap_or(0) };
    let (permit, condition) = permit_upload(&caller, head, write, &conditions).await?;
    check_folder_above(context, permit.state(), &caller.account, permit.target()?)?;
    let file = new_file(&permit, length).inspect_err(|problem| record_failure(&caller, permit.path(), problem))?;
    let file = NewFile { sha256, ..file };
    Ok(AdmittedUpload { permit, condition, file, client_modified_ms: client_modified_ms(head)? })
}

/// Determines the size limit of the new file, and checks that enough nodes can hold it.
pub(crate) fn new_file(permit: &Permit, length: Option<u64>) -> Result<NewFile, Problem> {
    let partners = &permit.caller().partners;
    let state = permit.state();
    let account = permit.account();
    pressure::check_upload(state, account)?;
    let replaced_bytes = replaced(permit).map_or(0, |old| old.length);
    let size_limit = SizeLimit::check(partners, state, account, permit.target()?, length, replaced_bytes)?;
    ReplicaPlan::check(state, partners.node)?;
    Ok(NewFile { length, sha256: None, size_limit })
}

fn client_modified_ms(head: RequestHead<'_>) -> Result<Option<u64>, Problem> {
    let Some(value) = text(head.headers, MODIFIED)? else { return Ok(None) };
    read_seconds(&value).map(Some).map_err(|error| Problem::header(MODIFIED, error.to_string()))
}

/// Creates an empty file under an unused name, as LOCK requires.
pub(crate) async fn put_empty(caller: &Caller, head: RequestHead<'_>, path: FilePath) -> Result<(), Problem> {
    let write = Operation::Write { path, length: 0 };
    let (permit, _) = permit_upload(caller, head, write, &Conditions::default()).await?;
    check_folder_above(&caller.partners, permit.state(), &caller.account, permit.target()?)?;
    let file = new_file(&permit, Some(0))?;
    let mut incoming = IncomingFile::new(&permit, &head.sender(), PutCondition::MustNotExist, now_ms(), None)?;
    let nothing = futures::stream::empty::<Result<Bytes, PayloadError>>();
    let result = store(&file, &mut incoming, nothing).await.map(drop);
    incoming.span.end_with(&result);
    result
}

fn refuse_partial_and_encoded(head: RequestHead<'_>) -> Result<(), Problem> {
    if head.headers.contains_key(header::CONTENT_RANGE) {
        return Err(Problem::new(&codes::PARTIAL_PUT, "Content-Range is not allowed with PUT").field("content-range"));
    }
    match text(head.headers, header::CONTENT_ENCODING.as_str())? {
        Some(encoding) if !encoding.eq_ignore_ascii_case("identity") => {
            let detail = format!("the encoding {encoding:.80} is not supported; files are stored as received");
            Err(Problem::new(&codes::ENCODING_UNSUPPORTED, detail).field("content-encoding"))
        }
        _ => Ok(()),
    }
}

/// `replaces` is whether the name had a file when the upload began.
fn created(plan: &AdmittedUpload, replaces: bool, stored: &StoredBlob, committed: &Committed) -> HttpResponse {
    let (transfer, replaced) = match &committed.outcome {
        // Use the outcome to tell whether a file was replaced, since this node's state may be stale. Only the outcome of a retried command
        // lacks that information.
        Outcome::FileStored { transfer, replaced, .. } => {
            (transfer.0, *replaced || (committed.after_unknown && replaces))
        }
        _ => (0, replaces),
    };
    let mut response = if replaced { HttpResponse::NoContent() } else { HttpResponse::Created() };
    // Omit `Content-Digest`, which would describe the response body.
    response
        .insert_header((header::ETAG, etag::of(&stored.sha256)))
        .insert_header((digest::REPR_DIGEST, digest::format(&stored.sha256)))
        .insert_header(("flotilla-transfer", transfer.to_string()));
    if plan.client_modified_ms.is_some() {
        response.insert_header((MODIFIED, "accepted"));
    }
    if replaced {
        return response.finish();
    }
    response.insert_header((header::LOCATION, format!("/files/{}", encode(plan.permit.path()))));
    response.json(UploadReceipt {
        path: plan.permit.path(),
        length: stored.length,
        sha256: stored.sha256.to_string(),
        transfer,
        replicas: stored.nodes.iter().map(|node| node.0).collect(),
    })
}
