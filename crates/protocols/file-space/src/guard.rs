//! Rate-limits password checks by the number of recent failures, even when many checks run concurrently.
//!
//! Failures are counted per account and address. After several failures, even the right password is refused for a while. A check is
//! slow, so each check in progress counts as a failure until it finishes. Requests that are blocked only by such checks wait for them, so a
//! client that uses the right password on many connections is not refused.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_credentials::{LeakyBuckets, Rate};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// `None` stands for any invalid account name.
type Key = (Option<String>, IpAddr);

pub(crate) struct Guard(Mutex<Attempts>);

impl Guard {
    pub(crate) fn new(burst: u32, recover: Duration) -> Self {
        Self(Mutex::new(Attempts::new(Rate { burst, recover })))
    }

    /// Waits until a password may be checked. Fails with the remaining lockout time.
    pub(crate) async fn enter(&self, account: Option<&str>, address: IpAddr) -> Result<LoginAttempt<'_>, Duration> {
        let key = key(account, address);
        loop {
            let ended = match self.0.lock().begin(&key, Instant::now()) {
                Admission::Admitted => return Ok(LoginAttempt { guard: self, key, is_wrong: false }),
                Admission::Refused(wait) => return Err(wait),
                Admission::Undecided(ended) => ended.notified_owned(),
            };
            ended.await;
        }
    }
}

/// A password check in progress. Its result is counted when this value is dropped.
pub struct LoginAttempt<'a> {
    guard: &'a Guard,
    key: Key,
    pub is_wrong: bool,
}

impl Drop for LoginAttempt<'_> {
    fn drop(&mut self) {
        self.guard.0.lock().end(&self.key, self.is_wrong, Instant::now());
    }
}

struct Attempts {
    wrong: LeakyBuckets,
    /// Checks in progress, bounded by the number of connections.
    under_way: HashMap<Key, Checks>,
}

#[derive(Default)]
struct Checks {
    count: u32,
    /// Notifies waiting requests when a check ends.
    ended: Option<Arc<Notify>>,
}

/// Whether a password may be checked now.
enum Admission {
    Admitted,
    /// The result depends on checks in progress. The notifier fires when each one ends.
    Undecided(Arc<Notify>),
    /// No password is checked for this long.
    Refused(Duration),
}

impl Attempts {
    fn new(rate: Rate) -> Self {
        Self { wrong: LeakyBuckets::new(rate), under_way: HashMap::new() }
    }

    /// Every admitted check must be closed with [`Attempts::end`].
    fn begin(&mut self, key: &Key, now: Instant) -> Admission {
        let excess = self.wrong.excess(key, now);
        if excess > 0.0 {
            return Admission::Refused(self.wrong.recovery(excess));
        }
        let checks = self.under_way.entry(key.clone()).or_default();
        if excess + f64::from(checks.count) > 0.0 {
            return Admission::Undecided(Arc::clone(checks.ended.get_or_insert_default()));
        }
        checks.count += 1;
        Admission::Admitted
    }

    fn end(&mut self, key: &Key, is_wrong: bool, now: Instant) {
        if is_wrong {
            self.wrong.add(key, now);
        }
        let Some(checks) = self.under_way.get_mut(key) else { return };
        checks.count -= 1;
        if let Some(ended) = checks.ended.take() {
            ended.notify_waiters();
        }
        if checks.count == 0 {
            self.under_way.remove(key);
        }
    }
}

/// An IPv6 client owns a whole /64.
fn key(account: Option<&str>, address: IpAddr) -> Key {
    let address = match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((u128::from(v6) & !u128::from(u64::MAX)).into()),
        v4 => v4,
    };
    (account.map(str::to_owned), address)
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    const RECOVER: Duration = Duration::from_secs(6);

    fn attempts(burst: u32) -> Attempts {
        Attempts::new(Rate { burst, recover: RECOVER })
    }

    fn of(account: &str, address: &str) -> Key {
        key(Some(account), address.parse().unwrap())
    }

    #[test]
    fn checks_in_progress_count_as_failures_until_they_succeed() {
        let mut attempts = attempts(3);
        let ann = of("ann", "192.0.2.1");
        let now = Instant::now();
        let begin = |attempts: &mut Attempts| match attempts.begin(&ann, now) {
            Admission::Admitted => "admitted",
            Admission::Undecided(_) => "undecided",
            Admission::Refused(wait) => {
                assert_eq!(wait, RECOVER);
                "refused"
            }
        };
        assert!((0..3).all(|_| begin(&mut attempts) == "admitted"));
        assert_eq!(begin(&mut attempts), "undecided");
        attempts.end(&ann, false, now);
        assert_eq!(begin(&mut attempts), "admitted");
        for expected in ["undecided", "undecided", "refused"] {
            attempts.end(&ann, true, now);
            assert_eq!(begin(&mut attempts), expected);
        }
        assert!(attempts.under_way.is_empty());
    }

    #[test]
    fn other_accounts_and_addresses_are_not_affected() {
        let mut attempts = attempts(1);
        let now = Instant::now();
        for (key, is_checked) in [
            (of("ann", "2001:db8::1"), true),
            // An address in the same /64.
            (of("ann", "2001:db8::ffff"), false),
            (of("ann", "2001:db8:0:1::1"), true),
            (of("bob", "2001:db8::1"), true),
            (key(None, "::ffff:192.0.2.1".parse().unwrap()), true),
            // The same address in another form.
            (key(None, "192.0.2.1".parse().unwrap()), false),
        ] {
            let is_admitted = matches!(attempts.begin(&key, now), Admission::Admitted);
            assert_eq!(is_admitted, is_checked, "{key:?}");
            if is_admitted {
                attempts.end(&key, true, now);
            }
        }
    }

    #[tokio::test]
    async fn a_second_request_waits_for_the_result_of_the_first() {
        let guard = Guard::new(1, Duration::from_secs(600));
        let enter = || Box::pin(guard.enter(Some("ann"), IpAddr::from([192, 0, 2, 1])));
        let first = enter().await.unwrap();
        let mut second = enter();
        let mut third = enter();
        assert!(poll!(&mut second).is_pending() && poll!(&mut third).is_pending());
        // The password was right, or the client has disconnected.
        drop(first);
        let mut second = second.await.unwrap();
        assert!(poll!(&mut third).is_pending());
        second.is_wrong = true;
        drop(second);
        assert!(third.await.is_err());
        assert!(guard.0.lock().under_way.is_empty());
    }
}
