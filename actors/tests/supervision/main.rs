//! Proof of supervision, trap by trap: what actix does by itself, and what an actor under our supervisor does instead.
//!
//! | file | subject |
//! |---|---|
//! | `probe` | the actor under test |
//! | `lifecycle`, `panics`, `placement`, `signals` | start and stop, restarts, threads, ticks and changes |
//! | `actix_traps` | what actix does by itself |
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod actix_traps;
mod lifecycle;
mod panics;
mod placement;
mod probe;
mod signals;
