//! Splits a chunked body into lines. A line that lies within one chunk is not copied.

use bytes::Bytes;
use flotilla_model::Payload;
use memchr::memchr;

/// The maximum line length: the largest allowed event data plus room for all other fields.
pub(crate) const LINE_BYTES_MAX: usize = Payload::MAX_LENGTH + (4 << 10);

/// A line does not end within [`LINE_BYTES_MAX`] bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TooLong;

#[derive(Default)]
pub(crate) struct LineSplitter {
    /// The beginning of a line, from earlier pieces.
    begun: Vec<u8>,
    /// The unread remainder of the last piece.
    rest: Bytes,
}

impl LineSplitter {
    /// Adds the next piece. Call it only after [`LineSplitter::next_line`] has returned all lines of the previous piece.
    pub(crate) fn push(&mut self, piece: Bytes) {
        debug_assert!(self.rest.is_empty(), "the lines of the previous piece were not consumed");
        self.rest = piece;
    }

    /// Returns the next line without its terminator, or `None` if another piece is needed.
    pub(crate) fn next_line(&mut self) -> Result<Option<Bytes>, TooLong> {
        let Some(end) = memchr(b'\n', &self.rest) else {
            if self.begun.len() + self.rest.len() > LINE_BYTES_MAX {
                return Err(TooLong);
            }
            self.begun.extend_from_slice(&self.rest);
            self.rest = Bytes::new();
            return Ok(None);
        };
        if self.begun.len() + end > LINE_BYTES_MAX {
            return Err(TooLong);
        }
        let mut line = self.rest.split_to(end + 1);
        line.truncate(end);
        if !self.begun.is_empty() {
            self.begun.extend_from_slice(&line);
            line = std::mem::take(&mut self.begun).into();
        }
        Ok(Some(line))
    }

    /// Takes the bytes after the last line break, if there are any.
    pub(crate) fn last_line(&mut self) -> Option<Bytes> {
        let line = std::mem::take(&mut self.begun);
        (!line.is_empty()).then(|| line.into())
    }
}

/// Whether the line contains only JSON whitespace.
pub(crate) fn is_blank(line: &[u8]) -> bool {
    line.iter().all(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cut(pieces: impl IntoIterator<Item = impl Into<Bytes>>) -> Result<Vec<Bytes>, TooLong> {
        let mut lines = LineSplitter::default();
        let mut all = Vec::new();
        for piece in pieces {
            lines.push(piece.into());
            while let Some(line) = lines.next_line()? {
                all.push(line);
            }
        }
        all.extend(lines.last_line());
        Ok(all)
    }

    #[test]
    fn lines_may_span_pieces() {
        assert_eq!(cut(["a\nbc", "", "d\n", "\ne"]).unwrap(), ["a", "bcd", "", "e"]);
        assert!(cut(["", ""]).unwrap().is_empty());
    }

    #[test]
    fn a_line_within_a_piece_is_not_copied() {
        let piece = Bytes::from_static(b"abc\ndef\n");
        let mut lines = LineSplitter::default();
        lines.push(piece.clone());
        assert_eq!(lines.next_line().unwrap().unwrap().as_ptr(), piece.as_ptr());
    }

    #[test]
    fn an_overlong_line_is_refused_before_it_ends() {
        let longest = "x".repeat(LINE_BYTES_MAX);
        assert_eq!(cut([longest.clone(), "\n".to_owned()]).unwrap(), [&*longest]);
        assert_eq!(cut([longest.clone(), "y".to_owned()]), Err(TooLong));
        assert_eq!(cut([format!("{longest}y\n")]), Err(TooLong));
        let mut lines = LineSplitter::default();
        for _ in 0..LINE_BYTES_MAX / 1000 {
            lines.push(vec![b'x'; 1000].into());
            assert_eq!(lines.next_line(), Ok(None));
        }
        lines.push(vec![b'x'; 1000].into());
        assert_eq!(lines.next_line(), Err(TooLong));
    }

    proptest! {
        #[test]
        fn piece_boundaries_do_not_affect_the_lines(bytes in prop::collection::vec(prop::sample::select(b"ab\n\r ".to_vec()), 0..200),
                                sizes in prop::collection::vec(1..20_usize, 1..20)) {
            let mut pieces = Vec::new();
            let mut rest = &bytes[..];
            let mut sizes = sizes.iter().cycle();
            while !rest.is_empty() {
                let (piece, left) = rest.split_at((*sizes.next().unwrap()).min(rest.len()));
                pieces.push(Bytes::copy_from_slice(piece));
                rest = left;
            }
            let mut expected: Vec<_> = bytes.split(|byte| *byte == b'\n').map(Bytes::copy_from_slice).collect();
            expected.pop_if(|last| last.is_empty());
            prop_assert_eq!(cut(pieces).unwrap(), expected);
        }
    }
}
