//! Acceptable paths and temporary names.

use ring::digest::{SHA256, digest};

use crate::Delivery;
use crate::error::{Result, SiteError};

pub(crate) const PATH_BYTES_MAX: usize = 1024;
const TEMPORARY_PREFIX: &str = ".flotilla-";
const TEMPORARY_SUFFIX: &str = ".part";

/// Tells whether a name stays inside its folder on every kind of server.
pub(crate) fn is_plain(name: &str) -> bool {
    let is_forbidden = |character: char| character.is_control() || matches!(character, '/' | '\\');
    !matches!(name, "" | "." | "..") && !name.contains(is_forbidden)
}

pub(crate) fn check_path(path: &str) -> Result<()> {
    if path.len() <= PATH_BYTES_MAX && path.split('/').all(is_plain) {
        return Ok(());
    }
    Err(SiteError::Invalid(format!(
        "{path:?} is not a valid path on a site; use a relative path of at most {PATH_BYTES_MAX} bytes \
         without \".\", \"..\", backslashes or control characters"
    )))
}

pub(crate) fn join(folder: &str, name: &str) -> String {
    let separator = if folder.is_empty() || name.is_empty() || folder.ends_with('/') { "" } else { "/" };
    format!("{folder}{separator}{name}")
}

/// Splits a path into folder and name.
pub(crate) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// Identifies a delivery in a form that fits into names and headers.
pub(crate) fn tag(delivery: &Delivery) -> String {
    let parts = [delivery.id.as_bytes(), b"\0", delivery.path.as_bytes()].concat();
    hex::encode(&digest(&SHA256, &parts).as_ref()[..16])
}

/// Returns a path beside the final one. The final name is no part of it, so a partner's patterns do not match.
pub(crate) fn temporary(delivery: &Delivery) -> String {
    join(split(&delivery.path).0, &format!("{TEMPORARY_PREFIX}{}{TEMPORARY_SUFFIX}", tag(delivery)))
}

pub(crate) fn is_temporary(name: &str) -> bool {
    name.starts_with(TEMPORARY_PREFIX) && name.ends_with(TEMPORARY_SUFFIX)
}
