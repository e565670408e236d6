//! Parses TOML that may have been pasted from a web page, a chat or a word processor. Unambiguous input is accepted; otherwise the error
//! names the cause.

use std::borrow::Cow;
use std::fmt;

/// A TOML syntax error and how to fix it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TomlProblem {
    pub message: String,
    pub remedy: String,
}

impl fmt::Display for TomlProblem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; {}", self.message, self.remedy)
    }
}

impl std::error::Error for TomlProblem {}

/// Parses the text into a TOML table.
pub fn parse_toml(text: &str) -> Result<toml::Table, TomlProblem> {
    let text = typed(text);
    toml::from_str(&text).map_err(|error| problem_of(&text, &error))
}

/// Replaces the no-break spaces that web pages put between keys and values with ordinary spaces. Values are not changed.
pub(crate) fn typed(text: &str) -> Cow<'_, str> {
    let is_long = text.contains("\"\"\"") || text.contains("'''");
    if is_long || !text.contains(is_wide_space) {
        return Cow::Borrowed(text);
    }
    let mut typed = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let mut last = 0;
        for (at, space) in bare_characters(line).filter(|(_, character)| is_wide_space(*character)) {
            typed.push_str(&line[last..at]);
            typed.push(' ');
            last = at + space.len_utf8();
        }
        typed.push_str(&line[last..]);
    }
    Cow::Owned(typed)
}

fn problem_of(text: &str, error: &toml::de::Error) -> TomlProblem {
    let Some(span) = error.span() else {
        let message = format!("the file is not valid TOML: {}", message_of(error));
        return TomlProblem { message, remedy: REMEDY.to_owned() };
    };
    let number = text.get(..span.start).unwrap_or(text).matches('\n').count();
    let line = text.lines().nth(number).unwrap_or_default();
    let number = number + 1;
    if line.trim_start().starts_with("```") {
        let message = format!("line {number} is a Markdown fence (```)");
        return TomlProblem { message, remedy: "keep only the lines between the fences".to_owned() };
    }
    let last = line.trim_end().chars().next_back();
    let bare = bare_characters(line).map(|(_, character)| character);
    if let Some(quote) = bare.chain(last).find(|character| is_typographic_quote(*character)) {
        let message = format!("line {number} has the typographic quotation mark {quote}");
        return TomlProblem { message, remedy: "use straight quotation marks: \"".to_owned() };
    }
    let remedy = match text.get(span) {
        Some(name) if error.message().starts_with("duplicate key") => {
            format!(
                "{name} is already defined above: write each key once, and keep all keys of a section under a single heading"
            )
        }
        _ => REMEDY.to_owned(),
    };
    TomlProblem { message: format!("line {number} is not valid TOML: {}", message_of(error)), remedy }
}

const REMEDY: &str = "write one key = value per line, with strings in quotes";

fn message_of(error: &toml::de::Error) -> String {
    error.message().trim_end().replace('\n', ", ")
}

fn is_wide_space(character: char) -> bool {
    character.is_whitespace() && !character.is_ascii()
}

fn is_typographic_quote(character: char) -> bool {
    matches!(character, '\u{2018}'..='\u{201f}' | '«' | '»')
}

/// The characters of a line that are outside quoted strings and comments.
fn bare_characters(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut quote = None;
    let mut is_escaped = false;
    let walk = move |(at, character)| {
        let is_bare = quote.is_none();
        match (quote, character) {
            _ if is_escaped => is_escaped = false,
            (None, '#') => return None,
            (None, '"' | '\'') => quote = Some(character),
            (Some('"'), '\\') => is_escaped = true,
            (Some(open), _) if open == character => quote = None,
            _ => {}
        }
        Some(is_bare.then_some((at, character)))
    };
    line.char_indices().map_while(walk).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_break_spaces_are_separators_except_inside_values() {
        let table =
            parse_toml("a\u{a0}=\u{a0}\"x\u{a0}y\"\u{202f}# no\u{a0}matter\nb = 'it\u{a0}s'\n\u{a0}\n").unwrap();
        assert_eq!((table["a"].as_str(), table["b"].as_str()), (Some("x\u{a0}y"), Some("it\u{a0}s")));
        let long = "a = \"\"\"x\u{a0}\ny\"\"\"\n";
        assert_eq!(parse_toml(long).unwrap()["a"].as_str(), Some("x\u{a0}\ny"));
    }

    #[test]
    fn copy_and_paste_errors_are_reported_with_the_line_number() {
        for (text, cause) in [
            ("```toml\na = 1\n```\n", "line 1 is a Markdown fence"),
            ("a = 1\n```\n", "line 2 is a Markdown fence"),
            ("a = 1\nb = \u{201c}x\u{201d}\n", "line 2 has the typographic quotation mark \u{201c}"),
            ("a = \"x\u{201d}\n", "line 1 has the typographic quotation mark \u{201d}"),
            ("a = 1\nb = x\n", "line 2 is not valid TOML"),
            ("a = 1\na = 2\n", "line 2 is not valid TOML: duplicate key"),
        ] {
            let problem = parse_toml(text).unwrap_err();
            assert!(problem.message.starts_with(cause), "{text}: {problem}");
        }
    }
}
