//! A transfer's row without the work of other units. The row follows its file into other accounts, whose runs report to it.

use std::borrow::Cow;

use super::file_names::NameScope;
use super::transfer::Transfer;
use crate::administrators::UnitView;
use crate::ids::EventId;
use crate::names::FilePath;
use crate::step_report::StepResult;

/// A run has one of these steps before it works on a file that it was not started for.
const SELECTING_KINDS: [&str; 3] = ["schedule", "select", "wait-for"];

impl UnitView<'_> {
    /// Whether the file has been in an account of another unit.
    pub fn is_shared(self, row: &Transfer) -> bool {
        let named = row.names().iter().filter_map(|name| match &name.place {
            NameScope::Account(account) => Some(account),
            NameScope::Site { .. } => None,
        });
        let receivers = row.receivers().iter().map(|receiver| &receiver.account);
        let of_runs = row.notes.runs.iter().map(|run| &run.route.0);
        named.chain(receivers).chain(of_runs).chain([&row.account]).any(|account| !self.covers(account))
    }

    /// Whether a run on the file may be another unit's. The row does not record the account of a run that has succeeded.
    pub fn hides_run(self, row: &Transfer, event: EventId) -> bool {
        if self.sees_all() {
            return false;
        }
        let own = (row.event == Some(event)).then_some(&row.account);
        let queued = self.state.queue.events().get(&event).map(|event| &event.account);
        let recorded = row.notes.runs.iter().find(|run| run.event == event);
        let account = queued.or(recorded.map(|run| &run.route.0)).or(own);
        account.map_or_else(|| self.is_shared(row), |account| !self.covers(account))
    }

    /// Keeps the states and times of other units' work, but none of its texts, sites and paths. The receivers stay, so that a receipt
    /// can count them.
    pub fn transfer(self, row: &Transfer) -> Cow<'_, Transfer> {
        if self.sees_all() {
            return Cow::Borrowed(row);
        }
        let named =
            row.names().iter().filter(|name| matches!(&name.place, NameScope::Account(one) if !self.covers(one)));
        let received = row.receivers().iter().filter(|receiver| !self.covers(&receiver.account));
        let hidden: Vec<&str> =
            named.map(|name| name.path.as_str()).chain(received.map(|one| one.path.as_str())).collect();
        let own_text = |text: &str| self.text_without(text, hidden.iter().copied(), row.path.as_str());
        let text_of =
            |event, text: &str| if self.hides_run(row, event) { Self::TEXT.to_owned() } else { own_text(text) };
        let mut shown = row.clone();
        shown.hide_facts(|account| !self.covers(account));
        shown.failure = row.failure.as_deref().map(own_text);
        let own_reports = self.own_reports(row);
        for (position, report) in shown.steps.iter_mut().enumerate() {
            let (StepResult::Succeeded { detail: text } | StepResult::Failed { message: text }) = &mut report.result;
            *text = if position < own_reports { own_text(text) } else { Self::TEXT.to_owned() };
        }
        for hold in &mut shown.holds {
            hold.reason = text_of(hold.event, &hold.reason);
            if self.hides_run(row, hold.event)
                && let Some(decision) = &mut hold.decision
            {
                Self::NAME.clone_into(&mut decision.by);
                decision.comment.clear();
            }
        }
        shown.notes.change(|notes| {
            for run in &mut notes.runs {
                run.failure = run.failure.as_deref().map(|text| text_of(run.event, text));
            }
            for name in &mut notes.names {
                if let NameScope::Site { site, delivery, .. } = &mut name.place
                    && self.hides_run(row, delivery.event)
                {
                    Self::NAME.clone_into(site);
                    name.path = FilePath::parse(Self::NAME).unwrap_or_else(|_| row.path.clone());
                }
            }
        });
        Cow::Owned(shown)
    }

    /// The number of first reports that are certainly the unit's. Reports do not name their run.
    fn own_reports(self, row: &Transfer) -> usize {
        let has_hidden_delivery = row
            .names()
            .iter()
            .any(|name| matches!(&name.place, NameScope::Site { delivery, .. } if self.hides_run(row, delivery.event)));
        if !has_hidden_delivery && !self.is_shared(row) {
            return row.steps.len();
        }
        if !self.covers(&row.account) || row.event.is_none() || row.steps.len() >= Transfer::STEPS_MAX {
            return 0;
        }
        match row.steps.iter().position(|report| SELECTING_KINDS.contains(&report.kind.as_str())) {
            Some(selecting) => row.steps[..=selecting].iter().rposition(|report| report.step == 0).unwrap_or(0),
            None if has_hidden_delivery => 0,
            None => row.steps.len(),
        }
    }
}
