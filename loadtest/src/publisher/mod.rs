//! A client for `POST /events/stream`: one long HTTP/1.1 request over TLS that sends events as JSON lines and gets one line back for each.
//!
//! The client shares the machine with the servers that it measures, so it must be very cheap. The lines are generated before the run, many
//! of them share a chunk, a TLS record and a system call, and responses are scanned rather than parsed. Every response is still checked:
//! anything other than the id of a new event ends the run.
//!
//! | file | subject |
//! |---|---|
//! | `loops`, `connection`, `in_flight` | when events are sent, and which are in flight |
//! | `lines`, `response`, `chunked` | the bytes in both directions |

mod chunked;
mod connection;
mod in_flight;
mod lines;
mod loops;
mod response;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use connection::{Connection, Target};
pub(crate) use lines::EventLines;
pub(crate) use loops::{Published, StopCondition, closed_loop, on_own_thread, paced};
