//! User-supplied names, validated once here and trusted afterwards. Clones share the text.

use std::cell::RefCell;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, de};

/// Why a name was rejected. The message explains what is wrong and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum NameError {
    #[error("the name is empty")]
    Empty,
    #[error("the name has {length} bytes, but at most {limit} are allowed")]
    TooLong { length: u64, limit: u64 },
    #[error(
        "the character {character:?} is not allowed here: use the letters A to Z, digits, '.', '_' or '-', and in names of accounts, groups and integrations also '@'"
    )]
    Character { character: char },
    #[error("a name must start with a letter or a digit")]
    Start,
    #[error("kinds that begin with 'file.' are reserved for the cluster: choose another prefix")]
    Reserved,
}

/// Why a path was refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum PathError {
    #[error("the path is empty")]
    Empty,
    #[error("the path has {length} bytes, but at most {limit} are allowed")]
    TooLong { length: u64, limit: u64 },
    #[error("a component of the path has {length} bytes, but at most {limit} are allowed")]
    ComponentTooLong { length: u64, limit: u64 },
    #[error("the path has an empty component: remove the doubled or trailing '/'")]
    EmptyComponent,
    #[error("'.' and '..' are not allowed as components of a path")]
    DotComponent,
    #[error("the character {character:?} is not allowed in a path")]
    Character { character: char },
}

/// Allows letters, digits and the punctuation accepted by `is_mark`. The first character must not be punctuation.
fn check_name(text: &str, limit: usize, is_mark: impl Fn(char) -> bool) -> Result<(), NameError> {
    if text.len() > limit {
        return Err(NameError::TooLong { length: text.len() as u64, limit: limit as u64 });
    }
    let first = text.chars().next().ok_or(NameError::Empty)?;
    if let Some(character) = text.chars().find(|c| !c.is_ascii_alphanumeric() && !is_mark(*c)) {
        return Err(NameError::Character { character });
    }
    if first.is_ascii_alphanumeric() { Ok(()) } else { Err(NameError::Start) }
}

