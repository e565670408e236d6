//! The languages of this build, and the choice among them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use toml::{Table, Value};

use crate::Text;

/// The tag and the contents of each file.
pub(crate) const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
/// Browsers name a handful of languages.
const WISHES_MAX: usize = 32;

struct Catalogue {
    tag: &'static str,
    /// By dotted key.
    texts: BTreeMap<String, String>,
}

static CATALOGUES: LazyLock<Vec<Catalogue>> = LazyLock::new(|| {
    let read = |(tag, file): &(&'static str, &str)| {
        let mut texts = BTreeMap::new();
        // A test parses every file.
        flatten("", file.parse().unwrap_or_default(), &mut texts);
        Catalogue { tag, texts }
    };
    let mut all: Vec<_> = FILES.iter().map(read).collect();
    all.sort_by_key(|catalogue| catalogue.tag != "en");
    all
});

fn flatten(prefix: &str, table: Table, texts: &mut BTreeMap<String, String>) {
    for (name, value) in table {
        match value {
            Value::Table(table) => flatten(&format!("{prefix}{name}."), table, texts),
            Value::String(text) => drop(texts.insert(format!("{prefix}{name}"), text)),
            _ => {}
        }
    }
}

#[derive(Clone, Copy)]
pub struct Language(&'static Catalogue);

impl Language {
    pub fn english() -> Self {
        Self(&CATALOGUES[0])
    }

    /// English comes first.
    pub fn all() -> impl Iterator<Item = Self> {
        CATALOGUES.iter().map(Self)
    }

    /// Finds `de` for `de`, `DE` and `de-CH`, unless there is a file for the region.
    pub fn find(tag: &str) -> Option<Self> {
        let exactly = |tag: &str| Self::all().find(|language| language.tag().eq_ignore_ascii_case(tag));
        exactly(tag).or_else(|| exactly(tag.split_once('-')?.0))
    }

    /// The language that an `Accept-Language` header prefers (RFC 9110, section 12.5.4).
    pub fn preferred(header: &str) -> Option<Self> {
        let wish = |item: &str| {
            let (tag, weight) = item.split_once(';').unwrap_or((item, "q=1"));
            let weight: f32 = weight.split_once('=')?.1.trim().parse().ok()?;
            (weight > 0.0).then_some((Self::find(tag.trim())?, weight))
        };
        let wishes = header.split(',').take(WISHES_MAX).filter_map(wish);
        wishes.reduce(|best, next| if next.1 > best.1 { next } else { best }).map(|(language, _)| language)
    }

    /// The name of the file, such as `de`.
    pub fn tag(self) -> &'static str {
        self.0.tag
    }

    /// The language's own name for itself.
    pub fn name(self) -> &'static str {
        self.pattern("language.name").unwrap_or(self.0.tag)
    }

    /// The text with this key. A key that no file has is shown itself.
    pub fn text(self, key: &str) -> Text {
        Text::new(self, key)
    }

    /// For keys that are made at run time, and may not exist.
    pub fn optional_text(self, key: &str) -> Option<Text> {
        self.pattern(key).map(|_| self.text(key))
    }

    /// The keys that begin with `prefix`, and their texts with unfilled placeholders.
    pub fn patterns(self, prefix: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
        let all = self.0.texts.iter().map(|(key, text)| (key.as_str(), text.as_str()));
        all.filter(move |(key, _)| key.starts_with(prefix))
    }

    pub(crate) fn pattern(self, key: &str) -> Option<&'static str> {
        self.0.texts.get(key).map(String::as_str)
    }
}

impl PartialEq for Language {
    fn eq(&self, other: &Self) -> bool {
        self.tag() == other.tag()
    }
}

impl Eq for Language {}

impl fmt::Debug for Language {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.tag())
    }
}
