//! The table of a file and its copies, with one column for each destination.

use std::collections::BTreeSet;

use actix_web::web;
use askama::Template;
use flotilla_api::{DestinationView, HoldView, StepRunView, TransferView};
use flotilla_model::reconciliation::Addressee;
use flotilla_model::{Destination, EventId, EventRecord, EventState, State, Transfer, approvals, gate, outcomes};
use jiff::Timestamp;

use crate::error::ApiError;
use crate::resources::transfers;
use crate::{Tone, Visitor, filters};

/// Each copy may need a search of the history, and the page refreshes itself.
const COPIES_MAX: usize = 10;
/// The beginning of the reason for which an archive is incomplete at its destinations.
const LOST_PART: &str = "a part of the file ";

#[derive(Template)]
#[template(path = "case_copies.html")]
pub(crate) struct CopyTable {
    columns: Vec<Addressee>,
    /// The page's own file comes first.
    rows: Vec<CopyRow>,
    is_incomplete: bool,
    /// The parts of the page's file that a rejection has stopped. A destination's cell does not show which parts it lacks.
    stopped_parts: Vec<String>,
    /// The number of receiving accounts that the file's row keeps, if it may have had more.
    receivers_kept: Option<usize>,
    pub(crate) may_lack_names: bool,
}

struct CopyRow {
    transfer: TransferView,
    deliveries: Vec<CopyDelivery>,
}

struct CopyDelivery {
    to: Addressee,
    state: String,
    tone: &'static str,
    at: Option<Timestamp>,
    is_resend: bool,
}

impl CopyTable {
    pub(crate) async fn read(visitor: &Visitor, state: &State, own: &TransferView) -> Result<Self, ApiError> {
        let mut rows = vec![CopyRow::of(visitor, state, own.clone())];
        let others = related_files(state, own);
        for id in others.iter().take(COPIES_MAX) {
            if let Ok(found) = transfers::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(*id)).await {
                rows.push(CopyRow::of(visitor, state, found.into_inner()));
            }
        }
        let mut columns = Vec::new();
        for delivery in rows.iter().flat_map(|row| &row.deliveries) {
            if !columns.contains(&delivery.to) {
                columns.push(delivery.to.clone());
            }
        }
        // A delegate must not learn that another unit has a copy.
        let is_incomplete = rows.len() <= others.len() && (!visitor.is_delegate() || rows.len() > COPIES_MAX);
        let mut parts = outcomes::stopped_parts(state, own.id);
        if !parts.is_empty() {
            let progress_of = state.progress_of_parts(own.id);
            let lacking: BTreeSet<_> = parts.iter().flat_map(|part| progress_of(part).lacking).collect();
            rows[0].deliveries.iter_mut().for_each(|cell| cell.note_open_parts(&lacking, "stopped", "warn"));
        }
        let scope = visitor.read_of()?;
        let may_wait = (own.has_waiting_parts || own.awaits_run.is_some()) && rows[0].has_green_cell();
        if let Some(row) = state.transfer(own.id).filter(|_| may_wait) {
            let progress_of = state.progress_of_parts(own.id);
            let waiting = outcomes::waiting_parts(state, row).filter(|part| scope.covers(&part.account));
            let lacking = waiting.flat_map(|part| progress_of(&part).lacking).collect();
            rows[0].deliveries.iter_mut().for_each(|cell| cell.note_open_parts(&lacking, "waiting", "busy"));
        }
        parts.retain(|part| scope.covers(&part.account));
        let mut stopped_parts: Vec<_> =
            parts.iter().take(COPIES_MAX).map(|part| format!("{} of {}", part.file.path, part.account)).collect();
        stopped_parts.extend((parts.len() > COPIES_MAX).then(|| "and more".to_owned()));
        let whole = (!own.is_sender_withheld()).then(|| state.transfer(own.id)).flatten();
        let receivers_kept = whole.filter(|row| row.may_lack_receivers()).map(|row| row.receivers().len());
        let may_lack_names = whole.is_some_and(|row| row.may_lack_names());
        Ok(Self { columns, rows, is_incomplete, stopped_parts, receivers_kept, may_lack_names })
    }

    /// The failed deliveries of another copy, if the visitor may see it.
    pub(super) fn failures_of(&self, file: u64) -> Vec<DestinationView> {
        let rows = self.rows.iter().skip(1).filter(|row| row.transfer.id.0 == file);
        rows.flat_map(|row| &row.transfer.destinations).filter(|one| one.state == "failed").cloned().collect()
    }

    fn headings(&self) -> Vec<String> {
        self.columns.iter().map(heading).collect()
    }
}

fn heading(to: &Addressee) -> String {
    match (to, to.name()) {
        (Addressee::Site(name), _) => name.clone(),
        (_, Some(name)) => format!("{} {name}", to.kind()),
        (_, None) => to.kind().to_owned(),
    }
}

