//! One text, and the values of its placeholders.

use std::fmt::{self, Display};

use crate::Language;

/// `Display` fills the placeholders in one pass, so a value that contains braces stays as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    language: Language,
    key: String,
    values: Vec<(&'static str, String)>,
}

impl Text {
    pub(crate) fn new(language: Language, key: &str) -> Self {
        Self { language, key: key.to_owned(), values: Vec::new() }
    }

    /// Fills `{name}`.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl Display) -> Self {
        self.values.push((name, value.to_string()));
        self
    }

    /// Chooses the plural form for a whole number, and fills `{count}`.
    #[must_use]
    pub fn count(mut self, number: impl Display) -> Self {
        let digits = number.to_string();
        let mut forms =
            [self.language.plural_form(&digits), "other"].into_iter().map(|form| format!("{}.{form}", self.key));
        if let Some(key) = forms.find(|key| self.language.pattern(key).is_some()) {
            self.key = key;
        }
        self.with("count", digits)
    }
}

impl Display for Text {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut pieces = self.language.pattern(&self.key).unwrap_or(self.key.as_str()).split('{');
        formatter.write_str(pieces.next().unwrap_or_default())?;
        for piece in pieces {
            let filled = piece.split_once('}').and_then(|(name, rest)| {
                self.values.iter().find(|(known, _)| *known == name).map(|(_, value)| (value.as_str(), rest))
            });
            let (value, rest) = filled.unwrap_or(("{", piece));
            write!(formatter, "{value}{rest}")?;
        }
        Ok(())
    }
}
