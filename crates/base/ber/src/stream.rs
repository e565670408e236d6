//! Reads BER in pieces. The content of a CMS container passes through, and all other elements are collected in a small tree.
//!
//! Every container has its content at the same place: `SEQUENCE { type, [0] { SEQUENCE { …, SEQUENCE { …, [0] content } … } } }`.

use crate::der::{self, CONSTRUCTED, INTEGER, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE, context};
use crate::length;

/// Signatures with time stamps nest about 20 elements.
const DEPTH_MAX: usize = 40;
/// The memory for all elements except the content: enough for dozens of certificates or recipients.
const TREE_MAX_BYTES: u64 = 1024 * 1024;
/// The number of elements that enclose the content.
const CONTENT_DEPTH: usize = 4;

/// Why a CMS structure cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.reason())]
pub enum BerError {
    Unexpected,
    BadLength,
    Incomplete,
    TrailingData,
    TooDeep,
    TooLarge,
}

impl BerError {
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Unexpected => "a CMS structure lacks a field or has an unexpected one",
            Self::BadLength => "a BER length is invalid",
            Self::Incomplete => "a CMS structure is incomplete",
            Self::TrailingData => "data follows a CMS structure",
            Self::TooDeep => "BER elements are nested too deeply",
            Self::TooLarge => "the certificates, recipients or signatures are too large",
        }
    }
}

#[derive(Debug, Default)]
pub struct Element {
    pub tag: u8,
    /// The bytes of a primitive element.
    pub value: Vec<u8>,
    pub children: Vec<Element>,
}

impl Element {
    /// Reads a container in memory, and skips its content.
    pub fn parse(mut input: &[u8]) -> Result<Self, BerError> {
        let mut decoder = Decoder::default();
        while decoder.next_event(&mut input)?.is_some() {}
        decoder.finish()
    }

    pub fn child(&self, index: usize) -> Result<&Self, BerError> {
        self.children.get(index).ok_or(BerError::Unexpected)
    }

    pub fn tagged(&self, tag: u8) -> Option<&Self> {
        self.children.iter().find(|child| child.tag == tag)
    }

    /// The object identifier with which this sequence begins.
    pub fn kind(&self) -> Result<&[u8], BerError> {
        let first = self.child(0)?;
        (first.tag == OBJECT_IDENTIFIER).then_some(first.value.as_slice()).ok_or(BerError::Unexpected)
    }

    /// The bytes of a string, which BER may cut into pieces.
    pub fn octets(&self) -> Vec<u8> {
        self.value.iter().copied().chain(self.children.iter().flat_map(Self::octets)).collect()
    }

    pub fn small_integer(&self) -> Result<usize, BerError> {
        match (self.tag, self.value.as_slice()) {
            (INTEGER, [low @ 0..0x80]) => Ok(usize::from(*low)),
            (INTEGER, [high @ 0..0x80, low]) => Ok(usize::from(u16::from_be_bytes([*high, *low]))),
            _ => Err(BerError::Unexpected),
        }
    }

    pub fn to_der(&self) -> Vec<u8> {
        let children: Vec<u8> = self.children.iter().flat_map(Self::to_der).collect();
        der::element(self.tag, &[&self.value, &children])
    }
}

pub enum Event<'a> {
    /// The content begins, and [`Decoder::head`] has the fields before it.
    ContentBegins,
    Content(&'a [u8]),
}

/// The part of a container that precedes its content.
pub struct Head<'a> {
    pub kind: &'a [u8],
    /// For example `EnvelopedData`.
    pub container: &'a Element,
    /// For example `EncryptedContentInfo`.
    pub content_info: &'a Element,
}

struct OpenElement {
    element: Element,
    /// The position at which an element of definite length ends.
    end: Option<u64>,
    /// The nearest definite end of this element or an enclosing one.
    limit: u64,
}

#[derive(Default)]
pub struct Decoder {
    open: Vec<OpenElement>,
    /// An incomplete tag and length.
    header: Vec<u8>,
    position: u64,
    tree_bytes: u64,
    is_in_content: bool,
    has_content: bool,
    root: Option<Element>,
}

