//! The keys and names by which a receiver can look up a step whose outcome is unknown. They come from the functions that the step uses.

use std::collections::BTreeSet;

use flotilla_api::{ReceiverReference, TransferView};
use flotilla_integrations::delivery_tag;
use flotilla_model::{
    DeliveryState, EventId, EventRecord, EventState, FileSubject, IntegrationName, State, Step, WorkFile, recovery,
};
use flotilla_routes::{Lookups, Naming, Placeholders, StepChange, delivery_key, idempotency_key, steps_for_partner};

use crate::server::Scope;

/// A run may have thousands of files, and a person reads the list.
const FILES_MAX: usize = 100;
const HEADER: &str = "Idempotency-Key";
const VARIABLE: &str = "FLOTILLA_IDEMPOTENCY_KEY";

struct DoubtfulStep<'a> {
    state: &'a State,
    event: &'a EventRecord,
    index: u32,
    files: Vec<WorkFile>,
}

/// The references of the transfer's own event, and of its deliveries.
pub(super) fn of_transfer(state: &State, view: &TransferView, scope: &Scope) -> Vec<ReceiverReference> {
    let ids: BTreeSet<u64> = view.destinations.iter().filter_map(|one| one.event).chain(view.event).collect();
    let mut found = Vec::new();
    for id in ids {
        if let Some(event) = state.queue.events().get(&EventId(id)).filter(|event| scope.covers(&event.account)) {
            found.extend(of_event(state, event));
        }
    }
    found
}

/// Empty unless the event's outcome is unknown.
pub(super) fn of_event(state: &State, event: &EventRecord) -> Vec<ReceiverReference> {
    let EventState::OutcomeUnknown { step: index, .. } = event.state else { return Vec::new() };
    let steps = steps_for_partner(state, &event.account, &event.route.steps);
    let Some(stored) = steps.get(index as usize) else { return Vec::new() };
    let Some(change) = StepChange::of(stored) else { return Vec::new() };
    let step = DoubtfulStep { state, event, index, files: state.runs.work_files(event) };
    match &change {
        StepChange::Webhook(_) => step.keys(HEADER),
        StepChange::Command(_) => step.keys(VARIABLE),
        StepChange::Send(send) => {
            // With several destinations, the keys belong to further events, which have not been started.
            let has_keys = !stored.has_several_destinations() && is_api(state, &send.site);
            [step.deliveries(&change, has_keys), step.earlier_counters(&steps[..index as usize])].concat()
        }
        _ => Vec::new(),
    }
}

fn is_api(state: &State, site: &str) -> bool {
    let row = IntegrationName::parse(site).ok().and_then(|name| state.integrations.get(&name));
    row.is_some_and(|row| row.urls.iter().any(|url| url.starts_with("api://")))
}

impl DoubtfulStep<'_> {
    fn reference(&self, kind: &str, value: String, file: Option<&FileSubject>) -> ReceiverReference {
        let path = file.map(|file| file.path.to_string());
        ReceiverReference { event: self.event.id.0, kind: kind.to_owned(), value, path }
    }

    /// The files in doubt, with their positions. After a recovery, these are all that are not known to be delivered.
    fn files_in_doubt(&self) -> Vec<(u32, &FileSubject)> {
        let known = self.state.runs.deliveries(self.event.id, self.index);
        let named: BTreeSet<u32> = known.in_doubt().collect();
        let is_in_doubt = |position: u32| {
            if named.is_empty() {
                known.state_of(position) != DeliveryState::Delivered
            } else {
                named.contains(&position)
            }
        };
        let files = (0_u32..).zip(self.files.iter().map(|one| &one.file));
        files.filter(|(position, _)| is_in_doubt(*position)).take(FILES_MAX).collect()
    }

    fn keys(&self, kind: &str) -> Vec<ReceiverReference> {
        let key = |file: Option<&FileSubject>| {
            self.reference(kind, idempotency_key(self.state, self.event.id, self.index, file), file)
        };
        if self.files.is_empty() {
            return vec![key(self.event.file())];
        }
        self.files_in_doubt().into_iter().map(|(_, file)| key(Some(file))).collect()
    }

    fn deliveries(&self, change: &StepChange, has_keys: bool) -> Vec<ReceiverReference> {
        let Self { state, event, index, .. } = *self;
        let naming = Naming::of(change, self.files.len());
        let first_number = state.runs.step_progress(event.id, index).first_number;
        if let Some(pattern) = naming.counter().filter(|_| first_number.is_none()) {
            return self.name_patterns(&pattern);
        }
        let lookups = Lookups::of(state, event);
        let values =
            Placeholders { first_number: first_number.unwrap_or(1), ..Placeholders::of(event, &self.files, &lookups) };
        let paths = naming.paths(&values).unwrap_or_default();
        let step_key = idempotency_key(state, event.id, index, event.file());
        let mut found = Vec::new();
        for (position, file) in self.files_in_doubt() {
            if let Some((_, message)) = state.as2.open_dispatch(event.id, index, position) {
                found.push(self.reference("Message-ID", format!("<{}>", message.sealed.message_id), Some(file)));
            }
            let Some(path) = paths.get(position as usize) else { continue };
            found.push(self.reference("remote name", path.to_string(), Some(file)));
            if has_keys {
                let key = delivery_tag(&delivery_key(&step_key, position), path.as_str());
                found.push(self.reference(HEADER, key, Some(file)));
            }
        }
        found
    }

    /// If an earlier step has numbered the file after a recovery, the original cluster has sent it under another number.
    fn earlier_counters(&self, earlier: &[Step]) -> Vec<ReceiverReference> {
        if recovery::former_cluster_of(self.state, self.event.id).is_none() {
            return Vec::new();
        }
        let changes = earlier.iter().filter_map(StepChange::of).filter(|one| !matches!(one, StepChange::Send(_)));
        let patterns = changes.filter_map(|change| Naming::of(&change, 1).counter());
        patterns.flat_map(|pattern| self.name_patterns(&pattern)).collect()
    }

    /// The number is unknown, so the operator needs each file's path to compare its contents.
    fn name_patterns(&self, pattern: &str) -> Vec<ReceiverReference> {
        let mut files: Vec<_> = self.files_in_doubt().into_iter().map(|(_, file)| Some(file)).collect();
        if files.is_empty() {
            files.push(None);
        }
        files.into_iter().map(|file| self.reference("name pattern", pattern.to_owned(), file)).collect()
    }
}
