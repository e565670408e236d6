//! Progress display on standard error: a spinner on a terminal, lines elsewhere.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_backup::Meter;
use indicatif::{ProgressBar, ProgressStyle};
use tokio::task::{JoinError, JoinHandle};

use crate::output::bytes;

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// The reporting interval without a terminal, long enough to keep an overnight log short.
const TELL_EVERY: Duration = Duration::from_secs(30);

/// A line that shows the current activity and the total elapsed time.
pub struct Progress {
    bar: ProgressBar,
    has_lines: bool,
}

impl Progress {
    /// Without a terminal, prints each message as a line. Use this when every message is informative.
    pub fn with_lines() -> Self {
        Self::made(!std::io::stderr().is_terminal())
    }

    /// Prints nothing without a terminal. Use this when the messages are just a rising count.
    pub fn on_terminal() -> Self {
        Self::made(false)
    }

    fn made(has_lines: bool) -> Self {
        let bar = if std::io::stderr().is_terminal() { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} ({elapsed})") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(Duration::from_millis(100));
        Self { bar, has_lines }
    }

    pub fn say(&self, what: &str) {
        let what = crate::output::printable(what);
        if self.has_lines {
            // The terminal may have been closed.
            let _ = writeln!(std::io::stderr(), "{what}");
        } else {
            self.bar.set_message(what);
        }
    }

    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

impl Drop for Progress {
    /// Clears the line even if the work failed, so that the next output starts on an empty line.
    fn drop(&mut self) {
        self.finish();
    }
}

/// Waits for `work` and reports its progress; `verb` describes what is done with the bytes. `total_bytes` is 0 while the total is unknown.
pub async fn metered<T>(
    verb: &str,
    meter: &Meter,
    total_bytes: &AtomicU64,
    mut work: JoinHandle<T>,
) -> Result<T, JoinError> {
    let progress = Progress::with_lines();
    let mut looks = tokio::time::interval(if progress.has_lines { TELL_EVERY } else { LOOK_EVERY });
    // The first tick completes immediately.
    looks.tick().await;
    loop {
        tokio::select! {
            done = &mut work => return done,
            _ = looks.tick() => progress.say(&so_far(verb, meter, total_bytes)),
        }
    }
}

fn so_far(verb: &str, meter: &Meter, total_bytes: &AtomicU64) -> String {
    let done = meter.bytes.load(Ordering::Relaxed);
    let total = total_bytes.load(Ordering::Relaxed);
    let of_all = if total > 0 { format!(" of {}", bytes(total.max(done))) } else { String::new() };
    format!("{} contents {verb}, {}{of_all}", meter.contents.load(Ordering::Relaxed), bytes(done))
}
