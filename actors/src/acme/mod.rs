//! Certificates from public CAs, ordered and renewed with ACME (RFC 8555).
//!
//! The primary orders one certificate at a time and records the outcome in the log. Each node copies issued certificates from the log to
//! its own store, where the certificates actor picks them up. `core` decides when, `actor` acts, and the protocol is behind a port.
//!
//! CAs limit the number of orders and failures per hour and per week. Failures are therefore recorded in the log with the time of the next
//! attempt, so that a new primary does not reset the back-off and a restart does not repeat an order.

mod actor;
mod core;
mod status;

pub use actor::{AcmePorts, start};
pub(crate) use core::renews_in_time;
pub use core::{AcmeConfig, AcmeCore, Effect};
pub use status::AcmeStatus;

#[cfg(test)]
mod tests;
