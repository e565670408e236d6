//! The remembered files. There may be ten million, so a row is one packed allocation, and its key also orders the expiry.

use serde::{Deserialize, Serialize};

use super::{GuardMemory, Guards};
use crate::ids::{EventId, TransferId};
use crate::names::AccountName;
use crate::state::State;
use crate::text::in_utc;

/// The rows that can expire in one millisecond are numbered with this many bits. The rest of a slot lasts until the year 2527.
const SLOT_BITS: u32 = 20;
/// The newest rows of a fingerprint that a decision reads.
const EXAMINED_MAX: usize = 16;

/// The key of a remembered file: the time of its expiry, followed by a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Slot(pub(super) u64);

impl Slot {
    fn first_at(until_ms: u64) -> Self {
        Self(until_ms.min((u64::MAX >> SLOT_BITS) - 1000) << SLOT_BITS)
    }

    pub(super) fn until_ms(self) -> u64 {
        self.0 >> SLOT_BITS
    }
}

/// The feature of a file that a fingerprint stands for. The numbers are part of the stored fingerprints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    Contents = 1,
    Name = 2,
    Id = 3,
    Number = 4,
    /// The contents or the name of an upload that has not reached its guard.
    Unjudged = 5,
}

/// The first 64 bits of a SHA-256. A collision holds a file that could have passed, and never passes a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Fingerprint([u8; 8]);

impl Fingerprint {
    pub(super) fn of(memory: &GuardMemory, likeness: Likeness, value: &[u8]) -> Self {
        let (is_shared, name) = match memory {
            GuardMemory::Account(account) => (false, account.as_str()),
            GuardMemory::Shared(name) => (true, name.as_str()),
        };
        let mut hash = ring::digest::Context::new(&ring::digest::SHA256);
        for part in [[likeness as u8, u8::from(is_shared)].as_slice(), name.as_bytes(), &[0], value] {
            hash.update(part);
        }
        Self(hash.finish().as_ref().first_chunk().copied().unwrap_or_default())
    }
}

/// A file that a guard has judged. The row is independent of the transfer log, which is shorter.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct RememberedFile {
    pub(super) account: AccountName,
    pub(super) shared_memory: Option<String>,
    /// Without its folder.
    pub(super) name: String,
    pub(super) judged_ms: u64,
    pub(super) transfer: TransferId,
    pub(super) event: EventId,
    pub(super) was_held: bool,
    pub(super) fingerprints: Vec<Fingerprint>,
}

impl RememberedFile {
    pub(super) fn unpack(row: &[u8]) -> Option<Self> {
        postcard::from_bytes(row).ok()
    }

    pub(super) fn memory(&self) -> GuardMemory {
        self.shared_memory.clone().map_or_else(|| GuardMemory::Account(self.account.clone()), GuardMemory::Shared)
    }

    /// Whether the file may have been delivered, and the words for what has followed its hold. Only its transfer knows that.
    pub(super) fn fate(&self, state: &State) -> (bool, &'static str) {
        if !self.was_held {
            return (true, "");
        }
        let Some(row) = state.transfer(self.transfer) else { return (true, ", probably released since") };
        match row.holds().iter().rfind(|hold| hold.event == self.event).map(|hold| hold.decision.as_ref()) {
            Some(Some(decision)) if decision.is_release => (true, ", then released"),
            Some(Some(_)) if row.is_rejected() => (false, ", then rejected"),
            Some(Some(_)) => (true, ", then rejected, but its transfer has another run"),
            Some(None) => (false, ", undecided so far"),
            None => (true, ", perhaps released since"),
        }
    }

    /// The verdict, for the reason of a later run of the same file.
    pub(super) fn own_verdict(&self, state: &State) -> String {
        let verdict = if self.was_held { "held" } else { "passed" };
        let (_, fate) = self.fate(state);
        let decision = fate.split_once(", but ").map_or(fate, |(decision, _)| decision);
        format!("{verdict} {}{decision}", in_utc(state.date_without_margin_ms(self.judged_ms)))
    }

    /// Names the file to an operator who looks at a file of `account`.
    pub(super) fn in_words(&self, state: &State, account: &AccountName) -> String {
        let owner = if self.account == *account { String::new() } else { format!(" of {}", self.account) };
        let verdict = if self.was_held { "held" } else { "passed" };
        let (_, fate) = self.fate(state);
        let file = if crate::legacy::has_gate(state) {
            self.transfer.in_words()
        } else {
            format!("transfer {}", self.transfer)
        };
        format!(
            "{}{owner} ({file}, {verdict} {}{fate})",
            self.name,
            in_utc(state.date_without_margin_ms(self.judged_ms))
        )
    }
}

