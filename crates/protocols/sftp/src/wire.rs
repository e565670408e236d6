//! Splits a channel's bytes into SFTP packets and reads them field by field. The data of a WRITE is not copied.

use std::collections::VecDeque;

use bytes::{Buf, Bytes, BytesMut};

/// The largest accepted packet. Clients are told 256 KiB, and some go slightly beyond.
const PACKET_BYTES_MAX: usize = 512 << 10;
/// The length of the handles that this server issues.
const HANDLE_BYTES: usize = 4;

pub(crate) const INIT: u8 = 1;
pub(crate) const OPEN: u8 = 3;
pub(crate) const CLOSE: u8 = 4;
pub(crate) const READ: u8 = 5;
pub(crate) const WRITE: u8 = 6;
pub(crate) const LSTAT: u8 = 7;
pub(crate) const FSTAT: u8 = 8;
pub(crate) const SETSTAT: u8 = 9;
pub(crate) const FSETSTAT: u8 = 10;
pub(crate) const OPENDIR: u8 = 11;
pub(crate) const READDIR: u8 = 12;
pub(crate) const REMOVE: u8 = 13;
pub(crate) const MKDIR: u8 = 14;
pub(crate) const RMDIR: u8 = 15;
pub(crate) const REALPATH: u8 = 16;
pub(crate) const STAT: u8 = 17;
pub(crate) const RENAME: u8 = 18;
pub(crate) const EXTENDED: u8 = 200;

/// The bytes are not a valid SFTP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the packet is malformed")]
pub(crate) struct Malformed;

/// A complete packet.
#[derive(Debug)]
pub(crate) enum Packet {
    Write(Write),
    /// Any other request: its type, and the fields that follow.
    Other(u8, Fields),
}

/// A piece of a file.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) id: u32,
    pub(crate) handle: u32,
    pub(crate) offset: u64,
    pub(crate) pieces: Vec<Bytes>,
    pub(crate) length: usize,
}

/// The unread bytes of a channel.
#[derive(Default)]
pub(crate) struct Packets {
    pieces: VecDeque<Bytes>,
    waiting_bytes: usize,
}

impl Packets {
    pub(crate) fn push(&mut self, piece: Bytes) {
        self.waiting_bytes += piece.len();
        if !piece.is_empty() {
            self.pieces.push_back(piece);
        }
    }

    /// Returns the next packet if it is complete. After an error the channel can no longer be read.
    pub(crate) fn next(&mut self) -> Result<Option<Packet>, Malformed> {
        let Some(length) = self.length() else { return Ok(None) };
        if !(1..=PACKET_BYTES_MAX).contains(&length) {
            return Err(Malformed);
        }
        if self.waiting_bytes < 4 + length {
            return Ok(None);
        }
        self.take(4);
        let kind = self.take(1)[0];
        if kind != WRITE {
            return Ok(Some(Packet::Other(kind, Fields::new(self.take(length - 1)))));
        }
        const HEAD_BYTES: usize = 4 + 4 + HANDLE_BYTES + 8 + 4;
        if length < 1 + HEAD_BYTES {
            return Err(Malformed);
        }
        let mut head = Fields::new(self.take(HEAD_BYTES));
        let (id, handle, offset) = (head.u32()?, head.handle()?, head.u64()?);
        let (length, rest) = (head.u32()? as usize, length - 1 - HEAD_BYTES);
        if length > rest {
            return Err(Malformed);
        }
        let pieces = self.take_pieces(length);
        // rclone up to 1.60 sends its whole buffer after the last piece of a file.
        self.take_pieces(rest - length);
        Ok(Some(Packet::Write(Write { id, handle, offset, pieces, length })))
    }

    fn length(&self) -> Option<usize> {
        let mut bytes = self.pieces.iter().flat_map(|piece| piece.iter().copied());
        let mut next = || bytes.next();
        Some(u32::from_be_bytes([next()?, next()?, next()?, next()?]) as usize)
    }

    /// Takes `length` contiguous bytes, which must be available.
    fn take(&mut self, length: usize) -> Bytes {
        let mut pieces = self.take_pieces(length);
        if pieces.len() == 1 {
            return pieces.remove(0);
        }
        let mut joined = BytesMut::with_capacity(length);
        pieces.iter().for_each(|piece| joined.extend_from_slice(piece));
        joined.freeze()
    }

