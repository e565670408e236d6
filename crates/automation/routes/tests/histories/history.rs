//! Draws, replays and shrinks one history.

use crate::action::Action;
use crate::draw::{Draw, Plan};
use crate::flows::Flow;
use crate::rules::Violation;
use crate::setup::Setup;
use crate::world::World;

#[derive(Clone)]
pub(crate) struct History {
    setup: Setup,
    pub(crate) actions: Vec<Action>,
}

impl History {
    /// Also returns the world at the history's end.
    pub(crate) fn draw(plan: Plan, flow: Flow, seed: u64, formats: flotilla_model::Release) -> (Self, World) {
        let mut draw = Draw::new(seed);
        let mut history = Self { setup: draw.setup(flow, formats), actions: Vec::new() };
        let mut world = World::new(history.setup);
        for planned in plan(&mut draw) {
            let action = planned.unwrap_or_else(|| draw.action(&world));
            history.actions.push(action);
            world.act(action);
        }
        world.finish();
        (history, world)
    }

    fn replay(&self) -> World {
        let mut world = World::new(self.setup);
        self.actions.iter().for_each(|action| world.act(*action));
        world.finish();
        world
    }

    /// Removes actions and unusual settings for as long as such a violation remains.
    pub(crate) fn shrunk(mut self, is_wanted: impl Fn(&Violation) -> bool) -> Self {
        loop {
            let former = (self.setup, self.actions.len());
            for length in [8, 2, 1] {
                for first in (0..self.actions.len()).step_by(length).rev() {
                    let end = self.actions.len().min(first + length);
                    self.simplify(&is_wanted, |simpler| drop(simpler.actions.drain(first..end)));
                }
            }
            self.simplify(&is_wanted, |simpler| simpler.setup.has_archive = false);
            self.simplify(&is_wanted, |simpler| simpler.setup.has_lowest_limits = false);
            self.simplify(&is_wanted, |simpler| simpler.setup.repeats_proposals = false);
            self.simplify(&is_wanted, |simpler| simpler.setup.has_answers = false);
            if (self.setup, self.actions.len()) == former {
                return self;
            }
        }
    }

    fn simplify(&mut self, is_wanted: impl Fn(&Violation) -> bool, change: impl FnOnce(&mut Self)) {
        let mut simpler = self.clone();
        change(&mut simpler);
        if simpler.replay().ledger.violations.iter().any(is_wanted) {
            *self = simpler;
        }
    }

    pub(crate) fn report(&self) -> String {
        let mut lines = vec![format!("{:?}", self.setup)];
        lines.extend(self.actions.iter().map(|action| format!("    {action:?}")));
        lines.push("    (the sites recover, and all work is done)".to_owned());
        let world = self.replay();
        lines.extend(world.ledger.violations.iter().map(|violation| format!("  {violation:?}")));
        lines.push(format!("  arrivals: {:?}, answers: {:?}", world.ledger.arrivals, world.answers.received));
        if std::env::var_os("SHOW_ROWS").is_some() {
            for file in world.ledger.numbers() {
                lines.push(format!("  row {file}: {}", serde_json::to_string(&world.row_of(file)).unwrap()));
            }
            lines.extend(
                world
                    .events()
                    .map(|event| format!("  event {}: {:?} {:?}", event.id, event.state, world.files_of(event))),
            );
        }
        lines.join("\n")
    }
}