/// The earlier files of the holds, then the copies that the guards know. Stops at one more than the table shows.
fn related_files(state: &State, own: &TransferView) -> Vec<u64> {
    let mut related = Vec::new();
    if own.is_sender_withheld() {
        return related;
    }
    let earlier = own.holds.iter().rev().filter_map(|hold| hold.earlier.as_ref()).map(|file| file.transfer);
    for id in earlier.chain(gate::known_copies(state, own.id).map(|file| file.0)) {
        if id != own.id.0 && !related.contains(&id) {
            related.push(id);
        }
        if related.len() > COPIES_MAX {
            break;
        }
    }
    related
}

impl CopyRow {
    fn of(visitor: &Visitor, state: &State, transfer: TransferView) -> Self {
        let mut deliveries: Vec<_> = transfer.destinations.iter().map(CopyDelivery::of).collect();
        let event = transfer.event.and_then(|id| state.queue.events().get(&EventId(id)));
        if let Some(event) = event.filter(|event| event.account.as_str() == transfer.account) {
            let ahead = approvals::destinations_ahead(state, event);
            let (words, tone) = match state.runs.hold(event.id) {
                Some(_) => ("held", "warn"),
                None if transfer.is_sender_withheld() => unrecorded_state(event, ahead.len()),
                None => ("not sent", ""),
            };
            for to in ahead {
                let may_be_foreign = to.is_account && visitor.is_delegate();
                let to = Addressee::from(to);
                if !may_be_foreign && deliveries.iter().all(|one| one.to != to) {
                    deliveries.push(CopyDelivery { to, state: words.to_owned(), tone, at: None, is_resend: false });
                }
            }
        }
        for (name, count) in &transfer.delivery_counts {
            let to = Addressee::parse(name);
            if deliveries.iter().all(|one| one.to != to) {
                deliveries.push(CopyDelivery::counted(to, *count, &transfer));
            }
        }
        if transfer.undelivered_reason.as_deref().is_some_and(|reason| reason.starts_with(LOST_PART)) {
            let lacking = state.destinations_of_lost_parts(transfer.id);
            deliveries.iter_mut().for_each(|cell| cell.note_lost_parts(&lacking));
        }
        Self { transfer, deliveries }
    }

    fn has_green_cell(&self) -> bool {
        self.deliveries.iter().any(|cell| cell.tone == "ok")
    }

    fn deliveries_to(&self, destination: &Addressee) -> Vec<&CopyDelivery> {
        self.deliveries.iter().filter(|one| one.to == *destination).collect()
    }
}

/// The words and the tone for a run's remaining destinations, if the visitor gets no records of deliveries. Any of them may have begun.
fn unrecorded_state(event: &EventRecord, destinations: usize) -> (&'static str, &'static str) {
    let EventState::OutcomeUnknown { step, .. } = event.state else { return ("no confirmed delivery", "") };
    let is_delivery = event.route.steps.get(step as usize).is_some_and(|step| !step.destinations().is_empty());
    if is_delivery && destinations == 1 { ("outcome unknown", "bad") } else { ("no confirmed delivery", "warn") }
}

impl CopyDelivery {
    /// For webhooks, programs and links, which have only the count of the reconciliation. A call without an answer may have had an effect.
    fn counted(to: Addressee, count: u32, transfer: &TransferView) -> Self {
        // After a release, a call may have begun that has no report.
        let is_released = |hold: &HoldView| hold.decision.as_ref().is_some_and(|one| one.outcome == "released");
        let was_stopped = |kind| !transfer.holds.iter().any(is_released) && was_held_before(kind, &transfer.steps);
        let has_not_begun = match to {
            // A site or an account gets a record of its own when a delivery begins.
            Addressee::Site(_) | Addressee::Account(_) => true,
            Addressee::Webhook(_) => was_stopped("webhook"),
            Addressee::Program(_) => was_stopped("command"),
            Addressee::Links => was_stopped("share"),
            _ => false,
        };
        let (state, tone) = match count {
            0 if has_not_begun && transfer.open_hold().is_some() => ("held".to_owned(), "warn"),
            0 if has_not_begun && transfer.is_rejected => ("not sent".to_owned(), ""),
            0 => ("no confirmed delivery".to_owned(), ""),
            1 => ("delivered".to_owned(), "ok"),
            _ => (format!("delivered {count} times"), "warn"),
        };
        Self { to, state, tone, at: None, is_resend: false }
    }

    /// `lacking` has the destinations of the lost parts. An account among them might have passed its part on to any other.
    fn note_lost_parts(&mut self, lacking: &BTreeSet<Addressee>) {
        let is_uncertain = lacking.iter().any(|to| matches!(to, Addressee::Undecided | Addressee::Account(_)));
        if self.tone == "ok" && (is_uncertain || lacking.contains(&self.to)) {
            let words = if lacking.contains(&self.to) { "partly delivered" } else { "delivered, may lack a part" };
            words.clone_into(&mut self.state);
            self.tone = "warn";
        }
    }

