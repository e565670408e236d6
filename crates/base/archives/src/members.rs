//! Gzip and bzip2 files: any number of members, each of which may be followed by padding.

use std::io::{self, BufRead, BufReader, Read};

use bzip2::bufread::BzDecoder;
use flate2::bufread::GzDecoder;

use crate::{ArchiveError, blocks::Blocks, unlisted_bytes::is_padding};

type Input<'a> = BufReader<Blocks<'a>>;

enum Member<'a> {
    Gzip(Box<GzDecoder<Input<'a>>>),
    Bzip2(BzDecoder<Input<'a>>),
}

/// The contents of all members, one after the other.
pub(crate) struct Members<'a> {
    /// `None` after the last member.
    current: Option<Member<'a>>,
    pub padding_bytes: u64,
}

impl<'a> Members<'a> {
    pub(crate) fn new(input: Blocks<'a>) -> io::Result<Self> {
        let mut members = Self { current: None, padding_bytes: 0 };
        members.begin(BufReader::with_capacity(32 << 10, input))?;
        Ok(members)
    }

    fn begin(&mut self, mut input: Input<'a>) -> io::Result<()> {
        loop {
            let padding = input.fill_buf()?.iter().take_while(|byte| is_padding(**byte)).count();
            if padding == 0 {
                break;
            }
            input.consume(padding);
            self.padding_bytes += padding as u64;
        }
        // The decoder checks the rest of the header.
        self.current = match input.buffer().first() {
            None => None,
            Some(0x1f) => Some(Member::Gzip(Box::new(GzDecoder::new(input)))),
            Some(b'B') => Some(Member::Bzip2(BzDecoder::new(input))),
            // Such bytes may be a member with a damaged header, or text that a script has appended.
            Some(_) => return Err(io::Error::other(ArchiveError::TrailingData)),
        };
        Ok(())
    }
}

impl Read for Members<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = match &mut self.current {
                Some(Member::Gzip(member)) => member.read(buffer)?,
                Some(Member::Bzip2(member)) => member.read(buffer)?,
                None => 0,
            };
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            match self.current.take() {
                Some(Member::Gzip(member)) => self.begin(member.into_inner())?,
                Some(Member::Bzip2(member)) => self.begin(member.into_inner())?,
                None => return Ok(0),
            }
        }
    }
}
