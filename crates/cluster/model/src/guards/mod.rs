//! The memory that `guard` steps have of earlier files, and their decisions. See `docs/design/guards.md`.
//!
//! | file | subject |
//! |---|---|
//! | `check` | the question that a worker asks |
//! | `decision`, `duplicates` | the answer, and its effects |
//! | `trigger_words` | the contents that are no duplicates |
//! | `remembered` | the files, and the index of their fingerprints |
//! | `beginnings` | a whole file after its truncated beginning |
//! | `prefixes` | a truncated file under any name, and in either order |
//! | `first_lines` | further prefixes, which end with a line |
//! | `openings` | the beginnings of files that are too short for a prefix |
//! | `exact` | the comparison of contents where prefixes cannot decide |
//! | `imported` | the contents that came from the old server |
//! | `other_memories` | the files from before a change of `memory` |
//! | `unjudged` | the files that were released without reaching their guard |
//! | `early_expiry` | the files that a wrong clock has made the guards forget |
//! | `series`, `sequence` | usual sizes and sequence numbers |
//! | `successor` | the next file that waits for its turn in a sequence |
//! | `budget` | the counts, their limits, and expiry |
//! | `privacy` | the memory of removed accounts, and the erasure of names |
//! | `cut_offs` | the cut-off before the gate is in use |
//! | `late` | the memory that an old site has gained after its reserve's last entry |
//! | `command`, `snapshot` | the operator's command; the tables in a snapshot |

mod beginnings;
mod budget;
mod check;
mod command;
mod cut_offs;
mod decision;
mod duplicates;
mod early_expiry;
mod exact;
mod first_lines;
mod imported;
mod late;
mod openings;
mod other_memories;
mod prefixes;
mod privacy;
mod remembered;
mod sequence;
mod series;
pub(crate) mod snapshot;
mod successor;
mod trigger_words;
mod unjudged;

use crate::correction::Correction;
use crate::indexed_table::IndexedTable;
use crate::names::AccountName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::table::Table;

pub(crate) use beginnings::note_lengths;
pub use beginnings::{beginnings_to_hash, unjudged_beginning};
pub(crate) use budget::{EXPIRED_PER_TICK, guard_violation};
pub use budget::{GuardBudget, MemoryUsage};
pub use check::{GuardCheck, GuardMemory, GuardedFile, NumberRange};
pub use command::GuardCommand;
pub(crate) use cut_offs::{hold_after_cut_off, missed_cut_off};

pub use decision::{blind_spots, may_be_early};
pub(crate) use decision::{decide, joined};
pub(crate) use early_expiry::note_early_expiry;
pub use exact::{ExactComparison, ExactSearch, LongerFiles, Lookalikes};
pub use first_lines::{HEAD_BYTES, line_prefixes};
pub use imported::awaits_imports;
pub(crate) use imported::{adopt_imports, begin_import_adoption, named_memories, shares_memory};
pub(crate) use late::{LateMemory, LateTraces};
pub use openings::opening_bits;
pub use prefixes::{prefixes_to_hash, unhashed_remark};
pub(crate) use privacy::{erase_imported_names, erase_judged_names, forget_series_of, has_names_to_erase};
pub(crate) use remembered::JudgedFile;
pub use series::{GuardSeries, SeriesKey};
pub use trigger_words::is_trigger_word;
pub(crate) use unjudged::remember_unjudged;

/// The memory of all guards.
#[derive(Clone, Default)]
pub struct Guards {
    /// In the order of their expiry. Each row is a packed `RememberedFile`.
    files: Table<remembered::Slot, Box<[u8]>>,
    series: Table<SeriesKey, GuardSeries>,
    recent_lengths: IndexedTable<GuardMemory, beginnings::RecentLengths>,
    recent_prefixes: IndexedTable<GuardMemory, prefixes::RecentPrefixes>,
    prefixes: IndexedTable<prefixes::PrefixKey, prefixes::HashedFile>,
    imported: IndexedTable<imported::ImportKey, imported::RememberedImport>,
    /// The accounts with imports from before the upgrade, each with the last path that has been read.
    unread_imports: Table<AccountName, Option<String>>,
    // Derived from the tables.
    by_fingerprint: OrderedMap<(remembered::Fingerprint, remembered::Slot), (), 64>,
    series_by_expiry: OrderedSet<(u64, SeriesKey)>,
    entries_of_accounts: OrderedMap<AccountName, u64>,
    usage_of_memories: OrderedMap<GuardMemory, MemoryUsage>,
    /// The number of files that each account has in each memory.
    files_of_accounts: OrderedMap<(AccountName, GuardMemory), u64>,
}

impl Guards {
    pub(crate) fn redate(&mut self, by: Correction) {
        // The rows return in their order, after all have left, because each one outlasts the earlier files that it resembles.
        let mut moved = Vec::new();
        for (slot, row) in self.files.clone().iter() {
            if let Some(file) = remembered::RememberedFile::unpack(row).filter(|file| by.covers(file.judged_ms)) {
                self.forget_file(*slot);
                moved.push((file, slot.until_ms()));
            }
        }
        for (mut file, mut until_ms) in moved {
            by.redate_with(&mut file.judged_ms, Some(&mut until_ms));
            self.remember(&file, until_ms);
        }
        for (key, row) in self.series.clone().iter().filter(|(_, row)| by.covers(row.changed_ms)) {
            let mut row = row.clone();
            by.redate(&mut row.changed_ms);
            by.prolong(&mut row.until_ms);
            self.put_series(key.clone(), row);
        }
        self.recent_lengths.change_all(|row| row.redate(by));
        self.prefixes.change_all(|row| row.redate(by));
        self.imported.change_all(|row| row.redate(by));
    }
}