impl Decoder {
    /// Consumes `input` up to the next event; `None` means that all of it is consumed.
    pub fn next_event<'a>(&mut self, input: &mut &'a [u8]) -> Result<Option<Event<'a>>, BerError> {
        loop {
            while self.header.is_empty() && self.open.last().is_some_and(|open| open.end == Some(self.position)) {
                self.close();
            }
            let Some((&byte, rest)) = input.split_first() else { return Ok(None) };
            if self.root.is_some() {
                *input = input.trim_ascii_start();
                return if input.is_empty() { Ok(None) } else { Err(BerError::TrailingData) };
            }
            if let Some(open) = self.open.last_mut().filter(|open| open.element.tag & CONSTRUCTED == 0) {
                let (bytes, rest) = input.split_at((open.limit - self.position).min(input.len() as u64) as usize);
                *input = rest;
                self.position += bytes.len() as u64;
                if self.is_in_content {
                    return Ok(Some(Event::Content(bytes)));
                }
                open.element.value.extend_from_slice(bytes);
                continue;
            }
            *input = rest;
            self.position += 1;
            self.header.push(byte);
            let Some((tag, length)) = parse_header(&self.header)? else { continue };
            self.header.clear();
            let had_content = self.has_content;
            self.begin(tag, length)?;
            if self.has_content != had_content {
                return Ok(Some(Event::ContentBegins));
            }
        }
    }

    pub fn head(&self) -> Result<Head<'_>, BerError> {
        let [outermost, _, container, content_info, ..] = self.open.as_slice() else {
            return Err(BerError::Unexpected);
        };
        Ok(Head { kind: outermost.element.kind()?, container: &container.element, content_info: &content_info.element })
    }

    /// Returns the tree, without the content.
    pub fn finish(&mut self) -> Result<Element, BerError> {
        self.root.take().ok_or(BerError::Incomplete)
    }

    fn begin(&mut self, tag: u8, length: Option<u64>) -> Result<(), BerError> {
        let limit = self.open.last().map_or(u64::MAX, |parent| parent.limit);
        let end =
            self.position.checked_add(length.unwrap_or(0)).filter(|end| *end <= limit).ok_or(BerError::BadLength)?;
        let is_primitive = tag & CONSTRUCTED == 0;
        if tag == 0 && length == Some(0) && self.open.last().is_some_and(|parent| parent.end.is_none()) {
            self.close();
            return Ok(());
        }
        if tag == 0 || (is_primitive && length.is_none()) {
            return Err(BerError::BadLength);
        }
        if self.open.len() == DEPTH_MAX {
            return Err(BerError::TooDeep);
        }
        let is_at_content = self.open.len() == CONTENT_DEPTH && self.open[CONTENT_DEPTH - 1].element.tag == SEQUENCE;
        if self.is_in_content {
            if tag & !CONSTRUCTED != OCTET_STRING {
                return Err(BerError::Unexpected);
            }
        } else if is_at_content && tag | CONSTRUCTED == context(0) {
            if self.has_content {
                return Err(BerError::Unexpected);
            }
            self.is_in_content = true;
            self.has_content = true;
        } else {
            let value_bytes = length.filter(|_| is_primitive).unwrap_or(0);
            self.tree_bytes = self.tree_bytes.saturating_add(value_bytes).saturating_add(size_of::<Element>() as u64);
            if self.tree_bytes > TREE_MAX_BYTES {
                return Err(BerError::TooLarge);
            }
        }
        let end = length.map(|_| end);
        self.open.push(OpenElement {
            element: Element { tag, ..Element::default() },
            end,
            limit: end.unwrap_or(limit),
        });
        Ok(())
    }

    fn close(&mut self) {
        let Some(closed) = self.open.pop() else { return };
        if self.is_in_content {
            self.is_in_content = self.open.len() > CONTENT_DEPTH;
        } else if let Some(parent) = self.open.last_mut() {
            parent.element.children.push(closed.element);
        } else {
            self.root = Some(closed.element);
        }
    }
}

/// Returns the tag and the definite length, or `None` if more bytes are needed.
fn parse_header(header: &[u8]) -> Result<Option<(u8, Option<u64>)>, BerError> {
    match *header {
        // CMS has no tag numbers above 30.
        [tag, ..] if tag & 0x1f == 0x1f => Err(BerError::Unexpected),
        // More than eight digits.
        [_, 0x89..=0xff] => Err(BerError::BadLength),
        [tag, ..] => Ok(length::take(&mut &header[1..]).map(|length| (tag, length))),
        [] => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der::INDEFINITE;

    #[test]
    fn invalid_and_oversized_structures_are_refused() {
        let nested = |depth: usize| [[SEQUENCE, INDEFINITE].repeat(depth), der::END.repeat(depth)].concat();
        assert!(Element::parse(&nested(DEPTH_MAX)).is_ok());
        let many = [&[SEQUENCE, INDEFINITE][..], &der::NULL.repeat(50_000), der::END].concat();
        let cases: [(&[u8], &str); 10] = [
            (&nested(DEPTH_MAX + 1), "too deeply"),
            (&many, "too large"),
            (&[4, 0x84, 0x7f, 0, 0, 0], "too large"),
            (&[4, 0x88, 255, 255, 255, 255, 255, 255, 255, 255], "length"),
            (&[0x30, 3, 4, 2, 0, 0], "length"),
            (&[0x30, 1, 5, 0], "length"),
            (&[0x30, 2, 0, 0], "length"),
            (&[4, 0x80], "length"),
            (&[0x30, 0x80, 5, 0], "incomplete"),
            (&[0x30, 0, 1], "follows"),
        ];
        for (input, expected) in cases {
            let error = Element::parse(input).unwrap_err().to_string();
            assert!(error.contains(expected), "{:?}: {error}", &input[..input.len().min(10)]);
        }
    }
}