    /// `lacking` has the destinations of the parts with this `fate`. Those lie in accounts, so an undecided destination is a later one.
    fn note_open_parts(&mut self, lacking: &BTreeSet<Addressee>, fate: &str, tone: &'static str) {
        let may_lack = lacking.contains(&Addressee::Undecided) && !matches!(self.to, Addressee::Account(_));
        if self.tone == "ok" && (may_lack || lacking.contains(&self.to)) {
            self.state = format!("{}, parts {fate}", self.state);
            self.tone = tone;
        }
    }

    fn of(view: &DestinationView) -> Self {
        Self {
            to: Destination { name: view.name.clone(), is_account: view.is_account }.into(),
            state: view.shown_state(),
            tone: view.tone(),
            at: view.at,
            is_resend: view.is_resend,
        }
    }
}

/// Whether the reports prove that a check has stopped the file before any step of this kind. A crash can lose the report of a call, so
/// only a single pass through the route counts.
fn was_held_before(kind: &str, reports: &[StepRunView]) -> bool {
    let only_informs =
        |report: &StepRunView| matches!(report.kind.as_str(), "on-failure" | "notify" | "answer" | "log");
    let is_hold = |report: &StepRunView| {
        matches!(report.kind.as_str(), "guard" | "hold") && report.succeeded && report.detail.starts_with("held: ")
    };
    reports.iter().rfind(|report| !only_informs(report)).is_some_and(is_hold)
        && reports.len() < Transfer::STEPS_MAX
        && reports.is_sorted_by(|earlier, later| earlier.step < later.step)
        && reports.iter().all(|report| report.kind != kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_pass_that_ends_in_a_hold_proves_that_nothing_was_called() {
        let report = |&(step, kind, detail): &(u32, &str, &str)| StepRunView {
            step,
            kind: kind.to_owned(),
            attempt: 1,
            node: flotilla_model::NodeId(1),
            worker: 1,
            started_at: Timestamp::UNIX_EPOCH,
            duration_us: 1,
            succeeded: true,
            detail: detail.to_owned(),
        };
        for (reports, expected) in [
            (&[(0, "read", "read"), (1, "guard", "held: twin")][..], true),
            (&[(0, "guard", "held: twin"), (3, "notify", "sent")], true),
            (&[(0, "webhook", "no answer"), (1, "hold", "held: why")], false),
            (&[(0, "guard", "passed"), (0, "guard", "held: again")], false),
            (&[(0, "hold", "held: why"), (1, "checksum", "fine")], false),
            (&[(0, "guard", "passed")], false),
            (&[], false),
        ] {
            let views: Vec<_> = reports.iter().map(report).collect();
            assert_eq!(was_held_before("webhook", &views), expected, "{reports:?}");
        }
    }

    #[test]
    fn only_a_destination_that_lacks_a_stopped_part_is_not_green() {
        for (to, lacking, tone) in [
            ("erp", Addressee::parse("erp"), "warn"),
            ("erp", Addressee::parse("bank"), "ok"),
            ("erp", Addressee::Undecided, "warn"),
            ("account:ann", Addressee::Undecided, "ok"),
            ("account:ann", Addressee::parse("account:ann"), "warn"),
        ] {
            let state = "delivered".to_owned();
            let mut cell = CopyDelivery { to: Addressee::parse(to), state, tone: "ok", at: None, is_resend: false };
            cell.note_open_parts(&BTreeSet::from([lacking]), "stopped", "warn");
            assert_eq!(cell.tone, tone, "{to}");
        }
    }

    #[test]
    fn a_site_is_in_doubt_if_a_lost_part_had_no_known_site() {
        for (lacking, words) in [
            (Addressee::parse("erp"), "partly delivered"),
            (Addressee::parse("bank"), "delivered"),
            (Addressee::parse("account:ann"), "delivered, may lack a part"),
            (Addressee::Undecided, "delivered, may lack a part"),
        ] {
            let state = "delivered".to_owned();
            let mut cell = CopyDelivery { to: Addressee::parse("erp"), state, tone: "ok", at: None, is_resend: false };
            cell.note_lost_parts(&BTreeSet::from([lacking]));
            assert_eq!(cell.state, words);
        }
    }

    #[test]
    fn every_kind_of_receiver_has_a_heading() {
        let headings = ["erp", "webhook:erp:8080", "program:book", "(links)"].map(|to| heading(&Addressee::parse(to)));
        assert_eq!(headings, ["erp", "webhook erp:8080", "program book", "link"]);
    }
}
