//! A byte sequence stored in pieces, so that large pieces need not be copied into one buffer.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

/// Up to this size, copying a piece is cheaper than keeping it separate.
const COPY_MAX_BYTES: usize = 16 << 10;

/// A list of non-empty pieces. Clones share them.
#[derive(Clone)]
pub(crate) struct Pieces(Arc<[Bytes]>);

impl Pieces {
    /// Wraps a part of a message that will be kept for a long time. A small part is copied, because it would otherwise keep the whole
    /// receive buffer alive.
    pub(crate) fn apart(part: Bytes) -> Self {
        if part.len() <= COPY_MAX_BYTES { Bytes::copy_from_slice(&part).into() } else { part.into() }
    }

    /// The total length in bytes.
    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    pub(crate) fn iter(&self) -> std::slice::Iter<'_, Bytes> {
        self.0.iter()
    }

    /// The offset of `part`, a slice of one of the pieces, within the whole sequence.
    pub(crate) fn place_of(&self, part: &Bytes) -> Option<u64> {
        let mut before = 0;
        for piece in self.iter() {
            let room = piece.as_ptr_range();
            let part = part.as_ptr_range();
            if room.start <= part.start && part.end <= room.end {
                return Some((before + part.start.addr() - room.start.addr()) as u64);
            }
            before += piece.len();
        }
        None
    }

    /// Returns one contiguous buffer, copying if there are several pieces.
    pub(crate) fn joined(&self) -> Bytes {
        match &*self.0 {
            [] => Bytes::new(),
            [piece] => piece.clone(),
            pieces => pieces.concat().into(),
        }
    }
}

impl From<Bytes> for Pieces {
    fn from(bytes: Bytes) -> Self {
        let piece = (!bytes.is_empty()).then_some(bytes);
        Self(piece.into_iter().collect())
    }
}

impl Default for Pieces {
    fn default() -> Self {
        Bytes::new().into()
    }
}

/// Compares the bytes, regardless of how they are split.
impl PartialEq for Pieces {
    fn eq(&self, other: &Self) -> bool {
        self.joined() == other.joined()
    }
}

impl Eq for Pieces {}

impl fmt::Debug for Pieces {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} bytes", self.len())
    }
}

/// Builds a [`Pieces`].
pub(crate) struct PiecesBuilder {
    pieces: Vec<Bytes>,
    /// Bytes copied since the last piece.
    copied: Vec<u8>,
}

impl PiecesBuilder {
    /// Reserves room for the pieces that will be copied, plus `small_bytes`.
    pub(crate) fn of<'a>(pieces: impl Iterator<Item = &'a Bytes>, small_bytes: usize) -> Self {
        let copied: usize = pieces.map(Bytes::len).filter(|length| *length <= COPY_MAX_BYTES).sum();
        Self { pieces: Vec::new(), copied: Vec::with_capacity(copied + small_bytes) }
    }

    /// The buffer for appending small values after everything added so far.
    pub(crate) fn small(&mut self) -> &mut Vec<u8> {
        &mut self.copied
    }

    pub(crate) fn add(&mut self, piece: &Bytes) {
        if piece.len() <= COPY_MAX_BYTES {
            self.copied.extend_from_slice(piece);
        } else {
            self.close();
            self.pieces.push(piece.clone());
        }
    }

    fn close(&mut self) {
        if !self.copied.is_empty() {
            self.pieces.push(std::mem::take(&mut self.copied).into());
        }
    }

    pub(crate) fn end(mut self) -> Vec<Bytes> {
        self.close();
        self.pieces
    }
}

impl From<PiecesBuilder> for Pieces {
    fn from(gathering: PiecesBuilder) -> Self {
        Self(gathering.end().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_pieces_are_not_copied_and_small_ones_are_joined() {
        let large = Bytes::from(vec![7; COPY_MAX_BYTES + 1]);
        let mut gathering = PiecesBuilder::of([&large].into_iter(), 5);
        gathering.small().push(1);
        gathering.add(&Bytes::from_static(b"ab"));
        gathering.add(&large);
        gathering.add(&large);
        gathering.add(&Bytes::from_static(b"cd"));
        gathering.small().push(2);
        let pieces = Pieces::from(gathering);
        assert_eq!(pieces.iter().map(Bytes::len).collect::<Vec<_>>(), [3, large.len(), large.len(), 3]);
        assert_eq!(pieces.iter().nth(1).unwrap().as_ptr(), large.as_ptr());
        let whole = [b"\x01ab", &large[..], &large[..], b"cd\x02"].concat();
        assert_eq!((pieces.len(), &pieces.joined()[..]), (whole.len(), &whole[..]));
        assert_eq!(pieces, Pieces::from(Bytes::from(whole)));
    }

    #[test]
    fn the_offset_of_a_slice_is_derived_from_its_address() {
        let pieces = [&b"abcab"[..], b"abc"].map(Bytes::copy_from_slice);
        let both = Pieces(pieces.clone().into());
        let part = |piece: usize, range| both.place_of(&pieces[piece].slice(range));
        assert_eq!([part(0, 0..2), part(0, 3..5), part(1, 0..2), part(1, 1..3)], [Some(0), Some(3), Some(5), Some(6)]);
        assert_eq!(both.place_of(&Bytes::copy_from_slice(b"ab")), None);
    }

    #[test]
    fn empty_input_has_no_pieces() {
        assert_eq!(Pieces::default().iter().count(), 0);
        assert!(PiecesBuilder::of([].into_iter(), 9).end().is_empty() && Pieces::default().joined().is_empty());
    }
}
