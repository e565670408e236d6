//! Where the data of events lies on this node.
//!
//! What an entry of the log brings stays in memory as it came, since most events are worked off soon. What is older than the
//! newest `EventQueue.memoryBytes` is read from the *segment* of the log that its entry lies in, and all of it from the next
//! snapshot as soon as that is complete. The files stay as long as somebody reads from them, with or without a name.

use std::cell::Cell;
use std::io::{BufReader, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_model::{Command, Payload, PayloadFile, SnapshotError, State};
use parking_lot::Mutex;

use super::Counted;
use super::file::{DataFile, Spool};
use super::recent::Recent;
use crate::disk::{Disk, DiskFile};
use crate::log::LogReader;
use crate::pieces::Pieces;

const BUFFER_BYTES: usize = 1 << 20;

/// Knows where the data of events is; clones share it.
#[derive(Clone)]
pub(crate) struct PayloadStore {
    disk: Arc<dyn Disk>,
    recent: Arc<Mutex<Recent>>,
    /// Payload bytes that are stored in files, for events that still exist.
    bytes: Arc<AtomicU64>,
}

impl PayloadStore {
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Self {
        let bytes = Arc::default();
        Self { disk, recent: Arc::new(Mutex::new(Recent::new(&bytes))), bytes }
    }

    /// Bytes of data that are read from files.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Looks after the data of `commands`, which the entry at `index` of `log` has brought as `batch`. `bytes_max` of what came
    /// last stay in memory.
    pub(crate) fn note(&self, commands: &[Command], index: u64, batch: &Pieces, log: &LogReader, bytes_max: u64) {
        let mut recent = self.recent.lock();
        recent.add(index, batch, commands);
        recent.settle(bytes_max, log);
    }

    /// A file that stays as it is, for data of events that lies in it.
    pub(crate) fn file(&self, file: &Arc<dyn DiskFile>) -> std::io::Result<Arc<dyn PayloadFile>> {
        Ok(Arc::new(DataFile::new(Arc::clone(file), file.length()?, &self.bytes)))
    }

    /// Reads a state from `reader`, which is at `start` of `file`: the data of its events stays there.
    pub(crate) fn read_state_of(
        &self,
        file: &Arc<dyn PayloadFile>,
        reader: &mut dyn Read,
        start: u64,
    ) -> Result<State, SnapshotError> {
        let position = Cell::new(start);
        let mut reader = Counted { inner: reader, bytes: &position };
        let mut place = |data: &Payload, behind| data.move_to(file, position.get() - behind as u64);
        State::decode_snapshot_placing(&mut reader, &mut place)
    }

    /// Reads a state from elsewhere, and keeps what it has read for the data of its events. Blocks.
    pub(crate) fn read_state(&self, reader: &mut dyn Read) -> Result<State, SnapshotError> {
        let spool = Spool::new(self.disk.as_ref(), reader, &self.bytes)?;
        let kept = spool.kept();
        self.read_state_of(&kept, &mut BufReader::with_capacity(BUFFER_BYTES, spool), 0)
    }
}
