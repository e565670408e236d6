//! The values and calendars that the placeholders of one step can look up.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{BlobId, EventRecord, Integrations, NamedValues, RunValues, State, WorkFile};

#[derive(Clone, Default)]
pub struct Lookups {
    pub values: RunValues,
    pub(crate) integrations: Integrations,
    /// In a dry run, the values that only the contents of the files would give.
    pub(crate) unread: BTreeSet<String>,
    /// Each of those values is shown as `<name>`, instead of failing.
    pub(crate) shows_unread: bool,
}

impl Lookups {
    /// For the next step of an event.
    pub fn of(state: &State, event: &EventRecord) -> Self {
        Self { values: state.runs.values_of(event), ..Self::without_values(state) }
    }

    pub fn without_values(state: &State) -> Self {
        Self { integrations: state.integrations.clone(), ..Self::default() }
    }

    /// The run's values after a step has read `found`, which has the same names for each of the files.
    pub fn with_found(&self, files: &[WorkFile], found: &[NamedValues]) -> RunValues {
        let Some(first) = found.first() else { return self.values.clone() };
        let is_common = |name: &String| found.iter().all(|other| other.get(name) == first.get(name));
        let shared: BTreeSet<_> = first.keys().filter(|name| is_common(name)).collect();
        let earlier = |values: &NamedValues| -> NamedValues {
            values
                .iter()
                .filter(|(name, _)| !first.contains_key(*name))
                .map(|(name, text)| (name.clone(), text.clone()))
                .collect()
        };
        let part = |values: &NamedValues, is_shared: bool| -> NamedValues {
            let chosen = values.iter().filter(|(name, _)| shared.contains(name) == is_shared);
            chosen.map(|(name, text)| (name.clone(), text.clone())).collect()
        };
        let own_of = |(index, (one, found)): (usize, (&WorkFile, &NamedValues))| {
            let mut own = self.values.own_of(files, index).map(earlier).unwrap_or_default();
            own.extend(part(found, false));
            (one.file.blob, own)
        };
        // The originals of the files still need their values when the run ends.
        let blobs: BTreeSet<_> = files.iter().map(|one| one.file.blob).collect();
        let others = self.values.own().iter().filter(|(blob, _)| !blobs.contains(blob)).cloned();
        let mut common = earlier(&self.values.common);
        common.extend(part(first, true));
        RunValues::new(common, files.iter().zip(found).enumerate().map(own_of).chain(others).collect())
    }
}

/// The run's values after a step has made each of `results` from the file at its position. Contents that are gone lose their values.
pub fn values_with_results(
    state: &State,
    event: &EventRecord,
    files: &[WorkFile],
    results: &BTreeMap<BlobId, usize>,
) -> RunValues {
    let values = state.runs.values_of(event);
    let kept = values.own().iter().filter(|(blob, _)| state.contents.has_contents(*blob)).cloned();
    let inherited = results.iter().filter_map(|(blob, input)| Some((*blob, values.own_of(files, *input)?.clone())));
    RunValues::new(values.common.clone(), kept.chain(inherited).collect())
}
