//! The input of the guests' door: addresses, pasted links and key files.

use flotilla_gateway::fuzzing::{read_guest_path, read_key_file};
use flotilla_sessions::link_secret_hash;
use flotilla_ssh_keys::NewKeys;

use super::texts;

const KEY: &str = "AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

pub(super) fn links() -> Vec<Vec<u8>> {
    texts(&[
        "/guest/12/",
        "/guest/7/files/0",
        "<https://a.example/guest/#0123456789abcdef01234567\r\n89ABCDEF01234567>.",
    ])
}

/// Checks that a grant has one address, and that only its digits decide a secret's hash.
pub(super) fn check_link(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let page = read_guest_path(text);
    let hash = link_secret_hash(text);
    assert!(page.is_none_or(|(id, rest)| text == format!("/guest/{id}/{rest}")), "{text:?} is a second address");
    let digits: String =
        text.rsplit('#').next().unwrap_or_default().chars().filter(char::is_ascii_alphanumeric).collect();
    assert!(hash.is_none() || (digits.len() == 40 && link_secret_hash(&digits) == hash), "{text:?} is no secret");
    page.is_some() || hash.is_some()
}

pub(super) fn key_files() -> Vec<Vec<u8>> {
    let line = format!("\u{feff}ssh-ed25519 {KEY} jörg\r\n");
    let putty =
        format!("---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: \"a\"\r\n{KEY}\r\n---- END SSH2 PUBLIC KEY ----\r\n");
    vec![line.encode_utf16().flat_map(u16::to_le_bytes).collect(), line.into_bytes(), putty.into_bytes()]
}

/// Checks that no private key is accepted, and that a stored key is read again as itself.
pub(super) fn check_key_file(input: &[u8]) -> bool {
    let read = |text: &str| NewKeys { text, ..NewKeys::default() }.read();
    let Some(text) = read_key_file(input) else { return false };
    let Ok(keys) = read(&text) else { return false };
    assert!(!text.contains("PRIVATE KEY"), "a private key was accepted");
    for key in keys {
        assert!(!key.label.contains(char::is_control), "the label has several lines");
        assert_eq!(read(&key.public).expect("a stored key is valid")[0].fingerprint, key.fingerprint);
    }
    true
}
