//! The HTML around a page's text: the search field, the menu and the table of contents.
//!
//! The ids of the frame begin with a capital, so that they cannot collide with the anchor of a heading.

use std::fmt::Write;

use pulldown_cmark::HeadingLevel;

use crate::document::Heading;
use crate::navigation::{MenuGroup, Navigation};

/// Forbids inline code and everything from other servers. Each page also carries the policy, for servers that send no such header.
pub const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'";

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The parts that differ between pages.
pub(crate) struct PageFrame<'a> {
    /// The page's path in the site.
    pub(crate) path: &'a str,
    /// The address of the site's top.
    pub(crate) top: &'a str,
    pub(crate) title: &'a str,
    pub(crate) headings: &'a [Heading],
    /// Files of `assets` that only this page needs.
    pub(crate) scripts: &'a [&'a str],
    pub(crate) navigation: &'a Navigation,
}

impl PageFrame<'_> {
    pub(crate) fn around(&self, article: &str) -> String {
        let top = self.top;
        let title = escaped(self.title);
        let menu = self.menu();
        let contents = self.contents();
        let mut scripts = String::new();
        for script in self.scripts.iter().chain(&["manual.js"]) {
            let _ = writeln!(scripts, "<script src=\"{top}assets/{script}\" defer></script>");
        }
        let place = self.navigation.place_of(self.path);
        let place = place.map(|place| format!("<p class=\"place\">{}</p>\n", escaped(&place))).unwrap_or_default();
        format!(
            r##"<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="{CONTENT_SECURITY_POLICY}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{title} · Flotilla manual</title>
<link rel="icon" href="{top}assets/icon.svg" type="image/svg+xml">
<link rel="stylesheet" href="{top}assets/manual.css">
{scripts}</head>
<body>
<header class="top">
<a class="skip" href="#Main">Skip to content</a>
<a class="brand" href="{top}index.html"><img src="{top}assets/icon.svg" alt="" width="28" height="28">Flotilla manual <span>{VERSION}</span></a>
<form class="find" role="search" action="{top}search.html"><input type="search" name="q" placeholder="Search the manual" aria-label="Search the manual" maxlength="200" autocomplete="off" autocapitalize="none" spellcheck="false"><kbd aria-hidden="true">/</kbd></form>
</header>
<nav class="menu" aria-label="Pages"><details class="fold"><summary>All pages</summary>
{menu}</details></nav>
{contents}<main id="Main" tabindex="-1">
{place}{article}</main>
</body>
</html>
"##
        )
    }

    /// Only the section and the group of this page are open.
    fn menu(&self) -> String {
        let folded = |title: &str, is_open: bool, inside: &str| {
            let open = if is_open { " open" } else { "" };
            format!("<details{open}><summary>{}</summary>\n{inside}</details>\n", escaped(title))
        };
        let is_listed = self.navigation.place_of(self.path).is_some();
        let mut menu = String::new();
        for (number, section) in self.navigation.sections.iter().enumerate() {
            let mut groups = String::new();
            for group in &section.groups {
                let list = self.list(group);
                groups +=
                    &if group.title.is_empty() { list } else { folded(&group.title, group.lists(self.path), &list) };
            }
            let is_open =
                if is_listed { section.groups.iter().any(|group| group.lists(self.path)) } else { number == 0 };
            menu += &folded(&section.title, is_open, &groups);
        }
        menu
    }

    fn list(&self, group: &MenuGroup) -> String {
        let mut list = String::from("<ul>\n");
        for entry in &group.entries {
            let current = if entry.path == self.path { " aria-current=\"page\"" } else { "" };
            let path = escaped(&entry.path);
            let label = escaped(&entry.label);
            let _ = writeln!(list, "<li><a href=\"{}{path}\"{current}>{label}</a></li>", self.top);
        }
        list + "</ul>\n"
    }

    fn contents(&self) -> String {
        let mut items = String::new();
        for Heading { level, text, anchor } in self.headings {
            if matches!(level, HeadingLevel::H2 | HeadingLevel::H3) {
                let _ = writeln!(items, "<li class=\"{level}\"><a href=\"#{anchor}\">{}</a></li>", escaped(text));
            }
        }
        if items.is_empty() {
            return items;
        }
        format!(
            "<nav class=\"contents\" aria-label=\"On this page\"><details class=\"fold\"><summary>On this page</summary>\n\
             <ul>\n{items}</ul></details></nav>\n"
        )
    }
}

/// Escapes text for an element, or for an attribute in double quotes.
pub(crate) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
