//! The stored tables of the partners' activity and the tracking feed.

use super::activity::ActivityIndex;
use crate::snapshot::{Part, table_part};

pub(crate) const ACTIVITY: Part = Part {
    index: |state| state.tracking.activity_index = ActivityIndex::of(state.tracking.activity.iter()),
    ..table_part!(positional, |state| state.tracking.activity)
};
pub(crate) const FEED: Part = table_part!(positional, |state| state.tracking.feed);
pub(crate) const FEED_READERS: Part = table_part!(positional, |state| state.tracking.feed_readers);
