//! Round-robin selection of blobs when one round cannot make all the missing copies. Copies that cannot be made now must not block the
//! rest.

use std::mem;

use flotilla_model::BlobId;

use super::COPIES_A_ROUND;

#[derive(Default)]
pub(super) struct Turns {
    /// The last blob that was selected.
    last: Option<BlobId>,
    after_last: Vec<BlobId>,
    from_start: Vec<BlobId>,
}

impl Turns {
    /// Blobs must be offered in id order.
    pub(super) fn offer(&mut self, blob: BlobId) {
        let is_after = self.last.is_none_or(|last| blob > last);
        let list = if is_after { &mut self.after_last } else { &mut self.from_start };
        if list.len() < COPIES_A_ROUND {
            list.push(blob);
        }
    }

    pub(super) fn next(&mut self) -> Vec<BlobId> {
        let mut next = mem::take(&mut self.after_last);
        next.append(&mut self.from_start);
        next.truncate(COPIES_A_ROUND);
        self.last = next.last().copied();
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_blob_gets_a_turn() {
        let mut turns = Turns::default();
        let mut round = |count: u128| {
            (1..=count).for_each(|blob| turns.offer(BlobId(blob)));
            let next = turns.next();
            (next.len(), next.first().map(|blob| blob.0), next.last().map(|blob| blob.0))
        };
        for (count, expected) in [
            (600, (256, Some(1), Some(256))),
            (600, (256, Some(257), Some(512))),
            (600, (256, Some(513), Some(168))),
            (600, (256, Some(169), Some(424))),
            (3, (3, Some(1), Some(3))),
            (0, (0, None, None)),
            (600, (256, Some(1), Some(256))),
        ] {
            assert_eq!(round(count), expected);
        }
    }
}
