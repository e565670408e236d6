//! Adds the key and the likely cause to the parser's errors. A line is never quoted, because it may hold a secret.

use std::collections::{BTreeMap, BTreeSet};

use super::errors::{FileError, Place};

/// Longer text before `=` is no key, and may be a line of a private key.
const KEY_BYTES_MAX: usize = 40;
const HEADER_BYTES_MAX: usize = 300;

/// The lines that have errors, by their numbers.
pub(super) struct Surroundings(BTreeMap<usize, FaultyLine>);

struct FaultyLine {
    key: String,
    cause: Option<&'static str>,
}

fn header_of(line: &str) -> Option<&str> {
    let (name, rest) = line.trim().strip_prefix('[')?.trim_start_matches('[').split_once(']')?;
    let rest = rest.trim_start_matches(']').trim_start();
    (name.len() <= HEADER_BYTES_MAX && (rest.is_empty() || rest.starts_with('#'))).then_some(name)
}

fn key_of<'a>(line: &'a str, header: &str) -> Option<&'a str> {
    let key = line.split_once('=')?.0.trim();
    let is_setting = key.len() <= KEY_BYTES_MAX && key.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    let is_parameter = header == "parameters" && key.len() <= HEADER_BYTES_MAX && key.contains('.');
    (!key.is_empty() && (is_setting || is_parameter)).then_some(key)
}

fn cause_of(line: &str) -> Option<&'static str> {
    if line.contains(['\u{a0}', '\u{200b}', '\u{202f}', '\u{feff}']) {
        Some("the line has a non-breaking or invisible space: replace it")
    } else if line.contains(['“', '”', '„', '‘', '’']) {
        Some("the line has typographic quotes: use straight ones")
    } else if line.contains('\\') {
        Some("in double quotes, write a backslash as \\\\")
    } else {
        None
    }
}

impl Surroundings {
    pub(super) fn of(text: &str, first_line: usize, faulty: &BTreeSet<usize>) -> Self {
        let mut header = "";
        let mut lines = BTreeMap::new();
        for (number, line) in (first_line..).zip(text.split('\n')) {
            if line.starts_with('[') || header_of(line).is_some() {
                header = header_of(line).unwrap_or_default();
            }
            if faulty.contains(&number) {
                let parts = Some(header).filter(|header| !header.is_empty()).into_iter().chain(key_of(line, header));
                let key = parts.collect::<Vec<_>>().join(".");
                lines.insert(number, FaultyLine { key, cause: cause_of(line) });
            }
        }
        Self(lines)
    }

    pub(super) fn error(&self, place: Place, message: &str) -> FileError {
        let found = self.0.get(&place.line);
        let cause = found.and_then(|found| found.cause).map(|cause| format!("; {cause}")).unwrap_or_default();
        let key = found.map(|found| found.key.clone()).unwrap_or_default();
        FileError { place: Some(place), key, message: format!("{message}{cause}") }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::ConfigurationRequest;

    use super::super::reader::read;

    #[test]
    fn a_syntax_error_names_its_key_and_cause_but_no_value() {
        for (rest, line, key, cause) in [
            ("notes = 'a'\nnotes = 'hidden'", 4, "groups.g.notes", "duplicate key"),
            ("[groups.g] # again", 3, "groups.g", "duplicate key"),
            ("notes = “hidden”", 3, "groups.g.notes", "typographic quotes"),
            ("notes\u{a0}= 'hidden'", 3, "groups.g.notes", "non-breaking"),
            ("notes = \"C:\\Users\\hidden\"", 3, "groups.g.notes", "backslash"),
            ("AAhidden0==", 3, "groups.g", ""),
            ("[parameters]\n\"Files.maxSize\" = 5 GiB", 4, "parameters.\"Files.maxSize\"", ""),
            ("[groups.h", 3, "", ""),
        ] {
            let text = format!("version = 1\n[groups.g]\n{rest}");
            let errors = read(&ConfigurationRequest { text, ..ConfigurationRequest::default() }).err().unwrap();
            let first = &errors[0];
            assert_eq!((first.place.unwrap().line, first.key.as_str()), (line, key), "{rest}");
            assert!(first.message.contains(cause) && !first.message.contains("hidden"), "{}", first.message);
        }
    }
}
