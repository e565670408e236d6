//! The files that an operator's answer would settle. An answer names an attempt of an event, which can have many files.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::reconciliation::{Addressee, RecordedDelivery};
use flotilla_model::{DeliveryState, EventId, EventState, Integration, IntegrationName, Sha256, State};
use flotilla_reports::UnknownArrival;
use serde_json::Value;

pub(super) struct Questions<'a> {
    state: &'a State,
    /// Whether the destination keeps files in folders, where a damaged or partial file can remain.
    stores_files: bool,
    shows_uploads: bool,
    by_event: BTreeMap<EventId, OpenQuestion>,
}

#[derive(Default)]
struct OpenQuestion {
    /// The files that the next answer is about, and their number.
    covered: BTreeSet<Sha256>,
    count: usize,
    /// The files that the site has damaged, or has taken while they were written.
    suspect: BTreeSet<Sha256>,
}

impl OpenQuestion {
    fn of(state: &State, id: EventId) -> Option<Self> {
        let event = state.queue.events().get(&id)?;
        let EventState::OutcomeUnknown { step, .. } = event.state else { return None };
        // One receiver's list proves nothing about the other destinations.
        if event.route.steps.get(step as usize)?.has_several_destinations() {
            return None;
        }
        let known = state.runs.deliveries(id, step);
        let first = known.in_doubt().next();
        let mut question = Self::default();
        for (position, one) in (0_u32..).zip(state.runs.work_files(event)) {
            let delivery = known.state_of(position);
            if delivery != DeliveryState::Delivered && first.is_none_or(|first| first == position) {
                question.covered.insert(one.file.sha256);
                question.count += 1;
            }
            if delivery == DeliveryState::AwaitsOperator {
                question.suspect.insert(one.file.sha256);
            }
        }
        Some(question)
    }
}

impl<'a> Questions<'a> {
    pub(super) fn new(state: &'a State, destination: &Addressee) -> Self {
        let name = if let Addressee::Site(name) = destination { IntegrationName::parse(name).ok() } else { None };
        let site = name.and_then(|name| state.integrations.get(&name)).filter(|row| row.kind == Integration::SITE);
        let settings: Value = site.and_then(|row| serde_json::from_str(&row.settings).ok()).unwrap_or_default();
        Self {
            state,
            stores_files: site.is_some_and(|row| !row.urls.iter().any(|url| url.starts_with("api://"))),
            shows_uploads: ["skip_temporary_name", "data_sets"]
                .iter()
                .any(|name| settings["site"][*name].as_bool() == Some(true)),
            by_event: BTreeMap::new(),
        }
    }

    pub(super) fn awaits_answer(&self, id: EventId) -> bool {
        self.state.queue.events().get(&id).is_some_and(|event| matches!(event.state, EventState::OutcomeUnknown { .. }))
    }

    pub(super) fn about(&mut self, delivery: &RecordedDelivery) -> UnknownArrival {
        let state = self.state;
        let id = delivery.event;
        let question = self.by_event.entry(id).or_insert_with(|| OpenQuestion::of(state, id).unwrap_or_default());
        // A run that has ended no longer tells why its outcome was unknown.
        let is_suspect = question.count == 0 || question.suspect.contains(&delivery.sha256);
        UnknownArrival {
            answer_covers: if question.covered.contains(&delivery.sha256) { question.count } else { 0 },
            attempt: state.queue.events().get(&id).map_or(0, |event| event.attempt),
            may_be_partial: self.shows_uploads || (self.stores_files && is_suspect),
            ambiguous_keys: BTreeSet::new(),
        }
    }
}
