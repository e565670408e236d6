//! Converts CRLF to LF. A text-mode message uses CRLF, whatever line endings the sender's file had (RFC 9580, section 5.9).

use std::io::{self, Write};

pub(crate) struct UnixLines<'a> {
    output: &'a mut dyn Write,
    /// The last byte was a CR, and the next one decides whether it is written.
    holds_return: bool,
}

impl<'a> UnixLines<'a> {
    pub(crate) fn new(output: &'a mut dyn Write) -> Self {
        Self { output, holds_return: false }
    }

    pub(crate) fn finish(self) -> io::Result<()> {
        if self.holds_return { self.output.write_all(b"\r") } else { Ok(()) }
    }
}

impl Write for UnixLines<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut converted = Vec::with_capacity(bytes.len() + 1);
        for &byte in bytes {
            converted.extend((self.holds_return && byte != b'\n').then_some(b'\r'));
            self.holds_return = byte == b'\r';
            converted.extend((!self.holds_return).then_some(byte));
        }
        self.output.write_all(&converted).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
