//! A file as a stream of UTF-8, with the current position and a limit on the size of one item.
//!
//! A file in UTF-8 passes unchanged, so each format decides which parts of it must be valid.

use std::io::{self, BufRead, Read};

use flotilla_text::{Charset, Decoder};

use crate::{ReadError, ReadPosition, ReadProblem};

const CHUNK_BYTES: u64 = 64 << 10;
pub(crate) const UTF_8_MARK: &[u8] = b"\xEF\xBB\xBF";
/// `<?xm` in EBCDIC.
const EBCDIC_DECLARATION: &[u8] = b"\x4C\x6F\xA7\x94";

pub(crate) struct Text<'a> {
    input: &'a mut dyn Read,
    charset: Charset,
    /// `None` for UTF-8.
    decoder: Option<Decoder>,
    buffer: Vec<u8>,
    consumed: usize,
    /// The bytes behind the buffer are not text in the character set.
    is_broken: bool,
    line: u64,
    column: u64,
    is_after_return: bool,
    /// The current item's name, limit and size so far.
    item: (&'static str, usize, usize),
    /// The reason for the last I/O error, which libraries wrap.
    failure: Option<ReadError>,
}

fn chunk_of(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES as usize);
    input.take(CHUNK_BYTES).read_to_end(&mut chunk)?;
    Ok(chunk)
}

fn named(name: &str) -> Option<Charset> {
    name.parse().ok()
}

/// The character set that a byte order mark shows, and the length of the mark.
fn marked(start: &[u8]) -> Option<(Charset, usize)> {
    match start {
        [0xFF, 0xFE, ..] => Some((named("UTF-16LE")?, 2)),
        [0xFE, 0xFF, ..] => Some((named("UTF-16BE")?, 2)),
        _ => start.starts_with(UTF_8_MARK).then_some((Charset::UTF_8, UTF_8_MARK.len())),
    }
}

/// The character set of XML without a byte order mark. `None` if it declares an unknown one.
fn declared(start: &[u8]) -> Option<Charset> {
    let head = &start[..start.len().min(200)];
    let text = match head {
        [b'<', 0, ..] => return named("UTF-16LE"),
        [0, b'<', ..] => return named("UTF-16BE"),
        _ if head.starts_with(EBCDIC_DECLARATION) => named("IBM037")?.decode(head).ok()?,
        _ => String::from_utf8_lossy(head).into_owned(),
    };
    let declaration = text.strip_prefix("<?xml").and_then(|rest| rest.split("?>").next());
    let name = declaration.and_then(|rest| rest.split_once("encoding")?.1.split(['"', '\'']).nth(1));
    // Programs often declare UTF-16 for a string in memory, and then save it as UTF-8.
    name.filter(|name| !name.to_ascii_uppercase().starts_with("UTF-16")).map_or(Some(Charset::UTF_8), named)
}

impl<'a> Text<'a> {
    /// A byte order mark takes precedence over `charset`.
    pub(crate) fn new(input: &'a mut dyn Read, charset: Option<Charset>) -> Result<Self, ReadError> {
        Self::open(input, |_| charset.or(Some(Charset::UTF_8)))
    }

    /// `charset` takes precedence over the declaration.
    pub(crate) fn of_xml(input: &'a mut dyn Read, charset: Option<Charset>) -> Result<Self, ReadError> {
        Self::open(input, |start| charset.or_else(|| declared(start)))
    }

    fn open(input: &'a mut dyn Read, choose: impl FnOnce(&[u8]) -> Option<Charset>) -> Result<Self, ReadError> {
        let mut start = chunk_of(input)?;
        let unknown = ReadError::File { position: ReadPosition::Line(1), problem: ReadProblem::UnknownCharset };
        let (charset, mark_bytes) = marked(&start).or_else(|| Some((choose(&start)?, 0))).ok_or(unknown)?;
        start.drain(..mark_bytes);
        let mut text = Self {
            input,
            charset,
            decoder: (charset != Charset::UTF_8).then(|| Decoder::new(charset)),
            buffer: Vec::new(),
            consumed: 0,
            is_broken: false,
            line: 1,
            column: 1,
            is_after_return: false,
            item: ("file", usize::MAX, 0),
            failure: None,
        };
        text.load(start);
        Ok(text)
    }

