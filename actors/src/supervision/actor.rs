//! The trait of a supervised actor. An actor has no messages: it reads the desired and the actual state again at each turn. It never
//! sees actix's context, so that it cannot start a timer that a flooded mailbox would starve.

use serde::Serialize;

use super::context::Ctx;
use crate::ports::Changes;

/// Why an actor has a turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The incarnation starts. Jobs and changes of an earlier one are gone.
    Start,
    /// The timer fired that the policy asks for. At most one tick is outstanding.
    Tick,
    /// Something that the actor reads has changed, or a job that it spawned has ended. One turn may stand for many changes.
    Change,
}

/// Whether an actor that was asked to stop is done, or still has something to finish.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drain {
    /// Nothing is left to do: stop now.
    Done,
    /// The actor still gets turns, and calls [`Ctx::finish`] when it is done, or the deadline of the stop ends it.
    Later,
}

/// An actor under supervision. All methods run on the actor's Arbiter and must not block; a panic costs one incarnation.
pub trait Supervised: Sized + 'static {
    /// The actor's public status, published after each turn.
    type Status: Clone + Default + PartialEq + Serialize + Send + Sync + 'static;

    /// Compares the desired state with the actual one, and acts.
    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>);

    /// The status as it is now.
    fn status(&self) -> Self::Status;

    /// The changes that wake the actor. Each incarnation subscribes before its first turn, so that it misses none.
    fn changes(&self) -> Vec<Changes> {
        Vec::new()
    }

    /// An ordered stop was asked for.
    fn stopping(&mut self) -> Drain {
        Drain::Done
    }
}
