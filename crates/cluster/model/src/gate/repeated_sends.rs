//! Two normal steps of one route that send a file to the same folder under the same name. That is the mistake of a correction, or of a
//! site's new address.

use super::aliases::{roots_on_one_server, user_of};
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::ruling::Judge;
use super::served_folders::{ReachedSteps, StepTarget, keeps_files};
use super::target_folder::TargetFolder;
use crate::Feature;
use crate::ids::TransferId;
use crate::queue::EventRecord;
use crate::routes::Step;

/// Whether a normal `send` has another one before or beside it.
pub(super) fn follows_send(event: &EventRecord, index: u32) -> bool {
    let earlier = || event.route.steps.iter().take(index as usize);
    (event.run_id() != event.id || earlier().any(|step| step.kind() == "send"))
        && !earlier().any(|step| *step == Step::OnFailure)
}

fn name_pattern_of(step: &Step) -> Option<String> {
    let Step::Action { settings, .. } = step else { return None };
    let settings: serde_json::Value = serde_json::from_str(settings).ok()?;
    Some(settings["name"].as_str().unwrap_or("{name}").to_owned())
}

impl Passage<'_> {
    fn has_place_of(&self, target: &StepTarget, recipient: &Recipient) -> bool {
        let other = target.recipient();
        let Some((own_folder, folder)) = TargetFolder::of(self.step, None).zip(TargetFolder::of(&target.step, None))
        else {
            return false;
        };
        let roots = if other == *recipient {
            vec![Default::default()]
        } else {
            roots_on_one_server(self.state, recipient, &other)
        };
        let user = || user_of(self.state, recipient);
        roots.iter().any(|[own_root, root]| own_folder.below(own_root).is_same_as(&folder.below(root), user))
            && name_pattern_of(self.step) == name_pattern_of(&target.step)
    }

    /// The sites at which the run has sent the file to this step's path, or is about to.
    pub(super) fn repeated_sends(&self, file: TransferId, recipient: &Recipient) -> Vec<Recipient> {
        let Self { state, event, run, index, .. } = *self;
        if self.terms.is_none()
            || !follows_send(event, index)
            || !(state.gate.is_guarded(file) || state.parameters.asks_when_in_doubt())
            || !state.formats().has(Feature::BalancedDays)
        {
            return Vec::new();
        }
        let is_neutral = |step: &Step| {
            keeps_files(step) || matches!(step.kind(), "guard" | "hold" | "checksum" | "scan" | "read" | "when")
        };
        let first = run.route.steps.iter().take(index as usize).rposition(|step| !is_neutral(step)).unwrap_or(0);

        let mut reached = ReachedSteps { state, run, at_gate: Some(event.id) };
        let mut sites = Vec::new();
        for target in reached.targets_between(first, index as usize) {
            if target.index == index && target.recipient() == *recipient {
                // The destinations after this one count only once they have the file, so that one of two can go.
                reached.at_gate = None;
            } else if target.step.kind() == "send"
                && self.has_place_of(&target, recipient)
                && reached.may_have_served(&target, self.positions_of(file))
            {
                sites.push(target.recipient());
            }
        }
        sites
    }
}

impl Judge<'_> {
    pub(super) fn examine_repeated_sends(&mut self, position: u32, file: TransferId, recipient: &Recipient) {
        if !follows_send(self.passage.event, self.passage.index) || !self.examined_sends.insert(file) {
            return;
        }
        let mut sites = self.passage.repeated_sends(file, recipient);
        sites.sort_unstable();
        for alike in sites.chunk_by(|one, next| one == next) {
            let objection = Objection::Copies { recipient: alike[0].clone(), count: alike.len() as u32 };
            self.add_objection(position, file, objection);
        }
    }
}
