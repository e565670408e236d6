//! Finds records by their key, which needs no index: segments and blocks are sorted, and state their ranges.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use flotilla_model::history::{self, AMENDED_MAX};
use flotilla_model::{AmendTransfers, Command, Record, Segment, State, Stream, TransferId};

use super::{SegmentError, SegmentReader, SegmentStore};

/// A command takes no further row once it has this size.
const COMMAND_BYTES: usize = 256 << 10;

/// The records of one segment that have one of these keys.
fn find_in(
    store: &dyn SegmentStore,
    state: &State,
    segment: &Segment,
    keys: &BTreeSet<u64>,
) -> Result<Vec<Record>, SegmentError> {
    let mut inside = keys.iter().filter(|key| (segment.first_key..=segment.last_key).contains(*key)).peekable();
    let mut found = Vec::new();
    if inside.peek().is_some() {
        let reader = SegmentReader::open(store, state, segment)?;
        for index in inside.flat_map(|key| reader.blocks_with(*key)).collect::<BTreeSet<_>>() {
            found.extend(reader.read_block(store, state, index)?.into_iter().filter(|one| keys.contains(&one.key())));
        }
    }
    Ok(found)
}

/// The newest version of each record with this key that has left its table, unless it has expired or is erased.
pub fn find(store: &dyn SegmentStore, state: &State, stream: Stream, key: u64) -> Result<Vec<Record>, SegmentError> {
    let mut newest = BTreeMap::new();
    for record in state.history.unwritten(stream).filter(|record| record.key() == key) {
        newest.insert(record.identity(), record.clone());
    }
    let keys = BTreeSet::from([key]);
    for segment in state.history.segments(stream).rev() {
        if stream != Stream::As2 && !newest.is_empty() {
            break;
        }
        for record in find_in(store, state, segment, &keys)? {
            newest.entry(record.identity()).or_insert(record);
        }
    }
    let expired_ms = history::expired_before_ms(state, stream);
    Ok(newest.into_values().filter(|one| one.touched_ms() >= expired_ms && !state.history.is_erased(one)).collect())
}

/// The command that applies the waiting changes of the next transfers after `after`, which it advances. A transfer whose row may be in a
/// segment that cannot be read is passed over, so its changes keep waiting.
pub fn amendment_command(store: &dyn SegmentStore, state: &State, after: &mut TransferId) -> Option<Command> {
    let history = &state.history;
    let ids: Vec<_> =
        std::iter::successors(history.next_amended(*after), |id| history.next_amended(*id)).take(AMENDED_MAX).collect();
    // The row of a waiting file is sought too, because the file may be deleted before the command is applied.
    let is_outside = |id: &&TransferId| !state.transfers.contains(id) && history.unwritten_transfer(**id).is_none();
    let mut sought: BTreeSet<u64> = ids.iter().filter(is_outside).map(|id| id.0).collect();
    let mut found = BTreeMap::new();
    let mut passed = BTreeSet::new();
    for segment in history.segments(Stream::Transfers).rev() {
        if sought.is_empty() {
            break;
        }
        match find_in(store, state, segment, &sought) {
            Ok(records) => found.extend(records.into_iter().map(|record| (record.key(), record))),
            Err(_) => passed
                .extend(sought.iter().filter(|key| (segment.first_key..=segment.last_key).contains(*key)).copied()),
        }
        sought.retain(|key| !found.contains_key(key) && !passed.contains(key));
    }
    let mut rows = Vec::new();
    let mut bytes = 0;
    for id in ids {
        *after = id;
        let row = if let Some(Record::Transfer(row)) = found.get(&id.0) { Some(Arc::clone(row)) } else { None };
        bytes += postcard::to_vec(&row).map_or(0, |encoded| encoded.len());
        rows.extend((!passed.contains(&id.0) || state.transfer(id).is_some()).then_some((id, row)));
        if bytes >= COMMAND_BYTES {
            break;
        }
    }
    (!rows.is_empty()).then(|| Command::History(AmendTransfers { written: history.written(Stream::Transfers), rows }))
}
