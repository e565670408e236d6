//! The elements of a page as a tree. The templates close every element that can have contents, so an XML reader is enough.

use std::collections::BTreeMap;

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};

/// Elements without an end tag.
const VOID: [&str; 8] = ["br", "col", "hr", "img", "input", "link", "meta", "wbr"];
/// Elements that do not separate words.
const INLINE: [&str; 6] = ["a", "code", "em", "span", "strong", "time"];

#[derive(Clone, Default)]
pub(super) struct HtmlElement {
    pub(super) name: String,
    attributes: BTreeMap<String, String>,
    contents: Vec<HtmlContent>,
}

#[derive(Clone)]
enum HtmlContent {
    Element(HtmlElement),
    Text(String),
}

impl HtmlElement {
    /// Returns a nameless element that contains the document. Panics if the tags are not nested correctly.
    pub(super) fn parse(html: &str) -> Self {
        let mut reader = Reader::from_str(html);
        reader.config_mut().check_end_names = false;
        let mut root = Self::default();
        root.read_contents(&mut reader);
        root
    }

    fn of_tag(tag: &BytesStart<'_>) -> Self {
        let mut attributes = BTreeMap::new();
        for attribute in tag.html_attributes() {
            let attribute = attribute.unwrap();
            attributes.insert(attribute.key.0.to_owned(), unescaped(&attribute.value));
        }
        Self { name: tag.name().0.to_owned(), attributes, contents: Vec::new() }
    }

    fn read_contents(&mut self, reader: &mut Reader<&[u8]>) {
        loop {
            match reader.read_event().unwrap() {
                Event::Start(tag) => {
                    let mut child = Self::of_tag(&tag);
                    if !VOID.contains(&child.name.as_str()) {
                        child.read_contents(reader);
                    }
                    self.contents.push(HtmlContent::Element(child));
                }
                Event::Empty(tag) => self.contents.push(HtmlContent::Element(Self::of_tag(&tag))),
                Event::Text(text) => self.push_text(&text),
                Event::GeneralRef(name) => self.push_text(&unescaped(&format!("&{};", &*name))),
                Event::End(tag) => {
                    assert_eq!(&*tag, self.name, "the wrong element ends after {:?}", self.text());
                    return;
                }
                Event::Eof => return,
                _ => {}
            }
        }
    }

    fn push_text(&mut self, text: &str) {
        match self.contents.last_mut() {
            Some(HtmlContent::Text(earlier)) => earlier.push_str(text),
            _ => self.contents.push(HtmlContent::Text(text.to_owned())),
        }
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }

    pub(super) fn has(&self, attribute: &str) -> bool {
        self.attributes.contains_key(attribute)
    }

    pub(super) fn children(&self) -> impl Iterator<Item = &Self> {
        self.contents.iter().filter_map(|content| match content {
            HtmlContent::Element(child) => Some(child),
            HtmlContent::Text(_) => None,
        })
    }

    /// The outermost descendants that match, except hidden ones. [`super::WebPage`] describes the selectors.
    pub(super) fn select(&self, selector: &str) -> Vec<&Self> {
        if let Some((outer, inner)) = selector.split_once(' ') {
            return self.select(outer).into_iter().flat_map(|element| element.select(inner)).collect();
        }
        let visible = self.children().filter(|child| !child.has("hidden"));
        visible.flat_map(|child| if child.matches(selector) { vec![child] } else { child.select(selector) }).collect()
    }

    fn matches(&self, selector: &str) -> bool {
        match selector.split_at(1) {
            ("#", id) => self.attribute("id") == Some(id),
            (".", class) => self.attribute("class").unwrap_or_default().split(' ').any(|own| own == class),
            ("[", condition) => {
                let (name, value) = condition.trim_end_matches(']').split_once('=').unwrap();
                self.attribute(name) == Some(value)
            }
            _ => self.name == selector,
        }
    }

    /// The visible pieces of text, with their original white space.
    pub(super) fn texts(&self) -> Vec<&str> {
        let mut texts = Vec::new();
        for content in &self.contents {
            match content {
                HtmlContent::Text(text) => texts.push(text.as_str()),
                HtmlContent::Element(child) if child.has("hidden") => {}
                HtmlContent::Element(child) => {
                    texts.extend(child.texts());
                    if !INLINE.contains(&child.name.as_str()) {
                        texts.push(" ");
                    }
                }
            }
        }
        texts
    }

    /// See [`super::WebPage::prose`].
    pub(super) fn prose(&self) -> String {
        let is_command = self.attribute("href").is_some_and(|target| target.contains("/command-line.html#"));
        if is_command
            || self.matches(".help")
            || self.has("hidden")
            || matches!(self.name.as_str(), "time" | "textarea" | "template" | "datalist")
        {
            return String::new();
        }
        let is_folded = self.name == "details";
        let mut prose = String::new();
        for content in &self.contents {
            match content {
                HtmlContent::Text(text) if !is_folded => prose.push_str(text),
                HtmlContent::Element(child) if !is_folded || child.name == "summary" => prose.push_str(&child.prose()),
                _ => {}
            }
        }
        if INLINE.contains(&self.name.as_str()) { prose } else { format!("\n{prose}\n") }
    }

    /// The visible text, with single spaces between its words.
    pub(super) fn text(&self) -> String {
        self.texts().concat().split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

/// Text with a bare `&`, or with a reference that only HTML defines, stays unchanged.
fn unescaped(text: &str) -> String {
    unescape(text).unwrap_or(text.into()).into_owned()
}
