//! The files of the acceptance test. Signatures match EICAR only as a whole file, so the large sample is an archive.

use bytes::{BufMut, Bytes};
use crc32fast::Hasher;
use futures::{StreamExt, stream};

use crate::source::Source;

pub(crate) const HARMLESS: &[u8] = b"Flotilla checks that this scanner works.\n";
const BLOCK_BYTES: u32 = 64 << 10;

/// The EICAR test file. It is stored with its bits inverted, so that virus scanners do not flag this program.
pub(crate) fn eicar() -> Vec<u8> {
    const INVERTED: [u8; 68] = [
        0xa7, 0xca, 0xb0, 0xde, 0xaf, 0xda, 0xbf, 0xbe, 0xaf, 0xa4, 0xcb, 0xa3, 0xaf, 0xa5, 0xa7, 0xca, 0xcb, 0xd7,
        0xaf, 0xa1, 0xd6, 0xc8, 0xbc, 0xbc, 0xd6, 0xc8, 0x82, 0xdb, 0xba, 0xb6, 0xbc, 0xbe, 0xad, 0xd2, 0xac, 0xab,
        0xbe, 0xb1, 0xbb, 0xbe, 0xad, 0xbb, 0xd2, 0xbe, 0xb1, 0xab, 0xb6, 0xa9, 0xb6, 0xad, 0xaa, 0xac, 0xd2, 0xab,
        0xba, 0xac, 0xab, 0xd2, 0xb9, 0xb6, 0xb3, 0xba, 0xde, 0xdb, 0xb7, 0xd4, 0xb7, 0xd5,
    ];
    std::hint::black_box(INVERTED).iter().map(|byte| !byte).collect()
}

pub(crate) fn alone(contents: &[u8]) -> Source {
    Source::new(contents.len() as u64, stream::iter([Ok(Bytes::copy_from_slice(contents))]).boxed())
}

/// An uncompressed ZIP archive of exactly `length` bytes, at least 1000: a file of zeros, then `contents`.
pub(crate) fn at_end_of_archive(contents: &[u8], length: u32) -> Source {
    let (head, tail) = around_padding(0, 0, contents);
    let padding_bytes = length - (head.len() + tail.len()) as u32;
    let block = Bytes::from(vec![0; BLOCK_BYTES as usize]);
    let blocks = padding_bytes / BLOCK_BYTES;
    let rest = block.slice(..(padding_bytes % BLOCK_BYTES) as usize);
    let mut checksum = Hasher::new();
    let mut block_checksum = Hasher::new();
    block_checksum.update(&block);
    (0..blocks).for_each(|_| checksum.combine(&block_checksum));
    checksum.update(&rest);
    let (head, tail) = around_padding(padding_bytes, checksum.finalize(), contents);
    let pieces = [head].into_iter().chain(std::iter::repeat_n(block, blocks as usize)).chain([rest, tail]);
    Source::new(length.into(), stream::iter(pieces.map(Ok)).boxed())
}

/// Returns the bytes of the archive before and after the zeros.
fn around_padding(padding_bytes: u32, padding_checksum: u32, contents: &[u8]) -> (Bytes, Bytes) {
    let mut directory = Vec::new();
    let head = entry(&mut directory, 0, "padding.bin", padding_bytes, padding_checksum);
    let offset = head.len() as u32 + padding_bytes;
    let mut tail = entry(&mut directory, offset, "sample.txt", contents.len() as u32, crc32fast::hash(contents));
    tail.put_slice(contents);
    let directory_offset = offset + tail.len() as u32;
    tail.put_slice(&directory);
    // The end record: one disk, two entries, no comment.
    tail.put_slice(b"PK\x05\x06\0\0\0\0\x02\0\x02\0");
    tail.put_u32_le(directory.len() as u32);
    tail.put_u32_le(directory_offset);
    tail.put_u16_le(0);
    (head.into(), tail.into())
}

/// Adds an entry to the central directory, and returns its local header.
fn entry(directory: &mut Vec<u8>, offset: u32, name: &str, length: u32, checksum: u32) -> Vec<u8> {
    // Version 1.0, no flags, stored, 1980-01-01 00:00.
    let mut fields = vec![10, 0, 0, 0, 0, 0, 0, 0, 0x21, 0];
    [checksum, length, length].into_iter().for_each(|value| fields.put_u32_le(value));
    fields.put_u16_le(name.len() as u16);
    fields.put_u16_le(0);
    directory.extend([b"PK\x01\x02\x0a\0", &fields[..], &[0; 10], &offset.to_le_bytes(), name.as_bytes()].concat());
    [b"PK\x03\x04", &fields[..], name.as_bytes()].concat()
}
