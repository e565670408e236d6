//! The deliveries of single parts of an archive. The parts share one transfer, whose obligations do not tell them apart.

use std::collections::BTreeMap;

use super::addressee::Addressee;
use super::fact::{FactKind, Handover, Occasion};
use super::ledger::FileLedger;
use super::plans::{LaterRuns, with_staging};
use super::recording::PARTS_MAX;
use crate::gate;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::runs::WorkFile;
use crate::state::State;
use crate::transfers::Transfer;

/// How far the runs of its account have taken one stored part.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartProgress {
    /// The destinations that await the part, and have no copy on record. `Undecided` stands for any.
    pub lacking: Vec<Addressee>,
    /// A destination has the part, or may have it.
    pub may_have_arrived: bool,
    /// The row may have had no room for a delivery of the part.
    pub is_unrecorded: bool,
}

impl Transfer {
    /// Whether a step has made several files of this one.
    pub(crate) fn is_split(&self) -> bool {
        self.facts().iter().any(|fact| fact.kind == FactKind::Split)
    }
}

impl State {
    /// Returns a function that judges each part of the file. The facts are replayed only once.
    pub fn progress_of_parts(&self, file: TransferId) -> impl Fn(&WorkFile) -> PartProgress {
        self.progress_by_row(file, self.transfer(file))
    }

    /// The same for a file whose `row` may come from the history.
    pub(crate) fn progress_by_row<'a>(
        &'a self,
        file: TransferId,
        row: Option<&'a Transfer>,
    ) -> impl Fn(&WorkFile) -> PartProgress {
        let facts = row.map_or(&[][..], Transfer::facts);
        let handovers: Vec<_> = FileLedger::of(facts, u64::MAX).copies.iter().map(|copy| copy.handover).collect();
        let mut accounts_of_runs = BTreeMap::new();
        for fact in facts {
            if let FactKind::Owed(plan) = &fact.kind {
                accounts_of_runs.insert(plan.run, plan.account.as_ref().or(row.map(|row| &row.account)));
            }
        }

        let resubmission = facts.iter().rev().find_map(|fact| match &fact.kind {
            FactKind::Owed(plan) if plan.occasion == Occasion::Resubmission => Some(plan.run),
            _ => None,
        });
        let is_truncated = facts.iter().any(|fact| matches!(fact.kind, FactKind::Truncated { .. }));

        move |part: &WorkFile| {
            let here = Addressee::Account(part.account.to_string());
            let mut given: Vec<_> = handovers.iter().filter(|one| one.destination == here).collect();
            // A resubmission makes the part anew, and the schedules take it again.
            let renewal = resubmission.filter(|run| given.last().is_none_or(|one| one.run >= *run));
            let is_current = |one: &Handover| Some(one.run) >= renewal;
            given.retain(|one| is_current(one));
            // A step may have changed the name and the contents of an unguarded part before its delivery.
            let is_only_part = given.len() == 1;
            let source = gate::digest_of_part(self, file, part.file.blob)
                .unwrap_or_else(|| gate::short_digest_of(part.file.path.as_str()));
            let is_of_account = |one: &Handover| {
                accounts_of_runs.get(&one.run) == Some(&Some(&part.account)) && one.destination != here
            };
            let is_of_part = |one: &Handover| {
                is_of_account(one) && (is_only_part || one.source == source || one.sha256 == part.file.sha256)
            };
            let copies: Vec<_> = handovers.iter().filter(|one| is_of_part(one)).collect();
            let reached: Vec<_> = copies.iter().filter(|one| is_current(one)).map(|one| &one.destination).collect();
            // A row records only the first parts of a large step.
            let may_be_unrecorded =
                |one: &&Handover| one.parts as usize > PARTS_MAX && is_of_account(one) && is_current(one);
            if reached.is_empty() && handovers.iter().any(may_be_unrecorded) {
                return PartProgress { lacking: Vec::new(), may_have_arrived: true, is_unrecorded: true };
            }

            let mut lacking = self.destinations_of_part(&part.account, &part.file.path, file);
            lacking.retain(|to| if *to == Addressee::Undecided { reached.is_empty() } else { !reached.contains(&to) });
            PartProgress { lacking, may_have_arrived: is_truncated || !copies.is_empty(), is_unrecorded: is_truncated }
        }
    }

    /// Empty if only clean-ups take the part.
    pub(crate) fn destinations_of_part(
        &self,
        account: &AccountName,
        path: &FilePath,
        file: TransferId,
    ) -> Vec<Addressee> {
        let paths = std::slice::from_ref(path);
        let later = LaterRuns::of(self, account);
        if later.only_clean_up(paths) {
            return Vec::new();
        }
        let mut awaited = later.awaiting(paths);
        awaited.retain(|to| later.delivers_promptly(to));
        let awaited = with_staging(self, account, file, paths, awaited);
        if awaited.is_empty() { vec![Addressee::Undecided] } else { awaited }
    }
}
