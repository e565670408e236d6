//! The folder into which a step delivers. A route may send its failures to another folder of the same recipient, and only there is a
//! second copy harmless.

use serde::{Deserialize, Serialize};

use crate::names::FilePath;
use crate::routes::Step;

/// Each record of a delivery may store the folder, so a longer one counts as unknown.
const STORED_BYTES_MAX: usize = 255;

/// The setting of a step, with its placeholders. It is in lower case, because some servers ignore case.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum TargetFolder {
    Path(String),
    /// The addresses that get a link.
    Mailboxes(Vec<String>),
}

#[derive(Clone, Copy, PartialEq)]
enum Symbol<'a> {
    Character(char),
    Placeholder(&'a str),
}

const HOME: &str = "{home}";
const SLASH: Symbol<'static> = Symbol::Character('/');

impl TargetFolder {
    /// `None` if the step has no folder. A `copy` or `move` may keep that of its `file`.
    pub(super) fn of(step: &Step, file: Option<&FilePath>) -> Option<Self> {
        let path = |text: &str| (text.len() <= STORED_BYTES_MAX).then(|| Self::Path(text.to_lowercase()));
        let settings: serde_json::Value = match step {
            Step::Publish { folder, .. } => return path(folder),
            Step::Action { settings, .. } => serde_json::from_str(settings).ok()?,
            _ => return None,
        };
        match step.kind() {
            "send" => path(settings["folder"].as_str().unwrap_or_default()),
            "share" => {
                let addresses = settings["to"].as_array()?.iter().filter_map(|address| address.as_str());
                let addresses: Vec<_> = addresses.map(str::to_lowercase).collect();
                let bytes: usize = addresses.iter().map(String::len).sum();
                (1..=STORED_BYTES_MAX).contains(&bytes).then_some(Self::Mailboxes(addresses))
            }
            "publish" => path(settings["folder"].as_str().unwrap_or_default()),
            _ => path(settings["folder"].as_str().or_else(|| Some(file?.folders().last().unwrap_or_default()))?),
        }
    }

    /// Stands for an unknown folder.
    pub(super) fn any() -> Self {
        Self::Path("{any}".to_owned())
    }

    /// A user's home, which an address has as `/~`, may be any folder.
    pub(super) fn below(&self, root: &str) -> Self {
        let root = root.strip_prefix("/~").map_or_else(|| root.to_owned(), |rest| format!("{HOME}{rest}"));
        match self {
            Self::Path(path) => Self::Path(format!("{}/{path}", root.to_lowercase())),
            Self::Mailboxes(_) => self.clone(),
        }
    }

    /// Whether the two are the same, whatever their placeholders stand for. A home counts as the top folder, or as `/home/USER`.
    pub(super) fn is_same_as(&self, other: &Self, user: impl FnOnce() -> Option<String>) -> bool {
        let (Self::Path(own), Self::Path(other)) = (self, other) else { return false };
        let (rest, absolute) = match (own.strip_prefix(HOME), other.strip_prefix(HOME)) {
            (Some(rest), None) => (rest, other),
            (None, Some(rest)) => (rest, own),
            _ => return symbols_of(own) == symbols_of(other),
        };
        let homes = [String::new()].into_iter().chain(user().map(|user| format!("/home/{user}")));
        homes.map(|home| home + rest).any(|path| symbols_of(&path) == symbols_of(absolute))
    }

    /// Whether the two differ, whatever their placeholders stand for.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Path(own), Self::Path(other)) => always_differ(own, other),
            (Self::Mailboxes(own), Self::Mailboxes(others)) => {
                own.iter().all(|one| others.iter().all(|other| always_differ(one, other)))
            }
            _ => false,
        }
    }
}

