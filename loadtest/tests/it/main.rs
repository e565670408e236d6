//! The short forms of the harness's commands, against real nodes.

#![allow(clippy::unwrap_used, reason = "test code")]

mod compare;
mod faults;
mod histories;
mod partners;
mod scenarios;
mod statements;
