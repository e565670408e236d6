//! Represents file contents as pieces of the history's sources. A source is a client's local file, named by a letter.

use std::fmt;
use std::sync::LazyLock;

use bytes::Bytes;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

pub(in crate::histories) const SOURCE_BYTES_MAX: usize = 512 << 10;
/// A shorter match between unknown bytes and a source could be a coincidence.
const MATCH_BYTES_MIN: usize = 4;

/// Each source is a slice of these bytes at a different offset, so creating one costs nothing.
static NOISE: LazyLock<Bytes> = LazyLock::new(|| {
    let mut noise = vec![0; 2 * SOURCE_BYTES_MAX];
    ChaCha8Rng::seed_from_u64(0).fill_bytes(&mut noise);
    noise.into()
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::histories) struct Source {
    /// Less than 26, and unique within the history.
    pub(in crate::histories) number: u8,
    pub(in crate::histories) length: usize,
}

impl Source {
    pub(in crate::histories) fn from(self, offset: usize) -> Piece {
        Piece { source: self, from: offset, to: self.length }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", char::from(b'A' + self.number))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::histories) struct Piece {
    pub(in crate::histories) source: Source,
    pub(in crate::histories) from: usize,
    pub(in crate::histories) to: usize,
}

impl Piece {
    pub(in crate::histories) fn bytes(self) -> Bytes {
        // The offset depends on the length, so that the same letter has different bytes in another history.
        let start = usize::from(self.source.number) * (SOURCE_BYTES_MAX / 32) + self.source.length % 16_381;
        NOISE.slice(start + self.from..start + self.to)
    }
}

impl fmt::Display for Piece {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}[{}..{}]", self.source, self.from, self.to)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Contents(pub(super) Vec<Piece>);

impl Contents {
    pub(super) fn length(&self) -> usize {
        self.0.iter().map(|piece| piece.to - piece.from).sum()
    }

    pub(super) fn equals(&self, mut bytes: &[u8]) -> bool {
        let mut follows = |piece: &Piece| bytes.strip_prefix(&piece.bytes()[..]).map(|rest| bytes = rest).is_some();
        self.0.iter().all(&mut follows) && bytes.is_empty()
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0.iter().map(Piece::to_string).collect::<Vec<_>>().join(" + "))
    }
}

/// Describes the pieces that make up the downloaded bytes. A piece starts either at 0, as in an append, or at its offset, as in a resume.
pub(in crate::histories) fn describe(bytes: &[u8], sources: &[Source]) -> String {
    let mut pieces = Contents::default();
    let mut offset = 0;
    while offset < bytes.len() {
        let agreeing = |piece: Piece| {
            let length = piece.bytes().iter().zip(&bytes[offset..]).take_while(|(one, other)| one == other).count();
            Piece { to: piece.from + length, ..piece }
        };
        let candidates = sources.iter().flat_map(|source| [source.from(0), source.from(offset.min(source.length))]);
        match candidates.map(agreeing).max_by_key(|piece| piece.to - piece.from) {
            Some(piece) if piece.to - piece.from >= MATCH_BYTES_MIN => pieces.0.push(piece),
            _ => break,
        }
        offset = pieces.length();
    }
    match bytes.len() - offset {
        0 if offset > 0 => pieces.to_string(),
        rest if offset > 0 => format!("{pieces} + {rest} unknown bytes"),
        rest => format!("{rest} unknown bytes"),
    }
}
