//! Files that have arrived without their trigger, so that the receiver does not take them. A run that never stops leaves no such fact.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::addressee::Addressee;
use super::fact::{Fact, FactKind, bounded};
use super::recording::{is_recording, record};
use crate::ids::{EventId, TransferId};
use crate::queue::{EventEnd, EventRecord};
use crate::routes::Step;
use crate::runs::{DeliveryState, SendFollowUp};
use crate::state::State;
use crate::transfers::{self, Transfer, TransferState};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct OwedTrigger {
    pub(super) debtor: TriggerDebtor,
    pub(super) news: TriggerNews,
    /// `None` for the news that ends the wait.
    pub(super) destination: Option<Addressee>,
    pub(super) reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum TriggerNews {
    /// Another attempt is going to send the trigger.
    Delayed,
    /// The run waits for a person.
    Stopped,
    Settled,
    Abandoned,
}

impl TriggerNews {
    pub(super) fn is_open(self) -> bool {
        matches!(self, Self::Delayed | Self::Stopped)
    }
}

/// The owner of a wait. A run and its failure steps may each owe a trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TriggerDebtor {
    pub(super) run: EventId,
    /// The run itself, or its delivery to one destination.
    event: EventId,
    is_fallback: bool,
}

impl TriggerDebtor {
    fn of(event: &EventRecord, is_fallback: bool) -> Self {
        Self { run: event.run_id(), event: event.id, is_fallback }
    }

    fn end(self, news: TriggerNews) -> FactKind {
        FactKind::Trigger(Box::new(OwedTrigger { debtor: self, news, destination: None, reason: String::new() }))
    }
}

fn sends_triggers(state: &State, event: &EventRecord) -> bool {
    is_recording(state) && event.route.steps.iter().any(Step::sends_trigger)
}

/// A trigger that several files share has the position of the first, so the others count until the step has finished.
fn files_without_trigger(state: &State, event: &EventRecord, step: u32) -> BTreeSet<TransferId> {
    let mut known = state.runs.deliveries(event.id, step);
    if let Some(failure) = state.runs.run_failure(event.id).filter(|failure| failure.progress.step == step) {
        known.done = failure.progress.done;
    }
    let count = state.runs.files().get(&event.id).map_or(1, Vec::len) as u32;
    let left_out = crate::gate::left_out(state, event.id, step);
    let is_done = |position: u32| known.state_of(position) == DeliveryState::Delivered;
    let arrived = (0..count).filter(|position| is_done(*position) && !left_out.contains_key(position));
    let lacking = arrived.filter(|position| !is_done(SendFollowUp::Trigger.position(*position, count)));
    lacking.flat_map(|position| transfers::carried_at(state, event, position)).collect()
}

/// Gives the `news` to the files that lack their trigger, and ends the waits of the others.
fn compare(state: &mut State, event: &EventRecord, news: TriggerNews, reason: &str) {
    let mut open = vec![(TriggerDebtor::of(event, false), state.runs.open_step(event))];
    open.extend(state.runs.run_failure(event.id).map(|_| (TriggerDebtor::of(event, true), event.next_step)));
    let mut facts = Vec::new();
    for (debtor, index) in open {
        let mut others = transfers::transfers_of_run(state, event);
        let step = event.route.steps.get(index as usize);
        if let Some(step) = step.filter(|step| step.sends_trigger() && !step.has_several_destinations()) {
            let owed = files_without_trigger(state, event, index);
            others.retain(|file| !owed.contains(file));
            let destination = Addressee::all_of(state, &event.account, step).pop();
            let trigger = OwedTrigger { debtor, news, destination, reason: bounded(reason) };
            facts.push((Vec::from_iter(owed), FactKind::Trigger(Box::new(trigger))));
        }
        // Failure steps that begin again may not have reached the step that owes a trigger.
        facts.extend((!debtor.is_fallback).then(|| (others, debtor.end(TriggerNews::Settled))));
    }
    record(state, facts);
}

fn end_waits(state: &mut State, event: &EventRecord, is_fallback: bool, news: TriggerNews) {
    let files = transfers::transfers_of_run(state, event);
    record(state, vec![(files, TriggerDebtor::of(event, is_fallback).end(news))]);
}

