//! The names of folders and variables, which both accounts and steps use.

use icu_normalizer::ComposingNormalizerBorrowed;

pub const VARIABLE_NAME_BYTES_MAX: usize = 32;

/// Whether the text can follow `partner.` in a placeholder.
pub fn is_variable_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    (1..=VARIABLE_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Normalises a name to NFC, the form in which new names are stored.
pub fn composed(name: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(name).into_owned()
}
