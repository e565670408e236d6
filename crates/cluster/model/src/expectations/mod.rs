//! Expected files: which files must arrive or leave by when. See `docs/design/expected-files.md`.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `expectation`, `changes` | the rows; editing them, and advancing their deadlines |
//! | `watch`, `counting` | the deadlines of one account, and the files that count for them |
//! | `recounting`, `downloads` | faulty, retried and earlier uploads; resumed downloads |
//! | `late_files` | the files that an old site has counted, at their true times |
//! | `uncertainty` | the results that a recovery or a doubt about the time may have made wrong |
//! | `results` | the totals of past deadlines |
//! | `mail` | the mail about a deadline |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod changes;
mod command;
mod counting;
mod downloads;
mod expectation;
mod late_files;
mod mail;
mod recounting;
mod rejection;
mod results;
pub(crate) mod snapshot;
mod uncertainty;
mod watch;

use std::ops::Deref;

use crate::indexed_table::IndexedTable;
use crate::table::Table;

use crate::correction::Correction;
use crate::mention::Mention;
pub use command::ExpectationCommand;
pub(crate) use counting::{
    count_expected_arrival, count_expected_deliveries, count_expected_download, count_expected_placement,
    count_expected_receipt, withdraw_arrival,
};
pub use downloads::ResumedDownloads;
pub(crate) use expectation::expectation_violation;
pub use expectation::{
    DeadlineMail, DeadlineRule, Expectation, ExpectationKey, ExpectationKind, ExpectationOwner, ExpectedFiles,
    WatchKey, expectations_for, watched_expectation,
};
pub use late_files::DeadlineCaveat;
pub(crate) use late_files::{LateDeadline, count_restored_receipt, count_restored_upload};
pub(crate) use recounting::follow_transfer;
pub use rejection::ExpectationRejection;
use results::DeadlineResults;
pub use results::{DeadlineCounts, deadline_counts};
pub(crate) use uncertainty::note_uncertain_deadlines;
pub use uncertainty::{deadline_uncertainty, uncertain_periods_ms};
pub use watch::{CountedFile, Deadline, DeadlineChange, DeadlinePlan, DeadlineState, DeadlineTimes, DeadlineWatch};

/// The expectations, readable as a table, and their deadlines.
#[derive(Clone, Default)]
pub struct Expectations {
    rows: IndexedTable<ExpectationKey, Expectation>,
    watches: IndexedTable<WatchKey, DeadlineWatch>,
    results: DeadlineResults,
}

impl Expectations {
    /// Copies the tables that the draft of a batch sees.
    pub(crate) fn copy_draft_inputs(&mut self, from: &Self) {
        self.rows = from.rows.clone();
    }

    pub(crate) fn has_draft_inputs(&self, copy: &Self) -> bool {
        self.rows.has_rows_of(&copy.rows)
    }

    /// May have rows whose expectation no longer applies, until the primary removes them.
    pub fn watches(&self) -> &Table<WatchKey, DeadlineWatch> {
        &self.watches
    }

    /// The watches with a deadline that is missing or late.
    pub fn missed_watches(&self) -> impl Iterator<Item = (&WatchKey, &DeadlineWatch)> {
        self.watches.with(())
    }

    pub(crate) fn mentioning(&self, mention: Mention) -> impl Iterator<Item = (&ExpectationKey, &Expectation)> {
        self.rows.with(mention)
    }

    fn move_watches_forward(&mut self, by: Correction) {
        for (key, watch) in self.watches.clone().iter() {
            let mut moved = watch.clone();
            moved.move_forward(by, self.rows.get(&key.1).map_or(0, |row| row.changed_ms));
            if moved != *watch {
                self.watches.insert(key.clone(), moved);
            }
        }
    }

    pub(crate) fn has_file_after(&self, after_ms: u64) -> bool {
        self.watches.values().any(|watch| watch.has_file_after(after_ms))
    }

    /// Counts the files that have waited for the end of a doubt, whose dates were right.
    pub(crate) fn count_kept_files(&mut self) {
        for (key, watch) in self.watches.clone().iter() {
            if let Some(counted) = watch.with_kept_files_counted() {
                self.watches.insert(key.clone(), counted);
            }
        }
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        if by.is_forward() {
            self.move_watches_forward(by);
        }
        self.rows.change_all(|row| by.redate(&mut row.changed_ms));
        if by.is_forward() {
            return;
        }
        self.watches = IndexedTable::default();
        // These deadlines are judged again when their day comes.
        for (key, _) in self.results.counts.clone().iter().filter(|(key, _)| key.2 > by.to_ms) {
            self.results.counts.remove(key);
        }
    }
}

impl Deref for Expectations {
    type Target = Table<ExpectationKey, Expectation>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
