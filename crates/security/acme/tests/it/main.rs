//! Orders against a real CA.

#![allow(clippy::unwrap_used, reason = "test code")]

mod pebble;
mod pebble_server;
