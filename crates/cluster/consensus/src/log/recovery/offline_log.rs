//! The log of a stopped node, opened without a writer. If it is damaged, the entries before the damage can still be read.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use flotilla_model::NodeId;

use super::{ReadBuffer, Recovered, Recovery, recover};
use crate::config::Config;
use crate::disk::{Disk, ReadOnlyDisk};
use crate::log::index::Index;
use crate::log::segment::segment_number;
use crate::log::shared::Shared;
use crate::log::{LogError, LogReader};
use crate::types::Entry;

pub(crate) struct StoredLog {
    pub(crate) reader: LogReader,
    /// Indices of the entries that can be read.
    pub(crate) entries: Range<u64>,
    /// The reason why later entries may be missing.
    pub(crate) damage: Option<LogError>,
}

impl StoredLog {
    /// Opens the log. `needed` is the first entry that the caller does not have yet. This call blocks.
    pub(crate) fn open(disk: &ReadOnlyDisk, needed: u64) -> Result<Self, LogError> {
        let (index, damage) = match recover(disk, Index::new(0), Config::new(NodeId(1)).segment_bytes) {
            Ok(recovered) => (recovered.index, None),
            Err(error) if is_damage(&error) => (sound_part(disk, needed)?, Some(error)),
            Err(error) => return Err(error),
        };
        let entries = index.first()..index.end();
        Ok(Self { reader: LogReader::new(Arc::new(Shared::new(index))), entries, damage })
    }

    pub(crate) fn entry(&self, index: u64) -> io::Result<Entry> {
        self.reader.read(index, index + 1, usize::MAX)?.pop().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

fn is_damage(error: &LogError) -> bool {
    match error {
        LogError::UnknownVersion { .. } => false,
        LogError::Io { source, .. } => source.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error()),
        _ => true,
    }
}

/// Reads the entries from `needed` up to the first damaged one. Damage in older segments does not matter, because the snapshot covers their
/// entries.
fn sound_part(disk: &dyn Disk, needed: u64) -> Result<Index, LogError> {
    let names = disk.list().map_err(LogError::io("list", "the data folder"))?;
    let numbers: Vec<u64> = names.iter().filter_map(|name| segment_number(name)).collect();
    let mut best = Index::new(0);
    let mut memory = ReadBuffer::default();
    let mut rest = &numbers[..];
    while !rest.is_empty() {
        let recovered = Recovered {
            index: Index::new(0),
            closed: Vec::new(),
            used: Vec::new(),
            open: None,
            next_segment: 0,
            next_frame: 0,
            manifest: None,
            cut_bytes: 0,
        };
        let mut recovery = Recovery { disk, newest: numbers.last().copied(), shortest: 0, recovered };
        let fails = |number: &u64| recovery.replay_segment(*number, *number == rest[0], &mut memory).is_err();
        let failed = rest.iter().position(fails).unwrap_or(rest.len());
        // The segment that failed may be intact and merely follow a missing one.
        rest = &rest[failed.max(1)..];
        let index = recovery.recovered.index;
        if index.first() > needed {
            break;
        }
        if index.end() > best.end() {
            best = index;
        }
    }
    Ok(best)
}
