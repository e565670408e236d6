//! Parses XML request bodies.

use std::fmt::Write;

use actix_web::error::PayloadError;
use bytes::Bytes;
use flotilla_body_memory::WEBDAV_BODIES;
use futures::{Stream, StreamExt};
use roxmltree::{Document, NS_XML_URI, Node};

use crate::context::Context;
use crate::files::escape;
use crate::large_requests::no_room_for_body;
use crate::request::body::Body;
use flotilla_file_space::BodyError;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;

/// Request bodies that list properties are small.
const BYTES_MAX: usize = 64 << 10;
const NODES_MAX: u32 = 10_000;
/// The maximum number of properties in a request. The response repeats their names and namespaces for each entry of a folder.
const PROPERTIES_MAX: usize = 256;
const NAMES_BYTES_MAX: usize = 16 << 10;

pub(super) const DAV: &str = "DAV:";

/// A property's namespace and local name.
pub(super) type Name = (String, String);

pub(super) async fn read<S>(context: &Context, payload: S) -> Result<String, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let config = &context.config;
    let mut body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let mut bytes = Vec::new();
    let mut room = WEBDAV_BODIES.empty_reservation();
    body.mark_as_budgeted();
    while let Some(piece) = body.next().await {
        let piece = piece.map_err(|error| match error {
            BodyError::Stalled { .. } => Problem::new(&codes::BODY_STALLED, error),
            BodyError::CutOff { .. } | BodyError::WrongSha1 => Problem::new(&codes::BODY_CUT_OFF, error),
        })?;
        bytes.extend_from_slice(&piece);
        if bytes.len() > BYTES_MAX {
            return Err(Problem::new(&codes::TOO_LARGE, format!("a request's XML must not exceed {BYTES_MAX} bytes")));
        }
        room.grow_to(bytes.len()).map_err(no_room_for_body)?;
    }
    String::from_utf8(bytes).map_err(|_| Problem::new(&codes::BAD_XML, "the body is not UTF-8"))
}

/// Parses a document whose root must be the given WebDAV element.
pub(super) fn parse<'a>(text: &'a str, root: &str) -> Result<Document<'a>, Problem> {
    let document = flotilla_xml::parse(text, NODES_MAX).map_err(|error| Problem::new(&codes::BAD_XML, error))?;
    let declares_nothing = |node: Node<'_, '_>| {
        node.namespaces().any(|namespace| namespace.name().is_some() && namespace.uri().is_empty())
    };
    if document.descendants().any(declares_nothing) {
        return Err(Problem::new(&codes::BAD_XML, "a prefix is not bound to a namespace"));
    }
    if !document.root_element().has_tag_name((DAV, root)) {
        return Err(Problem::new(&codes::BAD_XML, format!("expected the element {root} in the DAV: namespace")));
    }
    Ok(document)
}

/// The names of the properties in a request.
pub(super) fn names_of<'a, 'input: 'a>(
    properties: impl Iterator<Item = Node<'a, 'input>>,
) -> Result<Vec<Name>, Problem> {
    let mut names = Vec::new();
    let mut bytes = 0;
    for property in properties {
        let (namespace, name) = name_of(property);
        bytes += escape(namespace).len() + name.len();
        if names.len() == PROPERTIES_MAX || bytes > NAMES_BYTES_MAX {
            let detail = format!(
                "a request may name at most {PROPERTIES_MAX} properties, with {NAMES_BYTES_MAX} bytes of names and namespaces"
            );
            return Err(Problem::new(&codes::BAD_XML, detail));
        }
        names.push((namespace.to_owned(), name.to_owned()));
    }
    Ok(names)
}

fn name_of<'a>(node: Node<'a, '_>) -> (&'a str, &'a str) {
    let name = node.tag_name();
    (name.namespace().unwrap_or_default(), name.name())
}

/// Serialises an element's contents in a self-contained form. That form repeats the namespace in each element, so it can be much longer
/// than the request. Returns `None` if it exceeds `bytes_max`.
pub(super) fn contents(node: Node<'_, '_>, bytes_max: usize) -> Option<String> {
    let mut text = String::new();
    write_contents(node, &mut text, bytes_max).map(|()| text)
}

/// The recursion depth equals the document's depth, which [`parse`] limits.
fn write_contents(node: Node<'_, '_>, text: &mut String, bytes_max: usize) -> Option<()> {
    for child in node.children() {
        if let Some(own) = child.text().filter(|_| child.is_text()) {
            text.push_str(&escape(own));
        } else if child.is_element() {
            write_start_tag(child, text);
            (text.len() <= bytes_max).then_some(())?;
            write_contents(child, text, bytes_max)?;
            text.extend(["</", child.tag_name().name(), ">"]);
        }
    }
    (text.len() <= bytes_max).then_some(())
}

fn write_start_tag(element: Node<'_, '_>, text: &mut String) {
    let (namespace, name) = name_of(element);
    // Writing to a string cannot fail.
    let _ = write!(text, "<{name} xmlns=\"{}\"", escape(namespace));
    for (number, attribute) in element.attributes().enumerate() {
        let name = attribute.name();
        let value = escape(attribute.value());
        let _ = match attribute.namespace() {
            None => write!(text, " {name}=\"{value}\""),
            // No other prefix may be bound to this namespace.
            Some(NS_XML_URI) => write!(text, " xml:{name}=\"{value}\""),
            Some(space) => write!(text, " xmlns:n{number}=\"{}\" n{number}:{name}=\"{value}\"", escape(space)),
        };
    }
    text.push('>');
}
