//! Parses untrusted XML with bounded stack, memory and time.
//!
//! The parser recurses for each level of nesting. Its work is quadratic in the number of attributes per element, of namespaces in scope,
//! and of adjacent CDATA sections. A non-recursive pass therefore measures the markup first. That pass does not check that the text is
//! well-formed, but up to the parser's first error it tokenises the text in the same way as the parser. The caller limits the length of the
//! text.

#[cfg(test)]
mod tests;

use roxmltree::{Document, ParsingOptions};

const DEPTH_MAX: usize = 32;
/// The maximum number of attributes per element, including namespace declarations.
const ATTRIBUTES_MAX: usize = 32;
/// The maximum number of namespace declarations on an element and its ancestors.
const NAMESPACES_MAX: usize = 64;
const NAMESPACE_BYTES_MAX: usize = 1024;
/// The maximum length of an element or attribute name, including its prefix.
const NAME_BYTES_MAX: usize = 256;
/// The maximum number of CDATA sections between two tags.
const CDATA_SECTIONS_MAX: usize = 32;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum XmlError {
    #[error("elements are nested more than {DEPTH_MAX} deep")]
    TooDeep,
    #[error("the document has more than {0} tags, texts, attributes or uses of namespaces")]
    TooManyNodes(u32),
    #[error("an element has more than {ATTRIBUTES_MAX} attributes")]
    TooManyAttributes,
    #[error("more than {NAMESPACES_MAX} namespaces are declared for an element")]
    TooManyNamespaces,
    #[error("a namespace is longer than {NAMESPACE_BYTES_MAX} bytes")]
    NamespaceTooLong,
    #[error("a name is longer than {NAME_BYTES_MAX} bytes")]
    NameTooLong,
    #[error("a text node has more than {CDATA_SECTIONS_MAX} CDATA sections")]
    TooManySections,
    #[error("document type and entity declarations are not allowed")]
    Declaration,
    #[error("{0}")]
    Malformed(String),
}

/// Parses a document. `nodes_max` applies separately to tags, nodes and attributes. It also limits the namespaces in scope, summed over all
/// elements that declare a namespace.
pub fn parse(text: &str, nodes_max: u32) -> Result<Document<'_>, XmlError> {
    measure(text, nodes_max)?;
    let options = ParsingOptions { allow_dtd: false, nodes_limit: nodes_max, ..ParsingOptions::default() };
    Document::parse_with_options(text, options).map_err(|error| match error {
        roxmltree::Error::NodesLimitReached => XmlError::TooManyNodes(nodes_max),
        // The parser's message can quote a name of any length.
        error => XmlError::Malformed(error.to_string().chars().take(200).collect()),
    })
}

fn measure(text: &str, nodes_max: u32) -> Result<(), XmlError> {
    let check_count = |count: usize| require(count <= nodes_max as usize, XmlError::TooManyNodes(nodes_max));
    // The parser reserves memory for each of these characters, wherever it occurs.
    check_count(text.matches('<').count())?;
    check_count(text.matches('=').count())?;
    // The number of namespaces in scope for each open element.
    let mut open: Vec<usize> = Vec::new();
    let mut rest = text;
    let mut sections = 0;
    let mut copied_namespaces = 0;
    while let Some((_, markup)) = rest.split_once('<') {
        rest = if let Some(comment) = markup.strip_prefix("!--") {
            behind(comment, "-->")?
        } else if let Some(section) = markup.strip_prefix("![CDATA[") {
            sections += 1;
            require(sections <= CDATA_SECTIONS_MAX, XmlError::TooManySections)?;
            behind(section, "]]>")?
        } else if markup.starts_with('!') {
            return Err(XmlError::Declaration);
        } else if let Some(instruction) = markup.strip_prefix('?') {
            behind(instruction, "?>")?
        } else if markup.starts_with('/') {
            sections = 0;
            open.pop();
            behind(markup, ">")?
        } else {
            sections = 0;
            require(open.len() < DEPTH_MAX, XmlError::TooDeep)?;
            let tag = StartTag::read(markup)?;
            let in_scope = open.last().copied().unwrap_or(0) + tag.namespaces;
            require(in_scope <= NAMESPACES_MAX, XmlError::TooManyNamespaces)?;
            // The parser copies all namespaces in scope for each element that declares one.
            copied_namespaces += if tag.namespaces > 0 { in_scope } else { 0 };
            check_count(copied_namespaces)?;
            open.extend((!tag.is_empty).then_some(in_scope));
            tag.rest
        };
    }
    Ok(())
}

struct StartTag<'a> {
    /// The number of namespaces that the tag declares.
    namespaces: usize,
    /// The tag ends with `/>`.
    is_empty: bool,
    /// The text after the tag.
    rest: &'a str,
}

impl<'a> StartTag<'a> {
    /// `text` starts after the `<`.
    fn read(text: &'a str) -> Result<Self, XmlError> {
        let mut rest = text;
        let mut namespaces = 0;
        for _ in 0..=ATTRIBUTES_MAX {
            let (names, delimited) = rest.split_at(rest.find(['"', '\'', '>']).ok_or_else(unfinished)?);
            let (delimiter, after) = delimited.split_at(1);
            let mut words = names.split([' ', '\t', '\r', '\n', '=', '/']).filter(|word| !word.is_empty());
            require(words.clone().all(|name| name.len() <= NAME_BYTES_MAX), XmlError::NameTooLong)?;
            if delimiter == ">" {
                return Ok(Self { namespaces, is_empty: names.ends_with('/'), rest: after });
            }
            let (value, after) = after.split_once(delimiter).ok_or_else(unfinished)?;
            // The parser also accepts `prefix:xmlns` as a declaration.
            if words.next_back().is_some_and(|name| name.split(':').any(|part| part == "xmlns")) {
                require(value.len() <= NAMESPACE_BYTES_MAX, XmlError::NamespaceTooLong)?;
                namespaces += 1;
            }
            rest = after;
        }
        Err(XmlError::TooManyAttributes)
    }
}

fn behind<'a>(text: &'a str, end: &str) -> Result<&'a str, XmlError> {
    text.split_once(end).map(|(_, rest)| rest).ok_or_else(unfinished)
}

fn unfinished() -> XmlError {
    XmlError::Malformed("the document ends inside a tag, a comment or a section".to_owned())
}

fn require(holds: bool, error: XmlError) -> Result<(), XmlError> {
    if holds { Ok(()) } else { Err(error) }
}
