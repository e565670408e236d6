//! The destinations that a release covers if its objection names none. The person has to ask each of them.

use std::collections::BTreeSet;

use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::standing::Standing;
use crate::names::AccountName;
use crate::queue::EventRecord;
use crate::routes::{self, Step};
use crate::state::State;

/// `None` stands for the accounts that the step chooses for each file, and for the members of shared folders.
fn recipients_of(state: &State, account: &AccountName, step: &Step) -> Vec<Option<Recipient>> {
    if let Some(recipient) = Recipient::named_by(step).filter(|_| step.passes_file_on()) {
        return vec![Some(recipient)];
    }
    let destinations = step.destinations().into_iter().map(|(one, _)| one).chain(step.receiving_account());
    let named: Vec<_> = destinations.map(|one| Some(Recipient::from(one.for_partner(state, account)))).collect();
    if named.is_empty() { vec![None] } else { named }
}

/// Finished deliveries stay in the list, so that an approver reads the same line as the requester.
fn listed_recipients(state: &State, event: &EventRecord) -> BTreeSet<Option<Recipient>> {
    let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let mut paths: BTreeSet<_> = state.runs.work_files(run).into_iter().map(|one| one.file.path).collect();
    paths.extend(state.runs.originals(run).into_iter().map(|one| one.path));
    let others = routes::all_routes_of(state, &run.account).filter(|route| paths.iter().any(|path| route.takes(path)));

    let mut recipients = BTreeSet::new();
    for route in others.chain([&*run.route, &*event.route]) {
        for step in route.steps.iter().filter(|step| step.passes_file_on()) {
            recipients.extend(recipients_of(state, &run.account, step));
        }
    }
    let files = state.runs.work_files(run);
    let accounts: BTreeSet<_> = files.iter().map(|one| &one.account).chain([&run.account]).collect();
    if accounts.into_iter().any(|account| super::shares::has_share(state, account)) {
        recipients.insert(None);
    }
    recipients
}

pub(super) fn coverage_in_words(state: &State, event: &EventRecord) -> String {
    let in_words =
        |one: Option<Recipient>| one.map_or_else(|| "the receiving accounts".to_owned(), |one| one.to_string());
    let named: Vec<_> = listed_recipients(state, event).into_iter().map(in_words).collect();
    let list = if named.is_empty() { String::new() } else { format!(": {}", named.join(", ")) };
    format!("a release can count for every destination, also in other routes that take the file, so ask each{list}")
}

fn follows_recovery(state: &State) -> bool {
    state.formats().has(crate::Feature::SafeRecovery) && crate::recovery::lost_period(state).is_some()
}

/// The recipients to which the release of the event's hold is limited. `None` unless the cluster has been recovered.
pub(super) fn released_recipients(state: &State, event: &EventRecord) -> Option<BTreeSet<Option<Recipient>>> {
    follows_recovery(state).then(|| listed_recipients(state, event))
}

impl Objection {
    /// Whether this consent only records that a recipient was asked. It permits nothing by itself, and outlasts its run.
    pub(super) fn is_listing(&self) -> bool {
        matches!(self, Self::Listed { .. })
    }
}

impl Passage<'_> {
    fn is_listed(&self, doubt: u64, consents: &BTreeSet<Objection>) -> bool {
        let mut recipients = recipients_of(self.state, &self.run.account, self.step).into_iter();
        recipients.all(|recipient| consents.contains(&Objection::Listed { doubt, recipient }))
    }

    /// Whether a finished run has ended this [doubt](Objection::recovery_doubt). A released run does so only for the listed recipients.
    pub(super) fn is_settled(&self, doubt: u64, standing: &Standing) -> bool {
        let is_of_doubt = |one: &Objection| matches!(one, Objection::Listed { doubt: own, .. } if *own == doubt);
        standing.is_processed
            && (!standing.consents.iter().any(is_of_doubt) || self.is_listed(doubt, &standing.consents))
    }

    /// Whether a person has overruled the objection. After a recovery, the hold must also have listed this step's recipient.
    pub(super) fn is_overruled(&self, objection: &Objection, consents: &BTreeSet<Objection>) -> bool {
        if !consents.contains(objection) {
            return false;
        }
        let Some(doubt) = objection.recovery_doubt().filter(|_| follows_recovery(self.state)) else { return true };
        self.is_listed(doubt, consents)
    }
}
