//! The stored tables of the partners' activity and the tracking feed.

use crate::activity::ActivityIndex;
use crate::snapshot::{Part, table_part};

pub(crate) const ACTIVITY: Part = Part {
    index: |state| state.activity_index = ActivityIndex::of(state.activity.iter()),
    ..table_part!(positional, |state| state.activity)
};
pub(crate) const FEED: Part = table_part!(positional, |state| state.feed);
pub(crate) const FEED_READERS: Part = table_part!(positional, |state| state.feed_readers);
