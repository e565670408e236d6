//! Reads ASCII armour that mail programs or editors have altered: quoted, indented, re-wrapped, with any line endings, or in UTF-16.
//!
//! The library's reader is strict about lines, and ignores everything after the first block. This one reads the whole input. It ignores the
//! checksum, as RFC 9580 (section 6.1) requires.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};

use crate::{PgpError, utf16::Utf16};

const BEGIN: &[u8] = b"-----BEGIN PGP ";
const END: &[u8] = b"-----END PGP ";
const DASHES: &[u8] = b"-----";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// Longer lines are read in pieces.
const PIECE_BYTES: usize = 16 << 10;
/// Room for the padding and the checksum, even if quoted-printable has turned each `=` into `=3D`.
const CHECKSUM_BYTES_MAX: usize = 13;

/// The type of a block, according to its first line.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Block {
    /// The whole input, which has no armour.
    Binary,
    Message,
    Cleartext,
    Signature,
    Key,
}

#[derive(Clone, Copy, PartialEq)]
enum ArmorSection {
    BeforeBinary,
    Binary,
    Outside,
    Headers,
    Data,
    /// Holds the number of bytes since the first `=`.
    Checksum(usize),
}

/// Finds the blocks of an input. `Read` yields the packets of the current one.
pub(crate) struct Armor<'a> {
    input: Box<dyn BufRead + Send + 'a>,
    section: ArmorSection,
    /// The part of a line that follows a marker.
    rest: Vec<u8>,
    encoded: Vec<u8>,
    decoded: Cursor<Vec<u8>>,
    /// The quote markers and whitespace before the first line of the current block.
    pub quote: Vec<u8>,
    /// Lines of text that belong to no block.
    pub outside_lines: u64,
}

pub(crate) fn position(bytes: &[u8], text: &[u8]) -> Option<usize> {
    bytes.windows(text.len()).position(|window| window == text)
}

/// Whether the byte never occurs in text. NUL and 0x1a pad records, and Japanese mail contains escapes.
fn is_binary(byte: u8) -> bool {
    matches!(byte, 1..=8 | 0x0e..=0x19 | 0x1c..=0x1f)
}

/// Whitespace, the email quote marker, and the no-break space in UTF-8 and Latin-1.
fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n' | b'>' | 0xc2 | 0xa0 | 0 | 0x1a)
}

impl<'a> Armor<'a> {
    pub(crate) fn new(input: &'a mut (dyn Read + Send)) -> Result<Self, PgpError> {
        let mut start = Vec::new();
        input.take(1024).read_to_end(&mut start).map_err(|_| PgpError::Damaged)?;
        let behind = |skipped: &[u8]| Cursor::new(skipped.to_vec()).chain(input);
        let (input, section): (Box<dyn Read + Send + 'a>, _) = match &start[..] {
            [0xff, 0xfe, text @ ..] => (Box::new(Utf16::new(behind(text), u16::from_le_bytes)), ArmorSection::Outside),
            [0xfe, 0xff, text @ ..] => (Box::new(Utf16::new(behind(text), u16::from_be_bytes)), ArmorSection::Outside),
            bytes => {
                let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
                // A packet's first byte has its high bit set, but so does the first byte of a word such as "Überweisung".
                let packets = bytes.trim_ascii_start();
                if packets.first() >= Some(&0x80) && packets.iter().any(|byte| is_binary(*byte)) {
                    (Box::new(behind(packets)), ArmorSection::BeforeBinary)
                } else {
                    (Box::new(behind(bytes)), ArmorSection::Outside)
                }
            }
        };
        Ok(Self {
            input: Box::new(BufReader::with_capacity(PIECE_BYTES, input)),
            section,
            rest: Vec::new(),
            encoded: Vec::new(),
            decoded: Cursor::default(),
            quote: Vec::new(),
            outside_lines: 0,
        })
    }

    /// Moves to the next block. Fails if the current one was not read to its end, or if the input between them is not plain text.
    pub(crate) fn next_block(&mut self) -> Result<Option<Block>, PgpError> {
        if self.section == ArmorSection::BeforeBinary {
            self.section = ArmorSection::Binary;
            return Ok(Some(Block::Binary));
        }
        if self.read(&mut [0]).map_err(|_| PgpError::Damaged)? > 0 {
            return Err(PgpError::Damaged);
        }
        loop {
            let line = self.piece().map_err(|_| PgpError::Damaged)?;
            if line.is_empty() {
                return Ok(None);
            }
            let Some(at) = position(&line, BEGIN) else {
                self.pass_over(&line)?;
                continue;
            };
            let before = &line[..at];
            let label = &line[at + BEGIN.len()..];
            self.pass_over(before)?;
            let (label, rest) = label.split_at(position(label, DASHES).ok_or(PgpError::Damaged)?);
            self.quote = if before.iter().all(|byte| is_blank(*byte)) { before.to_vec() } else { Vec::new() };
            self.rest = rest[DASHES.len()..].to_vec();
            self.section = ArmorSection::Headers;
            return Ok(Some(match label {
                b"SIGNED MESSAGE" => Block::Cleartext,
                b"SIGNATURE" => Block::Signature,
                _ if label.ends_with(b"KEY BLOCK") => Block::Key,
                _ => Block::Message,
            }));
        }
    }

