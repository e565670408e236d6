//! The merged log of all nodes: each node is asked for its latest lines, and the results are sorted by time.

mod ask;
mod merge;
mod position;
mod stream;

pub(crate) use ask::{LineFilter, page, since};
pub(crate) use merge::Cursor;
pub(crate) use position::Position;
pub(crate) use stream::stream;
