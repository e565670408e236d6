//! Work that is spread over several commands.
//!
//! | file | subject |
//! |---|---|
//! | `jobs` | the jobs, and the share of them that each command does |
//! | `rejected_names` | the search for further names of files that a scanner has rejected |
//! | `staging` | changes that do not fit in one log entry |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod jobs;
mod rejected_names;
pub(crate) mod snapshot;
mod staging;

use crate::table::Table;

pub(crate) use jobs::{Job, queue_job, work_off};
pub(crate) use rejected_names::queue_names_of;
pub(crate) use staging::{PART_BYTES_MAX, Stageable, StagedPart, in_parts, put_part};

/// The work that later commands finish.
#[derive(Clone, Default)]
pub(crate) struct Backlog {
    /// Other work that later commands finish.
    jobs: Table<u64, Job>,
}

impl Backlog {
    pub(crate) fn jobs(&self) -> &Table<u64, Job> {
        &self.jobs
    }
}
