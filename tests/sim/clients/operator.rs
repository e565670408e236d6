//! A simulated operator who resolves steps with an unknown outcome, after checking with their receiver.

use std::sync::Arc;

use flotilla_model::{ChangeEvents, Command, EventAction, EventId, EventState, ResolveAnswer};

use super::pause;
use crate::world::World;

/// Runs until the simulation ends.
pub(crate) async fn answer(world: Arc<World>) {
    loop {
        pause(300).await;
        let Some((_, running)) = world.any_running() else { continue };
        let view = running.consensus.view();
        let doubtful = view.state.queue.events_with_unknown_outcome(EventId(0)).filter_map(|event| match event.state {
            EventState::OutcomeUnknown { step, .. } => Some((event.id, step)),
            _ => None,
        });
        for (event, step) in doubtful.collect::<Vec<_>>() {
            let Some(has_happened) = world.oracles.work.has_taken_effect(event, step) else { continue };
            let answer = if has_happened { ResolveAnswer::Happened } else { ResolveAnswer::DoItAgain };
            world.note(format!("step {step} of event {event}: {answer:?}"));
            let action = EventAction::Resolve(answer);
            let command = Command::Queue(ChangeEvents { events: vec![event], action, now_ms: world.now_ms() });
            drop(running.consensus.propose(command).await);
        }
    }
}
