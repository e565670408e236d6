//! Tests of supervision. They compare the pitfalls of plain actix with the behaviour of an actor under our supervisor.
//!
//! | file | subject |
//! |---|---|
//! | `probe` | the actor under test |
//! | `lifecycle`, `panics`, `placement`, `signals` | start and stop, restarts, threads, ticks and changes |
//! | `actix_pitfalls` | the behaviour of plain actix |
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod actix_pitfalls;
mod lifecycle;
mod panics;
mod placement;
mod probe;
mod signals;
