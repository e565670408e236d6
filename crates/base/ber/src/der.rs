//! Writes the few ASN.1 forms that AS2 messages and receipts need.

use crate::length;

pub const INTEGER: u8 = 0x02;
pub const OCTET_STRING: u8 = 0x04;
pub const OBJECT_IDENTIFIER: u8 = 0x06;
pub const UTC_TIME: u8 = 0x17;
pub const GENERALIZED_TIME: u8 = 0x18;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;
/// The bit of a tag that marks an element with children.
pub const CONSTRUCTED: u8 = 0x20;
/// The length of an element that ends with [`END`].
pub const INDEFINITE: u8 = 0x80;

pub const NULL: &[u8] = &[0x05, 0];
pub const END: &[u8] = &[0, 0];

/// The tag `[number]` of a constructed element.
pub const fn context(number: u8) -> u8 {
    0xa0 | number
}

/// The tag `[number]` of a primitive element.
pub const fn primitive_context(number: u8) -> u8 {
    context(number) & !CONSTRUCTED
}

pub fn write(tag: u8, parts: &[&[u8]], output: &mut Vec<u8>) {
    output.push(tag);
    length::write(parts.iter().map(|part| part.len()).sum(), output);
    parts.iter().for_each(|part| output.extend_from_slice(part));
}

pub fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut output = Vec::new();
    write(tag, parts, &mut output);
    output
}

/// An integer below 128.
pub fn integer(value: u8) -> Vec<u8> {
    element(INTEGER, &[&[value]])
}

pub fn identifier(oid: &[u8]) -> Vec<u8> {
    element(OBJECT_IDENTIFIER, &[oid])
}

/// A sequence that begins with an object identifier, such as an algorithm with its parameters.
pub fn identified(oid: &[u8], rest: &[u8]) -> Vec<u8> {
    element(SEQUENCE, &[&identifier(oid), rest])
}

/// A set, in the order that DER prescribes.
pub fn sorted(tag: u8, members: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut members: Vec<&[u8]> = members.iter().map(AsRef::as_ref).collect();
    members.sort();
    element(tag, &members)
}

/// The start of a container of unknown length, up to its content. Five elements remain open; the innermost two enclose the content.
pub fn open_container(kind: &[u8], fields: &[u8], content_fields: &[u8]) -> Vec<u8> {
    let sequence: &[u8] = &[SEQUENCE, INDEFINITE];
    let explicit: &[u8] = &[context(0), INDEFINITE];
    [sequence, &identifier(kind), explicit, sequence, fields, sequence, content_fields, explicit].concat()
}
