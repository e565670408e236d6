//! Supervision on top of actix, adding what it lacks.
//!
//! An actor is woken by a tick, a change or the end of its own job, compares the desired state with the actual one, and acts
//! ([`Supervised::turn`]). Each point below has a test in `actors/tests/supervision/`:
//! - actix's own `Supervisor` does not survive a panic. This supervisor builds a new instance from a factory, with back-off, jitter and a
//!   budget, and the [`ActorHandle`] stays valid.
//! - A blocked actor's signals do not pile up: ticks are sent from outside, and at most one is outstanding.
//!
//! Messages reach an actor through shared state or a bounded channel, and wake it like any other change. Heavy futures run on the shared
//! runtime ([`Ctx::offload`]), never on an actor's own thread.
//!
//! | file | what it holds |
//! |---|---|
//! | `actor` | the trait that actors implement |
//! | `context` | what an actor can do during a turn: spawn jobs, fail, finish |
//! | `shell` | the wrapping actix actor: turns, published status, caught panics |
//! | `supervise` | the task that restarts one actor, sends its ticks and stops it |
//! | `restart` | when a failed actor restarts: back-off and budget |
//! | `supervisor` | all actors of a process, and the handle of each |
//! | `policy` | the settings that are fixed when an actor is spawned |
//! | `placement` | threads |
//! | `observer`, `status` | published values, and the lifecycle of an actor |

mod actor;
mod context;
mod observer;
mod placement;
mod policy;
mod restart;
mod shell;
mod status;
mod supervise;
mod supervisor;

pub use actor::{Cause, Drain, Supervised};
pub use context::Ctx;
pub use observer::Observer;
pub use policy::{Liveness, Policy, Weight};
pub use restart::RestartPolicy;
pub use status::{ActorState, ActorStatus, Failure, FailureKind};
pub use supervisor::{ActorHandle, Leaked, SpawnError, StopError, Supervisor};