/// Declares a name of 1-64 letters, digits, `.`, `_`, `-` or `@`. Separate types keep the compiler from accepting one for another.
macro_rules! row_name {
    ($(#[$comment:meta])* $name:ident) => {
        $(#[$comment])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(transparent)]
        pub struct $name(Arc<str>);

        impl $name {
            /// The maximum length in bytes.
            pub const MAX_LENGTH: usize = 64;

            /// Validates `text` as a name.
            pub fn parse(text: &str) -> Result<Self, NameError> {
                check_name(text, Self::MAX_LENGTH, |c| matches!(c, '.' | '_' | '-' | '@'))?;
                Ok(Self(text.into()))
            }

            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::parse(text)
            }
        }
    };
}

row_name! {
    /// The name of an account or an administrator.
    AccountName
}

row_name! {
    /// The name of a group of partners.
    GroupName
}

row_name! {
    /// The name of a site, a scanner, a directory, an Edge or any other integration. All kinds share one namespace.
    IntegrationName
}

row_name! {
    /// The name of an expectation, unique within its account or group.
    ExpectationName
}

impl ExpectationName {
    /// Sorts before every name; used as the start of a range search.
    pub(crate) fn lowest() -> Self {
        Self("".into())
    }
}

impl AccountName {
    /// Sorts before every name; used as the start of a range search.
    pub(crate) fn lowest() -> Self {
        Self("".into())
    }
}

/// Path of a file inside an account: components joined by `/`, no leading `/`, valid UTF-8, no control characters,
/// no backslash, no `.` or `..`. Compared byte by byte; nothing is folded or normalised.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct FilePath(Arc<str>);

impl FilePath {
    /// The maximum length of a path in bytes.
    pub const MAX_LENGTH: usize = 4096;
    /// The maximum length of a component in bytes (the limit of most file systems).
    pub const MAX_COMPONENT_LENGTH: usize = 255;

    /// Validates `text` (already percent-decoded) as a path. One leading `/` is dropped.
    pub fn parse(text: &str) -> Result<Self, PathError> {
        let text = text.strip_prefix('/').unwrap_or(text);
        if text.is_empty() {
            return Err(PathError::Empty);
        }
        if text.len() > Self::MAX_LENGTH {
            return Err(PathError::TooLong { length: text.len() as u64, limit: Self::MAX_LENGTH as u64 });
        }
        if let Some(character) = text.chars().find(|c| c.is_control() || *c == '\\') {
            return Err(PathError::Character { character });
        }
        for component in text.split('/') {
            match component {
                "" => return Err(PathError::EmptyComponent),
                "." | ".." => return Err(PathError::DotComponent),
                long if long.len() > Self::MAX_COMPONENT_LENGTH => {
                    let length = long.len() as u64;
                    let limit = Self::MAX_COMPONENT_LENGTH as u64;
                    return Err(PathError::ComponentTooLong { length, limit });
                }
                _ => {}
            }
        }
        Ok(Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A search key, which need not be a valid path.
    pub(crate) fn unchecked(text: String) -> Self {
        Self(text.into())
    }

    /// The last component.
    pub fn file_name(&self) -> &str {
        self.0.rsplit('/').next().unwrap_or(&self.0)
    }

    /// The same name with a number before its extension: `a/b.txt` becomes `a/b (2).txt`. The result is always a valid path: a long name is
    /// truncated, and a path with no room for the number loses its last folders.
    pub fn numbered(&self, number: u64) -> Self {
        let name = self.file_name();
        let addition = format!(" ({number})");
        let mut ends = self.0.match_indices('/').map(|(at, _)| at + 1);
        let folder = &self.0[..ends.rfind(|end| end + addition.len() <= Self::MAX_LENGTH).unwrap_or(0)];
        let room = Self::MAX_COMPONENT_LENGTH.min(Self::MAX_LENGTH - folder.len()) - addition.len();
        let (stem, extension) = name.split_at(name.rfind('.').filter(|at| *at > 0).unwrap_or(name.len()));
        let extension = &extension[..extension.floor_char_boundary(room)];
        let stem = &stem[..stem.floor_char_boundary(room - extension.len())];
        Self(format!("{folder}{stem}{addition}{extension}").into())
    }

    /// The file's parent folders from the top down, without a trailing `/`. For `a/b/c` they are `a` and `a/b`.
    pub fn folders(&self) -> impl Iterator<Item = &str> {
        self.0.match_indices('/').map(|(at, _)| &self.0[..at])
    }

    /// This path, prefixed with `folder` in another account.
    pub fn inside(&self, folder: &str) -> Result<Self, PathError> {
        let folder = folder.trim_matches('/');
        if folder.is_empty() {
            Self::parse(self.file_name())
        } else {
            Self::parse(&format!("{folder}/{}", self.file_name()))
        }
    }
}

/// The name of a lane in the event queue. It allows the same characters as an account name, because lanes are named after accounts by
/// default.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct LaneName(Arc<str>);

impl LaneName {
    /// Validates `text` as a name.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        AccountName::parse(text).map(|name| Self(name.0))
    }

    /// The lane for an account's events, unless a route specifies another.
    pub fn of(account: &AccountName) -> Self {
        Self(Arc::clone(&account.0))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The kind of an application event, such as `order.created`: 1-128 letters, digits, `.`, `_`, `-`, `:` or `/`. Kinds that begin with
/// `file.` are reserved for the cluster.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct KindName(Arc<str>);

impl KindName {
    /// The maximum length in bytes.
    pub const MAX_LENGTH: usize = 128;
    const RESERVED: &str = "file.";

    /// Validates `text` as a kind. Events that arrive together usually have the same kind, and share its text.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        LAST_KIND.with_borrow_mut(|last| match last {
            Some(last) if last.as_str() == text => Ok(last.clone()),
            _ => Ok(last.insert(Self::check(text)?).clone()),
        })
    }

    fn check(text: &str) -> Result<Self, NameError> {
        check_name(text, Self::MAX_LENGTH, is_kind_mark)?;
        if text.starts_with(Self::RESERVED) { Err(NameError::Reserved) } else { Ok(Self(text.into())) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

thread_local! {
    static LAST_KIND: RefCell<Option<KindName>> = const { RefCell::new(None) };
}

fn is_kind_mark(c: char) -> bool {
    matches!(c, '.' | '_' | '-' | ':' | '/')
}

/// Matches one kind (`order.created`), all kinds with a prefix (`order.*`), or all kinds (`*`).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct KindPattern(Arc<str>);

impl KindPattern {
    /// Validates `text` as a pattern.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        if text != "*" {
            check_name(text.strip_suffix('*').unwrap_or(text), KindName::MAX_LENGTH, is_kind_mark)?;
        }
        Ok(Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn of_files() -> Self {
        Self(crate::queue::EventKind::FILE_RECEIVED.into())
    }

    /// Sorts before every pattern; used as the start of a range search.
    pub(crate) fn lowest() -> Self {
        Self("".into())
    }

    pub fn matches(&self, kind: &str) -> bool {
        match self.0.strip_suffix('*') {
            Some(beginning) => kind.starts_with(beginning),
            None => *self.0 == *kind,
        }
    }
}

/// An application-defined key. Events with the same ordering key run in order; only one event per idempotency key is accepted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct EventKey(Arc<str>);

impl EventKey {
    /// The maximum length in bytes.
    pub const MAX_LENGTH: usize = 128;

    /// Validates `text` as a key.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        if text.len() > Self::MAX_LENGTH {
            return Err(NameError::TooLong { length: text.len() as u64, limit: Self::MAX_LENGTH as u64 });
        }
        if let Some(character) = text.chars().find(|c| c.is_control()) {
            return Err(NameError::Character { character });
        }
        if text.is_empty() { Err(NameError::Empty) } else { Ok(Self(text.into())) }
    }

    /// Sorts before every key.
    pub(crate) fn lowest() -> Self {
        Self("".into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

macro_rules! text_newtype {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(formatter)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(formatter)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_str(Parsed(Self::parse))
            }
        }
    };
}

text_newtype!(AccountName);
text_newtype!(GroupName);
text_newtype!(ExpectationName);
text_newtype!(IntegrationName);
text_newtype!(FilePath);
text_newtype!(LaneName);
text_newtype!(KindName);
text_newtype!(KindPattern);
text_newtype!(EventKey);

/// Parses a string without copying it first, because names are decoded for every command in the log.
struct Parsed<F>(F);

impl<T, E: fmt::Display, F: Fn(&str) -> Result<T, E>> de::Visitor<'_> for Parsed<F> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a name")
    }

    fn visit_str<X: de::Error>(self, text: &str) -> Result<T, X> {
        (self.0)(text).map_err(X::custom)
    }
}

