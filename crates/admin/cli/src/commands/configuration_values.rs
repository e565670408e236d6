//! The values and secrets for `flotilla apply`, from files and from the environment. An error never quotes a value or its line.

use std::ffi::OsString;
use std::path::PathBuf;

use anyhow::Result;
use serde_json::{Map, Value};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::configuration::FILE_BYTES_MAX;
use crate::exit::{USAGE, coded};
use crate::saved_text::read_text;

const PREFIX: &str = "FLOTILLA_VALUE_";

/// A byte offset in a values file, and the problem there.
type Flaw = (usize, String);

/// A later file overrides an earlier one, and the environment overrides all files.
pub(super) fn gather(
    files: &[PathBuf],
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<Map<String, Value>> {
    let mut values = Map::new();
    for file in files {
        let text = read_text(file, FILE_BYTES_MAX)?;
        values.extend(parse(&text).map_err(|(offset, message)| {
            let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
            coded(USAGE, format!("{}:{line}: {message}", file.display()))
        })?);
    }
    for (variable, value) in environment {
        let Some(name) = variable.to_str().and_then(|name| name.strip_prefix(PREFIX)) else { continue };
        let value = value.into_string().map_err(|_| coded(USAGE, format!("{PREFIX}{name} is not UTF-8")))?;
        // Shells and CI systems pass an undefined variable on as an empty one, and an empty folder is the top folder.
        if value.is_empty() {
            let message = format!("{PREFIX}{name} is empty: unset it, or write {name} = \"\" in a values file");
            return Err(coded(USAGE, message));
        }
        values.insert(name.to_owned(), Value::String(value));
    }
    Ok(values)
}

fn parse(text: &str) -> Result<Map<String, Value>, Flaw> {
    let flaw = |error: toml::de::Error| (error.span().map_or(0, |span| span.start), error.message().to_owned());
    table(text, DeTable::parse(text).map_err(flaw)?.get_ref())
}

fn table(text: &str, table: &DeTable<'_>) -> Result<Map<String, Value>, Flaw> {
    let mut values = Map::new();
    for (key, node) in table {
        let key: &str = key.get_ref();
        let value = value(text, node).map_err(|(offset, message)| (offset, format!("{key}: {message}")))?;
        values.insert(key.to_owned(), value);
    }
    Ok(values)
}

/// Refuses the numbers that would reach a text in another spelling, such as the version 1.10 or the telephone number +4930123.
fn value(text: &str, node: &Spanned<DeValue<'_>>) -> Result<Value, Flaw> {
    let start = node.span().start;
    let unclear = || (start, "write a whole number without a sign, or put the value in quotes".to_owned());
    let is_plain =
        || text.get(node.span()).is_some_and(|raw| raw.bytes().all(|one| one.is_ascii_digit() || one == b'_'));
    match node.get_ref() {
        DeValue::String(string) => Ok(Value::String(string.to_string())),
        DeValue::Integer(number) if is_plain() => {
            number.as_str().parse::<u64>().map(Value::from).map_err(|_| unclear())
        }
        DeValue::Integer(_) | DeValue::Float(_) => Err(unclear()),
        DeValue::Boolean(switch) => Ok(Value::Bool(*switch)),
        DeValue::Datetime(time) => Ok(Value::String(time.to_string())),
        DeValue::Array(nodes) => nodes.iter().map(|node| value(text, node)).collect(),
        DeValue::Table(inner) => table(text, inner).map(Value::Object),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_keeps_its_meaning_or_is_refused() {
        let text = "A = 1_000\nB = [{ until = 2030-01-01T00:00:00Z }]\nC = 2027-03-26\nD = 'a\\b'";
        let expected = json!({"A": 1000, "B": [{"until": "2030-01-01T00:00:00Z"}], "C": "2027-03-26", "D": "a\\b"});
        assert_eq!(parse(text).map(Value::Object), Ok(expected));
        for number in ["1.10", "+4930123", "0x10", "-1", "99999999999999999999"] {
            let (offset, message) = parse(&format!("A = {number}")).unwrap_err();
            assert!(offset == 4 && message.starts_with("A: write a whole number"), "{number}: {message}");
        }
    }

    #[test]
    fn the_environment_overrides_files_unless_it_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        let files = [dir.path().join("values.toml")];
        std::fs::write(&files[0], "A = 'file'\nB = ''").unwrap();
        let with = |value: &str| gather(&files, [(OsString::from("FLOTILLA_VALUE_A"), OsString::from(value))]);
        assert_eq!(Value::Object(with("environment").unwrap()), json!({"A": "environment", "B": ""}));
        assert!(with("").unwrap_err().to_string().contains("FLOTILLA_VALUE_A is empty"));
    }
}
