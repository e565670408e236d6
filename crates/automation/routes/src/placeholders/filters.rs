//! Filters change the text of a placeholder, as in `{stem|field:2:_|upper}`.

use flotilla_model::FilePath;

use crate::NamingError;

const FILTERS_MAX: usize = 8;

/// Positions count from 1, or from -1 at the end.
#[derive(Clone, Copy, Debug)]
enum Filter<'a> {
    Upper,
    Lower,
    /// The first and the last character.
    Slice(i16, i16),
    Field(i16, &'a str),
    Replace(&'a str, &'a str),
}

/// A placeholder, divided into its source and its filters.
#[derive(Clone, Debug)]
pub(crate) struct Filtered<'a> {
    whole: &'a str,
    pub(crate) source: &'a str,
    filters: Vec<Filter<'a>>,
}

fn position(text: &str) -> Option<i16> {
    text.parse::<i16>().ok().filter(|position| *position != 0)
}

/// The index of a position, which may lie outside of the items.
fn index_of(position: i16, items: usize) -> isize {
    if position > 0 { isize::from(position) - 1 } else { items as isize + isize::from(position) }
}

impl<'a> Filter<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        Some(match text.split_once(':').unwrap_or((text, "")) {
            ("upper", "") => Self::Upper,
            ("lower", "") => Self::Lower,
            ("slice", range) => {
                let (first, last) = range.split_once(':').unwrap_or((range, "-1"));
                let first = position(first)?;
                let last = position(last)?;
                (first <= last || (last < 0 && first > 0)).then_some(Self::Slice(first, last))?
            }
            ("field", rest) => {
                let (number, separator) = rest.split_once(':').filter(|(_, separator)| !separator.is_empty())?;
                Self::Field(position(number)?, separator)
            }
            ("replace", rest) => {
                // The text to replace is never empty, so it may begin with a colon.
                let (at, _) = rest.match_indices(':').find(|(at, _)| *at > 0)?;
                Self::Replace(&rest[..at], &rest[at + 1..])
            }
            _ => return None,
        })
    }

    /// `None` if the result would be much longer than the text.
    fn apply(self, text: &str) -> Option<String> {
        Some(match self {
            Self::Upper => text.to_uppercase(),
            Self::Lower => text.to_lowercase(),
            Self::Slice(first, last) => {
                let count = text.chars().count();
                let range = index_of(first, count)..=index_of(last, count);
                (0_isize..).zip(text.chars()).filter(|(index, _)| range.contains(index)).map(|(_, one)| one).collect()
            }
            Self::Field(number, separator) => {
                let index = usize::try_from(index_of(number, text.split(separator).count())).ok();
                index.and_then(|index| text.split(separator).nth(index)).unwrap_or_default().to_owned()
            }
            Self::Replace(from, to) => {
                let growth = text.matches(from).count() * to.len().saturating_sub(from.len());
                (growth == 0 || text.len() + growth <= FilePath::MAX_LENGTH).then(|| text.replace(from, to))?
            }
        })
    }
}

impl<'a> Filtered<'a> {
    /// A bar is ordinary text in `{literal:…}`, and in the format of a time unless a filter follows it.
    pub(crate) fn parse(whole: &'a str) -> Result<Self, NamingError> {
        let mut parsed = Self { whole, source: whole, filters: Vec::new() };
        let has_format =
            |source: &str| (source.starts_with("date") || source.starts_with("time")) && source.contains(':');
        while let Some((source, last)) = parsed.source.rsplit_once('|').filter(|_| !whole.starts_with("literal:")) {
            match Filter::parse(last).filter(|_| parsed.filters.len() < FILTERS_MAX) {
                Some(filter) => parsed.filters.insert(0, filter),
                None if has_format(source) => break,
                None => return Err(NamingError::UnknownFilter(last.to_owned())),
            }
            parsed.source = source;
        }
        Ok(parsed)
    }

    /// Fails if nothing is left of the text, because a missing part would silently give another name or folder.
    pub(crate) fn apply(&self, text: &str) -> Result<String, NamingError> {
        let too_long = || NamingError::TooLong { pattern: self.whole.to_owned(), bytes_max: FilePath::MAX_LENGTH };
        let result =
            self.filters.iter().try_fold(text.to_owned(), |text, filter| filter.apply(&text)).ok_or_else(too_long)?;
        if result.is_empty() && !text.is_empty() {
            return Err(NamingError::NothingLeft(self.whole.to_owned()));
        }
        Ok(result)
    }
}
