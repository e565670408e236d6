//! Maps a raw request path to a file or folder of an account. The model defines the path rules. This module decodes the URL exactly once,
//! so that the path that is checked is the path that is used.

use flotilla_model::{FilePath, PathError};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use flotilla_file_space::Problem;
use flotilla_file_space::codes;

/// The URL prefix of all files.
pub(crate) const ROOT: &str = "/files/";

/// Everything except unreserved characters (RFC 3986) and the slash.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'!')
    .add(b'"')
    .add(b'#')
    .add(b'$')
    .add(b'%')
    .add(b'&')
    .add(b'\'')
    .add(b'(')
    .add(b')')
    .add(b'*')
    .add(b'+')
    .add(b',')
    .add(b':')
    .add(b';')
    .add(b'<')
    .add(b'=')
    .add(b'>')
    .add(b'?')
    .add(b'@')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// The file or folder that a path names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PathTarget {
    File(FilePath),
    /// A path with a trailing slash. Holds the folder's path without the slash; empty for the root.
    Folder(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TargetError {
    #[error("file paths must begin with {ROOT}")]
    Elsewhere,
    #[error("a '%' is not followed by two hexadecimal digits")]
    Escape,
    #[error("an escaped slash ('%2F') is not allowed: a slash separates folders")]
    EscapedSlash,
    #[error("the path is not UTF-8")]
    Encoding,
    #[error(transparent)]
    Path(#[from] PathError),
}

impl From<TargetError> for Problem {
    fn from(error: TargetError) -> Self {
        let code = if error == TargetError::Elsewhere { &codes::NOT_FOUND } else { &codes::BAD_PATH };
        Self::new(code, error).field("path")
    }
}

impl PathTarget {
    /// Reads the path of a URL, without its query.
    pub(crate) fn parse(raw: &str) -> Result<Self, TargetError> {
        if raw == ROOT.trim_end_matches('/') {
            return Ok(Self::Folder(String::new()));
        }
        let raw = raw.strip_prefix(ROOT).ok_or(TargetError::Elsewhere)?;
        let text = decode(raw)?;
        if text.is_empty() {
            return Ok(Self::Folder(text));
        }
        // The model tolerates one leading slash, but in a URL that would give the same file a second name.
        if text.starts_with('/') {
            return Err(PathError::EmptyComponent.into());
        }
        match text.strip_suffix('/') {
            Some(folder) => Ok(Self::Folder(FilePath::parse(folder)?.as_str().to_owned())),
            None => Ok(Self::File(FilePath::parse(&text)?)),
        }
    }
}

impl PathTarget {
    /// The path without a trailing slash; empty for the root folder.
    pub(crate) fn into_path(self) -> String {
        match self {
            Self::File(path) => path.to_string(),
            Self::Folder(folder) => folder,
        }
    }
}

fn decode(raw: &str) -> Result<String, TargetError> {
    let bytes = raw.as_bytes();
    for (at, _) in raw.match_indices('%') {
        match bytes.get(at + 1..at + 3) {
            Some(b"2f" | b"2F") => return Err(TargetError::EscapedSlash),
            Some(digits) if digits.iter().all(u8::is_ascii_hexdigit) => {}
            _ => return Err(TargetError::Escape),
        }
    }
    percent_decode_str(raw).decode_utf8().map(Into::into).map_err(|_| TargetError::Encoding)
}

/// Percent-encodes a path or name for a URL.
pub(crate) fn encode(text: &str) -> impl std::fmt::Display + '_ {
    utf8_percent_encode(text, ESCAPED)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn file(path: &str) -> Result<PathTarget, TargetError> {
        Ok(PathTarget::File(FilePath::parse(path).unwrap()))
    }

    #[test]
    fn paths_are_parsed_into_targets() {
        let long = "x".repeat(256);
        let deep = format!("{}y", "d/".repeat(2048));
        for (raw, expected) in [
            ("/files/a", file("a")),
            ("/files/in/%C3%A4%20b.csv", file("in/ä b.csv")),
            ("/files/a%25b", file("a%b")),
            ("/files/a%252e%252e", file("a%2e%2e")),
            ("/files/.../x", file(".../x")),
            ("/files", Ok(PathTarget::Folder(String::new()))),
            ("/files/", Ok(PathTarget::Folder(String::new()))),
            ("/files/a/b/", Ok(PathTarget::Folder("a/b".into()))),
            ("/", Err(TargetError::Elsewhere)),
            ("/filesystem", Err(TargetError::Elsewhere)),
            ("/other/a", Err(TargetError::Elsewhere)),
            ("/FILES/a", Err(TargetError::Elsewhere)),
            ("//files/a", Err(TargetError::Elsewhere)),
            ("/files/..", Err(PathError::DotComponent.into())),
            ("/files/../a", Err(PathError::DotComponent.into())),
            ("/files/a/../../b", Err(PathError::DotComponent.into())),
            ("/files/a/./b", Err(PathError::DotComponent.into())),
            ("/files/%2e%2e", Err(PathError::DotComponent.into())),
            ("/files/%2E%2e/a", Err(PathError::DotComponent.into())),
            ("/files/.%2e/", Err(PathError::DotComponent.into())),
            ("/files/a%2f..%2fb", Err(TargetError::EscapedSlash)),
            ("/files/a%2Fb", Err(TargetError::EscapedSlash)),
            ("/files/..%5Ca", Err(PathError::Character { character: '\\' }.into())),
            ("/files/a%00b", Err(PathError::Character { character: '\0' }.into())),
            ("/files/a%0d%0ab", Err(PathError::Character { character: '\r' }.into())),
            ("/files/a%7F", Err(PathError::Character { character: '\u{7f}' }.into())),
            ("/files/a%C2%85", Err(PathError::Character { character: '\u{85}' }.into())),
            ("/files/%ff", Err(TargetError::Encoding)),
            ("/files/%c0%ae%c0%ae/a", Err(TargetError::Encoding)),
            ("/files/%ed%a0%80", Err(TargetError::Encoding)),
            ("/files/a%", Err(TargetError::Escape)),
            ("/files/a%2", Err(TargetError::Escape)),
            ("/files/a%zz", Err(TargetError::Escape)),
            ("/files//a", Err(PathError::EmptyComponent.into())),
            ("/files/a//b", Err(PathError::EmptyComponent.into())),
            ("/files/a//", Err(PathError::EmptyComponent.into())),
            (&format!("/files/{long}"), Err(PathError::ComponentTooLong { length: 256, limit: 255 }.into())),
            (&format!("/files/{deep}"), Err(PathError::TooLong { length: 4097, limit: 4096 }.into())),
        ] {
            assert_eq!(PathTarget::parse(raw), expected, "{raw}");
        }
    }

    proptest! {
        #[test]
        fn every_path_is_either_safe_or_refused(raw in "/files/([a-z./%\\\\\u{0}]|%2[eEfF]|%[0-9a-f]{2}|ä){0,40}") {
            if let Ok(target) = PathTarget::parse(&raw) {
                let text = match &target {
                    PathTarget::File(path) => path.as_str(),
                    PathTarget::Folder(folder) => folder,
                };
                prop_assert!(!text.starts_with('/') && !text.contains('\\') && !text.contains('\0'));
                prop_assert!(text.split('/').all(|part| part != "." && part != ".."));
            }
        }

        #[test]
        fn an_encoded_path_round_trips(text in "[^/\\\\\\p{Cc}]{1,20}(/[^/\\\\\\p{Cc}]{1,20}){0,3}") {
            if let Ok(path) = FilePath::parse(&text) {
                prop_assert_eq!(PathTarget::parse(&format!("/files/{}", encode(&text))), Ok(PathTarget::File(path)));
            }
        }
    }
}
