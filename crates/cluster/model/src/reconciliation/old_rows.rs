//! Rows from before release 0.11, which have no facts. Only those whose outcome is certain are counted.

use std::borrow::Cow;

use super::addressee::Addressee;
use super::fact::{Affected, ClosureKind, DeliveryPlan, Fact, FactKind, Handover, Occasion};
use crate::step_report::StepResult;
use crate::transfers::{NameScope, Transfer, TransferState};

/// The kinds of step whose deliveries left no record of their own.
const UNRECORDED_KINDS: [&str; 4] = ["webhook", "command", "share", "publish"];

/// The row's facts. They begin with [`FactKind::Received`], unless the row is old and its outcome uncertain.
pub(super) fn facts_of(row: &Transfer) -> Cow<'_, [Fact]> {
    if row.facts().is_empty() { Cow::Owned(certain_facts(row).unwrap_or_default()) } else { Cow::Borrowed(row.facts()) }
}

/// Step reports can only make an outcome uncertain. The deliveries themselves come from the confirmed names at sites.
fn is_plain(row: &Transfer) -> bool {
    let has_plain_steps = row.steps.iter().all(|report| {
        matches!(report.result, StepResult::Succeeded { .. }) && !UNRECORDED_KINDS.contains(&report.kind.as_str())
    });
    has_plain_steps
        && row.standing().state == TransferState::Processed
        && row.is_finished()
        && row.mark().is_none()
        && row.holds().is_empty()
        && row.receivers().is_empty()
        && row.steps.len() < Transfer::STEPS_MAX
        && !row.may_lack_names()
        && !row.is_run()
}

fn certain_facts(row: &Transfer) -> Option<Vec<Fact>> {
    if !is_plain(row) {
        return None;
    }
    let fact = |at_ms: u64, kind| Fact { at_ms: at_ms.max(row.stored_ms), by: None, kind };
    let mut facts = vec![fact(0, FactKind::Received)];
    let mut sites = Vec::new();
    for name in row.names() {
        let NameScope::Site { site, delivery, sent_ms } = &name.place else { continue };
        // A second name at a site may be a part or a repetition.
        if sites.contains(&site) {
            return None;
        }
        sites.push(site);
        let destination = Addressee::Site(site.clone());
        let steps = vec![(delivery.step, destination.clone())];
        let plan = DeliveryPlan { run: delivery.event, account: None, occasion: Occasion::Selection, steps };
        facts.push(fact(0, FactKind::Owed(Box::new(plan))));
        let handover = Handover {
            run: delivery.event,
            id: *delivery,
            destination,
            name: Some(name.path.clone()),
            sha256: row.sha256,
            parts: 1,
            source: 0,
            twin: None,
            is_fallback: false,
            may_be_known: false,
        };
        facts.push(fact((*sent_ms)?, FactKind::Arrived(Box::new(handover))));
    }
    if sites.is_empty() {
        // A route that has delivered nothing may have left the file to a schedule.
        if row.event.is_some() || !row.steps.is_empty() {
            return None;
        }
        facts.push(fact(0, FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", Vec::new())));
    }
    facts.sort_by_key(|fact| fact.at_ms);
    Some(facts)
}
