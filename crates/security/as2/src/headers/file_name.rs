//! The name of the transferred file, in the encodings that products use: quoted text, RFC 2231 and RFC 2047.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use encoding_rs::{Encoding, WINDOWS_1252};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::parameters::quote;
use super::{Headers, Parameterised, decode_text};

const NAME_BYTES_MAX: usize = 255;
const EXTENSION_BYTES_MAX: usize = 16;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The file name in these headers, as one harmless path component.
pub(crate) fn file_name(headers: &Headers) -> Option<String> {
    let disposition = headers.get("Content-Disposition").unwrap_or_default();
    // The semicolon lets a value without `attachment` be read too.
    let named = parameter(&Parameterised::parse(&format!(";{disposition}")), "filename");
    named.and_then(|name| clean(&name)).or_else(|| clean(&parameter(&headers.content_type(), "name")?))
}

/// A `Content-Disposition` in ASCII. A name with other characters is also given in RFC 2231's form.
pub(crate) fn content_disposition(name: &str) -> String {
    let plain = name.replace(|character| !matches!(character, ' '..='~'), "_");
    let value = format!("attachment; filename={}", quote(&plain));
    if plain == name { value } else { format!("{value}; filename*=UTF-8''{}", utf8_percent_encode(name, ESCAPED)) }
}

fn parameter(header: &Parameterised, name: &str) -> Option<String> {
    let first = header.get(&format!("{name}*")).or_else(|| header.get(&format!("{name}*0*")));
    let charset = first.and_then(|value| value.split_once('\'')).map_or("", |(charset, _)| charset);
    let without_charset = |value: &str| percent_decode_str(value.splitn(3, '\'').last().unwrap_or(value)).collect();
    let section = |index: usize| -> Option<Vec<u8>> {
        match header.get(&format!("{name}*{index}*")) {
            Some(value) if index == 0 => Some(without_charset(value)),
            Some(value) => Some(percent_decode_str(value).collect()),
            None => header.get(&format!("{name}*{index}")).map(|value| value.as_bytes().to_vec()),
        }
    };
    let extended: Vec<u8> = match header.get(&format!("{name}*")) {
        Some(value) => without_charset(value),
        None => (0..NAME_BYTES_MAX).map_while(section).flatten().collect(),
    };
    if extended.is_empty() {
        return header.get(name).map(decode_words);
    }
    Some(decode_in(charset, &extended).unwrap_or_else(|| decode_text(&extended)))
}

/// `None` if the character set is unknown, or the bytes are not text in it.
fn decode_in(charset: &str, bytes: &[u8]) -> Option<String> {
    let encoding = Encoding::for_label_no_replacement(charset.split('*').next()?.as_bytes())?;
    // Senders also put the names of ASCII and Latin-1, which stand for Windows-1252 here, in front of UTF-8.
    let utf_8 = str::from_utf8(bytes).ok().filter(|_| encoding == WINDOWS_1252).map(str::to_owned);
    utf_8.or_else(|| encoding.decode_without_bom_handling_and_without_replacement(bytes).map(String::from))
}

/// Decodes the encoded words in a text, also where other text touches them. The space between two words is not part of the text.
fn decode_words(mut text: &str) -> String {
    let mut decoded = String::new();
    while let Some((before, rest)) = text.split_once("=?") {
        let mut words = Vec::new();
        let start = &text[before.len()..];
        decoded.push_str(before);
        text = start;
        while let Some((charset, bytes, after)) = encoded_word(text.trim_start()) {
            words.push((charset, bytes));
            text = after;
        }
        let Some((charset, _)) = words.first() else {
            decoded.push_str("=?");
            text = rest;
            continue;
        };
        // Some senders end a word inside a character.
        let joined: Vec<u8> = words.iter().flat_map(|(_, bytes)| bytes.iter().copied()).collect();
        let each: Option<String> = words.iter().map(|(charset, bytes)| decode_in(charset, bytes)).collect();
        decoded.push_str(&each.or_else(|| decode_in(charset, &joined)).unwrap_or_else(|| decode_text(&joined)));
    }
    decoded + text
}

/// Reads `=?charset?B?text?=` or `=?charset?Q?text?=` at the start. Returns the character set, the bytes and the rest of the text.
fn encoded_word(text: &str) -> Option<(&str, Vec<u8>, &str)> {
    let (charset, rest) = text.strip_prefix("=?")?.split_once('?')?;
    let (form, rest) = rest.split_once('?')?;
    let (word, rest) = rest.split_once("?=")?;
    let bytes = match form {
        "B" | "b" => STANDARD_NO_PAD.decode(word.trim_end_matches('=')).ok()?,
        "Q" | "q" => percent_decode_str(&word.replace('%', "%25").replace('_', " ").replace('=', "%")).collect(),
        _ => return None,
    };
    Some((charset, bytes, rest))
}

/// Keeps the last component of a path, and replaces the characters that Windows forbids or that patterns treat specially.
pub(super) fn clean(path: &str) -> Option<String> {
    let name = path.rsplit(['/', '\\']).next()?.trim().trim_matches('"');
    let name = name.replace(|character: char| character.is_control() || "*?\"<>|:".contains(character), "_");
    let name = shortened(&name);
    let name = name.trim();
    (!matches!(name, "" | "." | "..")).then(|| name.to_owned())
}

/// Cuts a long name before its extension, by which routes select files.
fn shortened(name: &str) -> String {
    let dot = name.rfind('.').filter(|at| name.len() - at <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    [&stem[..stem.floor_char_boundary(NAME_BYTES_MAX - extension.len())], extension].concat()
}
