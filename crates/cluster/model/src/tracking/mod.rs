//! The record of partners' activity, and the feed that passes all records on to integrations.
//!
//! | file | subject |
//! |---|---|
//! | `command` | the commands |
//! | `activity`, `activity_retention` | the activity log |
//! | `feed` | the tracking feed |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod activity;
mod activity_retention;
mod command;
mod feed;
pub(crate) mod snapshot;

use crate::apply::Correction;
use crate::names::IntegrationName;
use crate::table::Table;

use activity::ActivityIndex;
pub use activity::{Activity, ActivityKind, DownloadedFile};
pub use activity_retention::may_lack_activity_since;
pub(crate) use activity_retention::{add_activity, forget_activity, record_activity};
pub use command::TrackingCommand;
pub use feed::{FeedEntry, FeedFact, SentFile, TransferChange};
pub(crate) use feed::{add_to_feed, track};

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
