//! Checks the external effects of work on events. Two effects never overlap for one event or one ordering key, and a non-repeatable effect
//! never happens twice.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{EventId, EventState, NodeId, SessionId, State, WorkItem};
use parking_lot::Mutex;

/// A step that is currently running.
struct Effect {
    session: SessionId,
    event: EventId,
    key: Option<String>,
    /// For the report.
    name: String,
}

#[derive(Default)]
struct EffectLog {
    running: BTreeMap<u64, Effect>,
    begun: u64,
    /// The non-repeatable steps that have taken effect.
    taken: BTreeSet<(EventId, u32)>,
}

#[derive(Default)]
pub(crate) struct Work {
    effects: Mutex<EffectLog>,
}

impl Work {
    /// Records the start of a step. Pass the returned number to [`Work::ends`].
    pub(crate) fn begins(&self, node: NodeId, session: SessionId, work: &WorkItem) -> (u64, Result<(), String>) {
        let key = work.event.ordering_key().map(ToString::to_string);
        let name = format!("attempt {} of event {} (key {key:?}) on node {node}", work.lease.attempt, work.event.id);
        let effect = Effect { session, event: work.event.id, key, name };
        let mut effects = self.effects.lock();
        let excludes =
            |other: &&Effect| other.event == effect.event || (effect.key.is_some() && other.key == effect.key);
        let result = match effects.running.values().find(excludes) {
            Some(other) => Err(format!("{} begins while {} runs", effect.name, other.name)),
            None => Ok(()),
        };
        effects.begun += 1;
        let number = effects.begun;
        effects.running.insert(number, effect);
        (number, result)
    }

    pub(crate) fn ends(&self, number: u64) {
        self.effects.lock().running.remove(&number);
    }

    pub(crate) fn process_dies(&self, session: SessionId) {
        self.effects.lock().running.retain(|_, effect| effect.session != session);
    }

    /// Records that a non-repeatable step takes effect.
    pub(crate) fn takes_effect(&self, event: EventId, step: u32) -> Result<(), String> {
        if self.effects.lock().taken.insert((event, step)) {
            return Ok(());
        }
        Err(format!("step {step} of event {event} must not be repeated and was"))
    }

    /// Whether the step has taken effect, as an operator would learn from the receiver. `None` while it is still running.
    pub(crate) fn has_taken_effect(&self, event: EventId, step: u32) -> Option<bool> {
        let effects = self.effects.lock();
        let is_running = effects.running.values().any(|effect| effect.event == event);
        (!is_running).then(|| effects.taken.contains(&(event, step)))
    }

    /// How many steps have begun.
    pub(crate) fn begun(&self) -> u64 {
        self.effects.lock().begun
    }
}

/// Checks that every lease belongs to a process that the state considers running.
pub(crate) fn check_leases(state: &State) -> Result<(), String> {
    for id in state.queue.leased_events() {
        let Some(EventState::Leased(lease)) = state.queue.events().get(&id).map(|event| event.state.clone()) else {
            continue;
        };
        let session = state.members.get(&lease.node).and_then(|member| member.session);
        if session != Some(lease.session) {
            return Err(format!("event {id} is leased to {lease:?}, and the node's process is {session:?}"));
        }
    }
    Ok(())
}
