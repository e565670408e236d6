//! Entry points for the fuzz targets in `tests/fuzz`: the gateway's private parsers, with plain arguments and results.

use actix_web::http::header::{self, HeaderMap, HeaderValue};
use actix_web::http::{Method, Uri};
use flotilla_model::{AccountName, LockToken, State};

use super::body::{contents, names_of, parse};
use super::condition::IfHeader;
use super::property::element;
use super::propfind::{FIRST, LAST};
use crate::request::head::RequestHead;
use crate::request::path::{PathTarget, ROOT, encode};

const VALUE_BYTES_MAX: usize = 64 << 10;

/// Parses a body and serialises the root's children the way a response shows stored properties. For tests.
pub fn repeat_elements(body: &str) -> Option<String> {
    let document = ["propfind", "propertyupdate", "lockinfo"].into_iter().find_map(|root| parse(body, root).ok())?;
    let mut answer = FIRST.to_owned();
    let nodes = || document.root_element().children().filter(|node| node.is_element());
    for ((namespace, name), node) in names_of(nodes()).ok()?.iter().zip(nodes()) {
        element(&mut answer, namespace, name, &contents(node, VALUE_BYTES_MAX)?);
    }
    Some(answer + LAST)
}

/// Returns the locks that an `If` header names, and whether the header holds for the top folder. For tests.
pub fn read_if_header(lines: &[&[u8]], state: &State, account: &AccountName) -> Option<(Vec<LockToken>, bool)> {
    let mut headers = HeaderMap::new();
    for line in lines {
        headers.append(header::HeaderName::from_static("if"), HeaderValue::from_bytes(line).ok()?);
    }
    let head = RequestHead {
        method: &Method::PUT,
        uri: &Uri::from_static(ROOT),
        headers: &headers,
        peer: None,
        login_slot: None,
        listed: None,
        tls: None,
    };
    let header = IfHeader::parse(head).ok()?;
    Some((header.tokens().collect(), header.holds(state, account, "")))
}

/// Returns the path that handlers derive from a URL, and the URL that responses use for that path. For tests.
pub fn read_url_path(raw: &str, state: &State, account: &AccountName) -> Option<(String, String)> {
    let (path, slash) = match PathTarget::parse(raw).ok()? {
        PathTarget::File(path) => (path.as_str().to_owned(), ""),
        PathTarget::Folder(folder) if folder.is_empty() => (folder, ""),
        PathTarget::Folder(folder) => (folder, "/"),
    };
    let path = flotilla_file_space::spelled(state, account, &path);
    let url = format!("{ROOT}{}{slash}", encode(&path));
    Some((path, url))
}

/// Returns the position that a link's address names, and the place of a guest's file with this name in the folder. For tests.
pub fn read_link_input(text: &str, folder: &flotilla_model::FilePath) -> (Option<usize>, Option<String>) {
    use crate::links::LinkTarget;
    let position = if let Some(LinkTarget::File(position)) = LinkTarget::parse(text) { Some(position) } else { None };
    (position, LinkTarget::upload_path(folder, text).map(|path| path.to_string()))
}

/// Returns the grant and the page that a path names at the guests' door. For tests.
pub fn read_guest_path(path: &str) -> Option<(u64, &str)> {
    use crate::guests::GuestTarget;
    if let GuestTarget::Inside(id, rest) = GuestTarget::parse(path)? { Some((id.0, rest)) } else { None }
}

/// Returns the text of a key file that a guest has sent. For tests.
pub fn read_key_file(bytes: &[u8]) -> Option<String> {
    crate::guests::uploads::key_text(bytes)
}
