//! Writes the properties of a file or folder as XML: WebDAV's live properties and those set by clients.

use std::collections::BTreeMap;
use std::fmt::Write;

use flotilla_model::{FileRecord, FolderRecord, Lock, LockToken};

use super::body::{DAV, Name};
use crate::files::escape;
use crate::request::etag;
use crate::request::path::encode;
use crate::request::time::{http_date, rfc3339};

/// The supported live properties, in output order.
pub(super) const LIVE: [&str; 11] = [
    "displayname",
    "resourcetype",
    "getcontentlength",
    "getcontenttype",
    "getlastmodified",
    "creationdate",
    "getetag",
    "supportedlock",
    "lockdiscovery",
    "quota-used-bytes",
    "quota-available-bytes",
];

/// Returned only when requested by name (RFC 4331, 3).
const ASKED_FOR: [&str; 2] = ["quota-used-bytes", "quota-available-bytes"];

/// The size limit for a lock's owner in its stored form. Earlier releases stored longer values, which are not shown.
pub(super) const OWNER_BYTES_MAX: usize = 4 << 10;
/// The size limit for the locks shown per entry, since a thousand shared locks can cover each entry of a folder.
const LOCKS_BYTES_MAX: usize = 16 << 10;

/// Which properties a client wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RequestedProperties {
    All,
    Names,
    Listed(Vec<Name>),
}

#[derive(Clone, Copy)]
pub(super) struct Quota {
    pub(super) used_bytes: u64,
    pub(super) available_bytes: u64,
}

/// A file or folder as described in a response.
pub(super) struct Resource<'a> {
    pub(super) href: String,
    pub(super) name: &'a str,
    /// `None` for a folder.
    pub(super) file: Option<&'a FileRecord>,
    pub(super) folder: Option<&'a FolderRecord>,
    pub(super) locks: Vec<(LockToken, &'a Lock)>,
    pub(super) quota: Option<Quota>,
    pub(super) shows_etag: bool,
}

impl Resource<'_> {
    /// The value of a live property, as XML.
    fn live(&self, name: &str) -> Option<String> {
        match (name, self.file) {
            ("displayname", _) => Some(escape(self.name)),
            ("resourcetype", Some(_)) => Some(String::new()),
            ("resourcetype", None) => Some("<D:collection/>".to_owned()),
            ("getcontentlength", Some(file)) => Some(file.length.to_string()),
            ("getcontenttype", Some(_)) => {
                Some(escape(mime_guess::from_path(self.name).first_or_octet_stream().essence_str()))
            }
            ("getlastmodified", Some(file)) => Some(http_date(file.modified_ms())),
            ("getlastmodified", None) => {
                self.folder.filter(|row| row.modified_ms > 0).map(|row| http_date(row.modified_ms))
            }
            ("creationdate", Some(file)) => Some(rfc3339(file.arrived_ms)),
            ("getetag", Some(file)) if self.shows_etag => Some(escape(&etag::of(&file.sha256))),
            ("supportedlock", _) => Some(SUPPORTED_LOCKS.to_owned()),
            ("lockdiscovery", _) => Some(self.active_locks()),
            ("quota-used-bytes", None) => self.quota.map(|quota| quota.used_bytes.to_string()),
            ("quota-available-bytes", None) => self.quota.map(|quota| quota.available_bytes.to_string()),
            _ => None,
        }
    }

    fn active_locks(&self) -> String {
        let mut text = String::new();
        for (shown, (token, lock)) in self.locks.iter().enumerate() {
            if text.len() > LOCKS_BYTES_MAX {
                let _ = write!(text, "<!-- {} more locks are not shown -->", self.locks.len() - shown);
                break;
            }
            text.push_str(&active_lock(*token, lock));
        }
        text
    }

    /// The properties that clients have set, by `{namespace}name`.
    fn stored(&self) -> Option<&BTreeMap<String, String>> {
        let file = self.file.and_then(|file| file.properties.as_deref());
        file.or_else(|| self.folder.and_then(|folder| folder.properties.as_deref()))
    }

    fn notes(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.stored().into_iter().flatten().filter_map(|(name, value)| {
            // A namespace may contain a brace, a name may not.
            let (namespace, name) = name.strip_prefix('{')?.rsplit_once('}')?;
            Some((namespace, name, value.as_str()))
        })
    }

    /// Writes the `response` element for this resource.
    pub(super) fn write(&self, text: &mut String, wanted: &RequestedProperties) {
        let (mut found, mut missing) = (String::new(), String::new());
        match wanted {
            RequestedProperties::All | RequestedProperties::Names => {
                let is_named = *wanted == RequestedProperties::Names;
                for name in LIVE.iter().filter(|name| is_named || !ASKED_FOR.contains(name)) {
                    if let Some(value) = self.live(name) {
                        element(&mut found, DAV, name, if is_named { "" } else { &value });
                    }
                }
                for (namespace, name, value) in self.notes() {
                    element(&mut found, namespace, name, if is_named { "" } else { value });
                }
            }
            RequestedProperties::Listed(names) => {
                for (namespace, name) in names {
                    let note = || self.stored()?.get(&format!("{{{namespace}}}{name}")).cloned();
                    let live = if namespace == DAV { self.live(name) } else { None };
                    match live.or_else(note) {
                        Some(value) => element(&mut found, namespace, name, &value),
                        None => element(&mut missing, namespace, name, ""),
                    }
                }
            }
        }
        // Writing to a string cannot fail.
        let _ = write!(text, "<D:response><D:href>{}</D:href>", self.href);
        if !found.is_empty() || missing.is_empty() {
            status(text, &found, "200 OK");
        }
        if !missing.is_empty() {
            status(text, &missing, "404 Not Found");
        }
        text.push_str("</D:response>\n");
    }
}

const SUPPORTED_LOCKS: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>\
     <D:lockentry><D:lockscope><D:shared/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>";

pub(super) fn element(text: &mut String, namespace: &str, name: &str, value: &str) {
    let _ = match (namespace, value) {
        (DAV, "") => write!(text, "<D:{name}/>"),
        (DAV, value) => write!(text, "<D:{name}>{value}</D:{name}>"),
        (namespace, value) => write!(text, "<{name} xmlns=\"{}\">{value}</{name}>", escape(namespace)),
    };
}

/// Writes a group of properties that share a status.
pub(super) fn status(text: &mut String, properties: &str, status: &str) {
    let _ =
        write!(text, "<D:propstat><D:prop>{properties}</D:prop><D:status>HTTP/1.1 {status}</D:status></D:propstat>");
}

pub(super) fn active_lock(token: LockToken, lock: &Lock) -> String {
    let (scope, depth) =
        (if lock.is_shared { "shared" } else { "exclusive" }, if lock.is_deep { "infinity" } else { "0" });
    let left_s = lock.expires_ms.saturating_sub(flotilla_clock::now_ms()).div_ceil(1000);
    let owner = match lock.owner.len() {
        0 => String::new(),
        1..=OWNER_BYTES_MAX => format!("<D:owner>{}</D:owner>", lock.owner),
        _ => "<!-- the owner is too long to be shown -->".to_owned(),
    };
    format!(
        "<D:activelock><D:locktype><D:write/></D:locktype><D:lockscope><D:{scope}/></D:lockscope><D:depth>{depth}</D:depth>\
         {owner}<D:timeout>Second-{left_s}</D:timeout><D:locktoken><D:href>{token}</D:href></D:locktoken>\
         <D:lockroot><D:href>/files/{}</D:href></D:lockroot></D:activelock>",
        encode(&lock.path)
    )
}
