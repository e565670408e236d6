//! Writes the log with few system calls, and without blocking on its reader.
//!
//! A route's `log` step writes a line for each event, and one system call per line would cost more than the rest of the step.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// The log target of routes. The filter `info,flotilla::route=off` suppresses it.
pub const ROUTE_TARGET: &str = "flotilla::route";

/// Buffered lines are written immediately once they exceed this size.
const WAITING_BYTES_MAX: usize = 64 << 10;
/// The limit on buffered output while the reader is stalled. Further lines are dropped and counted.
const KEPT_BYTES_MAX: usize = 1 << 20;
/// A ready pipe accepts this many bytes without blocking (`PIPE_BUF`, pipe(7)).
const CALL_BYTES_MAX: usize = 4 << 10;
/// How long to wait for a slow reader, so that the last lines before a quiet period do not stay buffered. After one timeout, the writer
/// does not wait again until the reader has resumed.
const PATIENCE: Timespec = Timespec { tv_sec: 0, tv_nsec: 50_000_000 };

/// Writes to standard error. Lines from routes are buffered until [`LogOutput::flush`] or the next line from another component, which is
/// written immediately.
#[derive(Clone)]
pub struct LogOutput(Arc<Mutex<LineBuffer>>);

struct LineBuffer {
    sink: Box<dyn Sink>,
    waiting: Vec<u8>,
    lost: u64,
    /// The last wait for the reader timed out.
    is_stuck: bool,
}

trait Sink: Write + Send {
    /// Whether the output can accept [`CALL_BYTES_MAX`] bytes within `patience`. This is false if a program has stopped reading the pipe,
    /// or if Ctrl-S has paused the terminal.
    fn is_ready(&self, patience: &Timespec) -> bool;
}

impl Sink for io::Stderr {
    fn is_ready(&self, patience: &Timespec) -> bool {
        let mut polled = [PollFd::new(self, PollFlags::OUT)];
        // A failed poll counts as ready, so that the write reports the error.
        poll(&mut polled, Some(patience)) != Ok(0)
    }
}

/// The writer for one line.
pub struct LineWriter<'a> {
    lines: MutexGuard<'a, LineBuffer>,
    may_wait: bool,
}

impl Default for LogOutput {
    fn default() -> Self {
        Self::to(io::stderr())
    }
}

impl LogOutput {
    fn to(sink: impl Sink + 'static) -> Self {
        Self(Arc::new(Mutex::new(LineBuffer { sink: Box::new(sink), waiting: Vec::new(), lost: 0, is_stuck: false })))
    }

    /// Writes the buffered lines.
    pub fn flush(&self) {
        let mut lines = self.0.lock();
        lines.write();
        let lost = if lines.waiting.is_empty() { std::mem::take(&mut lines.lost) } else { 0 };
        drop(lines);
        if lost > 0 {
            tracing::warn!(lines = lost, "log lines were lost because standard error was not being read");
        }
    }
}

impl LineBuffer {
    fn is_ready(&mut self) -> bool {
        let patience = if self.is_stuck { Timespec::default() } else { PATIENCE };
        self.is_stuck = !self.sink.is_ready(&patience);
        !self.is_stuck
    }

    /// Writes as much as the output accepts now. Errors are ignored, because there is nowhere to report them.
    fn write(&mut self) {
        let mut written = 0;
        while written < self.waiting.len() && self.is_ready() {
            match self.sink.write(whole_lines(&self.waiting[written..])) {
                Ok(bytes) if bytes > 0 => written += bytes,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Ok(_) | Err(_) => written = self.waiting.len(),
            }
        }
        self.waiting.drain(..written);
        if self.waiting.is_empty() {
            self.waiting.shrink_to(WAITING_BYTES_MAX);
        }
    }
}

/// The bytes for one write call, cut at a line end if possible: other processes may write to the same pipe between two calls.
fn whole_lines(bytes: &[u8]) -> &[u8] {
    if bytes.len() <= CALL_BYTES_MAX {
        return bytes;
    }
    let end = bytes[..CALL_BYTES_MAX].iter().rposition(|byte| *byte == b'\n');
    &bytes[..end.map_or(CALL_BYTES_MAX, |end| end + 1)]
}

