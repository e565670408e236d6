//! Translates expressions for names and folders into placeholders and filters.

use super::parser::{Expression, parse};
use crate::report::{Obstacle, undecided};
use crate::securetransport::fields::abridged;
use crate::securetransport::filters::fixed_characters;

/// The delimiters of `extract` that mean the same as text and as a regular expression.
const DELIMITERS: [&str; 8] = ["_", "-", " ", "#", ",", "=", "@", "~"];
const DATE_FIELDS: [(&str, &str); 9] = [
    ("yyyy", "%Y"),
    ("yy", "%y"),
    ("MM", "%m"),
    ("MMM", "%b"),
    ("dd", "%d"),
    ("DDD", "%j"),
    ("HH", "%H"),
    ("mm", "%M"),
    ("ss", "%S"),
];

/// The meaning of the variables at one place in a route. Flotilla's `{name}` is always the current name.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    /// The account's name at the old server.
    pub(crate) account: &'a str,
    pub(crate) time_zone: Option<&'a str>,
    /// Whether the file still has the name with which it arrived.
    pub(crate) is_original: bool,
    /// The variable for the current file, if the place has one.
    pub(crate) current: Option<&'static str>,
    /// `extension()` includes the dot, so its translation depends on whether the name has one.
    pub(crate) has_extension: Option<bool>,
}

enum Piece {
    Text(String),
    /// The text between the braces of a placeholder.
    Placeholder(String),
}

fn placeholder(text: &str) -> Vec<Piece> {
    vec![Piece::Placeholder(text.to_owned())]
}

fn date_format(pattern: &str) -> Result<String, Obstacle> {
    let mut format = String::new();
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        let (run, behind) = rest.split_at(rest.len() - rest.trim_start_matches(first).len());
        match DATE_FIELDS.iter().find(|(java, _)| *java == run) {
            Some((_, ours)) => format += ours,
            None if "-_./ ".contains(first) => format += run,
            None => return undecided(format!("{run} in a date is not translated")),
        }
        rest = behind;
    }
    if format.is_empty() { undecided("the date has no pattern") } else { Ok(format) }
}

/// The filter for a replacement of fixed text. The old server reads both arguments as parts of a regular expression.
fn replacement(regex: &str, to: &str) -> Result<String, Obstacle> {
    let from = fixed_characters(regex).and_then(|parts| parts.into_iter().collect::<Option<String>>());
    let is_plain = |text: &str| !text.contains(['|', '{', '}', ':', '$', '\\']);
    match from {
        Some(from) if !from.is_empty() && is_plain(&from) && is_plain(to) => Ok(format!("replace:{from}:{to}")),
        _ => undecided("only a replacement of fixed text is translated"),
    }
}

impl<'a> Scope<'a> {
    /// The scope of a field that is evaluated without a file.
    pub(crate) fn without_file(account: &'a str, time_zone: Option<&'a str>) -> Self {
        Self { account, time_zone, is_original: false, current: None, has_extension: None }
    }

    /// Translates a text with expressions.
    pub(crate) fn template(&self, text: &str) -> Result<String, Obstacle> {
        let pieces = parse(text).and_then(|parts| self.joined(&parts));
        let written = |piece: Piece| match piece {
            Piece::Text(text) => text.replace('{', "{{"),
            Piece::Placeholder(text) => format!("{{{text}}}"),
        };
        Ok(pieces.map_err(|obstacle| obstacle.within(&abridged(text)))?.into_iter().map(written).collect())
    }

    /// Like [`Self::template`], for the name of a file.
    pub(crate) fn name(&self, text: &str) -> Result<String, Obstacle> {
        let name = self.template(text)?;
        // The name of a time zone has a slash too.
        let zone = format!("@{}", self.time_zone.unwrap_or_default());
        if name.replace(&zone, "").contains('/') {
            undecided(format!("the name {} has a folder", abridged(text)))
        } else {
            Ok(name)
        }
    }

    /// Records that a step has named the files by this template, or by their contents.
    pub(crate) fn rename(&mut self, template: Option<&str>) {
        if template != Some("{name}") {
            let has_dot =
                |name: &str| name.ends_with(".{ext}") || name.rsplit('}').next().is_some_and(|end| end.contains('.'));
            self.is_original = false;
            self.has_extension = template.is_some_and(has_dot).then_some(true);
        }
    }

    fn joined(&self, parts: &[Expression]) -> Result<Vec<Piece>, Obstacle> {
        let mut pieces = Vec::new();
        for part in parts {
            pieces.extend(self.pieces(part)?);
        }
        Ok(pieces)
    }

