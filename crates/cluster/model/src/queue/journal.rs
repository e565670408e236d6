//! The journal: application events in publication order. They are kept for a while after they end, so that consumers can follow them from a
//! position.

use std::ops::Bound;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::event::{EventTable, EventsByKey, KeyedByEvent, OptionWithKey, Run};
use crate::ids::EventId;
use crate::interned::Shared;
use crate::names::{AccountName, KindName};
use crate::payload::{Payload, StoredBytes};
use crate::state::State;

/// How an event ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventEnd {
    Completed,
    Discarded,
    Expired,
    Cancelled,
}

/// The header shared by journal entries of one publisher and kind.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct JournalHeader {
    pub kind: KindName,
    pub account: AccountName,
}

/// One published event. The fields of its shared header can be accessed directly, as in `entry.kind`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct JournalEntry {
    pub id: EventId,
    pub(crate) header: Shared<JournalHeader>,
    pub data: Payload,
    pub published_ms: u64,
    /// How and when the event ended; `None` while it is in the queue.
    pub ended: Option<(EventEnd, u64)>,
}

impl JournalEntry {
    /// Creates the entry for an event that is still in the queue.
    pub fn new(id: EventId, header: JournalHeader, data: Payload, published_ms: u64) -> Self {
        Self { id, header: Shared::new(header), data, published_ms, ended: None }
    }

    /// Bytes counted against the journal's limit.
    fn cost(&self) -> u64 {
        self.data.clear_length() + self.kind.as_str().len() as u64 + 128
    }
}

impl std::ops::Deref for JournalEntry {
    type Target = JournalHeader;

    fn deref(&self) -> &JournalHeader {
        &self.header
    }
}

impl KeyedByEvent for JournalEntry {
    fn event(&self) -> EventId {
        self.id
    }
}

/// An entry as stored in a snapshot. The field order defines the format.
#[derive(Serialize, Deserialize)]
struct EntryRow<D> {
    id: EventId,
    kind: KindName,
    account: AccountName,
    data: D,
    published_ms: u64,
    ended: OptionWithKey<(EventEnd, u64)>,
}

impl Serialize for JournalEntry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { id, header, data, published_ms, ended } = self.clone();
        let JournalHeader { kind, account } = JournalHeader::clone(&header);
        let ended = OptionWithKey::with_key_of(ended, &data);
        EntryRow { id, kind, account, data, published_ms, ended }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JournalEntry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let EntryRow { id, kind, account, data, published_ms, ended } =
            EntryRow::<StoredBytes>::deserialize(deserializer)?;
        let (ended, key) = ended.split_key();
        let data = data.under_key::<D::Error>(key)?;
        Ok(Self { ended, ..Self::new(id, JournalHeader { kind, account }, data, published_ms) })
    }
}

/// Entries in ascending id order. Cloning is cheap and gives a consistent view.
#[derive(Clone, Default)]
pub struct Journal {
    entries: EventTable<JournalEntry>,
    bytes: u64,
    /// The queue counts the events that have not ended.
    ended_by_key: EventsByKey,
}

impl Journal {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The size of the entries, as counted against the journal's limit.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn iter(&self) -> impl Iterator<Item = &JournalEntry> {
        self.entries.values()
    }

    /// An event's entry, if it is still in the journal.
    pub fn get(&self, id: EventId) -> Option<&JournalEntry> {
        self.entries.get(&id)
    }

    /// The entries after `after`, oldest first.
    pub fn after(&self, after: EventId) -> impl Iterator<Item = &JournalEntry> {
        self.entries.range((Bound::Excluded(after), Bound::Unbounded))
    }

    /// The newest event in the journal, if any.
    pub fn newest(&self) -> Option<EventId> {
        self.entries.last().map(|entry| entry.id)
    }

    pub(crate) fn ended_by_key(&self) -> &EventsByKey {
        &self.ended_by_key
    }

    pub(crate) fn digest(&self) -> u64 {
        self.entries.digest()
    }

    /// Computes from scratch the value that [`Journal::digest`] must have.
    pub(crate) fn recomputed_digest(&self) -> u64 {
        self.entries.recomputed_digest()
    }

    /// Appends entries in order.
    pub(crate) fn extend(&mut self, entries: Vec<JournalEntry>) {
        self.bytes += entries.iter().map(JournalEntry::cost).sum::<u64>();
        entries.iter().filter(|entry| entry.ended.is_some()).for_each(|entry| self.ended_by_key.add(&entry.data));
        self.entries.extend(entries);
    }

    /// Lets `change` edit every timestamp.
    pub(crate) fn change_times(&mut self, change: impl Fn(&mut u64)) {
        for former in self.entries.clone().values() {
            let mut entry = former.clone();
            change(&mut entry.published_ms);
            entry.ended.iter_mut().for_each(|(_, ended_ms)| change(ended_ms));
            if entry != *former {
                self.entries.update(&former.id, |row| *row = entry);
            }
        }
    }

    /// Records that a range of events has ended. Skips events whose entries are already gone.
    pub(crate) fn note_end(&mut self, run: Run, end: EventEnd, ended_ms: u64) {
        self.entries.update_run(run, |entry| {
            if entry.ended.replace((end, ended_ms)).is_none() {
                self.ended_by_key.add(&entry.data);
            }
        });
    }

    /// Replaces an entry's data with data of the same clear length, if the entry still exists.
    pub(crate) fn replace_data(&mut self, id: EventId, data: &Payload) {
        self.entries.update(&id, |entry| {
            if entry.ended.is_some() {
                self.ended_by_key.remove(&entry.data);
                self.ended_by_key.add(data);
            }
            entry.data = data.clone();
        });
    }

    /// Drops up to `at_once` of the oldest entries that exceed the limits, and returns the id of the last one dropped.
    pub(crate) fn trim(&mut self, entries_max: usize, bytes_max: u64, at_once: usize) -> Option<EventId> {
        let mut length = self.entries.len();
        let mut bytes = self.bytes;
        let is_surplus = |entry: &&JournalEntry| {
            let is_surplus = length > entries_max || bytes > bytes_max;
            length -= 1;
            bytes -= entry.cost();
            is_surplus
        };
        let surplus = self.entries.values().take(at_once).take_while(is_surplus).count();
        let mut last = None;
        self.entries.remove_first(surplus, |entry| {
            self.bytes -= entry.cost();
            if entry.ended.is_some() {
                self.ended_by_key.remove(&entry.data);
            }
            last = Some(entry.id);
        });
        last
    }
}

/// Drops the oldest entries, and returns whether there were any.
pub(crate) fn drop_journal_entries(state: &mut State, count: usize) -> bool {
    let Some(lost) = state.queue.journal.trim(0, 0, count) else { return false };
    state.header.journal_lost = lost;
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Any number of file events may occur between two application events.
    #[test]
    fn trimming_does_not_visit_the_ids_between_distant_entries() {
        let header = JournalHeader { kind: KindName::parse("a").unwrap(), account: AccountName::parse("b").unwrap() };
        let entry = |id| JournalEntry::new(EventId(id), header.clone(), Payload::new(b"{}"), 0);
        let mut journal = Journal::default();
        journal.extend([1, 1 << 60, 1 << 61].map(entry).into());
        assert_eq!(journal.trim(1, u64::MAX, 9), Some(EventId(1 << 60)));
        assert_eq!((journal.len(), journal.bytes()), (1, entry(1).cost()));
        assert_eq!(journal.digest(), journal.recomputed_digest());
    }
}
