//! Waits for conditions instead of sleeping for a fixed time.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls `ask` until it returns `Some`. `what` names the condition in the error that is returned after `deadline`.
pub async fn wait_until<T>(what: &str, deadline: Duration, ask: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    poll(what, deadline, pause, ask).await
}

/// Like [`wait_until`], but the polling interval does not grow. Use it when the duration of the wait is measured.
pub async fn wait_closely<T>(what: &str, deadline: Duration, ask: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    poll(what, deadline, |_, _| PAUSE_MIN, ask).await
}

async fn poll<T>(
    what: &str,
    deadline: Duration,
    pause: fn(Duration, Duration) -> Duration,
    mut ask: impl AsyncFnMut() -> Result<Option<T>>,
) -> Result<T> {
    let start = Instant::now();
    loop {
        let asked = Instant::now();
        let problem = match ask().await {
            Ok(Some(value)) => return Ok(value),
            Ok(None) => None,
            Err(error) => Some(error),
        };
        if start.elapsed() >= deadline {
            match problem {
                Some(error) => bail!("timed out after {deadline:?} waiting until {what}: {error:#}"),
                None => bail!("timed out after {deadline:?} waiting until {what}"),
            }
        }
        tokio::time::sleep(pause(start.elapsed(), asked.elapsed())).await;
    }
}

/// The interval grows with the elapsed time and with the cost of a poll, to leave CPU time for the nodes.
fn pause(waited: Duration, question: Duration) -> Duration {
    (waited / 10).max(question).clamp(PAUSE_MIN, PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_polling_interval_grows_with_elapsed_time_and_poll_cost() {
        for (waited_ms, question_ms, pause_ms) in [(0, 1, 20), (900, 1, 90), (100, 70, 70), (60_000, 1, 200)] {
            let pause = pause(Duration::from_millis(waited_ms), Duration::from_millis(question_ms));
            assert_eq!(pause.as_millis(), pause_ms);
        }
    }
}
