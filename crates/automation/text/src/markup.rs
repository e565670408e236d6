//! Finds the names of the character set in XML, HTML and CSS. All functions take the start of a file in ASCII, and return places in it.

use std::ops::Range;

use crate::description::XML;

pub(crate) struct Markup {
    pub(crate) format: &'static str,
    /// The places of the character set's name. XHTML can have two.
    pub(crate) labels: Vec<Range<usize>>,
    /// The closing quote of the version, in an XML declaration that names no character set.
    pub(crate) version_quote: Option<usize>,
    /// The end of a document that may be XML, but has no declaration.
    pub(crate) closing_tag: Option<String>,
}

pub(crate) fn read(text: &str) -> Option<Markup> {
    let lower = text.to_ascii_lowercase();
    let mut markup = Markup { format: XML, labels: Vec::new(), version_quote: None, closing_tag: None };
    if lower.starts_with("@charset ") {
        return Some(Markup { format: "CSS", labels: vec![value_at(&lower, "@charset ".len())?], ..markup });
    }
    let start = lower.len() - lower.trim_start().len();
    let root = root_name(text);
    let is_declared = lower[start..].strip_prefix("<?xml").is_some_and(|rest| rest.starts_with(char::is_whitespace));
    if is_declared {
        let declaration = start..start + lower[start..].find("?>")?;
        match attribute(&lower, declaration.clone(), "encoding") {
            Some(label) => markup.labels.push(label),
            None => {
                let version_end = attribute(&lower, declaration, "version").map(|version| version.end);
                markup.version_quote = version_end.filter(|at| lower[*at..].starts_with(['"', '\'']));
            }
        }
    }
    if root.is_some_and(|root| ["html", "head", "meta"].contains(&root.to_ascii_lowercase().as_str())) {
        markup.format = "HTML";
        markup.labels.extend(meta_labels(&lower));
    } else if !is_declared {
        markup.closing_tag = Some(format!("</{}>", root?));
    }
    Some(markup)
}

/// The name of the first element, or that which the document type gives it.
fn root_name(mut text: &str) -> Option<&str> {
    loop {
        text = text.trim_start().strip_prefix('<')?;
        let end = match text.as_bytes() {
            [b'?', ..] => "?>",
            [b'!', b'-', b'-', ..] => "-->",
            _ => break,
        };
        text = text.split_once(end)?.1;
    }
    if text.starts_with('!') {
        text = text.split_once(char::is_whitespace)?.1.trim_start();
    }
    text.split(|character| !is_in_name(character)).next().filter(|name| !name.is_empty())
}

fn meta_labels(lower: &str) -> Vec<Range<usize>> {
    let mut labels = Vec::new();
    let mut from = 0;
    while let Some(start) = lower[from..].find("<meta").map(|at| from + at)
        && let Some(end) = lower[start..].find('>').map(|at| start + at)
    {
        // The content of other meta elements is free text.
        if lower[start..end].contains("http-equiv") || !lower[start..end].contains("content") {
            labels.extend(attribute(lower, start..end, "charset"));
        }
        from = end;
    }
    labels
}

/// The place of the value of `name=value` within a tag. The value may be in quotes.
pub(crate) fn attribute(lower: &str, tag: Range<usize>, name: &str) -> Option<Range<usize>> {
    let within = &lower[..tag.end];
    let after_name = &within[tag.start..].split_once(name)?.1;
    let value = after_name.trim_start().strip_prefix('=')?.trim_start();
    value_at(within, within.len() - value.len())
}

fn value_at(text: &str, at: usize) -> Option<Range<usize>> {
    let start = at + usize::from(text[at..].starts_with(['"', '\'']));
    let end = text[start..].find(|character| !is_in_name(character)).map_or(text.len(), |length| start + length);
    (end > start).then_some(start..end)
}

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._:-".contains(character)
}