/// A remembered file, for the gate's adoption of earlier files.
pub(crate) struct JudgedFile {
    pub(crate) slot: u64,
    pub(crate) memory: GuardMemory,
    pub(crate) account: AccountName,
    pub(crate) transfer: TransferId,
    pub(crate) event: EventId,
    pub(crate) at_ms: u64,
    pub(crate) until_ms: u64,
    /// The earlier files that it resembles.
    pub(crate) twins: Vec<TransferId>,
}

impl Guards {
    /// The first file at or after this position of the memory.
    pub(crate) fn judged_from(&self, slot: u64) -> Option<JudgedFile> {
        let mut rows = self.files.range(Slot(slot)..);
        let (slot, file) = rows.find_map(|(slot, row)| Some((*slot, RememberedFile::unpack(row)?)))?;
        let fingerprints = file.fingerprints.iter().filter(|_| file.was_held);
        let alike = fingerprints.flat_map(|fingerprint| self.files_with(&file.memory(), *fingerprint));
        let twins = alike.filter(|other| other.judged_ms <= file.judged_ms).map(|other| other.transfer).collect();
        let memory = file.memory();
        let RememberedFile { account, transfer, event, judged_ms, .. } = file;
        Some(JudgedFile {
            slot: slot.0,
            memory,
            account,
            transfer,
            event,
            at_ms: judged_ms,
            until_ms: slot.until_ms(),
            twins,
        })
    }

    /// The period of the file that is remembered for longest.
    pub(crate) fn longest_period_ms(&self) -> Option<u64> {
        let (slot, row) = self.files.last()?;
        Some(slot.until_ms().saturating_sub(RememberedFile::unpack(row)?.judged_ms))
    }

    fn slots_of(&self, fingerprint: Fingerprint) -> impl DoubleEndedIterator<Item = Slot> {
        self.by_fingerprint.range((fingerprint, Slot(0))..=(fingerprint, Slot(u64::MAX))).map(|((_, slot), ())| *slot)
    }

    /// The newest files with this fingerprint, newest first, and then the oldest one.
    pub(super) fn files_with(&self, memory: &GuardMemory, fingerprint: Fingerprint) -> Vec<RememberedFile> {
        let mut slots = self.slots_of(fingerprint);
        let mut found: Vec<Slot> = slots.by_ref().rev().take(EXAMINED_MAX).collect();
        found.extend(slots.next());
        let rows = found.iter().filter_map(|slot| RememberedFile::unpack(self.files.get(slot)?));
        rows.filter(|row| row.memory() == *memory).collect()
    }

    /// A file stays at least as long as the earlier files that it resembles. So the rows of a fingerprint are in the order of their arrival,
    /// even if their periods differ.
    pub(super) fn remember(&mut self, file: &RememberedFile, until_ms: u64) {
        let earlier = file.fingerprints.iter().filter_map(|fingerprint| self.slots_of(*fingerprint).next_back());
        let first = Slot::first_at(earlier.map(Slot::until_ms).fold(until_ms, u64::max));
        let last_taken = self.files.range(first..Slot(first.0 + (1 << SLOT_BITS))).next_back();
        let mut slot = last_taken.map_or(first, |(slot, _)| *slot);
        while self.files.contains(&slot) {
            slot.0 += 1;
        }
        for fingerprint in &file.fingerprints {
            self.by_fingerprint.insert((*fingerprint, slot), ());
        }
        self.count(Some(&file.account), file.memory(), 1, 0);
        // Encoding cannot fail: the row has only numbers and texts. The copy has no spare capacity.
        self.files.insert(slot, postcard::to_vec(file).unwrap_or_default().as_slice().into());
    }

    pub(super) fn forget_file(&mut self, slot: Slot) {
        let Some(file) = self.files.remove(&slot).and_then(|row| RememberedFile::unpack(&row)) else { return };
        for fingerprint in &file.fingerprints {
            self.by_fingerprint.remove(&(*fingerprint, slot));
        }
        self.count(Some(&file.account), file.memory(), -1, 0);
    }

    pub(super) fn index_files(&mut self) {
        let mut keys = Vec::with_capacity(self.files.len());
        for (slot, row) in self.files.clone().iter() {
            let Some(file) = RememberedFile::unpack(row) else { continue };
            keys.extend(file.fingerprints.iter().map(|fingerprint| (*fingerprint, *slot)));
            self.count(Some(&file.account), file.memory(), 1, 0);
        }
        // Sorted keys fill the nodes of the map completely, and are inserted several times faster.
        keys.sort_unstable();
        self.by_fingerprint = keys.into_iter().map(|key| (key, ())).collect();
    }
}
