//! GET and HEAD: serves a file or a range from any node that holds it, or a folder listing.

use actix_web::body::SizedStream;
use actix_web::http::{Method, StatusCode, header};
use actix_web::{HttpResponse, HttpResponseBuilder};
use bytes::Bytes;
use flotilla_files::StreamError;
use flotilla_model::{Entry, FilePath, FileRecord};
use futures::{Stream, StreamExt, stream};

use crate::access::authenticate;
use crate::context::{Context, now_ms};
use crate::files::folder;
use crate::request::conditions::{Conditions, FailedPrecondition, if_range_holds};
use crate::request::head::{RequestHead, text};
use crate::request::path::{PathTarget, encode};
use crate::request::range::{RequestedRange, wanted};
use crate::request::time::http_date;
use crate::request::{digest, etag};
use flotilla_file_space::activity::TrackedDownload;
use flotilla_file_space::codes;
use flotilla_file_space::{Caller, Direction, Operation, Problem};

/// The largest piece passed to the connection. The connection copies it into its write buffer, and frees that buffer once it has grown
/// beyond 128 KiB. Seven TLS records fit in two of the kernel's segments of 64 KiB; four or eight would spill a few bytes into another.
pub(crate) const DOWNLOAD_PIECE_BYTES: usize = 7 * (16 << 10);

/// The query that makes a browser save the file instead of displaying it.
const AS_ATTACHMENT: &str = "download";

pub(crate) async fn get(context: &Context, head: RequestHead<'_>) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    match PathTarget::parse(head.uri.path())? {
        PathTarget::Folder(_) if !head.uri.path().ends_with('/') => Ok(moved_to_folder("")),
        PathTarget::Folder(name) => folder::get(context, head, &caller, name).await,
        PathTarget::File(path) => file(context, head, &caller, &path).await,
    }
}

async fn file(
    context: &Context,
    head: RequestHead<'_>,
    caller: &Caller,
    path: &FilePath,
) -> Result<HttpResponse, Problem> {
    let operation = if head.method == Method::HEAD { Operation::Describe } else { Operation::Read };
    let permit = caller.permit(operation(path.to_string())).await?;
    let record = match permit.entry()? {
        Entry::File(record) => FileRecord::clone(record),
        Entry::Folder(_) => return Ok(moved_to_folder(permit.path())),
    };
    send(context, head, &permit, path, &record).await
}

/// Sends a file, or a range of it. A guest gets only attachments without a type, which no browser displays.
pub(crate) async fn send(
    context: &Context,
    head: RequestHead<'_>,
    permit: &flotilla_file_space::Permit,
    path: &FilePath,
    record: &FileRecord,
) -> Result<HttpResponse, Problem> {
    let (caller, conditions) = (permit.caller(), Conditions::parse(head.headers)?);
    match conditions.check_read(record) {
        Ok(()) => {}
        Err(FailedPrecondition::NotModified) => return Ok(describe(StatusCode::NOT_MODIFIED, record).finish()),
        Err(FailedPrecondition::Failed) => {
            let problem = Problem::new(&codes::PRECONDITION_FAILED, "the file does not match the precondition");
            return Err(problem.with(header::ETAG, etag::of(&record.sha256)));
        }
    }
    let range = match range_of(head, record)? {
        RequestedRange::Whole => None,
        RequestedRange::Part(range) => Some(range),
        RequestedRange::Nothing => {
            let problem =
                Problem::new(&codes::RANGE_NOT_SATISFIABLE, format!("the file is {} bytes long", record.length));
            return Err(problem.with(header::CONTENT_RANGE, format!("bytes */{}", record.length)));
        }
    };
    let mut response = describe(range.as_ref().map_or(StatusCode::OK, |_| StatusCode::PARTIAL_CONTENT), record);
    response.insert_header((header::ACCEPT_RANGES, "bytes"));
    let is_guest = caller.client.protocol == flotilla_model::Protocol::Link;
    name(&mut response, path, is_guest || head.uri.query() == Some(AS_ATTACHMENT));
    if is_guest {
        response
            .insert_header((header::CONTENT_TYPE, "application/octet-stream"))
            .insert_header((
                header::CONTENT_SECURITY_POLICY,
                "default-src 'none'; frame-ancestors 'none'; sandbox allow-downloads",
            ))
            .insert_header((header::CACHE_CONTROL, "no-store"));
    }
    match &range {
        Some(part) => {
            let value = format!("bytes {}-{}/{}", part.start, part.end - 1, record.length);
            response.insert_header((header::CONTENT_RANGE, value));
        }
        None => {
            response.insert_header((digest::CONTENT_DIGEST, digest::format(&record.sha256)));
        }
    }
    let range = range.unwrap_or(0..record.length);
    if head.method == Method::HEAD || range.is_empty() {
        if head.method != Method::HEAD {
            drop(TrackedDownload::of_range(caller, permit.path(), &range, record));
        }
        let nothing = stream::empty::<Result<Bytes, StreamError>>();
        return Ok(response.body(SizedStream::new(range.end - range.start, nothing)));
    }
    let presence = context.enter(permit.state(), &caller.account)?;
    let download = permit.open(record, range.clone()).await?;
    let mut delivery = TrackedDownload::of_range(caller, permit.path(), &range, record);
    let pieces = permit.metered(Direction::Download, pieces(download.chunks));
    let pieces = pieces.map(|piece| piece.map_err(std::io::Error::other));
    let counted = pieces.inspect(move |piece| {
        let _ = &presence;
        delivery.sent(piece.as_ref().map_or(0, Bytes::len));
    });
    Ok(response.body(SizedStream::new(download.length, counted)))
}