    fn pass_over(&mut self, text: &[u8]) -> Result<(), PgpError> {
        // Both cases indicate the remains of another message.
        if text.iter().any(|byte| is_binary(*byte)) {
            return Err(PgpError::DataOutsideArmor);
        }
        if [&b"BEGIN PGP "[..], b"END PGP "].iter().any(|marker| position(text, marker).is_some()) {
            return Err(PgpError::Damaged);
        }
        let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
        self.outside_lines += u64::from(!text.iter().all(|byte| is_blank(*byte)));
        Ok(())
    }

    /// The input up to and including the next CR or LF; empty at the end. A long line is cut, but not within a marker.
    fn piece(&mut self) -> io::Result<Vec<u8>> {
        let mut piece = std::mem::take(&mut self.rest);
        while !matches!(piece.last(), Some(b'\r' | b'\n')) {
            let may_end_in_marker = || piece.iter().rev().take(64).any(|byte| *byte == b'-');
            if piece.len() >= 4 * PIECE_BYTES || piece.len() >= PIECE_BYTES && !may_end_in_marker() {
                break;
            }
            let bytes = self.input.fill_buf()?;
            let length = bytes.iter().position(|byte| matches!(byte, b'\r' | b'\n')).map_or(bytes.len(), |at| at + 1);
            if length == 0 {
                break;
            }
            piece.extend_from_slice(&bytes[..length]);
            self.input.consume(length);
        }
        Ok(piece)
    }

    /// Reads a cleartext line including its LF. Stops early if the line is longer than `bytes_max`.
    pub(crate) fn text_line(&mut self, bytes_max: usize) -> Result<Vec<u8>, PgpError> {
        let mut line = Vec::new();
        while line.last() != Some(&b'\n') && line.len() <= bytes_max {
            let piece = self.piece().ok().filter(|piece| !piece.is_empty());
            line.extend(piece.ok_or(PgpError::Damaged)?);
        }
        Ok(line)
    }

    /// Adds the data of one line to `encoded`.
    fn read_line(&mut self) -> io::Result<()> {
        let line = self.piece()?;
        let damaged = || io::Error::other("the armour is damaged");
        if line.is_empty() {
            // GnuPG does not require the last line either.
            let has_checksum = matches!(self.section, ArmorSection::Checksum(_));
            self.section = ArmorSection::Outside;
            return if has_checksum { Ok(()) } else { Err(damaged()) };
        }
        if self.section == ArmorSection::Headers && line.contains(&b':') {
            return Ok(());
        }
        for (at, &byte) in line.iter().enumerate() {
            self.section = match (byte, self.section) {
                (b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'+' | b'/', ArmorSection::Headers | ArmorSection::Data) => {
                    self.encoded.push(byte);
                    ArmorSection::Data
                }
                (b'-', _) => {
                    let label = line[at..].strip_prefix(END).ok_or_else(damaged)?;
                    let end = position(label, DASHES).ok_or_else(damaged)? + DASHES.len();
                    self.rest = label[end..].to_vec();
                    self.section = ArmorSection::Outside;
                    return Ok(());
                }
                (_, section) if is_blank(byte) => section,
                (b'=', ArmorSection::Data) => ArmorSection::Checksum(1),
                (_, ArmorSection::Checksum(length)) if length < CHECKSUM_BYTES_MAX => {
                    ArmorSection::Checksum(length + 1)
                }
                _ => return Err(damaged()),
            };
        }
        Ok(())
    }
}

impl Read for Armor<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.section == ArmorSection::Binary {
            return self.input.read(buffer);
        }
        if self.decoded.fill_buf()?.is_empty() {
            while self.section != ArmorSection::Outside && self.encoded.len() < PIECE_BYTES {
                self.read_line()?;
            }
            let length =
                if self.section == ArmorSection::Outside { self.encoded.len() } else { self.encoded.len() / 4 * 4 };
            self.decoded = Cursor::new(STANDARD_NO_PAD.decode(&self.encoded[..length]).map_err(io::Error::other)?);
            self.encoded.drain(..length);
        }
        self.decoded.read(buffer)
    }
}