    fn load(&mut self, chunk: Vec<u8>) {
        self.consumed = 0;
        let Some(decoder) = &mut self.decoder else {
            self.buffer = chunk;
            return;
        };
        let is_ebcdic = self.charset.decode(&[0x40]).is_ok_and(|space| space == " ");
        let mut decoded = String::with_capacity(chunk.len());
        self.is_broken = chunk.is_empty() && !decoder.pending().is_empty();
        for byte in chunk {
            match decoder.push(byte) {
                // The line ending of mainframes.
                Ok(Some('\u{85}')) if is_ebcdic => decoded.push('\n'),
                Ok(character) => decoded.extend(character),
                Err(_) => {
                    self.is_broken = true;
                    break;
                }
            }
        }
        self.buffer = decoded.into_bytes();
    }

    pub(crate) fn position(&self) -> ReadPosition {
        ReadPosition::Character { line: self.line, column: self.column }
    }

    pub(crate) fn line(&self) -> u64 {
        self.line
    }

    /// Starts an item that may take up to `bytes_max` bytes.
    pub(crate) fn begin(&mut self, what: &'static str, bytes_max: usize) {
        self.item = (what, bytes_max, 0);
    }

    /// The next bytes, which are empty only at the end of the file.
    pub(crate) fn peek(&mut self) -> Result<&[u8], ReadError> {
        let (what, bytes_max, bytes) = self.item;
        if bytes > bytes_max {
            return Err(ReadError::File {
                position: self.position(),
                problem: ReadProblem::TooLarge { what, bytes_max },
            });
        }
        let mut has_ended = false;
        while self.consumed == self.buffer.len() {
            if self.is_broken {
                return Err(ReadError::File { position: self.position(), problem: ReadProblem::NotText(self.charset) });
            }
            if has_ended {
                break;
            }
            let chunk = chunk_of(self.input)?;
            has_ended = chunk.is_empty();
            self.load(chunk);
        }
        Ok(&self.buffer[self.consumed..])
    }

    /// Skips empty lines, and starts the row behind them. Returns `false` at the end of the file.
    pub(crate) fn begin_row(&mut self) -> Result<bool, ReadError> {
        loop {
            self.begin("row", crate::ROW_BYTES_MAX);
            let bytes = self.peek()?;
            let is_end = bytes.is_empty();
            let breaks = bytes.iter().take_while(|byte| is_break(**byte)).count();
            if breaks == 0 {
                return Ok(!is_end);
            }
            self.consume(breaks);
        }
    }

    /// Why the last call through `BufRead` has failed.
    pub(crate) fn take_failure(&mut self) -> Option<ReadError> {
        self.failure.take()
    }
}

pub(crate) fn is_break(byte: u8) -> bool {
    matches!(byte, b'\r' | b'\n')
}

/// Whether the bytes are only spaces, or the mark with which DOS ends a file.
pub(crate) fn is_blank(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| byte.is_ascii_whitespace() || *byte == 0x1A)
}

impl BufRead for Text<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if let Some(failure) = self.peek().err() {
            self.failure = Some(failure);
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(&self.buffer[self.consumed..])
    }

    fn consume(&mut self, bytes: usize) {
        for byte in &self.buffer[self.consumed..self.consumed + bytes] {
            match *byte {
                b'\n' if self.is_after_return => {}
                b'\n' | b'\r' => (self.line, self.column) = (self.line + 1, 1),
                // A further byte of a character.
                0x80..=0xBF => {}
                _ => self.column += 1,
            }
            self.is_after_return = *byte == b'\r';
        }
        self.consumed += bytes;
        self.item.2 += bytes;
    }
}

impl Read for Text<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.fill_buf()?.read(buffer)?;
        self.consume(bytes);
        Ok(bytes)
    }
}
