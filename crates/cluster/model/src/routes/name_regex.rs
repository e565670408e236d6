//! Regular expressions on file names.
//!
//! `apply` matches them, so every node must reach the same result in bounded time. `regex-lite` never backtracks, and has no Unicode
//! tables that could differ between releases.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use regex_lite::{Regex, RegexBuilder};

const TEXT_BYTES_MAX: usize = 500;
/// The limit of the compiled form. A match takes time in proportion to this size and to the length of the name.
const COMPILED_BYTES_MAX: usize = 32 << 10;
/// The library measures its own memory, so a stored expression gets room for another version of the library.
const STORED_BYTES_MAX: usize = 4 * COMPILED_BYTES_MAX;
const CACHED_MAX: usize = 256;

/// Compiled expressions by their text. No result depends on the contents, so they may differ between nodes.
type RegexCache = Mutex<BTreeMap<String, Arc<NameRegex>>>;

static STORED: RegexCache = Mutex::new(BTreeMap::new());
/// A separate cache, because a stored expression has passed fewer checks.
static VALIDATED: RegexCache = Mutex::new(BTreeMap::new());

/// A regular expression that matches whole names.
#[derive(Clone, Debug)]
pub struct NameRegex(Regex);

/// Why a text cannot be used as a regular expression.
#[derive(Debug, thiserror::Error)]
pub enum NameRegexError {
    #[error("a regular expression must not exceed {TEXT_BYTES_MAX} bytes")]
    TooLong,
    #[error(transparent)]
    Invalid(#[from] regex_lite::Error),
}

impl NameRegex {
    /// Validates an expression that is about to be saved or run.
    pub fn parse(text: &str) -> Result<Arc<Self>, NameRegexError> {
        Self::cached(&VALIDATED, text, || {
            // Alone, `a)|(b` is refused. Within the group that anchors it, it would escape from the anchors.
            RegexBuilder::new(text).size_limit(COMPILED_BYTES_MAX).build()?;
            Self::anchored(text, COMPILED_BYTES_MAX)
        })
    }

    /// `None` if the expression was never validated.
    pub fn stored(text: &str) -> Option<Arc<Self>> {
        Self::cached(&STORED, text, || Self::anchored(text, STORED_BYTES_MAX)).ok()
    }

    fn cached(
        cache: &RegexCache,
        text: &str,
        compile: impl FnOnce() -> Result<Self, NameRegexError>,
    ) -> Result<Arc<Self>, NameRegexError> {
        if let Some(cached) = cache.lock().get(text) {
            return Ok(Arc::clone(cached));
        }
        let compiled = Arc::new(compile()?);
        let mut cache = cache.lock();
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        cache.insert(text.to_owned(), Arc::clone(&compiled));
        Ok(compiled)
    }

    fn anchored(text: &str, bytes_max: usize) -> Result<Self, NameRegexError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(NameRegexError::TooLong);
        }
        Ok(Self(RegexBuilder::new(&format!(r"\A(?:{text})\z")).size_limit(bytes_max).build()?))
    }

    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
    }

    pub fn group_names(&self) -> impl Iterator<Item = &str> {
        self.0.capture_names().flatten()
    }

    /// The named groups that are not blank, without the spaces around them. `None` if the name does not match.
    pub fn values_in(&self, name: &str) -> Option<NamedValues> {
        let found = self.0.captures(name)?;
        let value = |group: &str| Some((group.to_owned(), found.name(group)?.as_str().trim_matches(' ').to_owned()));
        Some(self.group_names().filter_map(value).filter(|(_, text)| !text.is_empty()).collect())
    }
}

pub type NamedValues = BTreeMap<String, String>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_the_whole_name() {
        for (text, name, expected) in [
            (r"PAY_\d+\.xml", "PAY_12.xml", true),
            (r"PAY_\d+\.xml", "PAY_12.xml.bak", false),
            (r"PAY_\d+\.xml", "pay_12.xml", false),
            (r"(?i)PAY_\d+\.xml", "pay_12.XML", true),
            (r"^a$|b", "ab", false),
            (r"a|ab", "ab", true),
            (r"\d", "٣", false),
            (r"(a*)*b", &"a".repeat(255), false),
        ] {
            assert_eq!(NameRegex::parse(text).unwrap().matches(name), expected, "{text} {name}");
        }
    }

    #[test]
    fn stored_expressions_are_compiled_once_up_to_a_limit() {
        assert!(Arc::ptr_eq(&NameRegex::stored("once+").unwrap(), &NameRegex::stored("once+").unwrap()));
        for text in (0..=CACHED_MAX).map(|number| number.to_string()) {
            assert!(NameRegex::stored(&text).unwrap().matches(&text));
        }
        assert!(STORED.lock().len() <= CACHED_MAX);
    }

    #[test]
    fn validation_has_its_own_cache() {
        assert!(Arc::ptr_eq(&NameRegex::parse("valid+").unwrap(), &NameRegex::parse("valid+").unwrap()));
        assert!(NameRegex::stored("c)|(d").is_some());
        assert!(NameRegex::parse("c)|(d").is_err());
    }

    #[test]
    fn large_and_unbalanced_expressions_are_refused() {
        for text in ["a)|(b", "(a{200}){200}", "(?=a)", &"a".repeat(501)] {
            assert!(NameRegex::parse(text).is_err(), "{text}");
        }
    }
}