impl<'a> MakeWriter<'a> for LogOutput {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> LineWriter<'a> {
        LineWriter { lines: self.0.lock(), may_wait: false }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> LineWriter<'a> {
        LineWriter { lines: self.0.lock(), may_wait: metadata.target() == ROUTE_TARGET }
    }
}

impl Write for LineWriter<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.lines.waiting.len() + line.len() > KEPT_BYTES_MAX {
            self.lines.lost += 1;
        } else {
            self.lines.waiting.extend_from_slice(line);
        }
        if !self.may_wait || self.lines.waiting.len() > WAITING_BYTES_MAX {
            self.lines.write();
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.write();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    /// A fake output that records each write while it is being read.
    #[derive(Clone, Default)]
    struct Calls(Arc<Mutex<Vec<String>>>, Arc<AtomicBool>);

    impl Sink for Calls {
        fn is_ready(&self, _: &Timespec) -> bool {
            !self.1.load(Ordering::Relaxed)
        }
    }

    impl Write for Calls {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().push(String::from_utf8_lossy(bytes).into_owned());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn log(say: impl FnOnce(&LogOutput)) -> Vec<String> {
        log_to(&Calls::default(), say)
    }

    fn log_to(calls: &Calls, say: impl FnOnce(&LogOutput)) -> Vec<String> {
        let output = LogOutput::to(calls.clone());
        let written = tracing_subscriber::fmt().without_time().with_writer(output.clone()).with_ansi(false);
        tracing::subscriber::with_default(written.finish(), || say(&output));
        let calls = calls.0.lock().clone();
        calls.iter().map(|lines| lines.replace(" INFO ", "")).collect()
    }

    #[test]
    fn route_log_lines_are_batched() {
        let calls = log(|output| {
            tracing::info!(target: ROUTE_TARGET, "one");
            tracing::info!(target: ROUTE_TARGET, "two");
            output.flush();
            tracing::info!(target: ROUTE_TARGET, "three");
        });
        assert_eq!(calls, ["flotilla::route: one\nflotilla::route: two\n"]);
    }

    #[test]
    fn a_line_from_another_component_flushes_buffered_route_lines() {
        let calls = log(|_| {
            tracing::info!(target: "node", "one");
            tracing::info!(target: ROUTE_TARGET, "two");
            tracing::info!(target: "node", "three");
        });
        assert_eq!(calls, ["node: one\n", "flotilla::route: two\nnode: three\n"]);
    }

    #[test]
    fn buffered_output_is_bounded() {
        let text = "x".repeat(1 << 10);
        let calls = log(|_| (0..100).for_each(|_| tracing::info!(target: ROUTE_TARGET, "{text}")));
        assert!(calls.iter().all(|call| call.ends_with('\n') && call.len() <= CALL_BYTES_MAX));
        let written: usize = calls.iter().map(String::len).sum();
        assert!((WAITING_BYTES_MAX..WAITING_BYTES_MAX + 2048).contains(&written), "{written}");
    }

    #[test]
    fn a_stalled_reader_does_not_block_logging() {
        let calls = Calls::default();
        let text = "x".repeat(1 << 10);
        calls.1.store(true, Ordering::Relaxed);
        let written = log_to(&calls, |output| {
            (0..2_000).for_each(|number| tracing::info!(target: "node", "{number} {text}"));
            assert!(calls.0.lock().is_empty());
            calls.1.store(false, Ordering::Relaxed);
            output.flush();
        });
        let lines: Vec<&str> = written.iter().flat_map(|call| call.lines()).collect();
        assert!(lines[0].starts_with("node: 0 x") && lines[900].starts_with("node: 900 x"));
        let lost = lines.last().unwrap().rsplit_once("lines=").unwrap().1.parse::<usize>().unwrap();
        assert_eq!(lines.len() - 1 + lost, 2_000, "the kept ones and the lost ones");
    }
}
