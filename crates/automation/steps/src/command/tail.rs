//! The tail of a command's output: enough to see why it failed, however much it writes.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::plain_text::one_line;

/// How many bytes are kept of the combined standard output and standard error, in arrival order.
const TAIL_BYTES: usize = 1024;

/// Shared by the readers of both pipes.
#[derive(Debug, Clone, Default)]
pub(super) struct Tail(Arc<Mutex<VecDeque<u8>>>);

impl Tail {
    /// Reads until all writers have closed the pipe.
    pub(super) async fn follow(self, mut pipe: impl AsyncRead + Unpin) {
        let mut buffer = [0; 8192];
        // An error also ends the loop.
        while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
            self.add(&buffer[..length]);
        }
    }

    fn add(&self, bytes: &[u8]) {
        let mut kept = self.0.lock();
        kept.extend(&bytes[bytes.len().saturating_sub(TAIL_BYTES)..]);
        let surplus = kept.len().saturating_sub(TAIL_BYTES);
        kept.drain(..surplus);
    }

    /// The tail as a single line, for the transfer's row and the logs.
    pub(super) fn text(&self) -> String {
        let bytes: Vec<u8> = self.0.lock().iter().copied().collect();
        one_line(&bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_kibibyte_is_kept_as_one_line() {
        let tail = Tail::default();
        tail.add(b"begin\n");
        for _ in 0..1000 {
            tail.add(b"0123456789");
        }
        tail.add(b"\nwhat\twent \x1b[1mwrong\r\n\n");
        let text = tail.text();
        assert!(text.ends_with("456789 what went [1mwrong") && text.len() <= TAIL_BYTES, "{text}");
        tail.add(&[b'x'; 5000]);
        assert_eq!(tail.text(), "x".repeat(TAIL_BYTES));
        tail.add(b"\xff\xfe");
        assert!(tail.text().ends_with("x\u{fffd}\u{fffd}"), "no UTF-8");
        assert_eq!(Tail::default().text(), "");
    }
}