/// Leaves out the slashes that separate no names.
fn symbols_of(mut text: &str) -> Vec<Symbol<'_>> {
    let mut symbols = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = if first == '{' { text.find('}').map_or(text.len(), |end| end + 1) } else { first.len_utf8() };
        let (head, rest) = text.split_at(length);
        text = rest;
        let symbol = if first == '{' { Symbol::Placeholder(head) } else { Symbol::Character(first) };
        if symbol != SLASH || symbols.last().is_some_and(|last| *last != SLASH) {
            symbols.push(symbol);
        }
    }
    symbols.pop_if(|last| *last == SLASH);
    symbols
}

fn always_differ(one: &str, other: &str) -> bool {
    let one = symbols_of(one);
    let other = symbols_of(other);
    let mut one = one.as_slice();
    let mut other = other.as_slice();
    while !one.is_empty() && one.first() == other.first() {
        one = &one[1..];
        other = &other[1..];
    }
    while !one.is_empty() && one.last() == other.last() {
        one = &one[..one.len() - 1];
        other = &other[..other.len() - 1];
    }

    // An empty placeholder takes the slash beside it along.
    let is_fixed = |symbol: &Symbol<'_>| matches!(symbol, Symbol::Character(_)) && *symbol != SLASH;
    if one.iter().chain(other).all(|symbol| matches!(symbol, Symbol::Character(_))) {
        return one != other;
    }
    if one.is_empty() || other.is_empty() {
        return one.iter().chain(other).any(is_fixed);
    }
    let are_characters =
        |ends: [Option<&Symbol<'_>>; 2]| ends.iter().all(|end| matches!(end, Some(Symbol::Character(_))));
    are_characters([one.first(), other.first()]) || are_characters([one.last(), other.last()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_differ_only_if_no_value_of_a_placeholder_makes_them_equal() {
        let cases = [
            ("", "", false),
            ("/in//a/", "in/a", false),
            ("in/{date}", "in/{date}", false),
            ("in/{date:%y/%m}", "in/{date:%y/%m@europe/berlin}", false),
            ("{account}", "acme", false),
            ("{folder}", "", false),
            ("{folder}/in", "in", false),
            ("in/{folder}", "in/a/b", false),
            ("{account}/in", "acme/{folder}", false),
            ("", "failed", true),
            ("in", "in/failed", true),
            ("a/b", "ab", true),
            ("in/{date}", "failed/{date}", true),
            ("in/{date}", "failed", true),
            ("in", "failed-{date}", true),
            ("{account}", "{account}/failed", true),
            ("{account}/in", "failed", true),
        ];
        for (one, other, expected) in cases {
            assert_eq!([always_differ(one, other), always_differ(other, one)], [expected; 2], "{one} {other}");
        }
    }

    #[test]
    fn a_home_may_be_the_top_folder() {
        let below = |root: &str, folder: &str| TargetFolder::Path(folder.to_owned()).below(root);
        assert!(!below("/~", "in").differs_from(&below("/in", "")));
        assert!(below("/~", "in").differs_from(&below("/~/failed", "")));
    }

    #[test]
    fn a_home_in_its_usual_place_is_the_same_folder() {
        let below = |root: &str, folder: &str| TargetFolder::Path(folder.to_owned()).below(root);
        for (root, is_same) in [("/in", true), ("/home/bank/in", true), ("/archive/in", false), ("/home/all/in", false)]
        {
            assert_eq!(below("/~", "in").is_same_as(&below(root, ""), || Some("bank".to_owned())), is_same, "{root}");
        }
    }

    #[test]
    fn links_differ_only_without_a_common_address() {
        let link = |to: &str| {
            let step = Step::Action { kind: crate::ActionKind::Share, settings: format!(r#"{{"to":[{to}]}}"#) };
            TargetFolder::of(&step, None).unwrap()
        };
        assert!(link(r#""a@x.org""#).differs_from(&link(r#""b@x.org""#)));
        assert!(!link(r#""a@x.org""#).differs_from(&link(r#""b@x.org","A@x.org""#)));
    }
}
