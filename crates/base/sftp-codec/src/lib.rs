//! The packets of SFTP version 3 (draft-ietf-secsh-filexfer-02): protocol constants, fields and file attributes. The server and the client
//! both use this crate.
//!
//! A packet consists of a length, a type and fields. Each side splits its own stream into packets, because the two sides have different
//! limits.

mod attributes;
mod numbers;

use bytes::{Buf, BufMut, Bytes, BytesMut};

pub use attributes::SftpAttributes;
pub use numbers::{kind, open, status};

/// The bytes are not a valid SFTP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the packet is malformed")]
pub struct Malformed;

/// A reader for the fields of a packet.
#[derive(Clone, Debug)]
pub struct Fields(Bytes);

impl Fields {
    pub fn new(bytes: Bytes) -> Self {
        Self(bytes)
    }

    pub fn u8(&mut self) -> Result<u8, Malformed> {
        self.0.try_get_u8().or(Err(Malformed))
    }

    pub fn u32(&mut self) -> Result<u32, Malformed> {
        self.0.try_get_u32().or(Err(Malformed))
    }

    pub fn u64(&mut self) -> Result<u64, Malformed> {
        self.0.try_get_u64().or(Err(Malformed))
    }

    pub fn string(&mut self) -> Result<Bytes, Malformed> {
        let length = self.u32()? as usize;
        if self.0.len() < length { Err(Malformed) } else { Ok(self.0.split_to(length)) }
    }
}

/// Starts a packet. `id` is the request id, or the protocol version in INIT and VERSION.
pub fn begin_packet(kind: u8, id: u32) -> BytesMut {
    let mut out = BytesMut::with_capacity(64);
    out.put_u32(0);
    out.put_u8(kind);
    out.put_u32(id);
    out
}

/// Replaces the id of a packet from [`begin_packet`].
pub fn set_id(packet: &mut BytesMut, id: u32) {
    packet[5..9].copy_from_slice(&id.to_be_bytes());
}

pub fn put_string(out: &mut BytesMut, bytes: impl AsRef<[u8]>) {
    out.put_u32(bytes.as_ref().len() as u32);
    out.extend_from_slice(bytes.as_ref());
}

/// Fills in the length. It includes `more_bytes`, which the caller sends separately so that file data need not be copied.
pub fn finish_packet(mut out: BytesMut, more_bytes: usize) -> Bytes {
    let length = (out.len() - 4 + more_bytes) as u32;
    out[..4].copy_from_slice(&length.to_be_bytes());
    out.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packet_is_encoded_with_its_header_and_fields() {
        let mut out = begin_packet(kind::REMOVE, 0);
        put_string(&mut out, "ab");
        set_id(&mut out, 7);
        assert_eq!(finish_packet(out, 0), b"\0\0\0\x0b\x0d\0\0\0\x07\0\0\0\x02ab"[..]);
    }

    #[test]
    fn a_string_that_is_longer_than_its_packet_is_malformed() {
        assert_eq!(Fields::new(Bytes::from_static(b"\0\0\0\x03ab")).string(), Err(Malformed));
    }
}
