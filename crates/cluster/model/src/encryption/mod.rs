//! Encryption of stored data, and erasure of deleted data.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `data_key` | the keys, and what uses them |
//! | `changes` | new and retired keys; conversion of contents to the current key |
//! | `erasure` | removing deleted contents from the disks |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod changes;
mod command;
mod data_key;
mod erasure;
mod rejection;
pub(crate) mod snapshot;

use crate::correction::Correction;
use crate::table::Table;

pub use crate::history::is_known_as_deleted;
pub use command::EncryptionCommand;
pub use data_key::{
    CONVERSIONS_MAX, Ciphertext, Conversion, DATA_KEYS_MAX, DataKeyRow, EncryptionChange, KeyUsage,
    REENCRYPTED_EVENTS_MAX, Retirement, is_erasure_of_converted_due, is_key_unused, left_to_convert, nodes_holding_key,
};
pub use erasure::{Erasure, ErasureChange, NodeErasure, has_history_until, was_committed};
pub(crate) use erasure::{note_deletion, note_end_of_data, release_now, settle_erasure};
pub use rejection::EncryptionRejection;

/// The data keys, and the progress of erasure.
#[derive(Clone, Default)]
pub struct Encryption {
    data_keys: Table<u32, DataKeyRow>,
    /// At most one row.
    erasures: Table<(), Erasure>,
}

impl Encryption {
    /// By number. Empty while encryption is off.
    pub fn data_keys(&self) -> &Table<u32, DataKeyRow> {
        &self.data_keys
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.data_keys.change_all(|row| row.retirement.iter_mut().for_each(|one| by.redate(&mut one.since_ms)));
        self.erasures.change_all(|row| {
            let times = [&mut row.requested_ms, &mut row.finished_ms].into_iter();
            times.chain(&mut row.waiting_since_ms).chain(&mut row.deleted_ms).for_each(|at_ms| by.redate(at_ms));
        });
    }
}
