//! Takes a text with placeholders apart, so that the rules see only what its author has written literally.

use super::{Problem, Syntax, foreign};
use crate::Placeholders;
use crate::check::example;
use crate::placeholders::{Filtered, NAMES};

/// Stands for a placeholder in [`Template::written`].
const GAP: char = 'x';

pub(super) struct Template {
    /// The text between the placeholders. A doubled brace is left out, because it is meant literally.
    pub(super) written: String,
    /// The text for an example file.
    pub(super) expanded: String,
    /// A placeholder that works, but hardly as it was meant.
    pub(super) doubt: Option<String>,
}

/// The first of our placeholders in a text.
pub(super) fn placeholder_in(text: &str) -> Option<&str> {
    text.match_indices('{').find_map(|(at, _)| {
        let whole = &text[at..=at + text[at..].find('}')?];
        let name = whole[1..].split([':', '@', '.', '}', '|']).next()?;
        let is_known = NAMES.iter().any(|known| known.eq_ignore_ascii_case(name));
        (is_known || ["{value.", "{date+", "{date-"].iter().any(|start| whole.starts_with(start))).then_some(whole)
    })
}

fn doubt_about(placeholder: &str, syntax: Syntax) -> Option<String> {
    let source = Filtered::parse(placeholder).ok()?.source;
    let head = source.split('@').next().unwrap_or_default();
    let (name, format) = head.split_once(':').unwrap_or((head, ""));
    let name = name.split(['+', '-']).next().unwrap_or_default();
    let advice = match name {
        "date" | "time" if !format.is_empty() && !format.contains('%') => {
            "whose format has no %: write {date:%Y%m%d} for yyyyMMdd, and {time:%H%M%S} for HHmmss"
        }
        "date" | "time" if ["%Y%M", "%Y-%M", "%M%d", "%H%m", "%H:%m"].iter().any(|mixed| format.contains(mixed)) => {
            "which mixes up %m, the month, and %M, the minute"
        }
        "date" | "time" if format.contains("%G") && !format.contains("%V") => {
            "whose %G is the year of the ISO week, and differs around New Year: write %Y"
        }
        "date" | "time"
            if syntax == Syntax::NameTemplate
                && ["%D", "%x"].iter().any(|with_slashes| format.contains(with_slashes)) =>
        {
            "whose slashes would create folders: write {date:%m-%d-%y}"
        }
        "date" | "time" => {
            let zone = source.split_once('@')?.1;
            return foreign::misleading_zone(zone).map(|advice| format!("has the zone {zone}, which {advice}"));
        }
        "files" | "reason" if syntax != Syntax::TextTemplate => "which has a value only in mails: remove it",
        "counter" if matches!(syntax, Syntax::TextTemplate | Syntax::PatternTemplate) => {
            "which counts only in the names and folders of results: remove it"
        }
        _ => return None,
    };
    Some(format!("has {{{placeholder}}}, {advice}"))
}

fn about_doubled_braces(word: &str) -> String {
    let single = format!("{{{}}}", word.trim());
    let ours = placeholder_in(&single).or(foreign::placeholder_for(word)).unwrap_or("single ones, as in {name}");
    format!("has doubled braces, which are no placeholder: write {ours}")
}

/// Explains a brace that is no placeholder of ours.
fn explained(text: &str, syntax: Syntax, error: &str) -> Problem {
    Problem::fatal(match foreign::variable(text, &['$', '%']).filter(|variable| variable.contains('{')) {
        Some(variable) => super::rules::instead_of(variable, syntax),
        None if foreign::has_alternatives(text) => super::rules::ALTERNATIVES.to_owned(),
        None => format!("cannot be expanded: {error}. Write {{{{ for a brace that is meant literally"),
    })
}

impl Template {
    pub(super) fn read(text: &str, syntax: Syntax) -> Result<Self, Problem> {
        let files = example(&format!("in/{}a.csv", "a-".repeat(20)));
        let values = Placeholders { account: "account", files: files.as_slice(), ..Placeholders::default() };
        let mut written = String::new();
        let mut expanded = String::new();
        let mut doubt = None;
        let mut rest = text;
        while let Some((before, behind)) = rest.split_once('{') {
            written += before;
            expanded += before;
            if let Some(behind) = behind.strip_prefix('{') {
                let word = behind.split_once("}}").map(|(word, _)| word).filter(|word| !word.contains(['{', '}']));
                doubt = doubt.or(word.map(about_doubled_braces));
                written.push(GAP);
                expanded.push('{');
                rest = behind;
                continue;
            }
            let (placeholder, behind) =
                behind.split_once('}').ok_or_else(|| explained(text, syntax, "a placeholder is not closed with }"))?;
            // `with_example_values` checks the partner's values.
            let filled = match placeholder.starts_with("partner.") {
                true => Ok(GAP.to_string()),
                false => values.fill(&format!("{{{placeholder}}}"), 0),
            };
            expanded += &filled.map_err(|error| explained(text, syntax, &error.to_string()))?;
            // `#` before a number is a number sign.
            let is_number = ["counter", "event", "transfer", "part"].iter().any(|name| placeholder.starts_with(name));
            let is_mark = |mark: &char| "$%".contains(*mark) || (*mark == '#' && !is_number);
            if let Some(mark) = before.chars().next_back().filter(is_mark) {
                doubt = doubt.or(Some(format!(
                    "has {mark} before a placeholder: remove it, or write {{literal:{mark}}} if it is meant"
                )));
            }
            doubt = doubt.or(doubt_about(placeholder, syntax));
            written.push(GAP);
            rest = behind;
        }
        Ok(Self { written: written + rest, expanded: expanded + rest, doubt })
    }
}
