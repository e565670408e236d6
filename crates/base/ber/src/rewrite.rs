//! Rewrites BER (X.690) as DER.
//!
//! PKCS#7 and PKCS#12 allow BER, and streaming writers such as NSS and Bouncy Castle use it. They write indefinite lengths and split octet
//! strings into pieces. The parsers of these formats read only DER. The `der` crate accepts indefinite lengths, but leaves them in the
//! data that it passes on undecoded.
//!
//! Input that is already DER is preserved byte for byte, so signatures over it stay valid.

use std::borrow::Cow;

use crate::der::{self, CONSTRUCTED, END};
use crate::length;

/// The nesting limit, which bounds recursion and copying. No real file is nested this deeply.
const DEPTH_MAX: usize = 32;

const OCTET_STRING: &[u8] = &[der::OCTET_STRING];
const OBJECT_IDENTIFIER: &[u8] = &[der::OBJECT_IDENTIFIER];
const SEQUENCE: &[u8] = &[der::SEQUENCE];
/// A constructed `[0]`, which contains further elements.
const CONTEXT_0: &[u8] = &[der::context(0)];
/// A primitive `[0]`, which represents an octet string.
const CONTEXT_0_PRIMITIVE: &[u8] = &[der::primitive_context(0)];

/// The DER form of `bytes`; `None` unless they are exactly one element.
pub fn to_der(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let element = Rewritten::read(&mut bytes, 0)?;
    bytes.is_empty().then(|| {
        let mut der = Vec::new();
        element.write(&mut der);
        der
    })
}

/// An element whose contents are DER.
struct Rewritten<'a> {
    tag: &'a [u8],
    contents: Cow<'a, [u8]>,
}

impl<'a> Rewritten<'a> {
    fn read(input: &mut &'a [u8], depth: usize) -> Option<Self> {
        let tag = take_tag(input)?;
        let length = length::take(input)?;
        if tag[0] & CONSTRUCTED == 0 {
            return Some(Self { tag, contents: Cow::Borrowed(take(input, length?)?) });
        }
        if depth == DEPTH_MAX {
            return None;
        }
        let mut parts = Vec::new();
        match length {
            Some(length) => {
                let mut inside = take(input, length)?;
                while !inside.is_empty() {
                    parts.push(Self::read(&mut inside, depth + 1)?);
                }
            }
            None => {
                while !input.starts_with(END) {
                    parts.push(Self::read(input, depth + 1)?);
                }
                input.split_off(..END.len())?;
            }
        }
        Some(Self::joined(tag, parts))
    }

    fn joined(tag: &'a [u8], mut parts: Vec<Self>) -> Self {
        if tag == [OCTET_STRING[0] | CONSTRUCTED] && are_octets(&parts) {
            return Self { tag: OCTET_STRING, contents: concatenated(&parts) };
        }
        // In EncryptedContentInfo ::= SEQUENCE { OID, algorithm, [0] IMPLICIT OCTET STRING }, `[0]` holds the pieces of one string.
        // Everywhere else in these formats, `[0]` holds the octet string as a separate element.
        if let [first, second, third] = parts.as_mut_slice()
            && tag == SEQUENCE
            && first.tag == OBJECT_IDENTIFIER
            && second.tag == SEQUENCE
            && third.tag == CONTEXT_0
            && let Some(pieces) = octets_in(&third.contents)
        {
            *third = Self { tag: CONTEXT_0_PRIMITIVE, contents: Cow::Owned(pieces) };
        }
        let mut contents = Vec::with_capacity(parts.iter().map(|part| part.contents.len() + 6).sum());
        parts.iter().for_each(|part| part.write(&mut contents));
        Self { tag, contents: Cow::Owned(contents) }
    }

    fn write(&self, der: &mut Vec<u8>) {
        der.extend_from_slice(self.tag);
        length::write(self.contents.len(), der);
        der.extend_from_slice(&self.contents);
    }
}

fn are_octets(parts: &[Rewritten<'_>]) -> bool {
    parts.iter().all(|part| part.tag == OCTET_STRING)
}

fn concatenated<'a>(parts: &[Rewritten<'_>]) -> Cow<'a, [u8]> {
    Cow::Owned(parts.iter().flat_map(|part| part.contents.iter().copied()).collect())
}

/// Joins the pieces of an octet string. `contents` must be DER.
fn octets_in(mut contents: &[u8]) -> Option<Vec<u8>> {
    let mut pieces = Vec::new();
    while !contents.is_empty() {
        pieces.push(Rewritten::read(&mut contents, DEPTH_MAX)?);
    }
    are_octets(&pieces).then(|| concatenated(&pieces).into_owned())
}

fn take<'a>(input: &mut &'a [u8], length: u64) -> Option<&'a [u8]> {
    input.split_off(..usize::try_from(length).ok()?)
}

fn take_tag<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    const NUMBER: u8 = 0x1f;
    let mut length = 1;
    if *input.first()? & NUMBER == NUMBER {
        // A high tag number is written in groups of seven bits; the last group has its top bit clear.
        length += 1 + input[1..].iter().position(|byte| byte & 0x80 == 0)?;
    }
    input.split_off(..length)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn indefinite_lengths_and_split_strings_are_converted_to_der() {
        for (ber, der) in [
            // An indefinite-length SEQUENCE containing INTEGER 3.
            (&[0x30, 0x80, 2, 1, 3, 0, 0][..], &[0x30, 3, 2, 1, 3][..]),
            // A length with a redundant byte.
            (&[0x30, 0x82, 0, 3, 2, 1, 3], &[0x30, 3, 2, 1, 3]),
            // A split octet string, one piece of which is split again.
            (&[0x24, 0x80, 4, 1, 7, 0x24, 4, 4, 2, 8, 9, 0, 0], &[4, 3, 7, 8, 9]),
            // [0] EXPLICIT keeps its octet string, whereas the `[0]` of an EncryptedContentInfo is itself the string.
            (&[0x30, 0x80, 6, 1, 42, 0xa0, 0x80, 4, 1, 7, 0, 0, 0, 0], &[0x30, 8, 6, 1, 42, 0xa0, 3, 4, 1, 7]),
            (
                &[0x30, 0x80, 6, 1, 42, 0x30, 0, 0xa0, 0x80, 4, 1, 7, 4, 1, 8, 0, 0, 0, 0],
                &[0x30, 9, 6, 1, 42, 0x30, 0, 0x80, 2, 7, 8],
            ),
            (&[0xbf, 0x81, 1, 0x80, 5, 0, 0, 0], &[0xbf, 0x81, 1, 2, 5, 0]),
        ] {
            assert_eq!(to_der(ber).as_deref(), Some(der), "{ber:x?}");
            assert_eq!(to_der(der).as_deref(), Some(der), "DER stays as it is");
        }
    }

    #[test]
    fn malformed_input_is_rejected_and_depth_is_bounded() {
        let deep = [0x30, 0x80].repeat(30_000);
        let cases =
            [&[][..], &[0x30], &[0x30, 0x80], &[0x30, 5, 0], &[4, 0x80, 0, 0], &[5, 0, 0], &[0x3f, 0x81], &deep];
        for bytes in cases {
            assert_eq!(to_der(bytes), None);
        }
        let beyond_all_numbers = [&[4, 0xff][..], &[0xff; 200]].concat();
        assert_eq!(to_der(&beyond_all_numbers), None);
    }

    proptest! {
        #[test]
        fn rewriting_arbitrary_input_is_idempotent(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            if let Some(der) = to_der(&bytes) {
                prop_assert_eq!(to_der(&der), Some(der));
            }
        }
    }
}
