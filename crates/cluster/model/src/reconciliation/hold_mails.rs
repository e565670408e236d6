//! The mails about a file's holds. They are facts and not step reports, because a recovery reads those as the progress of the file's run.

use super::fact::{FactKind, HoldMail};
use super::recording::record;
use crate::formats::Feature;
use crate::queue::EventRecord;
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::transfers::Transfer;
use crate::{holds, outcomes};

/// Does nothing unless `mail` announces a hold or an unknown outcome.
pub(crate) fn note_hold_mail(state: &mut State, mail: &EventRecord, reports: &[StepReport]) {
    let announced = holds::announced_hold(mail).filter(|_| state.formats().has(Feature::FirstDay));
    let Some(event) = announced.and_then(|(id, _)| state.queue.events().get(&id)) else { return };
    let files = outcomes::reported_transfers(state, event);
    let mut facts = Vec::new();
    for report in reports {
        // A long outage of the mail server must not fill the row.
        if mail.failures == 0 || matches!(report.result, StepResult::Succeeded { .. }) {
            let sent = HoldMail { run: event.run_id(), report: report.clone() };
            facts.push((files.clone(), FactKind::HoldMail(Box::new(sent))));
        }
    }
    record(state, facts);
}

/// Oldest first. Each report has the time of its fact, which follows corrections of the clock.
pub fn recorded_hold_mails(row: &Transfer) -> impl Iterator<Item = StepReport> {
    row.facts().iter().filter_map(|fact| match &fact.kind {
        FactKind::HoldMail(mail) => Some(StepReport { started_ms: fact.at_ms, ..mail.report.clone() }),
        _ => None,
    })
}