    fn take_pieces(&mut self, mut length: usize) -> Vec<Bytes> {
        self.waiting_bytes -= length;
        let mut taken = Vec::with_capacity(2);
        while length > 0
            && let Some(first) = self.pieces.front_mut()
        {
            let piece = first.split_to(length.min(first.len()));
            if first.is_empty() {
                self.pieces.pop_front();
            }
            length -= piece.len();
            taken.push(piece);
        }
        taken
    }
}

/// The fields of a packet, read one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Fields(Bytes);

impl Fields {
    pub(crate) fn new(bytes: Bytes) -> Self {
        Self(bytes)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Malformed> {
        if self.0.len() < 4 { Err(Malformed) } else { Ok(self.0.get_u32()) }
    }

    pub(crate) fn u64(&mut self) -> Result<u64, Malformed> {
        if self.0.len() < 8 { Err(Malformed) } else { Ok(self.0.get_u64()) }
    }

    pub(crate) fn string(&mut self) -> Result<Bytes, Malformed> {
        let length = self.u32()? as usize;
        if self.0.len() < length { Err(Malformed) } else { Ok(self.0.split_to(length)) }
    }

    /// Reads a handle issued by this server.
    pub(crate) fn handle(&mut self) -> Result<u32, Malformed> {
        let bytes = self.string()?;
        <[u8; HANDLE_BYTES]>::try_from(bytes.as_ref()).map(u32::from_be_bytes).map_err(|_| Malformed)
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;
    use proptest::prelude::*;

    use super::*;

    fn write_packet(id: u32, offset: u64, data: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        out.put_u32(1 + 24 + data.len() as u32);
        out.put_u8(WRITE);
        out.put_u32(id);
        out.put_u32(4);
        out.put_u32(7);
        out.put_u64(offset);
        out.put_u32(data.len() as u32);
        out.extend_from_slice(data);
        out
    }

    proptest! {
        #[test]
        fn packets_parse_the_same_however_they_are_split(
            writes in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..50), 1..5),
            cuts in prop::collection::vec(1usize..40, 1..50),
        ) {
            let all: Vec<u8> = writes.iter().enumerate().flat_map(|(id, data)| write_packet(id as u32, 9, data)).collect();
            let (mut packets, mut rest, mut read) = (Packets::default(), Bytes::from(all), Vec::new());
            for cut in cuts.iter().cycle() {
                if rest.is_empty() {
                    break;
                }
                packets.push(rest.split_to(rest.len().min(*cut)));
                while let Some(Packet::Write(write)) = packets.next().unwrap() {
                    prop_assert_eq!((write.id, write.handle, write.offset), (read.len() as u32, 7, 9));
                    read.push(write.pieces.concat());
                }
            }
            prop_assert_eq!(read, writes);
        }

        #[test]
        fn arbitrary_bytes_never_cause_a_panic(pieces in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..10)) {
            let mut packets = Packets::default();
            for piece in pieces {
                packets.push(piece.into());
                while let Ok(Some(_)) = packets.next() {}
            }
        }
    }

    #[test]
    fn bytes_after_the_data_of_a_write_are_skipped() {
        let mut packet = write_packet(1, 0, b"abcd");
        packet[25..29].copy_from_slice(&2u32.to_be_bytes());
        let mut packets = Packets::default();
        packets.push([packet, write_packet(2, 2, b"e")].concat().into());
        for expected in [&b"ab"[..], b"e"] {
            let Ok(Some(Packet::Write(write))) = packets.next() else { panic!("{expected:?}") };
            assert_eq!((write.pieces.concat().as_slice(), write.length), (expected, expected.len()));
        }
    }

    #[test]
    fn packet_lengths_are_limited() {
        for length in [0, 1 + PACKET_BYTES_MAX as u32, u32::MAX] {
            let mut packets = Packets::default();
            packets.push(Bytes::copy_from_slice(&length.to_be_bytes()));
            assert_eq!(packets.next().err(), Some(Malformed), "{length}");
        }
    }
}
