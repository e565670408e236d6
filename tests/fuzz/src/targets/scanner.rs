//! Responses from virus scanners: ICAP and clamd.

use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_scanner::Verdict;
use flotilla_scanner::fuzzing::{read_clamd_answer, read_icap_answer};
use tokio::io::BufReader;

use super::{assert_one_line, texts};
use crate::stream::{Trickle, block_on};

/// The length of the scanned file.
const FILE_BYTES: u64 = 11;
const TEXT_CHARACTERS_MAX: usize = 300;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    texts(&[
        "ICAP/1.0 100 Continue\r\n\r\nICAP/1.0 204 Unmodified\r\nISTag: \"tag\"\r\n\r\n",
        "ICAP/1.0 200 OK\r\nEncapsulated: req-hdr=0, res-hdr=19, res-body=38\r\n\r\nGET /a HTTP/1.1\r\n\r\n\
         HTTP/1.1 200 OK\r\n\r\n5;note\r\nhello\r\n6\r\n world\r\n0\r\n\r\n",
        "ICAP/1.0 200 OK\r\nEncapsulated: res-hdr=0\r\n\r\nHTTP/1.1 403 Forbidden\r\nX-Virus-ID: Test\r\n\r\n",
        "ICAP/1.0 200 OK\r\nX-Infection-Found: Type=0; Resolution=2; Threat=Test;\r\n\r\n",
        "ICAP/1.0 200 OK\r\nX-Violations-Found: 1\r\n\ta.zip\r\n\tHeuristics.Limits.Exceeded\r\n\t0\r\n\t2\r\n\r\n",
        "ICAP/1.0 413 Too Large\r\n\r\n",
        "stream: OK\0",
        "stream: Test FOUND\0",
        "INSTREAM size limit exceeded. ERROR\0",
    ])
}

/// Checks that a file counts as clean only if the response says so, however the network splits it. Messages must be short and on one line.
pub(super) fn check(input: &[u8]) -> bool {
    let returned_bytes = AtomicU64::new(0);
    let icap = block_on(read_icap_answer(input, FILE_BYTES, &returned_bytes));
    let trickled = block_on(read_icap_answer(BufReader::new(Trickle::new(input)), FILE_BYTES, &AtomicU64::new(0)));
    assert_eq!(trickled.as_ref().ok(), icap.as_ref().ok());
    let returned_bytes = returned_bytes.load(Ordering::Relaxed);
    assert!(returned_bytes <= FILE_BYTES);
    if matches!(icap, Ok(Verdict::Clean { .. })) {
        let is_unmodified = returned_bytes == 0 && input.windows(3).any(|word| word == b"204");
        assert!(is_unmodified || returned_bytes == FILE_BYTES, "clean, with {returned_bytes} bytes returned");
    }
    let clamd = block_on(read_clamd_answer(input));
    assert_eq!(matches!(clamd, Ok(Verdict::Clean { .. })), input.starts_with(b"stream: OK\0"));
    for answer in [&icap, &clamd] {
        let text = match answer {
            Ok(
                Verdict::Clean { detail: text }
                | Verdict::Infected { threat: text }
                | Verdict::NotScanned { reason: text },
            ) => text,
            Err(error) => &error.to_string(),
        };
        assert_one_line(text);
        assert!(text.chars().count() <= TEXT_CHARACTERS_MAX, "{text}");
    }
    icap.is_ok() || clamd.is_ok()
}
