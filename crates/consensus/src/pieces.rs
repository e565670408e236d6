//! Bytes in pieces that follow each other, so that large ones need not be copied together.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

/// Copying a piece up to this size costs less than one more piece.
const COPY_MAX_BYTES: usize = 16 << 10;

/// Pieces, none of them empty. A clone shares them.
#[derive(Clone)]
pub(crate) struct Pieces(Arc<[Bytes]>);

impl Pieces {
    /// A part of a message that will be kept for long. A small one is copied: it would keep all that came in with it.
    pub(crate) fn apart(part: Bytes) -> Self {
        if part.len() <= COPY_MAX_BYTES { Bytes::copy_from_slice(&part).into() } else { part.into() }
    }

    /// Bytes of all pieces.
    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    pub(crate) fn iter(&self) -> std::slice::Iter<'_, Bytes> {
        self.0.iter()
    }

    /// Where `part`, which lies in one of the pieces, begins in all of them.
    pub(crate) fn place_of(&self, part: &Bytes) -> Option<u64> {
        let mut before = 0;
        for piece in self.iter() {
            let (room, part) = (piece.as_ptr_range(), part.as_ptr_range());
            if room.start <= part.start && part.end <= room.end {
                return Some((before + part.start.addr() - room.start.addr()) as u64);
            }
            before += piece.len();
        }
        None
    }

    /// All in one, copied if there are several.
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

/// However they are cut.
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

/// Puts pieces together.
pub(crate) struct Gathering {
    pieces: Vec<Bytes>,
    /// Bytes copied since the last piece.
    copied: Vec<u8>,
}

impl Gathering {
    /// With room for those of these pieces that will be copied, and for so much beside them.
    pub(crate) fn of<'a>(pieces: impl Iterator<Item = &'a Bytes>, small_bytes: usize) -> Self {
        let copied: usize = pieces.map(Bytes::len).filter(|length| *length <= COPY_MAX_BYTES).sum();
        Self { pieces: Vec::new(), copied: Vec::with_capacity(copied + small_bytes) }
    }

    /// Where small things are written, behind all that came before.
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

impl From<Gathering> for Pieces {
    fn from(gathering: Gathering) -> Self {
        Self(gathering.end().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_pieces_are_not_copied_and_small_ones_are_joined() {
        let large = Bytes::from(vec![7; COPY_MAX_BYTES + 1]);
        let mut gathering = Gathering::of([&large].into_iter(), 5);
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
    fn a_part_is_found_by_where_it_lies() {
        let pieces = [&b"abcab"[..], b"abc"].map(Bytes::copy_from_slice);
        let both = Pieces(pieces.clone().into());
        let part = |piece: usize, range| both.place_of(&pieces[piece].slice(range));
        assert_eq!([part(0, 0..2), part(0, 3..5), part(1, 0..2), part(1, 1..3)], [Some(0), Some(3), Some(5), Some(6)]);
        assert_eq!(both.place_of(&Bytes::copy_from_slice(b"ab")), None);
    }

    #[test]
    fn nothing_is_no_piece() {
        assert_eq!(Pieces::default().iter().count(), 0);
        assert!(Gathering::of([].into_iter(), 9).end().is_empty() && Pieces::default().joined().is_empty());
    }
}