    /// Checks that the expression is the name or the path of the current file.
    pub(super) fn check_file(&self, expression: &Expression) -> Result<(), Obstacle> {
        match expression {
            Expression::Call(name, arguments) if name == "filename" && arguments.len() == 1 => {
                self.check_file(&arguments[0])
            }
            Expression::Variable(name) if self.current == Some(name.as_str()) => Ok(()),
            Expression::Variable(name) if matches!(&name[..], "transfer.target" | "transfer.targetFull") => {
                if self.is_original { Ok(()) } else { undecided("the file's original name is not known at this step") }
            }
            Expression::Variable(name) => undecided(format!("the variable {name} is not translated here")),
            _ => undecided("basename, extension and filename are translated only for the file itself"),
        }
    }

    fn pieces(&self, expression: &Expression) -> Result<Vec<Piece>, Obstacle> {
        match expression {
            Expression::Text(text) => Ok(vec![Piece::Text(text.clone())]),
            Expression::Variable(name) if name == "account.name" => Ok(vec![Piece::Text(self.account.to_owned())]),
            Expression::Variable(name) if name.ends_with(".target") => {
                self.check_file(expression).map(|()| placeholder("name"))
            }
            Expression::Variable(name) => undecided(format!("the variable {name} is not translated here")),
            Expression::Call(name, arguments) => self.call(name, arguments),
            _ => undecided("a number or a condition is not translated as a name"),
        }
    }

    fn call(&self, name: &str, arguments: &[Expression]) -> Result<Vec<Piece>, Obstacle> {
        use Expression::{Number, Text};
        match (name, arguments) {
            ("filename", [file]) => self.check_file(file).map(|()| placeholder("name")),
            ("basename", [file]) => self.check_file(file).map(|()| placeholder("stem")),
            ("extension", [file]) => match self.check_file(file).map(|()| self.has_extension)? {
                Some(true) => Ok(vec![Piece::Text(".".to_owned()), Piece::Placeholder("ext".to_owned())]),
                Some(false) => Ok(Vec::new()),
                None => undecided("it is not known at this step whether the name has an extension"),
            },
            ("concat" | ".concat", [_, _]) => self.joined(arguments),
            ("date", [Text(pattern)]) => self.date(pattern, 0),
            ("dayOffset", [Text(pattern), Number(days)]) => self.date(pattern, *days),
            ("dayOffset", [Text(pattern), Text(days)]) => {
                self.date(pattern, days.parse().or_else(|_| undecided(format!("{days} is no number of days")))?)
            }
            (".toUpperCase", [text]) => self.with_case(text, "upper", str::to_uppercase),
            (".toLowerCase", [text]) => self.with_case(text, "lower", str::to_lowercase),
            (".substring", [text, Number(begin @ 0..1000)]) => self.filtered(text, &format!("slice:{}", begin + 1)),
            ("substring" | ".substring", [text, Number(begin @ 0..1000), Number(end)]) if begin < end => {
                self.filtered(text, &format!("slice:{}:{end}", begin + 1))
            }
            ("extract", [text, Text(delimiter), Number(position @ 1..)]) if DELIMITERS.contains(&&delimiter[..]) => {
                self.filtered(text, &format!("field:{position}:{delimiter}"))
            }
            (".replace" | ".replaceAll", [text, Text(regex), Text(to)]) => {
                self.filtered(text, &replacement(regex, to)?)
            }
            _ => {
                undecided(format!("{}() is not translated, or not with these arguments", name.trim_start_matches('.')))
            }
        }
    }

    fn date(&self, pattern: &str, days: i32) -> Result<Vec<Piece>, Obstacle> {
        let format = date_format(pattern)?;
        let Some(zone) = self.time_zone else { return undecided("a date needs the old server's --time-zone") };
        let offset = if days == 0 { String::new() } else { format!("{days:+}d") };
        Ok(placeholder(&format!("date{offset}:{format}@{zone}")))
    }

    fn with_case(&self, text: &Expression, filter: &str, change: fn(&str) -> String) -> Result<Vec<Piece>, Obstacle> {
        let changed = |piece| match piece {
            Piece::Text(text) => Piece::Text(change(&text)),
            Piece::Placeholder(text) => Piece::Placeholder(format!("{text}|{filter}")),
        };
        Ok(self.pieces(text)?.into_iter().map(changed).collect())
    }

    fn filtered(&self, text: &Expression, filter: &str) -> Result<Vec<Piece>, Obstacle> {
        match &self.pieces(text)?[..] {
            [Piece::Placeholder(source)] => Ok(placeholder(&format!("{source}|{filter}"))),
            _ => undecided("only a name, a base name or a date can be cut or replaced"),
        }
    }
}