/// Records which files lack their trigger, now that an attempt has ended or the event continues.
pub(crate) fn note_owed_triggers(state: &mut State, id: EventId, shown: TransferState, reason: &str) {
    if let Some(event) = state.queue.events().get(&id).filter(|event| sends_triggers(state, event)).cloned() {
        let news = if shown == TransferState::InProgress { TriggerNews::Delayed } else { TriggerNews::Stopped };
        compare(state, &event, news, reason);
    }
}

/// Records that the step has sent all its triggers.
pub(super) fn note_sent_triggers(state: &mut State, event: &EventRecord) {
    if sends_triggers(state, event) {
        end_waits(state, event, state.runs.run_failure(event.id).is_some(), TriggerNews::Settled);
    }
}

/// Gives up the triggers of a failed step whose correction has none.
pub(crate) fn note_corrected_step(state: &mut State, event: &EventRecord, corrected: Option<&Step>) {
    if sends_triggers(state, event) && !corrected.is_some_and(Step::sends_trigger) {
        end_waits(state, event, false, TriggerNews::Abandoned);
    }
}

/// Ends the waits of an event's files. Its route may have lost the trigger since an earlier attempt.
pub(super) fn note_end_of_triggers(state: &mut State, event: &EventRecord, end: EventEnd) {
    let is_completed = end == EventEnd::Completed && state.runs.run_failure(event.id).is_none();
    let has_triggers = sends_triggers(state, event);
    if !is_recording(state) || (is_completed && event.attempt <= 1 && !has_triggers) {
        return;
    }
    if has_triggers && !is_completed {
        compare(state, event, TriggerNews::Stopped, "");
    }
    end_waits(state, event, false, if is_completed { TriggerNews::Settled } else { TriggerNews::Abandoned });
    end_waits(state, event, true, TriggerNews::Abandoned);
}

/// A wait for a trigger, as it stood at some time.
pub(super) struct TriggerWait<'a> {
    pub(super) destination: &'a Addressee,
    pub(super) latest: &'a Fact,
    pub(super) news: TriggerNews,
    /// The latest reason that an attempt has given.
    pub(super) reason: &'a str,
    debtor: TriggerDebtor,
}

impl Transfer {
    /// Whether a destination is still owed the file or its trigger.
    pub fn keeps_period_open(&self) -> bool {
        self.is_owed() || self.trigger_waits(u64::MAX).iter().any(|wait| wait.news.is_open())
    }

    pub(super) fn trigger_waits(&self, until_ms: u64) -> Vec<TriggerWait<'_>> {
        let mut waits: Vec<TriggerWait<'_>> = Vec::new();
        for latest in self.facts().iter().take_while(|fact| fact.at_ms < until_ms) {
            let FactKind::Trigger(one) = &latest.kind else { continue };
            let open = waits.iter_mut().find(|wait| wait.debtor == one.debtor && wait.news.is_open());
            match (open, &one.destination) {
                (Some(wait), _) => {
                    wait.latest = latest;
                    wait.news = one.news;
                    if !one.reason.is_empty() {
                        wait.reason = &one.reason;
                    }
                }
                (None, Some(destination)) => {
                    waits.push(TriggerWait {
                        destination,
                        latest,
                        news: one.news,
                        reason: &one.reason,
                        debtor: one.debtor,
                    });
                }
                (None, None) => {}
            }
        }
        waits
    }

    /// Ends the waits of a late row whose events have not come back with it.
    pub(crate) fn end_trigger_waits(&mut self, is_gone: impl Fn(EventId) -> bool) {
        let is_processed = self.standing().state == TransferState::Processed;
        let news = if is_processed { TriggerNews::Settled } else { TriggerNews::Abandoned };
        let at_ms = self.last_fact_ms().unwrap_or(self.stored_ms);
        let open =
            self.trigger_waits(u64::MAX).into_iter().filter(|wait| wait.news.is_open() && is_gone(wait.debtor.event));
        let ends: Vec<_> = open.map(|wait| wait.debtor.end(news)).collect();
        for kind in ends {
            self.add_fact(&Fact { at_ms, by: None, kind });
        }
    }

    pub(super) fn is_trigger_news(&self, new: &OwedTrigger) -> bool {
        let known = self.facts().iter().rev().find_map(|fact| match &fact.kind {
            FactKind::Trigger(one) if one.debtor == new.debtor => Some(one.news),
            _ => None,
        });
        if new.news.is_open() { known != Some(new.news) } else { known.is_some_and(TriggerNews::is_open) }
    }
}
