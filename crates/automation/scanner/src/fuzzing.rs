//! Entry points for the fuzz targets in `tests/fuzz`: the private response parsers, with plain arguments and results.

use std::io;
use std::sync::atomic::AtomicU64;

use tokio::io::AsyncBufRead;

use crate::exchange::ScanReply;
use crate::{Verdict, clamd, icap};

/// Reads an ICAP response about a file of `length` bytes, and counts the bytes that the scanner returns. For tests.
pub async fn read_icap_answer(
    mut reader: impl AsyncBufRead + Unpin,
    length: u64,
    returned_bytes: &AtomicU64,
) -> io::Result<Verdict> {
    icap::read_reply(&mut reader, length, returned_bytes).await.map(verdict)
}

/// Reads a clamd response. For tests.
pub async fn read_clamd_answer(mut reader: impl AsyncBufRead + Unpin) -> io::Result<Verdict> {
    clamd::read_reply(&mut reader).await.map(verdict)
}

fn verdict(reply: ScanReply) -> Verdict {
    match reply {
        ScanReply::Passed { tag, .. } => Verdict::Clean { detail: tag.unwrap_or_default() },
        ScanReply::Stopped(verdict) => verdict,
    }
}
