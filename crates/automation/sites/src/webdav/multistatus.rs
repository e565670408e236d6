//! Responses with status 207, in which each resource has its own status.

use percent_encoding::percent_decode_str;
use reqwest::StatusCode;
use roxmltree::Node;

use crate::RemoteFile;
use crate::entry_marks::EntryMark;
use crate::error::{Result, SiteError, printable};
use crate::http::{date_ms, status_error};
use crate::names::split;
use crate::protocol::{FolderEntries, check_count};
use crate::xml::{children, elements, text_of};

/// Files, folders and failures, each with its path on the server.
pub(super) struct Multistatus {
    pub entries: FolderEntries,
    pub failed: Vec<FailedEntry>,
}

pub(super) struct FailedEntry {
    pub path: String,
    pub is_folder: bool,
    pub status: StatusCode,
}

impl FailedEntry {
    pub(super) fn error(&self, shown_path: &str) -> SiteError {
        match status_error(self.status, shown_path, "") {
            // The request as a whole was accepted, so the login is valid.
            SiteError::LoginRejected(why) => SiteError::Refused(why),
            error => error,
        }
    }
}

pub(super) fn describe(path: &str, length: &str, modified: &str, etag: &str) -> RemoteFile {
    let length = length.trim().parse().unwrap_or(0);
    let modified_ms = date_ms(modified).filter(|time_ms| *time_ms > 0);
    // Apache marks a file's ETag as weak during the first second after a change.
    let etag = printable(etag.trim_start_matches("W/").trim_matches('"'));
    let version = format!("{length}-{}-{etag}", modified_ms.unwrap_or_default());
    RemoteFile { path: path.into(), length, modified_ms, version }
}

/// The ETag in the version that [`describe`] has built. May be empty.
pub(super) fn etag_of(file: &RemoteFile) -> &str {
    file.version.splitn(3, '-').nth(2).unwrap_or_default()
}

/// Returns the decoded path of an `href`, without leading or trailing slashes. A relative `href` is resolved against the request path.
pub(super) fn path_on_server(href: &str, asked: &str) -> Option<String> {
    let (base, path) = match href.split_once("://") {
        _ if href.starts_with('/') => ("", href),
        Some((_, rest)) => ("", rest.split_once('/').unwrap_or_default().1),
        None if href.is_empty() => ("", asked),
        None => (split(asked).0, href),
    };
    let mut names = Vec::new();
    for name in base.split('/').chain(path.split('/')) {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    Some(percent_decode_str(&names.join("/")).decode_utf8().ok()?.into())
}

/// Returns the status of an entry that has no properties because of a failure.
fn failure_of(response: Node<'_, '_>) -> Option<StatusCode> {
    let status_of = |node: Node<'_, '_>| node.text()?.split_whitespace().nth(1)?.parse::<StatusCode>().ok();
    if let Some(status) = children(response, "status").find_map(status_of) {
        return Some(status).filter(|status| !status.is_success());
    }
    // A property that the resource does not have is reported with 404.
    let statuses: Vec<_> = elements(response, "status").filter_map(status_of).collect();
    let failure = statuses.iter().copied().find(|status| *status != StatusCode::NOT_FOUND);
    failure.filter(|_| !statuses.iter().any(StatusCode::is_success))
}

pub(super) fn read_multistatus(root: Node<'_, '_>, asked: &str) -> Result<Multistatus> {
    let mut entries = FolderEntries::default();
    let mut failed = Vec::new();
    for node in children(root, "response") {
        check_count(entries.count() + failed.len())?;
        let href = text_of(node, "href").trim();
        let is_folder = elements(node, "collection").next().is_some();
        let Some(path) = path_on_server(href, asked) else {
            let name = printable(split(href.trim_end_matches('/')).1);
            entries.unusable.push((name, is_folder, "the name is not UTF-8; ask the partner to rename it".into()));
            continue;
        };
        if let Some(status) = failure_of(node) {
            failed.push(FailedEntry { path, is_folder: is_folder || href.ends_with('/'), status });
        } else if is_folder {
            entries.folders.push(path);
        } else {
            let [length, modified, etag] =
                ["getcontentlength", "getlastmodified", "getetag"].map(|name| text_of(node, name));
            entries.files.push(describe(&path, length, modified, etag));
            if elements(node, "activelock").next().is_some() {
                entries.marks.push((path, EntryMark::Locked));
            }
        }
    }
    Ok(Multistatus { entries, failed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_href_resolves_to_the_same_path() {
        for href in ["/d/a%20b", "/d//a b", "https://host:8443/d/a%20b", "a%20b", "./a%20b", "../d/a%20b"] {
            assert_eq!(path_on_server(href, "/d/").as_deref(), Some("d/a b"), "{href}");
        }
        for href in ["", "./", "/d//", "http://host/d"] {
            assert_eq!(path_on_server(href, "/d/").as_deref(), Some("d"), "{href}");
        }
    }
}
