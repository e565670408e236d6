//! Everything that has already passed a transfer's file on, for the person who is about to send it again.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::file_names::NameScope;
use super::transfer::Transfer;
use crate::ids::TransferId;
use crate::names::FilePath;
use crate::reconciliation::{LATE_REFUSAL, late_refusals};
use crate::state::State;
use crate::step_report::StepResult;
use crate::{DeliveryStatus, Destination, deliveries_of};

/// The deliveries that are listed. The older ones are only counted.
const LISTED_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EarlierDelivery {
    pub at_ms: u64,
    /// A site, `account NAME`, or a step such as `the webhook of step 2`.
    pub destination: String,
    pub path: Option<FilePath>,
    /// The file may or may not have arrived.
    pub is_in_doubt: bool,
    /// An event is delivering the file, or waits to do so.
    pub is_under_way: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EarlierDeliveries {
    /// The latest ones, oldest first.
    pub listed: Vec<EarlierDelivery>,
    pub count: usize,
    /// The transfer log has lost the transfer's history, or a part of it, so there may have been further deliveries.
    pub may_be_incomplete: bool,
}

impl EarlierDelivery {
    pub fn in_words(&self) -> String {
        let at = Timestamp::from_second((self.at_ms / 1000) as i64).unwrap_or_default();
        let path = self.path.as_ref().map(|path| format!(" as {path}")).unwrap_or_default();
        let doubt = match (self.is_in_doubt, self.is_under_way) {
            (true, _) => ", with an unknown outcome",
            (_, true) => ", still under way",
            _ => "",
        };
        format!("to {}{path} at {at}{doubt}", self.destination)
    }
}

/// Combines the transfer log, which also knows calls and unknown outcomes, with the archive, which remembers longer. `recorded` is the
/// transfer's row in the history, and counts if the log has none.
pub fn earlier_deliveries(state: &State, id: TransferId, recorded: Option<&Transfer>) -> EarlierDeliveries {
    let archived = state.archive.of_transfer(id).filter_map(|(_, row)| {
        let destination = row.delivery()?.destination.to_string();
        Some(EarlierDelivery {
            at_ms: row.at_ms,
            destination,
            path: Some(row.path.clone()),
            is_in_doubt: false,
            is_under_way: false,
        })
    });
    let mut all: BTreeSet<_> = archived.collect();
    let row = state.transfer(id).or(recorded);
    if let Some(row) = row {
        add_logged(state, row, &mut all);
    }
    // A row that has come back from the archive names no copies.
    let is_partial = |row: &Transfer| {
        row.replicas.is_empty()
            || row.may_lack_names()
            || row.may_lack_receivers()
            || row.steps.len() >= Transfer::STEPS_MAX
    };
    let count = all.len();
    let listed = all.into_iter().skip(count.saturating_sub(LISTED_MAX)).collect();
    EarlierDeliveries { listed, count, may_be_incomplete: row.is_none_or(is_partial) }
}

fn add_logged(state: &State, row: &Transfer, all: &mut BTreeSet<EarlierDelivery>) {
    let certain = |at_ms, destination, path| EarlierDelivery {
        at_ms,
        destination,
        path,
        is_in_doubt: false,
        is_under_way: false,
    };
    for receiver in row.receivers() {
        if super::status_of_placement(state, row, receiver) != super::DeliveryStatus::Delivered {
            continue;
        }
        let destination = Destination::account(receiver.account.as_str()).to_string();
        let is_archived = |one: &EarlierDelivery| one.destination == destination && one.at_ms <= receiver.at_ms;
        if !all.iter().any(is_archived) {
            all.insert(certain(receiver.at_ms, destination, Some(receiver.path.clone())));
        }
    }
    let refused: Vec<_> = late_refusals(row).map(|(delivery, _)| delivery).collect();
    for name in row.names() {
        if let NameScope::Site { site, delivery, sent_ms: Some(at_ms) } = &name.place {
            let sent = certain(*at_ms, site.clone(), Some(name.path.clone()));
            let is_in_doubt = refused.contains(delivery);
            // The archive lists the same delivery, and knows of no refusal.
            all.remove(&sent);
            all.insert(EarlierDelivery { is_in_doubt, ..sent });
        }
    }
    for report in row.steps.iter().filter(|report| matches!(report.kind.as_str(), "webhook" | "command" | "share")) {
        let kind = if report.kind == "share" { "link" } else { report.kind.as_str() };
        if let StepResult::Succeeded { .. } = report.result {
            all.insert(certain(report.started_ms, format!("the {kind} of step {}", report.step + 1), None));
        }
    }
    for one in deliveries_of(state, row) {
        let is_archived =
            || state.archive.of_transfer(row.id).any(|(_, file)| file.delivery().map(|sent| sent.run) == one.event);
        let at_ms = one.at_ms.unwrap_or(row.stored_ms);
        let has_failed = one.event.is_some_and(|event| crate::gate::has_failed_to_send(state, row.id, event));
        let (is_in_doubt, is_under_way) = match one.status {
            DeliveryStatus::InProgress => (false, true),
            DeliveryStatus::OutcomeUnknown => (true, false),
            DeliveryStatus::GivenUp if crate::gate::proves_absence(state, row.id, &one.destination, at_ms) => continue,
            DeliveryStatus::GivenUp if has_failed => continue,
            // The names already list a delivery that was refused after its confirmation.
            DeliveryStatus::GivenUp if one.reason.as_deref() == Some(LATE_REFUSAL) => continue,
            // The row does not record how far the delivery had come, so it may have been discarded with an unknown outcome.
            DeliveryStatus::GivenUp if !one.names.is_empty() => (true, false),
            // The row's receivers have only the first delivery to an account.
            DeliveryStatus::Delivered if one.is_resend && one.destination.is_account && !is_archived() => {
                (false, false)
            }
            _ => continue,
        };
        let delivery = certain(at_ms, one.destination.to_string(), one.names.first().cloned());
        all.insert(EarlierDelivery { is_in_doubt, is_under_way, ..delivery });
    }
}
