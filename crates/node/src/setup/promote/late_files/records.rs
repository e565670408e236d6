//! Finds the transfers that arrived, ended, were sent or were restored late and have left the old cluster's log, so that they are restored with their files.

use flotilla_history::segment::{MemoryStore, SegmentReader};
use flotilla_model::{Promotion, Record, Segment, State, Stream};

use super::OldFolders;
use super::contents::OldContents;

fn records_of(folders: &OldFolders, contents: &OldContents, segment: &Segment) -> anyhow::Result<Vec<Record>> {
    let store = MemoryStore::default();
    let mut bytes = Vec::new();
    contents.copy(segment.contents, &mut bytes)?;
    store.insert(segment.contents, bytes);
    let reader = SegmentReader::open(&store, &folders.state, segment)?;
    Ok(reader.into_records(&store, &folders.state).collect::<Result<_, _>>()?)
}

/// The old cluster's state, with these transfers in its log again. A segment that cannot be read must not stop the restore of the files, and
/// the report says that the log lacks transfers. This call blocks.
pub(super) fn with_late_transfers(folders: &OldFolders, promotion: &Promotion) -> State {
    let mut state = folders.state.clone();
    let history = &folders.state.history;
    let known = promotion.last_transfer;
    // The first version of a transfer that is offered stays, so the newest comes first.
    let mut recall = |record: &Record| match record {
        Record::Transfer(row) if row.is_needed_after(promotion) && !history.is_erased(record) => {
            state.recall_transfer(row)
        }
        _ => {}
    };
    history.unwritten(Stream::Transfers).for_each(&mut recall);
    // A schedule's delivery does not date the row, so all segments from the first late one onwards are read.
    let is_early = |row: &&Segment| row.last_key <= known.0 && row.last_touched_ms <= promotion.left_ms;
    let mut late: Vec<_> = history.segments(Stream::Transfers).skip_while(is_early).collect();
    late.reverse();
    if let Some(contents) = late.first().and_then(|_| OldContents::open(folders).ok()) {
        for segment in late {
            match records_of(folders, &contents, segment) {
                Ok(records) => records.iter().for_each(&mut recall),
                Err(error) => {
                    tracing::warn!(segment = %segment.contents, %error, "a segment of the old cluster cannot be read")
                }
            }
        }
    }
    state
}
