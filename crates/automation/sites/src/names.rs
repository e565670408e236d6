//! Acceptable paths and temporary names.

use ring::digest::{SHA256, digest};

use crate::Delivery;
use crate::error::{Result, SiteError};

pub(crate) const PATH_BYTES_MAX: usize = 1024;
const TEMPORARY_PREFIX: &str = ".flotilla-";
/// Nextcloud and ownCloud forbid `.part`, so WebDAV uses `.tmp`.
pub(crate) const TEMPORARY_SUFFIXES: [&str; 2] = [".part", ".tmp"];
/// In a name that is not UTF-8, each byte above 127 is mapped to a character in the last private-use plane by adding this offset.
const BYTE_OFFSET: u32 = 0x10_fe00;

/// Whether a name stays inside its folder on every kind of server.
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
    delivery_tag(&delivery.id, &delivery.path)
}

/// The tag of the [`Delivery`] with this id and path. An HTTP API receives it as the `Idempotency-Key`.
pub fn delivery_tag(id: &str, path: &str) -> String {
    let parts = [id.as_bytes(), b"\0", path.as_bytes()].concat();
    hex::encode(&digest(&SHA256, &parts).as_ref()[..16])
}

/// Returns a path next to the final one. It does not contain the final name, so a partner's patterns do not match it.
pub(crate) fn temporary(delivery: &Delivery, suffix: &str) -> String {
    temporary_of_generation(delivery, delivery.generation, suffix)
}

pub(crate) fn temporary_of_generation(delivery: &Delivery, generation: u32, suffix: &str) -> String {
    let number = if generation == 0 { String::new() } else { format!("-{generation}") };
    join(split(&delivery.path).0, &format!("{TEMPORARY_PREFIX}{}{number}{suffix}", tag(delivery)))
}

pub(crate) fn is_temporary(name: &str) -> bool {
    name.starts_with(TEMPORARY_PREFIX) && TEMPORARY_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

/// Encodes a name as text from which [`to_bytes`] recovers the original bytes.
pub(crate) fn from_bytes(name: &[u8]) -> String {
    let character = |byte: &u8| match byte.is_ascii() {
        true => char::from(*byte),
        false => char::from_u32(BYTE_OFFSET + u32::from(*byte)).unwrap_or(char::REPLACEMENT_CHARACTER),
    };
    match str::from_utf8(name) {
        Ok(text) if !text.contains(|character| kept_byte(character).is_some()) => text.to_owned(),
        _ => name.iter().map(character).collect(),
    }
}

fn kept_byte(character: char) -> Option<u8> {
    u8::try_from(u32::from(character).checked_sub(BYTE_OFFSET)?).ok().filter(|byte| !byte.is_ascii())
}

pub(crate) fn to_bytes(path: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(path.len());
    for character in path.chars() {
        match kept_byte(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    bytes
}

/// Converts a listed path for display and for the file space. Names that are not UTF-8 are read as Latin-1.
pub fn readable(path: &str) -> String {
    path.chars().map(|character| kept_byte(character).map_or(character, char::from)).collect()
}
