//! The merged log of all nodes: each node is asked for its latest lines, and the results are sorted by time.

mod merge;
mod position;
mod query;
mod stream;

pub(crate) use merge::Cursor;
pub(crate) use position::Position;
pub(crate) use query::{LineFilter, page, since};
pub(crate) use stream::LogSource;
