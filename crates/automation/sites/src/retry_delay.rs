//! Pauses before retrying a request that an HTTP server has temporarily refused.

use std::time::Duration;

use reqwest::Response;

use crate::http::header;

/// The maximum number of retries per request. The step's own retries cover longer failures.
const REPEATS_MAX: u32 = 3;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// If a server asks for a longer pause, the request is not retried, since the pause would block a worker.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The number of retries of one request so far.
#[derive(Default)]
pub(crate) struct Repeats(u32);

impl Repeats {
    /// Waits before the next retry, at least as long as the server asked. Returns false if no retry is due.
    pub(crate) async fn pause(&mut self, asked: Duration) -> bool {
        if self.0 == REPEATS_MAX || asked > PAUSE_MAX {
            return false;
        }
        tokio::time::sleep(asked.max(FIRST_PAUSE * 3_u32.pow(self.0))).await;
        self.0 += 1;
        true
    }
}

/// Reads `Retry-After` in either RFC 9110 form. Returns zero if the header is absent.
pub(crate) fn asked_pause(response: &Response) -> Duration {
    let text = header(response, "retry-after");
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(flotilla_clock::now()).ok();
    text.parse().ok().map(Duration::from_secs).or_else(until_date).unwrap_or_default()
}
