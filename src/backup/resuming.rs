//! Reads a large blob to its end across broken connections, since bytes already written to the archive cannot be taken back.

use std::io::{self, Read};
use std::time::{Duration, Instant};

use super::connection::{BlobRequest, Connection};

/// How long the cluster may answer without supplying the rest. A later round then requests the whole blob again.
const PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct Resuming<'a> {
    connection: &'a Connection,
    content: &'a BlobRequest,
    current: Box<dyn Read + 'a>,
    position: u64,
    failing_since: Option<Instant>,
}

impl<'a> Resuming<'a> {
    pub(super) fn new(connection: &'a Connection, content: &'a BlobRequest, first: &'a mut dyn Read) -> Self {
        Self { connection, content, current: Box::new(first), position: 0, failing_since: None }
    }
}

impl Read for Resuming<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.position < self.content.length && !buffer.is_empty() {
            let reason = match self.current.read(buffer) {
                Ok(0) => io::Error::from(io::ErrorKind::UnexpectedEof),
                Ok(count) => {
                    self.position += count as u64;
                    self.failing_since = None;
                    return Ok(count);
                }
                Err(error) => error,
            };
            if self.failing_since.get_or_insert_with(Instant::now).elapsed() > PATIENCE {
                return Err(reason);
            }
            self.connection.pause(&reason);
            match self.connection.rest(self.content, self.position) {
                Ok(Some(rest)) => self.current = Box::new(rest),
                Ok(None) => self.current = Box::new(io::empty()),
                Err(error) => return Err(io::Error::other(format!("{error:#}"))),
            }
        }
        Ok(0)
    }
}
