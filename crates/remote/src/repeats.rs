//! Pauses before a request is repeated that an HTTP server has turned away for the moment.

use std::time::Duration;

use reqwest::Response;

use crate::http::header;

/// Most repeats of one request. The step's own retries cover longer failures.
const REPEATS_MAX: u32 = 3;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// A server that asks for a longer pause gets no repeat, since the pause would hold a worker.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The repeats of one request so far.
#[derive(Default)]
pub(crate) struct Repeats(u32);

impl Repeats {
    /// Waits for the next repeat, at least as long as the server has asked. Returns false if none is due.
    pub(crate) async fn pause(&mut self, asked: Duration) -> bool {
        if self.0 == REPEATS_MAX || asked > PAUSE_MAX {
            return false;
        }
        tokio::time::sleep(asked.max(FIRST_PAUSE * 3_u32.pow(self.0))).await;
        self.0 += 1;
        true
    }
}

/// Reads `Retry-After` in either form of RFC 9110; zero without it.
pub(crate) fn asked_pause(response: &Response) -> Duration {
    let text = header(response, "retry-after");
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(flotilla_clock::now()).ok();
    text.parse().ok().map(Duration::from_secs).or_else(until_date).unwrap_or_default()
}
