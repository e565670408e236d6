//! The pool's decisions as cases, and the pool with its workers against a fake log.
//!
//! | file | subject |
//! |---|---|
//! | `deciding`, `fencing` | the pure core; the times of the fence in a seeded simulation |
//! | `bench` | a pool with real actors, a log in memory and fake steps |
//! | `running`, `mishaps`, `resizing`, `speed` | that pool at work, with failing steps, with a changing size, under load |

mod bench;
mod deciding;
mod fencing;
mod mishaps;
mod resizing;
mod running;
mod speed;
