//! The nodes of a second cluster that keeps running beside this one. Both clusters then serve partners, and only a person can end that.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Notices are repeated every few seconds, so a rival that stays silent for this long has stopped or is cut off.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(30);

/// When each rival was last heard, by the address of its cluster port.
#[derive(Default)]
pub(crate) struct Rivals(Mutex<BTreeMap<String, Instant>>);

impl Rivals {
    /// Returns whether the rival is new, so that it is logged once.
    pub(super) fn note(&self, address: &str, now: Instant) -> bool {
        let mut heard = self.0.lock();
        heard.retain(|_, last| now.duration_since(*last) < FORGOTTEN_AFTER);
        heard.insert(address.to_owned(), now).is_none()
    }

    pub(crate) fn addresses(&self, now: Instant) -> Vec<String> {
        let heard = self.0.lock();
        let recent = heard.iter().filter(|(_, last)| now.duration_since(**last) < FORGOTTEN_AFTER);
        recent.map(|(address, _)| address.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rival_is_new_once_and_forgotten_when_it_falls_silent() {
        let rivals = Rivals::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert!(rivals.note("a:1", at(0)) && !rivals.note("a:1", at(20)));
        assert_eq!(rivals.addresses(at(49)), ["a:1"]);
        assert!(rivals.addresses(at(50)).is_empty());
        assert!(rivals.note("a:1", at(50)));
    }
}
