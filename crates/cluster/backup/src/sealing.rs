//! Password-based encryption.
//!
//! A sealed file has this layout, with little-endian numbers: `FLTLSEAL`, the version (u16), Argon2id's memory in KiB, passes and lanes
//! (u32 each), its salt (16 bytes), a nonce (16 bytes), and then the pieces.
//!
//! Argon2id derives 32 bytes from the password. HKDF-SHA-256 turns these into the AES-256-GCM key, with the nonce as its salt and `flotilla
//! backup v1` as its info. Each piece holds 64 KiB (the last may hold less), followed by its tag. A piece's nonce is its zero-based number
//! (11 bytes, big endian) followed by 1 for the last piece and 0 for all others. Removed or reordered pieces and a missing end are
//! therefore detected (the STREAM construction).

use std::collections::HashMap;
use std::fmt;
use std::io::{self, Read, Write};
use std::sync::{Mutex, PoisonError};

use argon2::{Algorithm, Argon2, Params, Version};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, KeyType, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

pub(crate) const MAGIC: [u8; 8] = *b"FLTLSEAL";
const VERSION: u16 = 1;
const INFORMATION: &[u8] = b"flotilla backup v1";
const SALT_BYTES: usize = 16;
const HEAD_BYTES: usize = 8 + 2 + 3 * 4 + 2 * SALT_BYTES;
const PIECE_BYTES: usize = 64 << 10;
const TAG_BYTES: usize = 16;
/// The Argon2 parameters that RFC 9106 recommends where memory is scarce.
const USUAL: Argon2Cost = Argon2Cost { memory_kib: 64 << 10, passes: 3, lanes: 4 };
/// The highest Argon2 parameters that a file may request. Without a limit, a crafted file could keep the reader busy indefinitely.
const MOST: Argon2Cost = Argon2Cost { memory_kib: 1 << 20, passes: 16, lanes: 16 };

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Argon2Cost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

type Derived = Zeroizing<[u8; 32]>;

/// The password of an archive. Key derivation is deliberately slow, so keys are derived only once per salt.
pub struct Password {
    text: Zeroizing<String>,
    keys: Mutex<HashMap<(Argon2Cost, [u8; SALT_BYTES]), Derived>>,
    /// The salt for everything that this process seals.
    salt: [u8; SALT_BYTES],
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Password")
    }
}

fn random() -> io::Result<[u8; SALT_BYTES]> {
    let mut bytes = [0; SALT_BYTES];
    let drawn = SystemRandom::new().fill(&mut bytes);
    drawn.map(|()| bytes).map_err(|_| io::Error::other("the system's random number generator failed"))
}

fn wrong(text: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}

impl Password {
    pub fn new(text: Zeroizing<String>) -> io::Result<Self> {
        Ok(Self { text, keys: Mutex::default(), salt: random()? })
    }

    fn derive(&self, work: Argon2Cost, salt: [u8; SALT_BYTES]) -> io::Result<Derived> {
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = keys.get(&(work, salt)) {
            return Ok(key.clone());
        }
        let mut key = Zeroizing::new([0; 32]);
        let parameters = Params::new(work.memory_kib, work.passes, work.lanes, Some(key.len()));
        let parameters = parameters.map_err(|error| wrong(&error.to_string()))?;
        let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, parameters);
        let made = argon2.hash_password_into(self.text.as_bytes(), &salt, key.as_mut());
        made.map_err(|error| wrong(&error.to_string()))?;
        keys.insert((work, salt), key.clone());
        Ok(key)
    }

    fn key(&self, head: &SealHeader) -> io::Result<LessSafeKey> {
        struct Length;
        impl KeyType for Length {
            fn len(&self) -> usize {
                32
            }
        }
        let derived = self.derive(head.work, head.salt)?;
        let mut bytes = Zeroizing::new([0; 32]);
        let expanded = Salt::new(HKDF_SHA256, &head.nonce).extract(derived.as_ref());
        let filled = expanded.expand(&[INFORMATION], Length).and_then(|material| material.fill(bytes.as_mut()));
        let key = filled.and_then(|()| UnboundKey::new(&AES_256_GCM, bytes.as_ref()));
        key.map(LessSafeKey::new).map_err(|_| io::Error::other("cannot derive a key"))
    }
}

