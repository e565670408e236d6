//! Records the files that have reached a destination, and those that may have.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::addressee::Addressee;
use super::fact::{FactKind, Handover, Occasion};
use super::plans::owed;
use super::recording::{is_recording, record};
use super::shares::shared_copy;
use super::side_files::{SideFile, note_side_files};
use crate::gate;
use crate::ids::{Sha256, TransferId};
use crate::queue::{EventRecord, WorkEnd, WorkResult};
use crate::routes::Step;
use crate::runs::{DeliveryState, WorkFile};
use crate::state::State;
use crate::step_report::StepResult;
use crate::transfers::{self, DeliveryId};

/// A step that delivers, with the files of its run.
struct DeliveringStep<'a> {
    state: &'a State,
    event: &'a EventRecord,
    index: u32,
    step: &'a Step,
    files: Cow<'a, [WorkFile]>,
    is_fallback: bool,
    /// See [`Handover::may_be_known`].
    may_be_known: bool,
}

fn is_call(step: &Step) -> bool {
    matches!(step, Step::Webhook(_) | Step::Command { .. })
}

impl<'a> DeliveringStep<'a> {
    fn of(state: &'a State, event: &'a EventRecord, index: u32) -> Option<Self> {
        let steps = &event.route.steps;
        let step = steps.get(index as usize).filter(|step| step.passes_file_on() && !step.makes_members())?;
        let is_fallback = steps[..index as usize].contains(&Step::OnFailure);
        // As at the gate, a call after a failure only reports it, unless the file is guarded.
        let is_report =
            is_fallback && is_call(step) && !event.route.has_guard() && !gate::has_guarded_file(state, event);
        if is_report || !is_recording(state) {
            return None;
        }
        let files = match state.runs.files().get(&event.id) {
            Some(files) => Cow::Borrowed(files.as_slice()),
            None => Cow::Owned(state.runs.work_files(event)),
        };
        let may_be_known = state.transfers.author.is_some() || (is_call(step) && !is_fallback);
        Some(Self { state, event, index, step, files, is_fallback, may_be_known })
    }

    fn all_positions(&self) -> Range<u32> {
        0..self.files.len() as u32
    }

    /// One fact for each transfer of each listed file. A published file comes with its new place.
    fn facts(
        &self,
        listed: &[(u32, Option<&WorkFile>)],
        kind: fn(Box<Handover>) -> FactKind,
    ) -> Vec<(Vec<TransferId>, FactKind)> {
        let Self { state, event, step, .. } = *self;
        let found = listed.iter().filter_map(|(position, _)| self.files.get(*position as usize));
        let mut parts: BTreeMap<TransferId, u32> = found.map(|one| (one.file.transfer, 0)).collect();
        if parts.is_empty() {
            return Vec::new();
        }
        let mut first_contents = BTreeMap::new();
        let mut divided = BTreeSet::new();
        for WorkFile { file, .. } in self.files.iter() {
            let Some(count) = parts.get_mut(&file.transfer) else { continue };
            *count += 1;
            if *first_contents.entry(file.transfer).or_insert(file.blob) != file.blob {
                divided.insert(file.transfer);
            }
        }
        // Further names for a file's only contents are copies, and not parts.
        parts.retain(|file, _| divided.contains(file));
        let repeated = gate::repeated_results(state, event, &self.files, &divided, listed.iter().map(|one| one.0));
        let named = Addressee::all_of(state, &event.account, step);
        let mut facts = Vec::new();
        let mut split = BTreeSet::new();
        for &(position, placed) in listed {
            let Some(WorkFile { file, .. }) = self.files.get(position as usize) else { continue };
            let url = if let Step::Webhook(webhook) = step { Some(webhook.url.as_str()) } else { None };
            let receiver = placed.map(|one| vec![Addressee::Account(one.account.to_string())]);
            for destination in receiver.as_ref().unwrap_or(&named) {
                let carried = transfers::carried_by(state, event.id, file.transfer, file.blob);
                // All but the first are sorted.
                let is_carried = |other: TransferId| carried[0] == other || carried[1..].binary_search(&other).is_ok();
                for &transfer in &carried {
                    let own_name = (is_call(step) || *destination == Addressee::Links).then_some(&file.path);
                    let part = gate::digest_of_part(state, transfer, file.blob);
                    let source = match url {
                        Some(url) => gate::short_digest_of(url) ^ part.unwrap_or(0),
                        None => part.unwrap_or_else(|| gate::short_digest_of(file.path.as_str())),
                    };
                    let is_own_twin = || {
                        repeated.contains(&position)
                            || gate::is_doubled_without_guard(state, transfer, file.blob)
                            || gate::repeats_other_part(state, event, self.index, position, transfer, destination)
                    };
                    let delivered = gate::delivered_twin(state, event, self.index, position, transfer, destination);
                    let twin = delivered
                        .or_else(|| (carried.len() > 1).then(|| state.gate.earlier_twin(transfer, is_carried))?);
                    if part.is_some() && split.insert(transfer) {
                        facts.push((vec![transfer], FactKind::Split));
                    }
                    let id = DeliveryId { event: event.id, step: self.index, position };
                    let is_elsewhere =
                        |twin: TransferId| twin == transfer || gate::has_only_other_sites(state, twin, destination);
                    if matches!(destination, Addressee::Site(_))
                        && delivered.is_some_and(is_elsewhere)
                        && !is_own_twin()
                    {
                        facts.push((vec![transfer], FactKind::FollowsOtherSite(Box::new(id))));
                    }
                    let handover = Handover {
                        run: event.run_id(),
                        id,
                        destination: destination.clone(),
                        name: placed.map(|one| &one.file.path).or(own_name).cloned(),
                        sha256: file.sha256,
                        parts: parts.get(&file.transfer).copied().unwrap_or(1),
                        source,
                        twin: twin.or_else(|| is_own_twin().then_some(transfer)),
                        is_fallback: self.is_fallback,
                        may_be_known: self.may_be_known,
                    };
                    facts.push((vec![transfer], kind(Box::new(handover))));
                }
            }
        }
        facts
    }

