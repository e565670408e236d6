//! The text of all pages, for the search in the browser. `assets/ranking.js` describes the fields.

use std::collections::{BTreeMap, BTreeSet};

use pulldown_cmark::{Event, Tag, TagEnd};
use serde_json::{Value, json};

use crate::document::{Document, Heading};
use crate::navigation::Navigation;
use crate::paths::{INDEX, LinkTarget, in_site};
use crate::site::Page;

/// The index is a script, because a page that was opened from a disk may load scripts but not data.
pub(crate) fn script<'a>(pages: impl Iterator<Item = Page<'a>>, navigation: &Navigation) -> String {
    let documents: Vec<_> = pages.map(|page| (page, page.document())).collect();
    let mut link_words: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (page, document) in &documents {
        for (link, words) in document.links() {
            match LinkTarget::of(page.source, link) {
                LinkTarget::File { path, .. } if path != page.source => {
                    link_words.entry(path).or_default().insert(words.to_lowercase());
                }
                _ => {}
            }
        }
    }
    // The index page mentions every subject and explains none.
    let entries = documents.iter().filter(|(page, _)| page.source != INDEX).map(|(page, document)| {
        let path = in_site(page.source);
        json!({
            "place": navigation.place_of(&path).unwrap_or_default(),
            "path": path,
            "title": document.title(),
            "aliases": document.aliases,
            "linkWords": link_words.remove(page.source).unwrap_or_default(),
            "sections": sections(document),
        })
    });
    format!("globalThis.manualIndex = {};\n", Value::Array(entries.collect()))
}

/// The text below each heading, with one line for each paragraph, list item, table row and block of code.
fn sections(document: &Document<'_>) -> Vec<Value> {
    let mut texts: Vec<String> = Vec::new();
    let mut is_skipped = false;
    for event in &document.events {
        if matches!(event, Event::Start(Tag::Heading { .. })) {
            texts.push(String::new());
        }
        let Some(text) = texts.last_mut() else { continue };
        match event {
            Event::Start(Tag::Heading { .. } | Tag::TableHead) => is_skipped = true,
            Event::End(TagEnd::Heading(_) | TagEnd::TableHead) => is_skipped = false,
            _ if is_skipped => {}
            Event::Text(part) | Event::Code(part) => text.push_str(&part.replace('\n', " ")),
            Event::SoftBreak | Event::HardBreak => text.push(' '),
            Event::End(TagEnd::TableCell) => text.push_str(" · "),
            Event::Start(Tag::List(_))
            | Event::End(TagEnd::Paragraph | TagEnd::Item | TagEnd::TableRow | TagEnd::CodeBlock) => text.push('\n'),
            _ => {}
        }
    }
    let section = |(heading, text): (&Heading, &String)| {
        let lines: Vec<&str> =
            text.lines().map(|line| line.trim_matches([' ', '·'])).filter(|line| !line.is_empty()).collect();
        json!({ "anchor": heading.anchor, "heading": heading.text, "lines": lines })
    };
    document.headings.iter().zip(&texts).map(section).collect()
}
