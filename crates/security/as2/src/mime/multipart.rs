//! Splits a multipart body at its delimiters without changing a byte of the parts, because a signature covers them exactly.

use memchr::memmem::Finder;

use crate::error::Cause;
use crate::headers::Parameterised;

/// RFC 2046 allows 70 characters; some products use more.
const BOUNDARY_BYTES_MAX: usize = 200;
/// The most blanks after a boundary.
const PADDING_BYTES_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Section {
    Preamble,
    /// Parts count from 0.
    Part(usize),
    Epilogue,
}

pub(crate) struct Multipart {
    /// LF, two hyphens and the boundary.
    delimiter: Finder<'static>,
    /// Bytes that may begin a delimiter.
    held: Vec<u8>,
    section: Section,
    /// Whether the latest delimiter line ended with CRLF. If it did not, a CR before the next delimiter belongs to the part.
    is_crlf: bool,
}

/// The meaning of the bytes after a boundary.
enum Tail {
    Incomplete,
    NoDelimiter,
    Closing,
    Line { bytes: usize, is_crlf: bool },
}

impl Multipart {
    pub(crate) fn new(content_type: &Parameterised) -> Result<Self, Cause> {
        let boundary = content_type.get("boundary").filter(|text| (1..=BOUNDARY_BYTES_MAX).contains(&text.len()));
        let boundary = boundary.ok_or(Cause::Malformed("a multipart type has no usable boundary"))?;
        let delimiter = Finder::new(format!("\n--{boundary}").as_bytes()).into_owned();
        // The first delimiter needs no line end before it.
        Ok(Self { delimiter, held: b"\n".to_vec(), section: Section::Preamble, is_crlf: true })
    }

    pub(crate) fn push(
        &mut self,
        input: &[u8],
        mut emit: impl FnMut(Section, &[u8]) -> Result<(), Cause>,
    ) -> Result<(), Cause> {
        self.held.extend_from_slice(input);
        let delimiter_bytes = self.delimiter.needle().len();
        let mut emitted = 0;
        let mut searched = 0;
        let certain = loop {
            if self.section == Section::Epilogue {
                break self.held.len();
            }
            let Some(found) = self.delimiter.find(&self.held[searched..]).map(|at| searched + at) else {
                break self.held.len().saturating_sub(delimiter_bytes).max(emitted);
            };
            let has_return = self.is_crlf && self.held[emitted..found].ends_with(b"\r");
            let end = found - usize::from(has_return);
            let (next, tail_bytes) = match (tail(&self.held[found + delimiter_bytes..]), self.section) {
                (Tail::Incomplete, _) => break end,
                (Tail::NoDelimiter, _) => {
                    searched = found + 1;
                    continue;
                }
                (Tail::Closing, _) => (Section::Epilogue, 2),
                (Tail::Line { bytes, is_crlf }, section) => {
                    self.is_crlf = is_crlf;
                    (Section::Part(if let Section::Part(index) = section { index + 1 } else { 0 }), bytes)
                }
            };
            emit(self.section, &self.held[emitted..end])?;
            self.section = next;
            emitted = found + delimiter_bytes + tail_bytes;
            searched = emitted;
        };
        emit(self.section, &self.held[emitted..certain])?;
        self.held.drain(..certain);
        Ok(())
    }

    pub(crate) fn finish(&self) -> Result<(), Cause> {
        (self.section == Section::Epilogue).then_some(()).ok_or(Cause::Malformed("a multipart body is incomplete"))
    }
}

fn tail(bytes: &[u8]) -> Tail {
    let padding = bytes.iter().take(PADDING_BYTES_MAX).take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    match (padding, &bytes[padding..]) {
        (0, [b'-', b'-', ..]) => Tail::Closing,
        (_, [] | [b'\r']) | (0, [b'-']) => Tail::Incomplete,
        (_, [b'\n', ..]) => Tail::Line { bytes: padding + 1, is_crlf: false },
        (_, [b'\r', b'\n', ..]) => Tail::Line { bytes: padding + 2, is_crlf: true },
        _ => Tail::NoDelimiter,
    }
}

/// The parts of a body in memory. The last part is incomplete if the body is.
pub(crate) fn split_parts(content_type: &Parameterised, body: &[u8]) -> Result<Vec<Vec<u8>>, Cause> {
    let mut parts: Vec<Vec<u8>> = Vec::new();
    let mut multipart = Multipart::new(content_type)?;
    let mut collect = |section, bytes: &[u8]| {
        if let Section::Part(index) = section {
            parts.resize(index + 1, Vec::new());
            parts[index].extend_from_slice(bytes);
        }
        Ok(())
    };
    multipart.push(body, &mut collect)?;
    collect(multipart.section, &multipart.held)?;
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_keep_their_exact_bytes_in_pieces_of_any_size() {
        let cases = [
            ("--b\r\none\r\n\r\n--b\r\ntwo\r\n--b--", ["one\r\n", "two"]),
            ("text\n--b\none\r\n--b\ntwo\n--b--\nmore", ["one\r", "two"]),
            ("--b \t\r\n--b\r\n--bb\r\n--b-x\r\r\n--b\r\n\r\n--b--\r\n--b\r\n", ["--b\r\n--bb\r\n--b-x\r", ""]),
        ];
        for (body, expected) in cases {
            for size in 1..=body.len() {
                let mut multipart = Multipart::new(&Parameterised::parse("multipart/signed; boundary=b")).unwrap();
                let mut parts = [Vec::new(), Vec::new()];
                let mut collect = |section, bytes: &[u8]| {
                    if let Section::Part(index) = section {
                        parts[index].extend_from_slice(bytes);
                    }
                    Ok(())
                };
                body.as_bytes().chunks(size).for_each(|piece| multipart.push(piece, &mut collect).unwrap());
                multipart.finish().unwrap();
                assert_eq!(parts, expected.map(str::as_bytes), "{body:?} in pieces of {size}");
            }
        }
    }
}
