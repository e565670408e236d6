//! Handles requests for one container of Azure Blob Storage, with the faults that Azurite cannot show. It stores no blocks.

use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};

use super::http::{WebAnswer, WebRequest, date, decode_path, encode_path, with_faults};
use super::state::{Entry, ServerState};
use super::{Habit, HabitServer, Operation};

pub(super) const CONTAINER: &str = "container";
/// Small, so that most listings have several pages.
const PAGE_BLOBS: usize = 2;
const NOT_FOUND: (u16, &str) = (404, "BlobNotFound");
const STAGED_BLOCKS: &str =
    "<BlockList><UncommittedBlocks><Block><Name>AAAA</Name><Size>1</Size></Block></UncommittedBlocks></BlockList>";

fn has_staged_blocks(state: &ServerState, key: &[u8]) -> bool {
    state.habits.iter().any(|habit| matches!(habit, Habit::StagesBlocks(name) if key.ends_with(name.as_bytes())))
}

fn error((status, code): (u16, &str)) -> WebAnswer {
    WebAnswer::new(status, "").with("x-ms-error-code", code)
}

pub(super) fn answer(state: &mut ServerState, request: &WebRequest) -> WebAnswer {
    if !state.log_in(request.query.get("sig").is_some_and(|signature| signature == HabitServer::PASSWORD.as_bytes())) {
        return error((403, "AuthenticationFailed"));
    }
    let key = request.path.get(CONTAINER.len() + 1..).unwrap_or_default();
    if has_staged_blocks(state, key) && request.query.contains_key("blocklisttype") {
        return WebAnswer::new(200, STAGED_BLOCKS).with("x-ms-request-id", "1");
    }
    let operation = match request.method.as_str() {
        "HEAD" => Operation::Stat,
        "GET" if key.is_empty() => Operation::List,
        "GET" => Operation::Read,
        "PUT" => Operation::Write,
        _ => Operation::Delete,
    };
    let act = |state: &mut ServerState| {
        carry_out(state, request, key, operation).unwrap_or_else(error).with("x-ms-request-id", "1")
    };
    with_faults(state, operation, act, |_, status, code, _| error((status, code)))
}

fn carry_out(
    state: &mut ServerState,
    request: &WebRequest,
    key: &[u8],
    operation: Operation,
) -> Result<WebAnswer, (u16, &'static str)> {
    if state.has(Habit::Forbids(if operation == Operation::Stat { Operation::Read } else { operation })) {
        return Err((403, "AuthorizationPermissionMismatch"));
    }
    match operation {
        Operation::List => Ok(list(state, request)),
        Operation::Read if state.has(Habit::Archived) => Err((409, "BlobArchived")),
        Operation::Stat | Operation::Read => {
            let file = state.file(key).map_err(|_| NOT_FOUND)?;
            let mut bytes = state.files[file].bytes.clone();
            let md5 = BASE64_STANDARD.encode(Md5::digest(&bytes));
            if let Some(first) = bytes.first_mut().filter(|_| state.has(Habit::DamagesDownloads)) {
                *first ^= 1;
            }
            let is_leased =
                state.habits.iter().any(|habit| matches!(habit, Habit::Leases(name) if key.ends_with(name.as_bytes())));
            let answer = WebAnswer::contents(request, &bytes)
                .with(if request.header("range").is_empty() { "content-md5" } else { "x-ms-blob-content-md5" }, &md5)
                .with("x-ms-lease-status", if is_leased { "locked" } else { "unlocked" });
            let answer =
                answer.with("etag", &format!("\"{file}\"")).with("last-modified", &date(state.seconds_of(file)));
            let answer =
                if has_staged_blocks(state, key) { answer.with("x-ms-blob-type", "BlockBlob") } else { answer };
            Ok(state.files[file].metadata.iter().fold(answer, |answer, (name, value)| answer.with(name, value)))
        }
        _ if request.header("if-none-match") == "*" && state.file(key).is_ok() => Err((409, "BlobAlreadyExists")),
        _ if !state.matches(key, request.header("if-match")) => Err((412, "ConditionNotMet")),
        Operation::Write => {
            let source = request.header("x-ms-copy-source").split('?').next().and_then(|url| url.split_once(CONTAINER));
            let bytes = match source.map(|(_, path)| decode_path(path)) {
                None => request.body.clone(),
                Some(source) if !state.matches(&source, request.header("x-ms-source-if-match")) => {
                    return Err((412, "SourceConditionNotMet"));
                }
                Some(source) => state.files[state.file(&source).map_err(|_| NOT_FOUND)?].bytes.clone(),
            };
            state.make_parents(key);
            let file = state.create(key, bytes);
            state.files[file].metadata =
                request.headers.clone().into_iter().filter(|(name, _)| name.starts_with("x-ms-meta-")).collect();
            state.arrived(file);
            Ok(WebAnswer::new(201, "").with("x-ms-copy-status", "success"))
        }
        _ => state.remove(key).map(|_| WebAnswer::new(202, "")).map_err(|_| NOT_FOUND),
    }
}

/// The first page is empty, as one at the end of a partition may be. The marker is the last name of the previous page.
fn list(state: &ServerState, request: &WebRequest) -> WebAnswer {
    let page = |blobs: &str, next: &str| {
        WebAnswer::new(
            200,
            format!(
                "\u{feff}<EnumerationResults><Blobs>{blobs}</Blobs><NextMarker>{next}</NextMarker></EnumerationResults>"
            ),
        )
    };
    let Some(marker) = request.query.get("marker") else { return page("", "!") };
    let prefix = request.query.get("prefix").map_or(&[][..], Vec::as_slice);
    let last = decode_path(&String::from_utf8_lossy(marker));
    let mut entries = state.children(prefix.strip_suffix(b"/").unwrap_or(prefix));
    entries.retain(|(key, _)| *key > last);
    let next = if entries.len() > PAGE_BLOBS { encode_path(&entries[PAGE_BLOBS - 1].0) } else { String::new() };
    let mut blobs = String::new();
    for (key, entry) in entries.iter().take(PAGE_BLOBS) {
        let name = match str::from_utf8(key).ok().filter(|text| !text.contains(char::is_control)) {
            Some(text) => format!("<Name>{}", text.replace('&', "&amp;").replace('<', "&lt;")),
            None => format!("<Name Encoded=\"true\">{}", encode_path(key)),
        };
        blobs += &match entry {
            Entry::File(file) => format!(
                "<Blob>{name}</Name><Properties><Last-Modified>{}</Last-Modified><Etag>{file}</Etag><Content-Length>{}</Content-Length></Properties></Blob>",
                date(state.seconds_of(*file)),
                state.files[*file].bytes.len(),
            ),
            _ => format!("<BlobPrefix>{name}/</Name></BlobPrefix>"),
        };
    }
    page(&blobs, &next)
}
