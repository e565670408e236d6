//! Record of the acknowledgements that a load has received, kept for verification.

use std::collections::BTreeMap;
use std::time::Instant;

#[derive(Default)]
pub(crate) struct Ledger {
    /// Numbers of the acknowledged file operations.
    pub(crate) files: Vec<u64>,
    /// Ids of the events.
    pub(crate) events: Vec<u64>,
    /// Addresses of the resumable uploads whose first part was acknowledged.
    pub(crate) uploads: BTreeMap<u64, String>,
    /// Responses that contradict an earlier acknowledgement.
    pub(crate) contradictions: Vec<String>,
    /// Operations with an unknown outcome, and when each outcome became unknown. They may have taken effect.
    pub(crate) doubtful: Vec<(u64, Instant)>,
    /// Operations that were acknowledged after the backup from which the cluster was later restored. They may or may not have survived.
    pub(crate) undone: u64,
    /// When the cluster was restored from copies.
    pub(crate) restored: Option<Instant>,
}

/// The number of files and events in the ledger at one point in time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LedgerMark {
    files: usize,
    events: usize,
}

/// The object that an acknowledgement refers to.
pub(crate) enum Receipt {
    None,
    File,
    Event(u64),
    /// The URL at which the upload continues.
    Upload(String),
}

impl Ledger {
    pub(crate) fn acknowledge(&mut self, number: u64, begun: Instant, receipt: Receipt) {
        // Part of the operation may have been applied to the state that the restore discarded.
        if self.restored.is_some_and(|restored| begun < restored) {
            self.undone += 1;
            return;
        }
        match receipt {
            Receipt::None => {}
            Receipt::File => self.files.push(number),
            Receipt::Event(id) => self.events.push(id),
            Receipt::Upload(address) => {
                self.files.push(number);
                self.uploads.insert(number, address);
            }
        }
    }

    pub(crate) fn mark(&self) -> LedgerMark {
        LedgerMark { files: self.files.len(), events: self.events.len() }
    }

    /// Records a restore from copies whose creation began at `mark`. Anything acknowledged after that may be lost.
    pub(crate) fn go_back_to(&mut self, mark: LedgerMark) {
        let later = self.files.len() - mark.files + self.events.len() - mark.events;
        self.undone += later as u64;
        self.files.truncate(mark.files);
        self.events.truncate(mark.events);
        self.restored = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_between_backup_and_restore_are_not_verified() {
        let mut ledger = Ledger::default();
        let begun = Instant::now();
        ledger.acknowledge(0, begun, Receipt::File);
        ledger.acknowledge(1, begun, Receipt::Event(70));
        let mark = ledger.mark();
        ledger.acknowledge(2, begun, Receipt::File);
        ledger.acknowledge(3, begun, Receipt::Event(71));
        ledger.go_back_to(mark);
        // Started before the restore and finished after it.
        ledger.acknowledge(4, begun, Receipt::File);
        ledger.acknowledge(5, Instant::now(), Receipt::Event(71));
        assert_eq!((ledger.files, ledger.events, ledger.undone), (vec![0], vec![70, 71], 3));
    }
}
