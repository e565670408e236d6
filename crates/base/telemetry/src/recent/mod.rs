//! The most recent lines of this node's log, kept in memory so that they can be queried through any node, wherever the process's log goes.
//!
//! The lines come from a `tracing` layer behind the same filter as standard error. Nothing is kept on disk, so they are lost when the
//! process exits. The permanent log is wherever the service manager stores it.

mod layer;
mod line;
mod rate_limit;
mod ring;
mod secrets;

pub use line::LogLine;
pub use ring::{RecentLines, Selection, Span};
