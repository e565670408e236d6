//! How long a loop pauses after a panic. A loop is never abandoned, because nothing else does its work.

use std::time::Duration;

const FIRST: Duration = Duration::from_millis(10);
/// The longest pause: short enough to recover from a transient fault, and long enough that a permanent one does not flood the log.
const LONGEST: Duration = Duration::from_secs(10);
/// The limit is lower for a thread, because its owner has to wait out the pause when it joins the thread.
const LONGEST_OF_THREAD: Duration = Duration::from_secs(1);
/// A loop that ran this long counts as recovered.
const STABLE_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Pauses {
    next: Duration,
    longest: Duration,
}

impl Default for Pauses {
    fn default() -> Self {
        Self { next: FIRST, longest: LONGEST }
    }
}

impl Pauses {
    pub(crate) fn for_thread() -> Self {
        Self { next: FIRST, longest: LONGEST_OF_THREAD }
    }

    /// The pause after a run of the given duration. Each pause is twice as long as the previous one.
    pub(crate) fn after(&mut self, ran: Duration) -> Duration {
        if ran >= STABLE_AFTER {
            self.next = FIRST;
        }
        let pause = self.next;
        self.next = (pause * 2).min(self.longest);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_until_the_loop_has_run_for_a_while() {
        let mut pauses = Pauses::default();
        let short = Duration::from_secs(1);
        assert_eq!([(); 3].map(|()| pauses.after(short).as_millis()), [10, 20, 40]);
        assert_eq!((0..20).map(|_| pauses.after(short)).last(), Some(LONGEST));
        assert_eq!(pauses.after(STABLE_AFTER), FIRST);
    }
}
