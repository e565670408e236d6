//! OPTIONS and PROPFIND.

use std::borrow::Cow;
use std::collections::BTreeSet;

use actix_web::HttpResponse;
use actix_web::error::PayloadError;
use actix_web::http::{StatusCode, header};
use bytes::Bytes;
use flotilla_model::{AccountName, Lock, LockToken, State};
use futures::Stream;

use super::body::{DAV, names_of, parse, read};
use super::property::{Quota, RequestedProperties, Resource};
use crate::access::authenticate;
use crate::context::Context;
use crate::files::{ALLOW, Entry, Folder, Listing, ListingChunk, ListingFormat, Remaining};
use crate::request::head::{RequestHead, text};
use crate::request::path::{PathTarget, encode};
use flotilla_file_space::{Operation, Permit, Problem, codes};

/// The envelope of a multistatus response (RFC 4918, 14.16).
pub(super) const FIRST: &str = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:multistatus xmlns:D=\"DAV:\">\n";
pub(super) const LAST: &str = "</D:multistatus>\n";

/// The free space reported for an account without a quota, for clients that display it.
const NO_QUOTA_BYTES: u64 = 1 << 50;

/// Lists the allowed methods. Requires no password, because browsers and some clients ask before they log in.
pub(crate) fn options() -> HttpResponse {
    HttpResponse::NoContent()
        .insert_header((header::ALLOW, ALLOW))
        .insert_header(("dav", "1, 2, 3"))
        .insert_header(("ms-author-via", "DAV"))
        .insert_header((header::ACCEPT_RANGES, "bytes"))
        .finish()
}

pub(crate) async fn propfind<S>(context: &Context, head: RequestHead<'_>, payload: S) -> Result<HttpResponse, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let caller = authenticate(context, head).await?;
    let is_root = head.uri.path() == "/";
    let target = if is_root { PathTarget::Folder(String::new()) } else { PathTarget::parse(head.uri.path())? };
    // `None` is the whole tree, which a file does not have (RFC 4918, 10.2).
    let depth = match text(head.headers, "depth")?.as_deref() {
        Some("0") => Some(0),
        Some("1") => Some(1),
        None => None,
        Some(other) if other.eq_ignore_ascii_case("infinity") => None,
        Some(other) => return Err(Problem::header("depth", format!("{other:.20} is neither 0 nor 1"))),
    };
    let wanted = wanted(&read(context, payload).await?)?;
    if is_root {
        return Ok(root(&wanted, lists_entries(depth)?));
    }
    let permit = caller.permit(Operation::Inspect(target.into_path())).await?;
    let entry = if permit.path().is_empty() { None } else { Some(permit.entry()?) };
    let file = entry.and_then(|entry| entry.file()).cloned();
    let state = permit.state();
    let path = permit.path();
    let is_folder = file.is_none();
    let record = state.folder(&caller.account, path).map(|folder| folder.record().clone());
    let quota = quota(state, &state.owner_of(&caller.account, path));
    let own = PropertyScope { permit: permit.clone(), wanted, quota };
    let mut first = FIRST.to_owned();
    let name = path.rsplit('/').next().unwrap_or_default().to_owned();
    own.write(&mut first, path, &own.locks(), &Entry { name, file, folder: record });
    if is_folder && lists_entries(depth)? {
        let folder = Folder::of(caller.authorise(state.clone(), Operation::List(path.to_owned()))?)?;
        let listing = Listing { folder, remaining: Remaining::ALL, format: own };
        return Ok(answer().body(listing.into_body(context, first).await?));
    }
    first.push_str(LAST);
    Ok(answer().body(first))
}

fn lists_entries(depth: Option<u8>) -> Result<bool, Problem> {
    let unbounded =
        || Problem::new(&codes::DEPTH_INFINITE, "a listing of the whole tree would be unbounded").field("depth");
    depth.map(|depth| depth == 1).ok_or_else(unbounded)
}

/// The properties that a response includes for each file and folder.
struct PropertyScope {
    /// The permit for the request's path.
    permit: Permit,
    wanted: RequestedProperties,
    quota: Quota,
}

impl ListingFormat for PropertyScope {
    fn write_entries(&mut self, piece: &mut ListingChunk<'_>) {
        let locks = self.locks();
        let folder = self.permit.path();
        while let Some(entry) = piece.next_entry() {
            let path = if folder.is_empty() { entry.name.clone() } else { format!("{folder}/{}", entry.name) };
            self.write(&mut piece.text, &path, &locks, &entry);
        }
    }

    fn write_end(&self, text: &mut String, _: Option<&str>) {
        text.push_str(LAST);
    }
}

impl PropertyScope {
    /// The locks of shared folders have to be copied, so call this once for many entries.
    fn locks(&self) -> Vec<(LockToken, Cow<'_, Lock>)> {
        self.permit.state().locks_of(self.permit.account()).collect()
    }

    fn write(&self, text: &mut String, path: &str, locks: &[(LockToken, Cow<'_, Lock>)], entry: &Entry) {
        let slash = if entry.file.is_some() || path.is_empty() { "" } else { "/" };
        let resource = Resource {
            href: format!("/files/{}{slash}", encode(path)),
            name: &entry.name,
            file: entry.file.as_ref(),
            folder: entry.folder.as_ref(),
            locks: locks.iter().filter(|(_, lock)| lock.covers(path)).map(|(token, lock)| (*token, &**lock)).collect(),
            quota: Some(self.quota),
            shows_etag: path != self.permit.path() || self.permit.caller().may_see_digest(self.permit.state(), path),
        };
        resource.write(text, &self.wanted);
    }
}

fn quota(state: &State, account: &AccountName) -> Quota {
    let used_bytes = state.files.usage(account).bytes + state.uploads.partial_bytes(account);
    let quota = state.quota_bytes(account);
    Quota { used_bytes, available_bytes: quota.map_or(NO_QUOTA_BYTES, |quota| quota.saturating_sub(used_bytes)) }
}

/// Clients that are configured with only the server's name start at `/`.
fn root(wanted: &RequestedProperties, with_entries: bool) -> HttpResponse {
    let mut text = FIRST.to_owned();
    for (href, name) in [("/", ""), ("/files/", "files")].into_iter().take(1 + usize::from(with_entries)) {
        let resource = Resource {
            href: href.to_owned(),
            name,
            file: None,
            folder: None,
            locks: Vec::new(),
            quota: None,
            shows_etag: false,
        };
        resource.write(&mut text, wanted);
    }
    text.push_str(LAST);
    answer().body(text)
}

pub(super) fn answer() -> actix_web::HttpResponseBuilder {
    let mut response = HttpResponse::build(StatusCode::MULTI_STATUS);
    response.content_type("application/xml; charset=utf-8").insert_header((header::CACHE_CONTROL, "private, no-store"));
    response
}

fn wanted(body: &str) -> Result<RequestedProperties, Problem> {
    if body.trim().is_empty() {
        return Ok(RequestedProperties::All);
    }
    let document = parse(body, "propfind")?;
    let child = |name| document.root_element().children().find(|node| node.has_tag_name((DAV, name)));
    Ok(match (child("prop"), child("propname")) {
        (Some(listed), _) => {
            let mut names = names_of(listed.children().filter(|node| node.is_element()))?;
            let mut seen = BTreeSet::new();
            // A repeated name would repeat its value.
            names.retain(|name| seen.insert(name.clone()));
            RequestedProperties::Listed(names)
        }
        (None, Some(_)) => RequestedProperties::Names,
        (None, None) => RequestedProperties::All,
    })
}
