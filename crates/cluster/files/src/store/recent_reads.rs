//! Counts recent reads of large blobs. A blob with many readers is worth keeping in the page cache.

use std::collections::VecDeque;

use flotilla_model::BlobId;
use parking_lot::Mutex;

/// More blobs than this would not fit in the page cache together.
const REMEMBERED: usize = 256;

/// Ordered from least to most recently read.
#[derive(Default)]
pub(crate) struct RecentReads(Mutex<VecDeque<(BlobId, u32)>>);

impl RecentReads {
    /// Counts a read, and returns the number of earlier reads.
    pub(crate) fn count(&self, blob: BlobId) -> u32 {
        let mut blobs = self.0.lock();
        let place = blobs.iter().position(|(there, _)| *there == blob);
        let before = place.and_then(|place| blobs.remove(place)).map_or(0, |(_, reads)| reads);
        if blobs.len() == REMEMBERED {
            blobs.pop_front();
        }
        blobs.push_back((blob, before.saturating_add(1)));
        before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_most_recently_read_blobs_are_counted() {
        let lately = RecentReads::default();
        assert!((0..256).all(|blob| lately.count(BlobId(blob)) == 0));
        assert_eq!(lately.count(BlobId(0)), 1);
        assert_eq!(lately.count(BlobId(256)), 0, "it takes the place of 1, which was not read for longest");
        assert_eq!([0, 2, 1].map(|blob| lately.count(BlobId(blob))), [2, 1, 0]);
    }
}
