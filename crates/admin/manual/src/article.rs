//! The HTML of a page's text.

use pulldown_cmark::{Alignment, CodeBlockKind, CowStr, Event, HeadingLevel, LinkType, Tag, TagEnd, html};

use crate::document::{ALIASES_PREFIX, Document};
use crate::frame::escaped;
use crate::paths::{LinkTarget, in_site, top_from};

/// Renders the page at `source` in the repository. `is_in_site` tells whether the site has a file of the repository.
pub(crate) fn render(source: &str, document: &Document<'_>, is_in_site: impl Fn(&str) -> bool) -> String {
    let markup = |text: String| Event::Html(text.into());
    let mut events = Vec::new();
    let mut anchors = document.headings.iter().map(|heading| heading.anchor.as_str());
    let mut anchor = "";
    let mut absent_file = None;
    let mut is_session = false;
    for mut event in document.events.iter().cloned() {
        match &mut event {
            Event::Start(Tag::Heading { id, .. }) => {
                anchor = anchors.next().unwrap_or_default();
                *id = Some(CowStr::Borrowed(anchor));
            }
            Event::End(TagEnd::Heading(HeadingLevel::H1)) if !document.aliases.is_empty() => {
                event = markup(format!(
                    "</h1>\n<p class=\"aliases\">{ALIASES_PREFIX} {}</p>\n",
                    escaped(&document.aliases)
                ));
            }
            Event::End(TagEnd::Heading(level)) if *level != HeadingLevel::H1 => {
                events.push(markup(format!(
                    "<a class=\"anchor\" href=\"#{anchor}\" aria-label=\"Link to this section\"></a>"
                )));
            }
            // Boxes that scroll need a tab stop, or a keyboard cannot scroll them.
            Event::Start(Tag::CodeBlock(kind)) => {
                is_session = matches!(kind, CodeBlockKind::Fenced(language) if &**language == "console");
                event = markup("<pre tabindex=\"0\"><code>".to_owned());
            }
            Event::Text(lines) if is_session => event = markup(with_prompts(lines)),
            Event::End(TagEnd::CodeBlock) => is_session = false,
            Event::Start(Tag::Table(alignments)) => {
                // Alignments would become inline styles, which the content security policy forbids.
                alignments.fill(Alignment::None);
                events.push(markup("<div class=\"table\" tabindex=\"0\">".to_owned()));
            }
            Event::End(TagEnd::Table) => {
                events.push(Event::End(TagEnd::Table));
                event = markup("</div>\n".to_owned());
            }
            Event::Start(Tag::Link { link_type: LinkType::Email, .. }) => {}
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                let link = dest_url.to_string();
                match LinkTarget::of(source, &link) {
                    LinkTarget::External => {}
                    LinkTarget::File { path, anchor } if is_in_site(&path) => {
                        *dest_url = address(source, &path, anchor).into();
                    }
                    LinkTarget::File { path, .. } => {
                        absent_file = Some(path);
                        continue;
                    }
                }
            }
            Event::End(TagEnd::Link | TagEnd::Image) => {
                if let Some(path) = absent_file.take() {
                    event = markup(format!(" (<code>{}</code> in the source code)", escaped(&path)));
                }
            }
            _ => {}
        }
        events.push(event);
    }
    let mut text = String::new();
    html::push_html(&mut text, events.into_iter());
    text
}

/// Marks the prompts of a shell session, so that a selection leaves them out.
fn with_prompts(lines: &str) -> String {
    let line = |line: &str| match line.strip_prefix("$ ") {
        Some(command) => format!("<span class=\"prompt\">$ </span>{}", escaped(command)),
        None => escaped(line),
    };
    lines.split_inclusive('\n').map(line).collect()
}

/// The relative address of one file of the repository, seen from the page of another.
fn address(from: &str, to: &str, anchor: Option<&str>) -> String {
    let file = format!("{}{}", top_from(&in_site(from)), in_site(to));
    match anchor {
        Some(anchor) if from == to => format!("#{anchor}"),
        Some(anchor) => format!("{file}#{anchor}"),
        None => file,
    }
}
