//! Limits the bytes per second of background work.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// After an idle period, work may start immediately, but with no more accumulated credit than this.
const BURST: Duration = Duration::from_millis(100);

pub struct RateLimiter {
    /// Zero is treated as one byte per second. To stop work entirely, do not start it.
    bytes_per_second: Arc<dyn Fn() -> u64 + Send + Sync>,
    pace: GrantedBytes,
}

/// Tracks the bytes granted so far. Each caller supplies the rate.
#[derive(Default)]
pub struct GrantedBytes {
    /// When the bytes granted so far will have been spent.
    spent_at: Mutex<Option<Instant>>,
}

impl RateLimiter {
    pub fn new(bytes_per_second: Arc<dyn Fn() -> u64 + Send + Sync>) -> Self {
        Self { bytes_per_second, pace: GrantedBytes::default() }
    }

    /// Waits until `bytes` may be transferred.
    pub async fn acquire(&self, bytes: u64) {
        self.pace.acquire(bytes, (self.bytes_per_second)()).await;
    }
}

impl GrantedBytes {
    /// Waits until `bytes` may be transferred. Callers share the rate in first-come, first-served order.
    pub async fn acquire(&self, bytes: u64, bytes_per_second: u64) {
        let cost = Duration::from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64);
        let start = {
            let mut spent_at = self.spent_at.lock();
            let now = Instant::now();
            let earliest = now.checked_sub(BURST).unwrap_or(now);
            let start = spent_at.map_or(earliest, |spent_at| spent_at.max(earliest));
            *spent_at = Some(start + cost);
            start
        };
        sleep_until(start).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_average_rate_matches_the_limit() {
        let rate = Arc::new(AtomicU64::new(1_000_000));
        let read = Arc::clone(&rate);
        let limiter = RateLimiter::new(Arc::new(move || read.load(Ordering::Relaxed)));
        let begin = Instant::now();
        for _ in 0..50 {
            limiter.acquire(100_000).await;
        }
        let took = begin.elapsed();
        assert!(took >= Duration::from_millis(4_700) && took <= Duration::from_millis(5_000), "{took:?}");
        rate.store(10_000_000, Ordering::Relaxed);
        let begin = Instant::now();
        for _ in 0..50 {
            limiter.acquire(100_000).await;
        }
        assert!(begin.elapsed() <= Duration::from_millis(700), "{:?}", begin.elapsed());
    }
}
