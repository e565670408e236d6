//! Wildcards in the last component of a listing's path: `*`, `?` and `{one,other}`. Square brackets are ordinary characters.
//!
//! A pattern is matched against all positions of a name at the same time, so the work is at most the product of both lengths.

/// The maximum length of a name. It also bounds the work per folder entry.
const PATTERN_BYTES_MAX: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a name or pattern may have at most {PATTERN_BYTES_MAX} bytes")]
pub(crate) struct PatternTooLong;

#[derive(Clone, Debug, PartialEq, Eq)]
enum PatternToken {
    /// `*`
    AnyText,
    /// `?`
    AnyCharacter,
    /// Ordinary text, or the choices between braces. Wildcards between braces are ordinary characters.
    OneOf(Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pattern {
    text: String,
    pieces: Vec<PatternToken>,
    matches_dot_names: bool,
}

impl Pattern {
    /// Returns `None` for a name without wildcards. Names that begin with a dot match only if the pattern also begins with a dot, or if
    /// `shows_all` is set: `mget *` must not fetch a file that another client is hiding until it is complete.
    pub(crate) fn parse(text: &str, shows_all: bool) -> Result<Option<Self>, PatternTooLong> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(PatternTooLong);
        }
        let mut pieces = Vec::new();
        let mut rest = text;
        let mut has_wildcard = false;
        while let Some(first) = rest.chars().next() {
            rest = &rest[first.len_utf8()..];
            let wildcard = match (first, rest.split_once('}')) {
                ('*', _) => Some(PatternToken::AnyText),
                ('?', _) => Some(PatternToken::AnyCharacter),
                ('{', Some((choices, after))) => {
                    rest = after;
                    Some(PatternToken::OneOf(choices.split(',').map(str::to_owned).collect()))
                }
                _ => None,
            };
            has_wildcard |= wildcard.is_some();
            pieces.push(wildcard.unwrap_or_else(|| PatternToken::OneOf(vec![first.to_string()])));
        }
        let matches_dot_names = shows_all || text.starts_with('.');
        Ok(has_wildcard.then(|| Self { text: text.to_owned(), pieces, matches_dot_names }))
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        if name == self.text {
            return true;
        }
        if name.starts_with('.') && !self.matches_dot_names {
            return false;
        }
        // The positions at which the pieces so far can end, in ascending order.
        let mut ends = vec![0];
        let mut next = Vec::new();
        for piece in &self.pieces {
            let Some(&first) = ends.first() else { return false };
            match piece {
                PatternToken::AnyText => next.extend((first..=name.len()).filter(|at| name.is_char_boundary(*at))),
                PatternToken::AnyCharacter => {
                    next.extend(ends.iter().filter_map(|at| Some(at + name[*at..].chars().next()?.len_utf8())));
                }
                PatternToken::OneOf(choices) => {
                    for choice in choices {
                        let found = ends.iter().filter(|at| name[**at..].starts_with(choice.as_str()));
                        next.extend(found.map(|at| at + choice.len()));
                    }
                    next.sort_unstable();
                    next.dedup();
                }
            }
            std::mem::swap(&mut ends, &mut next);
            next.clear();
        }
        ends.last() == Some(&name.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str, shows_all: bool) -> Pattern {
        Pattern::parse(text, shows_all).unwrap().unwrap()
    }

    #[test]
    fn wildcards_match_whole_names() {
        for (text, matching, others) in [
            ("*", &["a", "a.b", "*"][..], &[".a"][..]),
            ("*.csv", &["a.csv", "a.csv.csv"], &["a.csv.part", "a.CSV", "csv", ".a.csv"]),
            ("a*b*c", &["abc", "a-b-b-c", "acbc"], &["ab", "acb"]),
            ("?.txt", &["a.txt", "ü.txt", "😀.txt"], &["ab.txt", "txt"]),
            ("*?ü", &["üü", "aüü"], &["ü"]),
            ("*.{csv,txt}", &["a.csv", "a.txt"], &["a.xml", "a.csvtxt"]),
            ("{a,ab}{c,}", &["a", "ab", "ac", "abc"], &["c", "b"]),
            ("{a,b}.csv", &["a.csv", "{a,b}.csv"], &["c.csv"]),
            ("{*,a}", &["*", "a"], &["b"]),
            ("a[1]*", &["a[1].csv"], &["a1.csv"]),
            ("{a*", &["{ab"], &["ab"]),
            (".*", &[".a"], &["a"]),
        ] {
            let pattern = pattern(text, false);
            assert!(matching.iter().all(|name| pattern.matches(name)), "{text}");
            assert!(!others.iter().any(|name| pattern.matches(name)), "{text}");
        }
        assert!(pattern("*", true).matches(".a"));
    }

    #[test]
    fn ordinary_names_are_not_patterns() {
        for name in ["", "a.csv", "a[1]", "{a", "a}", "-x"] {
            assert!(matches!(Pattern::parse(name, false), Ok(None)), "{name}");
        }
        assert!(Pattern::parse(&"*".repeat(256), false).is_err());
    }

    /// A backtracking matcher would not finish on these patterns.
    #[test]
    fn patterns_with_many_wildcards_match_quickly() {
        let name = "a".repeat(255);
        for text in ["*a".repeat(127), "{a,aa,}".repeat(36), "*?".repeat(127)] {
            assert!(!pattern(&format!("{text}b"), false).matches(&name));
        }
        assert!(pattern(&"*a".repeat(127), false).matches(&name));
    }
}
