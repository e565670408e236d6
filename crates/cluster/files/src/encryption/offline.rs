//! Decrypts contents without a running node, for exports from a stopped node's folder.

use std::io::{self, Read, Write};

use bytes::Bytes;
use flotilla_model::{BlobId, State};

use super::{Keyring, Opener};

const PIECE_BYTES: usize = 256 << 10;

/// Writes `contents` in clear. `stored` yields all bytes of their blob, and is read to its end. This call blocks.
pub fn copy_in_clear(
    keyring: &Keyring,
    state: &State,
    contents: BlobId,
    stored: &mut dyn Read,
    clear: &mut dyn Write,
) -> io::Result<()> {
    let blob = state.contents.blob_of(contents);
    let (length, _) = state.contents.clear_digest(contents).ok_or(io::ErrorKind::NotFound)?;
    let mut opener = state.contents.key_of(blob).map(|_| Opener::new(keyring.clone(), blob, length, 0..length));
    let mut buffer = vec![0; PIECE_BYTES];
    let mut written_bytes = 0;
    loop {
        let count = stored.read(&mut buffer)?;
        if count == 0 {
            return if written_bytes == length { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) };
        }
        let piece = Bytes::copy_from_slice(&buffer[..count]);
        let piece = match &mut opener {
            Some(opener) => opener.open(piece).map_err(io::Error::other)?,
            None => piece,
        };
        clear.write_all(&piece)?;
        written_bytes += piece.len() as u64;
    }
}
