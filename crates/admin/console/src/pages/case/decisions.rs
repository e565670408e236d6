//! The people who have given up a delivery or settled an unknown outcome, as the reconciliation names them, and a resubmission that
//! is still running.

use flotilla_api::{TransferView, from_ms};
use flotilla_model::State;
use flotilla_model::reconciliation::{Decider, ExceptionKind, Reconciler, ReconciliationScope};

use super::story::StoryLine;

/// Empty once the file has left the transfer log. A delegate sees only the work of the sender's account.
pub(crate) fn decisions_about(state: &State, transfer: &TransferView, is_delegate: bool) -> Vec<StoryLine> {
    let Some(row) = state.transfer(transfer.id).filter(|_| !transfer.is_sender_withheld()) else { return Vec::new() };
    let accounts = is_delegate.then(|| std::collections::BTreeMap::from([(row.account.clone(), 0)]));
    let mut reconciler =
        Reconciler::new(ReconciliationScope { since_ms: 0, until_ms: u64::MAX, accounts, destination: None });
    reconciler.add(row);

    let mut lines = Vec::new();
    let own_run = row.event.and_then(|id| state.queue.events().get(&id));
    if let Some(run) =
        own_run.filter(|run| row.holds().iter().any(|hold| hold.event < run.id && hold.since_ms <= run.created_ms))
    {
        lines.push(StoryLine::new(from_ms(run.created_ms), "", "Started again from the first step"));
    }
    for one in reconciler.finish().exceptions {
        let Some(decider) = &one.decided else { continue };
        let (tone, lead, report) = match one.kind {
            ExceptionKind::Discarded => ("bad", "Given up", String::new()),
            ExceptionKind::Cancelled => ("bad", "Cancelled", String::new()),
            ExceptionKind::Settled => ("warn", "Decided", format!(": {}", one.reason)),
            _ => continue,
        };
        // The destination may be an account of another unit.
        let to = one.destination.name().filter(|_| !is_delegate).map(|name| format!("for {name} ")).unwrap_or_default();
        let rest = format!("{to}{}{report}", people(decider));
        lines.push(StoryLine { rest, ..StoryLine::new(from_ms(one.at_ms), tone, lead) });
    }
    lines
}

fn people(decider: &Decider) -> String {
    let approval = decider.approved_by.as_ref().map(|name| format!(", approved by {name}")).unwrap_or_default();
    format!("by {}{approval}", decider.by)
}
