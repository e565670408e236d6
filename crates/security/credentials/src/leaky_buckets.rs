//! Rate limits against password and token guessing: an initial burst of failures is allowed, then one more per period.
//!
//! Each key (a name or an address) has a leaky bucket. Clients can supply unlimited keys, so the table has two generations, and the old one
//! is dropped when the young one is full. Keys are stored as hashes under a per-process key, which gives them a fixed size. An attacker
//! gains nothing by filling the table, because each entry costs a password check. The limits are deliberately per node: they slow guessing
//! down without locking anyone out.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::time::{Duration, Instant};

/// An entry takes about 50 bytes.
const GENERATION_ENTRIES_MAX: usize = 8192;

#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// The level of a full bucket.
    pub burst: u32,
    /// The time it takes for the level to drop by one.
    pub recover: Duration,
}

pub struct LeakyBuckets {
    rate: Rate,
    hasher: RandomState,
    young: HashMap<u64, Bucket>,
    old: HashMap<u64, Bucket>,
}

#[derive(Clone, Copy)]
struct Bucket {
    level: f64,
    at: Instant,
}

impl LeakyBuckets {
    pub fn new(rate: Rate) -> Self {
        Self { rate, hasher: RandomState::new(), young: HashMap::new(), old: HashMap::new() }
    }

    /// The amount by which one more failure would overfill this key's bucket; zero or less if there is room. Failures that are counted only
    /// after a slow check can overfill a bucket by more than one.
    pub fn excess(&self, key: &impl Hash, now: Instant) -> f64 {
        self.level(self.hasher.hash_one(key), now) + 1.0 - f64::from(self.rate.burst.max(1))
    }

    /// The time it takes for an excess to drain.
    pub fn recovery(&self, excess: f64) -> Duration {
        self.rate.recover.mul_f64(excess.max(0.0))
    }

    pub fn add(&mut self, key: &impl Hash, now: Instant) {
        let key = self.hasher.hash_one(key);
        let level = self.level(key, now) + 1.0;
        if self.young.len() >= GENERATION_ENTRIES_MAX && !self.young.contains_key(&key) {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert(key, Bucket { level, at: now });
    }

    /// Adds one to the bucket if there is room.
    pub fn try_add(&mut self, key: &impl Hash, now: Instant) -> bool {
        let has_room = self.excess(key, now) <= 0.0;
        if has_room {
            self.add(key, now);
        }
        has_room
    }

    fn level(&self, key: u64, now: Instant) -> f64 {
        let Some(bucket) = self.young.get(&key).or_else(|| self.old.get(&key)) else { return 0.0 };
        let passed = now.saturating_duration_since(bucket.at);
        let level = bucket.level - passed.as_secs_f64() / self.rate.recover.as_secs_f64().max(1e-3);
        // Round the level, so that tiny clock differences do not push it past a whole number.
        ((level * 1e6).round() / 1e6).max(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn buckets(burst: u32, recover_s: u64) -> LeakyBuckets {
        LeakyBuckets::new(Rate { burst, recover: Duration::from_secs(recover_s) })
    }

    #[test]
    fn one_attempt_per_period_is_allowed_after_a_burst() {
        let mut buckets = buckets(3, 6);
        let start = Instant::now();
        for (after_s, passed) in [(0, 3), (5, 0), (6, 1), (7, 0), (18, 2), (600, 3), (18, 0)] {
            let now = start + Duration::from_secs(after_s);
            let count = (0..10).filter(|_| buckets.try_add(&"ann", now)).count();
            assert_eq!(count, passed, "after {after_s} s");
        }
        let excess = buckets.excess(&"ann", start + Duration::from_secs(600));
        assert_eq!((excess, buckets.recovery(excess)), (1.0, Duration::from_secs(6)));
    }

    #[test]
    fn an_overfilled_bucket_recovers_at_the_same_rate() {
        let mut buckets = buckets(3, 1);
        let start = Instant::now();
        (0..13).for_each(|_| buckets.add(&"ann", start));
        let excess = |after_s| buckets.excess(&"ann", start + Duration::from_secs(after_s));
        assert_eq!([0, 10, 11, 60].map(excess), [11.0, 1.0, 0.0, -2.0]);
    }

    #[test]
    fn the_table_is_bounded_and_keys_do_not_affect_each_other() {
        let mut buckets = buckets(1, 6);
        let now = Instant::now();
        assert!((0..3 * GENERATION_ENTRIES_MAX).all(|key| buckets.try_add(&key, now)));
        assert!(buckets.young.len() + buckets.old.len() <= 2 * GENERATION_ENTRIES_MAX);
        assert!(!buckets.try_add(&(3 * GENERATION_ENTRIES_MAX - 1), now));
    }
}
