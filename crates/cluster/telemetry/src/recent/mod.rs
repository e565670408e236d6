//! Keeps the most recent lines of this node's log in memory, so that they can be queried through any node regardless of where the log is
//! written.
//!
//! The lines come from a `tracing` layer behind the same filter as standard error. Nothing is kept on disk, so they are lost when the
//! process exits. The service manager keeps the permanent log.

mod layer;
mod line;
mod rate_limit;
mod ring;
mod secrets;

pub use line::LogLine;
pub use ring::{RecentLines, Selection, Span};
