//! Splits a channel's bytes into SFTP packets. The data of a WRITE is not copied.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use flotilla_sftp_codec::kind::WRITE;
use flotilla_sftp_codec::{Fields, Malformed};

/// The largest accepted packet. The server advertises 256 KiB, but some clients exceed that slightly.
const PACKET_BYTES_MAX: usize = 512 << 10;
/// The length of the handles that this server issues.
const HANDLE_BYTES: usize = 4;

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
        let id = head.u32()?;
        let handle = read_handle(&mut head)?;
        let offset = head.u64()?;
        let rest = length - 1 - HEAD_BYTES;
        let length = head.u32()? as usize;
        if length > rest {
            return Err(Malformed);
        }
        let pieces = self.take_pieces(length);
        // rclone up to 1.60 sends its whole buffer after the last piece of a file.
        self.take_pieces(rest - length);
        Ok(Some(Packet::Write(Write { id, handle, offset, pieces, length })))
    }

    /// The handle of a WRITE of which only the beginning has arrived.
    pub(crate) fn unfinished_write(&self) -> Option<u32> {
        let mut bytes = self.pieces.iter().flat_map(|piece| piece.iter().copied());
        bytes.nth(4).filter(|kind| *kind == WRITE)?;
        // The request's id and the length of the handle come first.
        Some(u32::from_be_bytes([bytes.nth(8)?, bytes.next()?, bytes.next()?, bytes.next()?]))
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

/// Reads a handle issued by this server.
pub(crate) fn read_handle(fields: &mut Fields) -> Result<u32, Malformed> {
    let bytes = fields.string()?;
    <[u8; HANDLE_BYTES]>::try_from(bytes.as_ref()).map(u32::from_be_bytes).map_err(|_| Malformed)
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
        fn packets_are_parsed_identically_regardless_of_how_they_are_split(
            writes in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..50), 1..5),
            cuts in prop::collection::vec(1usize..40, 1..50),
        ) {
            let all: Vec<u8> = writes.iter().enumerate().flat_map(|(id, data)| write_packet(id as u32, 9, data)).collect();
            let mut packets = Packets::default();
            let mut rest = Bytes::from(all);
            let mut read = Vec::new();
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
    fn the_handle_of_a_write_is_known_before_its_data_has_arrived() {
        let packet = write_packet(1, 0, b"abcd");
        for (length, expected) in [(0, None), (16, None), (17, Some(7)), (packet.len() - 1, Some(7))] {
            let mut packets = Packets::default();
            packets.push(Bytes::copy_from_slice(&packet[..length]));
            assert_eq!(packets.unfinished_write(), expected, "{length}");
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
