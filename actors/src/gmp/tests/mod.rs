//! Tests of the pool's decisions, and of the pool and its workers against a fake log.
//!
//! | file | subject |
//! |---|---|
//! | `deciding`, `fencing` | the pure core; the fence's timeouts in a seeded simulation |
//! | `fixture` | a pool with real actors, an in-memory log and fake steps |
//! | `running`, `mishaps`, `resizing`, `speed` | that pool at work, with failing steps, with a changing size, under load |

mod deciding;
mod fencing;
mod fixture;
mod mishaps;
mod resizing;
mod running;
mod speed;
