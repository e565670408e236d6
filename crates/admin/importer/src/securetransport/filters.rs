//! Conditions on a file's name. Each becomes a regular expression, because Flotilla's own patterns ignore case.

use std::iter::Peekable;
use std::str::Chars;

use super::fields::abridged;
use crate::report::{Obstacle, undecided};

const REGEX_BYTES_MAX: usize = 500;

#[derive(Clone, Debug)]
pub(super) struct NameFilter {
    /// The whole name must match.
    pub(super) regex: String,
    /// Each matching name has the beginning and the end of one of these pairs.
    ends: Vec<(String, String)>,
}

pub(super) fn escaped(text: &str) -> String {
    let escape = |one: char| if r"\.+*?()|[]{}^$".contains(one) { format!("\\{one}") } else { one.to_string() };
    text.chars().map(escape).collect()
}

/// Reads the character after a backslash. The inner `None` stands for a class, and the outer one for an escape outside the subset.
fn read_escape(characters: &mut Peekable<Chars<'_>>) -> Option<Option<char>> {
    match characters.next()? {
        'd' | 'D' | 'w' | 'W' | 's' | 'S' => Some(None),
        // These two are word boundaries here.
        '<' | '>' => None,
        other => other.is_ascii_punctuation().then_some(Some(other)),
    }
}

/// Skips a class in brackets. `None` if it is nested or combined, which the dialects read differently.
fn skip_class(characters: &mut Peekable<Chars<'_>>) -> Option<()> {
    characters.next_if_eq(&'^');
    characters.peek().filter(|first| **first != ']')?;
    loop {
        match characters.next()? {
            ']' => return Some(()),
            '\\' => drop(read_escape(characters)?),
            '[' => return None,
            doubled @ ('&' | '-' | '~') if characters.peek() == Some(&doubled) => return None,
            _ => {}
        }
    }
}

/// The fixed characters of a regular expression, with `None` for each variable part. Fails outside the syntax that Java and Flotilla share.
pub(super) fn fixed_characters(regex: &str) -> Option<Vec<Option<char>>> {
    let mut parts = Vec::new();
    let mut depth = 0_usize;
    let mut is_open = false;
    let mut characters = regex.chars().peekable();
    while let Some(character) = characters.next() {
        let part = match character {
            '\\' => read_escape(&mut characters)?,
            '[' => skip_class(&mut characters).map(|()| None)?,
            '(' => {
                depth += 1;
                if characters.next_if_eq(&'?').is_some() {
                    is_open |= characters.next_if_eq(&'i').is_some();
                    characters.peek().filter(|next| matches!(next, ':' | ')'))?;
                }
                None
            }
            ')' => {
                depth = depth.checked_sub(1)?;
                None
            }
            '*' | '+' | '?' | '{' => {
                if character == '{' {
                    characters.find(|next| *next == '}')?;
                }
                // A further `+` makes the repetition possessive in Java.
                if characters.peek() == Some(&'+') {
                    return None;
                }
                parts.pop()?;
                None
            }
            '|' => {
                is_open |= depth == 0;
                None
            }
            '.' | '^' | '$' => None,
            other => Some(other),
        };
        parts.push(part.filter(|_| depth == 0));
    }
    (depth == 0).then(|| if is_open { vec![None] } else { parts })
}

impl NameFilter {
    pub(super) fn of_regex(regex: &str) -> Result<Self, Obstacle> {
        let inner = regex.strip_prefix('^').unwrap_or(regex);
        let inner = inner.strip_suffix('$').filter(|rest| !rest.ends_with('\\')).unwrap_or(inner);
        let Some(parts) = fixed_characters(inner).filter(|parts| !parts.is_empty() && regex.len() <= REGEX_BYTES_MAX)
        else {
            return undecided(format!("the regular expression {} is outside the translated subset", abridged(regex)));
        };
        let beginning = parts.iter().map_while(|part| *part).collect();
        let end: Vec<char> = parts.iter().rev().map_while(|part| *part).collect();
        Ok(Self { regex: regex.to_owned(), ends: vec![(beginning, end.into_iter().rev().collect())] })
    }

    pub(super) fn of_glob(glob: &str) -> Result<Self, Obstacle> {
        if glob.contains(['{', '}', '\\', '/', ',', '^']) {
            return undecided(format!("the pattern {} is outside the translated subset", abridged(glob)));
        }
        let mut regex = String::new();
        let mut is_in_class = false;
        for character in glob.chars() {
            match character {
                '[' | ']' => {
                    is_in_class = character == '[';
                    regex.push(character);
                }
                '!' if is_in_class && regex.ends_with('[') => regex.push('^'),
                _ if is_in_class => regex.push(character),
                '*' => regex += ".*",
                '?' => regex.push('.'),
                _ => regex += &escaped(&character.to_string()),
            }
        }
        Self::of_regex(&regex)
    }

    pub(super) fn or(self, other: Self) -> Self {
        Self { regex: format!("(?:{})|(?:{})", self.regex, other.regex), ends: [self.ends, other.ends].concat() }
    }

    /// Whether the beginnings or the ends prove that no name matches both.
    pub(super) fn excludes(&self, other: &Self) -> bool {
        self.ends.iter().all(|(beginning, end)| {
            other.ends.iter().all(|(their_beginning, their_end)| {
                let may_begin_alike = beginning.starts_with(their_beginning) || their_beginning.starts_with(beginning);
                !(may_begin_alike && (end.ends_with(their_end) || their_end.ends_with(end)))
            })
        })
    }

    pub(super) fn requires_extension(&self) -> bool {
        self.ends.iter().all(|(_, end)| end.contains('.'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn globs_become_regular_expressions() {
        for (glob, regex) in [("*.xml", r".*\.xml"), ("a+b.??", r"a\+b\..."), ("*.[!0-9]", r".*\.[^0-9]")] {
            assert_eq!(NameFilter::of_glob(glob).unwrap().regex, regex);
        }
        assert!(["*.{csv,xml}", "a[", "in/*"].into_iter().all(|glob| NameFilter::of_glob(glob).is_err()));
    }

    #[test]
    fn syntax_that_differs_between_the_dialects_is_refused() {
        for regex in [r"(?!a).*", r"(a)\1", r"a*+", r"[a-z&&[^b]]", r"\p{Alpha}", r"\Qa\E", "(?x)a", "(a", "*a", ""] {
            assert!(NameFilter::of_regex(regex).is_err(), "{regex}");
        }
    }

    #[test]
    fn filters_exclude_each_other_only_with_a_proof() {
        for (first, second, expected) in [
            (r".*\.txt", r"^.*\.xml$", true),
            (r"PAY_\d+", r"INV_.*", true),
            (r".*\.txt", r"PAY.*", false),
            (r"(?i).*\.txt", r".*\.TXT", false),
            (r"ab?", r"a", false),
            (r"a.*|b.*", r"b1", false),
            (r".*(a|b)", r".*a", false),
        ] {
            let [one, other] = [first, second].map(|regex| NameFilter::of_regex(regex).unwrap());
            assert_eq!((one.excludes(&other), other.excludes(&one)), (expected, expected), "{first} {second}");
        }
    }
}
