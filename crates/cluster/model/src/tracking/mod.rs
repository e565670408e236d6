//! The record of partners' activity, and the feed that passes all records on to integrations.
//!
//! | file | subject |
//! |---|---|
//! | `command` | the commands |
//! | `activity`, `activity_retention` | the activity log |
//! | `activity_file` | the file and the link of a download |
//! | `sent_ranges` | the pieces of a download |
//! | `client` | the partner's program and its algorithms, in the row of a login |
//! | `feed` | the tracking feed |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod activity;
mod activity_file;
mod activity_retention;
mod client;
mod command;
mod feed;
pub(crate) mod sent_ranges;
pub(crate) mod snapshot;

use crate::names::{AccountName, IntegrationName};
use crate::table::Table;

use crate::correction::Correction;
use activity::ActivityIndex;
pub use activity::{Activity, ActivityKind};
pub use activity_file::{ActivityFile, DownloadedFile, LinkDownload};
pub(crate) use activity_retention::{
    ACTIVITY_RETENTION_DEFAULT_S, activity_complete_since_ms, add_activity, evict_activity, forget_activity,
};
pub use client::{AlgorithmUse, LoginClient, SshAlgorithm};
pub use command::TrackingCommand;
pub use feed::{FeedEntry, FeedFact, SentFile, TransferChange};
pub(crate) use feed::{add_to_feed, feed_read, track, trim_feed};

/// The activity log and the tracking feed.
#[derive(Clone, Default)]
pub struct Tracking {
    activity: Table<u64, Activity>,
    feed: Table<u64, FeedEntry>,
    feed_readers: Table<IntegrationName, u64>,
    // Derived from the tables, and not stored.
    activity_index: ActivityIndex,
}

impl Tracking {
    pub fn activity(&self) -> &Table<u64, Activity> {
        &self.activity
    }

    /// The rows of an account of this name whose numbers are below `before`, newest first. Refused logins are left out.
    pub fn actions_of<'a>(
        &'a self,
        account: &AccountName,
        before: u64,
    ) -> impl Iterator<Item = (u64, &'a Activity)> + use<'a> {
        let numbers = self.activity_index.numbers_of(account, false, before);
        numbers.filter_map(move |number| Some((number, self.activity.get(&number)?)))
    }

    /// The refused logins of an account of this name, newest first.
    pub fn refusals_of<'a>(&'a self, account: &AccountName) -> impl Iterator<Item = &'a Activity> + use<'a> {
        self.activity_index.numbers_of(account, true, u64::MAX).filter_map(move |number| self.activity.get(&number))
    }

    pub fn feed(&self) -> &Table<u64, FeedEntry> {
        &self.feed
    }

    /// The position up to which each integration has read the feed.
    pub fn feed_readers(&self) -> &Table<IntegrationName, u64> {
        &self.feed_readers
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.activity.change_all(|row| by.redate(&mut row.at_ms));
    }
}