struct SealHeader {
    work: Argon2Cost,
    salt: [u8; SALT_BYTES],
    nonce: [u8; SALT_BYTES],
}

impl SealHeader {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        for number in [self.work.memory_kib, self.work.passes, self.work.lanes] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.extend_from_slice(&self.salt);
        bytes.extend_from_slice(&self.nonce);
        bytes
    }

    fn read(reader: &mut impl Read) -> io::Result<Self> {
        let mut bytes = [0; HEAD_BYTES];
        reader.read_exact(&mut bytes).map_err(|_| wrong("the archive is cut off"))?;
        let number = |at: usize| u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let part = |at: usize| std::array::from_fn(|index| bytes[at + index]);
        let version = u16::from_le_bytes([bytes[8], bytes[9]]);
        if bytes[..8] != MAGIC || version != VERSION {
            return Err(wrong("this version does not support the archive's encryption: use a newer version"));
        }
        let work = Argon2Cost { memory_kib: number(10), passes: number(14), lanes: number(18) };
        if work.memory_kib > MOST.memory_kib || work.passes > MOST.passes || work.lanes > MOST.lanes {
            return Err(wrong("the archive is damaged: deriving its key would take too much work"));
        }
        Ok(Self { work, salt: part(22), nonce: part(38) })
    }
}

/// The salt of a sealed file, which all files of one backup share.
pub(crate) fn salt_of(mut reader: impl Read) -> Option<[u8; SALT_BYTES]> {
    SealHeader::read(&mut reader).ok().map(|head| head.salt)
}

fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[3..11].copy_from_slice(&number.to_be_bytes());
    bytes[11] = is_last.into();
    Nonce::assume_unique_for_key(bytes)
}

/// Encrypts the data written to it. The output is incomplete until [`SealedWriter::finish`] is called.
pub(crate) struct SealedWriter<W> {
    inner: W,
    key: LessSafeKey,
    piece: Vec<u8>,
    number: u64,
}

impl<W: Write> SealedWriter<W> {
    pub(crate) fn new(mut inner: W, password: &Password) -> io::Result<Self> {
        let head = SealHeader { work: USUAL, salt: password.salt, nonce: random()? };
        let key = password.key(&head)?;
        inner.write_all(&head.encode())?;
        Ok(Self { inner, key, piece: Vec::with_capacity(PIECE_BYTES + TAG_BYTES), number: 0 })
    }

    fn seal(&mut self, is_last: bool) -> io::Result<()> {
        let sealed = self.key.seal_in_place_append_tag(nonce(self.number, is_last), Aad::empty(), &mut self.piece);
        sealed.map_err(|_| io::Error::other("the archive cannot be encrypted"))?;
        self.inner.write_all(&self.piece)?;
        self.piece.clear();
        self.number += 1;
        Ok(())
    }

    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.seal(true)?;
        Ok(self.inner)
    }
}

impl<W: Write> Write for SealedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A full piece is sealed only when more data arrives, because it might be the last.
        if self.piece.len() == PIECE_BYTES {
            self.seal(false)?;
        }
        let count = bytes.len().min(PIECE_BYTES - self.piece.len());
        self.piece.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Decrypts what a [`SealedWriter`] has written.
pub(crate) struct SealedReader<R> {
    inner: R,
    key: LessSafeKey,
    /// The next piece, which is read ahead because the last piece has a different nonce.
    next: Vec<u8>,
    open: Vec<u8>,
    position: usize,
    number: u64,
    is_over: bool,
}