/// Tells browsers the file's media type and the name to save it under.
fn name(response: &mut HttpResponseBuilder, path: &FilePath, is_attachment: bool) {
    if is_attachment {
        let name = format!("attachment; filename*=UTF-8''{}", encode(path.file_name()));
        response.insert_header((header::CONTENT_DISPOSITION, name));
    }
    let mime = mime_guess::from_path(path.file_name()).first_or_octet_stream();
    response.insert_header((header::CONTENT_TYPE, mime.essence_str().to_owned()));
}

/// Sets the headers common to all responses about a file.
fn describe(status: StatusCode, record: &FileRecord) -> HttpResponseBuilder {
    // A version that replaces another within the same second is dated one second ahead. Do not report a future date: a client that cached
    // it would miss the next version.
    let modified_ms =
        if record.client_modified_ms.is_some() { record.modified_ms() } else { record.arrived_ms.min(now_ms()) };
    let mut response = HttpResponse::build(status);
    response
        .insert_header((header::ETAG, etag::of(&record.sha256)))
        .insert_header((header::LAST_MODIFIED, http_date(modified_ms)))
        .insert_header((digest::REPR_DIGEST, digest::format(&record.sha256)))
        // Partners' files are private and may change at any time.
        .insert_header((header::CACHE_CONTROL, "private, no-cache"));
    response
}

fn range_of(head: RequestHead<'_>, record: &FileRecord) -> Result<RequestedRange, Problem> {
    let Some(range) = text(head.headers, header::RANGE.as_str())? else { return Ok(RequestedRange::Whole) };
    if head.method == Method::HEAD || !if_range_holds(head.headers, record.modified_ms(), &record.sha256)? {
        return Ok(RequestedRange::Whole);
    }
    Ok(wanted(&range, record.length))
}

/// Splits large chunks into pieces without copying.
fn pieces<S>(chunks: S) -> impl Stream<Item = Result<Bytes, StreamError>>
where
    S: Stream<Item = Result<Bytes, StreamError>> + Unpin,
{
    stream::unfold((chunks, Bytes::new()), |(mut chunks, mut rest)| async move {
        while rest.is_empty() {
            match chunks.next().await? {
                Ok(chunk) => rest = chunk,
                Err(error) => {
                    tracing::warn!(%error, "a download was interrupted");
                    return Some((Err(error), (chunks, Bytes::new())));
                }
            }
        }
        let piece = rest.split_to(rest.len().min(DOWNLOAD_PIECE_BYTES));
        Some((Ok(piece), (chunks, rest)))
    })
}

/// Folder URLs end with a slash so that relative links work.
fn moved_to_folder(folder: &str) -> HttpResponse {
    let slash = if folder.is_empty() { "" } else { "/" };
    let location = format!("/files/{}{slash}", encode(folder));
    HttpResponse::MovedPermanently()
        .insert_header((header::LOCATION, location))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn chunks_are_cut_into_pieces_in_order() {
        let all: Vec<u8> = (0..300_000_u32).map(|number| (number % 251) as u8).collect();
        let chunks = stream::iter([&all[..200_000], &[], &all[200_000..]].map(|part| Ok(Bytes::copy_from_slice(part))));
        let cut: Vec<Bytes> = pieces(Box::pin(chunks)).map(Result::unwrap).collect().await;
        assert!(cut.iter().all(|piece| !piece.is_empty() && piece.len() <= DOWNLOAD_PIECE_BYTES));
        assert_eq!(cut.concat(), all);
    }
}
