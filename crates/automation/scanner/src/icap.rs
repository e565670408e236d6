//! ICAP `RESPMOD` (RFC 3507). Requests do not offer a preview, because servers use previews to pass files without reading them.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::digest::{Context, Digest, SHA256};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};
use url::{Position, Url};

use crate::exchange::ScanReply;
use crate::findings::ScanFindings;
use crate::{Verdict, printable};

const LINE_MAX_BYTES: u64 = 8192;
const HEAD_MAX_LINES: usize = 256;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

pub(crate) fn request(url: &Url, name: &str, length: u64) -> Vec<u8> {
    let name = utf8_percent_encode(name.rsplit('/').next().unwrap_or(name), ESCAPED);
    let request = format!("GET /{name} HTTP/1.1\r\nHost: flotilla.invalid\r\n\r\n");
    let response = format!(
        "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: {length}\r\n\
         Cache-Control: no-store\r\n\r\n"
    );
    format!(
        "RESPMOD icap://{} ICAP/1.0\r\nHost: {}\r\nUser-Agent: Flotilla\r\nAllow: 204\r\nConnection: close\r\n\
         Encapsulated: req-hdr=0, res-hdr={}, res-body={}\r\n\r\n{request}{response}",
        &url[Position::BeforeHost..Position::AfterQuery],
        url.authority(),
        request.len(),
        request.len() + response.len(),
    )
    .into_bytes()
}

/// An empty piece ends the file.
pub(crate) fn frame(buffer: &mut Vec<u8>, piece: &[u8]) {
    buffer.extend_from_slice(format!("{:x}\r\n", piece.len()).as_bytes());
    buffer.extend_from_slice(piece);
    buffer.extend_from_slice(b"\r\n");
}

/// A scanner that has begun to return a file can report a threat only by cutting the file short.
pub(crate) fn changed() -> Verdict {
    Verdict::Infected { threat: "unnamed (the scanner changed the file)".to_owned() }
}

pub(crate) async fn read_reply(
    reader: &mut (impl AsyncBufRead + Unpin),
    length: u64,
    returned_bytes: &AtomicU64,
) -> io::Result<ScanReply> {
    let mut head = MessageHead::read(reader).await?;
    if head.status("ICAP/")? == 100 {
        head = MessageHead::read(reader).await?;
    }
    if let Some(verdict) = head.verdict() {
        return Ok(ScanReply::Stopped(verdict));
    }
    let tag = head.field("istag").map(|tag| printable(tag.trim_matches('"')));
    match head.status("ICAP/")? {
        204 => return Ok(ScanReply::Passed { tag, returned: None }),
        200 | 201 => {}
        413 => {
            let reason = "the file exceeds a limit of the scanner (ICAP 413)".to_owned();
            return Ok(ScanReply::Stopped(Verdict::NotScanned { reason }));
        }
        404 | 405 => return Err(io::Error::other("no such service for RESPMOD; check the path of the address")),
        status => return Err(io::Error::other(format!("the response is ICAP {status}; see the scanner's log"))),
    }
    let parts = head.field("encapsulated").ok_or_else(malformed)?;
    if parts.contains("req-hdr") {
        MessageHead::read(reader).await?;
    }
    if parts.contains("res-hdr") {
        let inner = MessageHead::read(reader).await?;
        let status = inner.status("HTTP/")?;
        let blocked =
            || Verdict::Infected { threat: format!("unnamed (the scanner blocked the file with HTTP {status})") };
        if let Some(verdict) = inner.verdict().or_else(|| (status >= 300).then(blocked)) {
            return Ok(ScanReply::Stopped(verdict));
        }
    }
    let returned = if parts.contains("res-body") { read_body(reader, length, returned_bytes).await? } else { None };
    Ok(if returned.is_some() { ScanReply::Passed { tag, returned } } else { ScanReply::Stopped(changed()) })
}

/// Hashes a chunked body. Returns `None` if its length differs from the file's.
async fn read_body(
    reader: &mut (impl AsyncBufRead + Unpin),
    mut missing_bytes: u64,
    returned_bytes: &AtomicU64,
) -> io::Result<Option<Digest>> {
    let mut digest = Context::new(&SHA256);
    let mut buffer = vec![0; 16 << 10];
    loop {
        let line = read_line(reader).await?;
        let size = line.split(';').next().unwrap_or_default().trim();
        let mut size = u64::from_str_radix(size, 16).map_err(|_| malformed())?;
        if size == 0 || size > missing_bytes {
            return Ok((size == missing_bytes).then(|| digest.finish()));
        }
        missing_bytes -= size;
        while size > 0 {
            let count = size.min(buffer.len() as u64);
            let piece = &mut buffer[..count as usize];
            reader.read_exact(piece).await?;
            digest.update(piece);
            returned_bytes.fetch_add(count, Ordering::Relaxed);
            size -= count;
        }
        if !read_line(reader).await?.is_empty() {
            return Err(malformed());
        }
    }
}

fn malformed() -> io::Error {
    io::Error::other("the response is not valid ICAP; check the scheme and port of the address")
}

async fn read_line(reader: &mut (impl AsyncBufRead + Unpin)) -> io::Result<String> {
    let mut line = Vec::new();
    reader.take(LINE_MAX_BYTES).read_until(b'\n', &mut line).await?;
    match line.pop() {
        Some(b'\n') => Ok(String::from_utf8_lossy(&line).trim_end_matches('\r').to_owned()),
        Some(_) => Err(malformed()),
        None => Err(io::Error::other("the connection closed before the response; see the scanner's log")),
    }
}

/// The head of an ICAP or HTTP message. Folded values keep their line breaks.
struct MessageHead {
    first_line: String,
    fields: Vec<(String, String)>,
}

impl MessageHead {
    async fn read(reader: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Self> {
        let mut head = Self { first_line: read_line(reader).await?, fields: Vec::new() };
        for _ in 0..HEAD_MAX_LINES {
            let line = read_line(reader).await?;
            if line.is_empty() {
                return Ok(head);
            }
            if line.starts_with([' ', '\t']) {
                head.fields.last_mut().ok_or_else(malformed)?.1.extend(["\n", line.trim()]);
            } else {
                let (name, value) = line.split_once(':').ok_or_else(malformed)?;
                head.fields.push((name.trim().to_ascii_lowercase(), value.trim().to_owned()));
            }
        }
        Err(malformed())
    }

    fn status(&self, protocol: &str) -> io::Result<u16> {
        let rest = self.first_line.strip_prefix(protocol);
        rest.and_then(|rest| rest.split_whitespace().nth(1)?.parse().ok()).ok_or_else(malformed)
    }

    fn values(&self, wanted: &'static str) -> impl Iterator<Item = &str> {
        let found = self.fields.iter().filter(move |(name, value)| name == wanted && !value.is_empty());
        found.map(|(_, value)| value.as_str())
    }

    fn field(&self, wanted: &'static str) -> Option<&str> {
        self.values(wanted).next()
    }

    /// `None` if the head reports nothing about the file.
    fn verdict(&self) -> Option<Verdict> {
        let mut findings = ScanFindings::default();
        self.values("x-infection-found").for_each(|value| findings.add_infection(value));
        self.values("x-violations-found").for_each(|value| findings.add_violations(value));
        self.values("x-virus-id").chain(self.values("x-virus-name")).for_each(|name| findings.add(name));
        findings.verdict()
    }
}
