//! Joins the pieces of a download. Each range is a start and an end, without that end.

use std::ops::Range;

/// Removes the ranges that touch `new`, and returns their union with it.
pub(crate) fn take_touching(ranges: &mut Vec<(u64, u64)>, new: Range<u64>) -> Range<u64> {
    let mut joined = new;
    ranges.retain(|(start, end)| {
        let is_apart = *end < joined.start || joined.end < *start;
        if !is_apart {
            joined = joined.start.min(*start)..joined.end.max(*end);
        }
        is_apart
    });
    joined
}