/// Partners and administrators may have the same name. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LoginName {
    Partner(AccountName),
    Administrator(AccountName),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_paths_are_accepted() {
        for text in ["a", "/a", "in/2026/ä b.csv", "...", ".hidden", "a..b/c"] {
            assert_eq!(FilePath::parse(text).unwrap().as_str(), text.trim_start_matches('/'));
        }
    }

    #[test]
    fn invalid_paths_are_rejected() {
        let component = "x".repeat(256);
        let long = vec!["y".repeat(200); 21].join("/");
        for text in ["", "/", "//a", "a//b", "a/", "..", "a/../b", "./a", "a\0b", "a\nb", "a\\b", &component, &long] {
            assert!(FilePath::parse(text).is_err(), "{text:?} was taken");
        }
    }

    #[test]
    fn the_number_is_inserted_before_the_extension() {
        let numbered = |text: &str| FilePath::parse(text).unwrap().numbered(2).to_string();
        assert_eq!(numbered("a/b.tar.gz"), "a/b.tar (2).gz");
        assert_eq!([numbered(".hidden"), numbered("x")], [".hidden (2)", "x (2)"]);
        let long = numbered(&format!("{}.csv", "ä".repeat(125)));
        assert!(long.len() <= 255 && long.ends_with("ä (2).csv"), "{long}");
    }

    /// A path that cannot be parsed would make the snapshot that contains it unreadable.
    #[test]
    fn numbered_paths_are_valid_and_distinct_at_every_length() {
        let deep = format!("{}/", "d".repeat(254)).repeat(15);
        for length in 1..=253 {
            let letters = "x".repeat(length);
            let umlauts = "ä".repeat(length / 2);
            let at_the_limit = format!("{deep}{}/{}/{letters}", "e".repeat(15), "f".repeat(254 - length));
            for text in [format!("a.{letters}"), format!("{umlauts}.a"), format!("a.{umlauts}"), at_the_limit] {
                let numbered = [2, 3, u64::MAX].map(|number| FilePath::parse(&text).unwrap().numbered(number));
                assert!(numbered.iter().all(|path| FilePath::parse(path.as_str()).as_ref() == Ok(path)), "{text}");
                assert_ne!(numbered[0], numbered[1]);
            }
        }
    }

    #[test]
    fn parent_folders_are_listed_from_the_top() {
        let path = FilePath::parse("a/b/c").unwrap();
        assert_eq!(path.folders().collect::<Vec<_>>(), ["a", "a/b"]);
        assert_eq!(path.inside("/in/").unwrap().as_str(), "in/c");
    }

    #[test]
    fn kinds_are_validated_and_matched_by_patterns() {
        for text in ["order.created", "com.example/order:2", "a"] {
            assert!(KindName::parse(text).is_ok(), "{text}");
        }
        for text in ["", "file.received", "a b", "order.*", ".x"] {
            assert!(KindName::parse(text).is_err(), "{text:?} was taken");
        }
        for (pattern, kind, matches) in [
            ("*", "a", true),
            ("order.*", "order.created", true),
            ("order.*", "orders", false),
            ("order.created", "order.created", true),
            ("order", "order.created", false),
        ] {
            assert_eq!(KindPattern::parse(pattern).unwrap().matches(kind), matches, "{pattern} {kind}");
        }
        assert!(KindPattern::parse("a*b").is_err());
        assert!(EventKey::parse("").is_err() && EventKey::parse("a\nb").is_err() && EventKey::parse("ä / 7").is_ok());
    }

    #[test]
    fn names_are_validated() {
        assert!(AccountName::parse("bank-01@example.org").is_ok());
        for text in ["", "-a", "a b", "a/b", "ä", &"n".repeat(65)] {
            assert!(AccountName::parse(text).is_err(), "{text:?} was taken");
        }
    }
}
