//! A declared folder, and its text syntax: `in=send; title=Payment files; names=*.pgp,*.zip`.

use std::fmt;

use flotilla_model::FolderDirection;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::rule_text::{RuleTextError, path, unquoted, written};

const EXAMPLE: &str = "in=send; title=Payment files; names=*.pgp,*.zip";

/// A folder that exists from the partner's first login.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeclaredFolderView {
    /// Such as `in/payments`.
    pub path: String,
    #[schema(value_type = super::schemas::FolderDirection)]
    pub direction: FolderDirection,
    /// The name that the partner's page and the sheet show.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub title: String,
    /// Patterns with `*` and `?` for the files that the partner may put into the folder and below it. Default: every name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

fn without_quotes(text: &str) -> String {
    let inner = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    inner.map_or_else(|| text.to_owned(), |inner| inner.replace("\"\"", "\""))
}

impl DeclaredFolderView {
    /// Parses items that are separated by line breaks or semicolons. `title=` and `names=` belong to the folder before them.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, RuleTextError> {
        if text.matches('"').count() % 2 == 1 {
            return Err(RuleTextError::OpenQuote(text.to_owned()));
        }
        let wrong = |text: &str| RuleTextError::NotAFolder { text: text.to_owned(), example: EXAMPLE };
        let mut found: Vec<Self> = Vec::new();
        let mut start: usize = 0;
        for end in unquoted(text, &[';', '\n']).chain([text.len()]) {
            let item = text[start..end].trim();
            start = end + 1;
            let detail = item.split_once('=').map(|(key, value)| (key.trim(), value.trim()));
            match (detail, found.last_mut()) {
                _ if item.is_empty() => {}
                // A title with `=` needs quotes, because a semicolon may be missing before it.
                (Some(("title", title)), Some(folder))
                    if folder.title.is_empty() && unquoted(title, &['=']).next().is_none() =>
                {
                    folder.title = without_quotes(title);
                }
                (Some(("names", names)), Some(folder)) if folder.names.is_empty() => {
                    folder.names = names.split(',').map(|name| name.trim().to_owned()).collect();
                }
                (Some(("title" | "names", _)) | None, _) => return Err(wrong(item)),
                (Some(_), _) => {
                    let (folder, word) = item.rsplit_once('=').ok_or_else(|| wrong(item))?;
                    let is_meant = |one: &FolderDirection| one.name().eq_ignore_ascii_case(word.trim());
                    let direction = FolderDirection::ALL.into_iter().find(is_meant).ok_or_else(|| wrong(item))?;
                    // In `in=send,out=collect`, the separator is wrong.
                    if unquoted(folder, &[',']).next().is_some() {
                        return Err(wrong(item));
                    }
                    found.push(Self { path: path(folder)?, direction, title: String::new(), names: Vec::new() });
                }
            }
        }
        if found.is_empty() { Err(wrong(text)) } else { Ok(found) }
    }
}

impl fmt::Display for DeclaredFolderView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", written("/", &self.path), self.direction.name())?;
        if self.title.contains([';', '=', '"']) {
            write!(formatter, "; title=\"{}\"", self.title.replace('"', "\"\""))?;
        } else if !self.title.is_empty() {
            write!(formatter, "; title={}", self.title)?;
        }
        if self.names.is_empty() { Ok(()) } else { write!(formatter, "; names={}", self.names.join(",")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_round_trip_through_text() {
        for (text, expected) in [
            (EXAMPLE, "/in=send; title=Payment files; names=*.pgp,*.zip"),
            ("/in/=Send;out=collect\r\n/title=both\n", "/in=send\n/out=collect\n/title=both"),
            (r#""a;b"=both; names=a, b; title="x=""1""; y""#, r#""/a;b"=both; title="x=""1""; y"; names=a,b"#),
        ] {
            let folders = DeclaredFolderView::parse_list(text).unwrap();
            let lines: Vec<_> = folders.iter().map(ToString::to_string).collect();
            assert_eq!(lines.join("\n"), expected);
            assert_eq!(DeclaredFolderView::parse_list(expected).unwrap(), folders);
        }
    }

    #[test]
    fn doubtful_text_is_refused() {
        for text in [
            "",
            "in",
            "in=upload-only",
            "title=x; in=send",
            "in=send,out=collect",
            "in=send out=collect",
            "in=send; name=*.pgp",
            "in=send; names=*.a;*.b",
            "in=send; title=a names=*.pgp",
            "in=send; title=a; title=b",
            "in=send; title=\"a",
        ] {
            assert!(DeclaredFolderView::parse_list(text).is_err(), "{text}");
        }
    }
}