impl<R: Read> SealedReader<R> {
    pub(crate) fn new(mut inner: R, password: &Password) -> io::Result<Self> {
        let head = SealHeader::read(&mut inner)?;
        let key = password.key(&head)?;
        let next = read_piece(&mut inner)?;
        Ok(Self { inner, key, next, open: Vec::new(), position: 0, number: 0, is_over: false })
    }

    fn open_next(&mut self) -> io::Result<()> {
        let mut piece = std::mem::take(&mut self.next);
        self.next = read_piece(&mut self.inner)?;
        let is_last = self.next.is_empty();
        let sealed = if is_last { piece.clone() } else { Vec::new() };
        let Some(length) = self.open(&mut piece, is_last) else {
            let mut sealed = sealed;
            let is_cut = is_last && self.open(&mut sealed, false).is_some();
            return Err(wrong(match (is_cut, self.number) {
                (true, _) => "the archive is cut off",
                (false, 0) => "cannot decrypt the archive: the password is wrong, or the archive is damaged or cut off",
                (false, _) => "the archive is damaged or cut off",
            }));
        };
        piece.truncate(length);
        self.open = piece;
        self.position = 0;
        self.is_over = is_last;
        self.number += 1;
        Ok(())
    }

    fn open(&self, piece: &mut [u8], is_last: bool) -> Option<usize> {
        let opened = self.key.open_in_place(nonce(self.number, is_last), Aad::empty(), piece);
        opened.ok().map(|plain| plain.len())
    }
}

fn read_piece(reader: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut piece = Vec::with_capacity(PIECE_BYTES + TAG_BYTES);
    reader.take((PIECE_BYTES + TAG_BYTES) as u64).read_to_end(&mut piece)?;
    Ok(piece)
}

impl<R: Read> Read for SealedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.position == self.open.len() && !self.is_over {
            self.open_next()?;
        }
        let count = buffer.len().min(self.open.len() - self.position);
        buffer[..count].copy_from_slice(&self.open[self.position..self.position + count]);
        self.position += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(text: &str) -> Password {
        Password::new(Zeroizing::new(text.to_owned())).unwrap()
    }

    fn sealed(plain: &[u8], password: &Password) -> Vec<u8> {
        let mut writer = SealedWriter::new(Vec::new(), password).unwrap();
        writer.write_all(plain).unwrap();
        writer.finish().unwrap()
    }

    fn opened(sealed: &[u8], password: &Password) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        SealedReader::new(sealed, password)?.read_to_end(&mut plain)?;
        Ok(plain)
    }

    #[test]
    fn decryption_needs_the_right_password_and_the_whole_file() {
        let own = password("own");
        let other = password("other");
        for length in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES] {
            let plain: Vec<u8> = (0..length).map(|index| (index % 251) as u8).collect();
            let whole = sealed(&plain, &own);
            assert_eq!(opened(&whole, &own).unwrap(), plain);
            for end in [HEAD_BYTES - 1, HEAD_BYTES, whole.len() - 1, HEAD_BYTES + PIECE_BYTES + TAG_BYTES] {
                if let Some(cut) = whole.get(..end).filter(|cut| cut.len() < whole.len()) {
                    opened(cut, &own).unwrap_err();
                }
            }
            for position in [9, 30, 40, HEAD_BYTES, whole.len() - 1] {
                let mut damaged = whole.clone();
                damaged[position] ^= 1;
                opened(&damaged, &own).unwrap_err();
            }
        }
        let error = opened(&sealed(b"secret", &own), &other).unwrap_err().to_string();
        assert!(error.contains("the password is wrong"), "{error}");
    }

    #[test]
    fn a_file_cannot_demand_unlimited_key_derivation_work() {
        let own = password("own");
        let mut greedy = sealed(b"", &own);
        greedy[10..14].copy_from_slice(&u32::MAX.to_le_bytes());
        assert!(opened(&greedy, &own).unwrap_err().to_string().contains("too much work"));
    }
}
