//! The trait of a supervised actor.
//!
//! Actors on different nodes exchange heartbeats and commands over the TLS mesh. A message updates state and wakes the receiving actor,
//! which reads the desired and the actual state again at each turn, so a restarted actor misses nothing. An actor has no access to the
//! actix context, so all its timing comes from its supervisor.

use serde::Serialize;

use super::context::Ctx;
use crate::ports::Changes;

/// The reason for an actor's turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The incarnation is starting. The jobs and pending changes of the previous one are gone.
    Start,
    /// The policy's timer fired. At most one tick is outstanding.
    Tick,
    /// Something that the actor reads has changed, or a job that it spawned has ended. One turn may cover many changes.
    Change,
}

/// Whether an actor that was asked to stop is done, or still has something to finish.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drain {
    /// Nothing is left to do: stop now.
    Done,
    /// The actor keeps getting turns until it calls [`Ctx::finish`] or the stop deadline passes.
    Later,
}

/// An actor under supervision. All methods run on the actor's Arbiter and must not block. A panic ends only the current incarnation.
pub trait Supervised: Sized + 'static {
    /// The actor's public status, published after each turn.
    type Status: Clone + Default + PartialEq + Serialize + Send + Sync + 'static;

    /// Compares the desired state with the actual one, and acts.
    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>);

    /// The current status.
    fn status(&self) -> Self::Status;

    /// The changes that wake the actor. Each incarnation subscribes before its first turn, so that it misses none.
    fn changes(&self) -> Vec<Changes> {
        Vec::new()
    }

    /// Called when a graceful stop is requested.
    fn stopping(&mut self) -> Drain {
        Drain::Done
    }
}
