//! Remembers copies that were removed while a write may still have been in progress. A removal can overtake the append it refers to,
//! because the node that abandoned the upload does not wait for that append. Such a copy must not appear afterwards.

use std::collections::VecDeque;

use flotilla_model::BlobId;
use parking_lot::Mutex;

/// Exceeds the number of removals that can happen while one append waits for its sync. If a removal is forgotten too early, the sweep
/// removes the copy.
const REMEMBERED_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct Removed {
    latest: Mutex<VecDeque<BlobId>>,
}

impl Removed {
    pub(crate) fn remember(&self, blob: BlobId) {
        let mut latest = self.latest.lock();
        if latest.len() == REMEMBERED_MAX {
            latest.pop_front();
        }
        latest.push_back(blob);
    }

    pub(crate) fn contains(&self, blob: BlobId) -> bool {
        self.latest.lock().contains(&blob)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_most_recent_removals_are_remembered() {
        let removed = Removed::default();
        for number in 0..=REMEMBERED_MAX as u128 {
            removed.remember(BlobId(number));
        }
        assert!(!removed.contains(BlobId(0)));
        assert!(removed.contains(BlobId(1)) && removed.contains(BlobId(REMEMBERED_MAX as u128)));
        assert_eq!(removed.latest.lock().len(), REMEMBERED_MAX);
    }
}
