//! The `INSTREAM` command of clamd(8).

use std::io;

use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

use crate::exchange::ScanReply;
use crate::{Verdict, printable};

pub(crate) const REQUEST: &[u8] = b"zINSTREAM\0";
const REPLY_MAX_BYTES: u64 = 4096;

/// An empty piece ends the file.
pub(crate) fn frame(buffer: &mut Vec<u8>, piece: &[u8]) {
    buffer.extend_from_slice(&(piece.len() as u32).to_be_bytes());
    buffer.extend_from_slice(piece);
}

pub(crate) async fn read_reply(reader: &mut (impl AsyncBufRead + Unpin)) -> io::Result<ScanReply> {
    let mut line = Vec::new();
    reader.take(REPLY_MAX_BYTES).read_until(0, &mut line).await?;
    if line.pop() != Some(0) {
        return Err(io::Error::other("the response is incomplete; check that clamd listens on this port"));
    }
    let line = String::from_utf8_lossy(&line);
    if line == "stream: OK" {
        Ok(ScanReply::Passed { tag: None, returned: None })
    } else if let Some(threat) = line.strip_suffix(" FOUND") {
        Ok(ScanReply::Stopped(Verdict::of_threat(threat.trim_start_matches("stream: "))))
    } else if line.starts_with("INSTREAM size limit exceeded") {
        Ok(ScanReply::Stopped(Verdict::NotScanned { reason: "the file exceeds clamd's StreamMaxLength".to_owned() }))
    } else {
        Err(io::Error::other(format!("the response is \"{}\"; see clamd's log", printable(&line))))
    }
}