    fn arrivals(&self, positions: Range<u32>) -> Vec<(Vec<TransferId>, FactKind)> {
        let positions = positions.start..positions.end.min(self.all_positions().end);
        let listed: Vec<_> = positions.map(|position| (position, None)).collect();
        self.facts(&listed, FactKind::Arrived)
    }

    /// The files that an answer to an unknown outcome may be about. After a recovery, none of them is marked.
    fn uncertain_positions(&self) -> Vec<u32> {
        let known = self.state.runs.deliveries(self.event.id, self.index);
        let marked: Vec<_> = known.in_doubt().collect();
        if !marked.is_empty() {
            return marked;
        }
        self.all_positions().filter(|position| known.state_of(*position) != DeliveryState::Delivered).collect()
    }
}

/// Records the files that a worker has sent or made a call for, or of which a person says so.
pub(crate) fn note_finished_files(state: &mut State, event: &EventRecord, step: u32, positions: Range<u32>) {
    let counts = |at: &DeliveringStep<'_>| at.may_be_known || is_call(at.step) || at.step.kind() == "send";
    let facts = DeliveringStep::of(state, event, step).filter(counts).map(|at| at.arrivals(positions));
    record(state, facts.unwrap_or_default());
}

/// Records the files that a step has put into other accounts, each with its position in the run.
pub(crate) fn note_publication<'a>(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    placed: impl Iterator<Item = (u32, &'a WorkFile)>,
) {
    if event.is_answer() {
        for (position, WorkFile { account, file }) in placed {
            let answer = SideFile { position, path: file.path.clone(), sha256: file.sha256 };
            note_side_files(state, event, step, &Addressee::Account(account.to_string()), &[answer]);
        }
        return;
    }
    let listed: Vec<_> = placed.map(|(position, one)| (position, Some(one))).collect();
    let facts = DeliveringStep::of(state, event, step).map(|at| at.facts(&listed, FactKind::Arrived));
    let Some(facts) = facts else { return };
    record(state, facts);
    listed.into_iter().filter_map(|(_, placed)| placed).for_each(|placed| state.note_placement(event, placed));
}

/// Records that some members repeat others. Call this with the last of them. Their own transfers do not know of each other.
pub(crate) fn note_repeated_members(state: &mut State, event: &EventRecord, step: u32) {
    let destination = Addressee::Account(event.account.to_string());
    let Some(file) = event.file().map(|own| own.transfer).filter(|_| is_recording(state)) else { return };
    if !gate::has_equal_parts(state, file, &state.runs.work_files(event)) {
        return;
    }
    let plan = owed(event, Occasion::Selection, vec![(step, destination.clone())]);
    let sha256 = state.transfer(file).map_or(Sha256([0; 32]), |row| row.sha256);
    let handover = Handover { destination, sha256, twin: Some(file), ..shared_copy(event.id, step, file, Some(file)) };
    record(state, vec![(vec![file], plan), (vec![file], FactKind::Arrived(Box::new(handover)))]);
}

pub(crate) fn note_links(state: &mut State, event: &EventRecord, step: u32) {
    let facts = DeliveringStep::of(state, event, step).map(|at| at.arrivals(at.all_positions()));
    record(state, facts.unwrap_or_default());
}

/// Records the webhooks and programs that the run has passed on its way to the step `reached`. No command of their own confirms them.
pub(crate) fn note_calls(state: &mut State, event: &EventRecord, reached: u32) {
    let ahead = (0..reached).zip(&event.route.steps).skip(event.next_step as usize);
    for (index, step) in ahead.take_while(|(_, step)| **step != Step::OnFailure) {
        if is_call(step) && !state.runs.is_excluded(event, index as usize) {
            let at = DeliveringStep::of(state, event, index).map(|at| DeliveringStep { may_be_known: true, ..at });
            let facts = at.map(|at| at.arrivals(at.all_positions()));
            record(state, facts.unwrap_or_default());
        }
    }
}

impl WorkResult {
    /// The step at which the next attempt would continue.
    pub(crate) fn reached_step(&self, is_held: bool) -> u32 {
        if self.end == WorkEnd::Done && !is_held {
            return u32::MAX;
        }
        let succeeded = self.steps.iter().filter(|report| matches!(report.result, StepResult::Succeeded { .. }));
        succeeded.map(|report| report.step + 1).max().unwrap_or(0)
    }
}

pub(crate) fn note_doubts(state: &mut State, event: &EventRecord, step: u32) {
    let facts = DeliveringStep::of(state, event, step).map(|at| {
        let listed: Vec<_> = at.uncertain_positions().into_iter().map(|position| (position, None)).collect();
        DeliveringStep { may_be_known: true, ..at }.facts(&listed, FactKind::Doubted)
    });
    record(state, facts.unwrap_or_default());
}

/// Records the answer of a person or a site that the file at `position` has not arrived. `None` stands for all unfinished files.
pub(crate) fn note_denial(state: &mut State, event: &EventRecord, step: u32, position: Option<u32>) {
    let facts = DeliveringStep::of(state, event, step).map(|at| {
        let positions = position.map_or_else(|| at.uncertain_positions(), |position| vec![position]);
        let listed: Vec<_> = positions.into_iter().map(|position| (position, None)).collect();
        at.facts(&listed, |handover| FactKind::Denied(Box::new(handover.id)))
    });
    record(state, facts.unwrap_or_default());
}
