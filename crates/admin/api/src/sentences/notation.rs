//! Reads the notation in which a description stores steps and lists of objects, such as `send sites=[a, b] folder="in box"`. Text that
//! does not fit gives `None`, and is then shown as it is.

use std::collections::BTreeMap;

const SECRET: &str = "(secret)";

/// Each setting with its values. A setting that is not a list has one.
pub(super) type Settings = BTreeMap<String, Vec<String>>;

/// The kind of a step, and its settings.
pub(super) fn step(text: &str) -> Option<(&str, Settings)> {
    let (kind, mut rest) = text.split_once(' ').unwrap_or((text, ""));
    let settings = settings(&mut rest)?;
    rest.is_empty().then_some((kind, settings))
}

/// A list such as `(folder=in rights=[list]), (folder=out)`.
pub(super) fn objects(mut text: &str) -> Option<Vec<Settings>> {
    let mut all = Vec::new();
    loop {
        text = text.strip_prefix('(')?;
        all.push(settings(&mut text)?);
        text = text.strip_prefix(')')?;
        if text.is_empty() {
            return Some(all);
        }
        text = text.strip_prefix(", ")?;
    }
}

fn settings(text: &mut &str) -> Option<Settings> {
    let mut all = Settings::new();
    while !text.is_empty() && !text.starts_with(')') {
        let (name, rest) = text.split_once('=')?;
        if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            return None;
        }
        *text = rest;
        all.insert(name.to_owned(), values(text)?);
        *text = text.trim_start_matches(' ');
    }
    Some(all)
}

fn values(text: &mut &str) -> Option<Vec<String>> {
    let Some(mut rest) = text.strip_prefix('[') else { return Some(vec![word(text)?]) };
    let mut all = Vec::new();
    while !rest.starts_with(']') {
        all.push(word(&mut rest)?);
        rest = rest.strip_prefix(", ").unwrap_or(rest);
    }
    *text = &rest[1..];
    Some(all)
}

fn word(text: &mut &str) -> Option<String> {
    let all = *text;
    let (word, length) = if all.starts_with('"') {
        let mut strings = serde_json::Deserializer::from_str(all).into_iter::<String>();
        (strings.next()?.ok()?, strings.byte_offset())
    } else {
        let plain = all.find([' ', ',', '[', ']', '(', ')']).unwrap_or(all.len());
        let length = if all.starts_with(SECRET) { SECRET.len() } else { plain };
        (all[..length].to_owned(), length)
    };
    *text = &all[length..];
    (length > 0).then_some(word)
}
