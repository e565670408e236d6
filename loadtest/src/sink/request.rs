//! Finds the boundaries between HTTP requests, and parses nothing else.

use anyhow::{Result, bail, ensure};

/// A webhook has a few hundred bytes of headers and a body of at most one event.
const REQUEST_BYTES_MAX: usize = 1 << 20;

#[derive(Default)]
pub(crate) struct Requests {
    buffer: Vec<u8>,
}

impl Requests {
    /// Buffers the next bytes for [`Self::take_request`].
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next complete request, if there is one.
    pub(crate) fn take_request(&mut self) -> Result<Option<Vec<u8>>> {
        ensure!(self.buffer.len() <= REQUEST_BYTES_MAX, "a request exceeds {REQUEST_BYTES_MAX} bytes");
        Ok(request_length(&self.buffer)?.map(|length| self.buffer.drain(..length).collect()))
    }

    /// Consumes the next bytes, and returns how many requests they complete.
    pub(super) fn feed(&mut self, bytes: &[u8]) -> Result<u64> {
        self.push(bytes);
        let mut from = 0;
        let mut count = 0;
        while let Some(length) = request_length(&self.buffer[from..])? {
            from += length;
            count += 1;
        }
        self.buffer.drain(..from);
        ensure!(self.buffer.len() <= REQUEST_BYTES_MAX, "a request exceeds {REQUEST_BYTES_MAX} bytes");
        Ok(count)
    }

    /// Handles the end of the connection, which must not fall in the middle of a request.
    pub(crate) fn end(&self) -> Result<()> {
        ensure!(self.buffer.is_empty(), "the connection closed in the middle of a request");
        Ok(())
    }
}

/// The length of the first request, if it is complete.
fn request_length(bytes: &[u8]) -> Result<Option<usize>> {
    let Some(head) = bytes.windows(4).position(|window| window == b"\r\n\r\n") else { return Ok(None) };
    let mut body = 0;
    for line in bytes[..head].split(|byte| *byte == b'\n') {
        let line = line.trim_ascii();
        let Some(colon) = line.iter().position(|byte| *byte == b':') else { continue };
        let name = &line[..colon];
        let value = line[colon + 1..].trim_ascii();
        if name.eq_ignore_ascii_case(b"content-length") {
            body = std::str::from_utf8(value)?.parse()?;
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") {
            bail!("a webhook must have a content length");
        }
    }
    let length = head + 4 + body;
    Ok((bytes.len() >= length).then_some(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_boundaries_are_found_wherever_the_stream_is_split() {
        let text = b"POST / HTTP/1.1\r\nContent-Length: 6\r\n\r\na\r\n\r\nbGET / HTTP/1.1\r\n\r\n";
        for cut in 0..=text.len() {
            let mut requests = Requests::default();
            let count = requests.feed(&text[..cut]).unwrap() + requests.feed(&text[cut..]).unwrap();
            assert_eq!(count, 2, "cut at {cut}");
            requests.end().unwrap();
        }
        let mut requests = Requests::default();
        assert_eq!(requests.feed(&text[..30]).unwrap(), 0);
        assert!(requests.end().is_err());
        let mut requests = Requests::default();
        requests.push(text);
        let taken = [(); 3].map(|()| requests.take_request().unwrap().map(|request| request.len()));
        assert_eq!(taken, [Some(44), Some(18), None]);
        assert!(Requests::default().feed(b"POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n").is_err());
        assert!(Requests::default().feed(b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n").is_err());
    }
}
