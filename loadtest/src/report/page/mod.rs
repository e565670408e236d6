//! The report as one self-contained HTML page that can be mailed, archived and read offline. Charts are rendered here as SVG. A short
//! script shows the values under the pointer, but the page is complete without it.

mod chart;
mod charts;
pub(super) mod drill;
mod header;
mod tables;
#[cfg(test)]
mod tests;

use std::fmt::{self, Display, Formatter, Write};

use super::run::Run;
use chart::Backdrop;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("hover.js");

pub(super) fn html(run: &Run) -> String {
    let backdrop = Backdrop::of(run);
    let sections = [
        Some(tables::checks(run)),
        Some(tables::totals(run)),
        tables::marks(run, &backdrop),
        charts::throughput(run, &backdrop),
        charts::latency(run, &backdrop),
        charts::failures(run, &backdrop),
        charts::distribution(run),
        charts::nodes(run, &backdrop),
    ];
    let sections: Vec<Section> = sections.into_iter().flatten().collect();
    let mut html = String::with_capacity(256 * 1024);
    // Writing to a string does not fail.
    let _ = write!(
        html,
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n<title>{}: load test</title>\n\
         <style>\n{STYLE}</style>\n</head>\n<body>\n{}<main>\n",
        text(&run.scenario),
        header::header(run, &sections),
    );
    for Section { id, title, content } in &sections {
        let _ = write!(
            html,
            "<section id=\"{id}\" aria-labelledby=\"{id}-title\">\n<h2 id=\"{id}-title\">{title}</h2>\n{content}</section>\n"
        );
    }
    let _ = write!(html, "</main>\n{}<script>\n{SCRIPT}</script>\n</body>\n</html>\n", header::footer());
    html
}

/// A part of the page with a heading.
struct Section {
    id: &'static str,
    title: &'static str,
    /// HTML.
    content: String,
}

/// All untrusted text must go through [`text`] before it becomes part of the page.
struct Text<'a>(&'a str);

/// Escapes `text` for use between HTML tags or in a quoted attribute.
fn text(text: &str) -> Text<'_> {
    Text(text)
}

impl Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for c in self.0.chars() {
            match c {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                '\'' => f.write_str("&#39;")?,
                // HTML must not contain control characters, even escaped.
                c if c.is_control() && !c.is_whitespace() => f.write_char(char::REPLACEMENT_CHARACTER)?,
                c => f.write_char(c)?,
            }
        }
        Ok(())
    }
}
