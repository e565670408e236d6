//! An admin server for the tests of the REST API and the console: real HTTPS on loopback, and the real state machine on an in-memory log.
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

pub mod browser;
pub mod harness;
pub mod queue;
pub mod scenes;
pub mod user;
