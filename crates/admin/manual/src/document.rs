//! A parsed Markdown page. The site and the link check both read pages through this type, so they agree on links and anchors.

use std::collections::BTreeSet;

use pulldown_cmark::{Event, HeadingLevel, LinkType, Options, Parser, Tag, TagEnd};

/// The start of the paragraph below the title that lists other words for the page's subject.
pub(crate) const ALIASES_PREFIX: &str = "Also known as:";

/// A parsed Markdown page.
pub struct Document<'a> {
    /// The page without raw HTML, and without the paragraph of aliases.
    pub(crate) events: Vec<Event<'a>>,
    /// In the order of the page.
    pub(crate) headings: Vec<Heading>,
    pub(crate) aliases: String,
}

pub(crate) struct Heading {
    pub(crate) level: HeadingLevel,
    pub(crate) text: String,
    pub(crate) anchor: String,
}

impl<'a> Document<'a> {
    pub fn parse(markdown: &'a str) -> Self {
        let mut events = without_html(Parser::new_ext(markdown, Options::ENABLE_TABLES));
        let aliases = take_aliases(&mut events).unwrap_or_default();
        Self { headings: headings(&events), events, aliases }
    }

    /// The text of the first heading.
    pub fn title(&self) -> &str {
        self.headings.first().map_or("", |heading| heading.text.as_str())
    }

    pub fn has_anchor(&self, anchor: &str) -> bool {
        self.headings.iter().any(|heading| heading.anchor == anchor)
    }

    /// The target and the words of each link and picture.
    pub fn links(&self) -> impl Iterator<Item = (&str, String)> {
        self.events.iter().enumerate().filter_map(|(at, event)| match event {
            Event::Start(Tag::Link { link_type: LinkType::Email, .. }) => None,
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                Some((&**dest_url, text_of(&self.events[at..])))
            }
            _ => None,
        })
    }
}

/// The plain text of the element that the events begin with.
pub(crate) fn text_of(events: &[Event<'_>]) -> String {
    let mut text = String::new();
    for event in &events[..length_of(events)] {
        match event {
            Event::Text(part) | Event::Code(part) => text.push_str(part),
            Event::SoftBreak | Event::HardBreak => text.push(' '),
            _ => {}
        }
    }
    text
}

/// The number of events in the element that the events begin with.
pub(crate) fn length_of(events: &[Event<'_>]) -> usize {
    let mut depth = 0;
    let last = events.iter().position(|event| {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) => depth -= 1,
            _ => {}
        }
        depth <= 0
    });
    last.map_or(events.len(), |last| last + 1)
}

/// Turns raw HTML into text, so that `<name>` stays visible and no page can add markup. Comments on their own lines are dropped.
fn without_html(parser: Parser<'_>) -> Vec<Event<'_>> {
    let mut events = Vec::new();
    let mut block = String::new();
    for event in parser {
        match event {
            Event::Start(Tag::HtmlBlock) => {}
            Event::Html(line) => block.push_str(&line),
            Event::End(TagEnd::HtmlBlock) => {
                let text = std::mem::take(&mut block);
                if !(text.trim().starts_with("<!--") && text.trim().ends_with("-->")) {
                    events.extend([
                        Event::Start(Tag::Paragraph),
                        Event::Text(text.into()),
                        Event::End(TagEnd::Paragraph),
                    ]);
                }
            }
            Event::InlineHtml(text) => events.push(Event::Text(text)),
            other => events.push(other),
        }
    }
    events
}

fn take_aliases(events: &mut Vec<Event<'_>>) -> Option<String> {
    let start = length_of(events);
    let aliases = text_of(&events[start..]).strip_prefix(ALIASES_PREFIX)?.trim().to_owned();
    let end = start + length_of(&events[start..]);
    events.drain(start..end);
    Some(aliases)
}

fn headings(events: &[Event<'_>]) -> Vec<Heading> {
    let mut headings = Vec::new();
    let mut taken = BTreeSet::new();
    for (at, event) in events.iter().enumerate() {
        let Event::Start(Tag::Heading { level, .. }) = event else { continue };
        let text = text_of(&events[at..]);
        let first_choice = anchor_of(&text);
        let mut anchor = first_choice.clone();
        let mut repeats = 0;
        while !taken.insert(anchor.clone()) {
            repeats += 1;
            anchor = format!("{first_choice}-{repeats}");
        }
        headings.push(Heading { level: *level, text, anchor });
    }
    headings
}

/// GitHub's rule, so that one link works in the repository and in the site.
fn anchor_of(heading: &str) -> String {
    let lower = heading.to_lowercase();
    let kept = lower.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}
