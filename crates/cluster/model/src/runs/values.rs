//! The values that `read` steps have found for the files of a run.
//!
//! Values from the name of the uploaded file follow from the event alone. They are not stored, so reading them costs no log entry.

use serde::{Deserialize, Serialize};

use super::Runs;
use super::run::WorkFile;
use crate::ids::{BlobId, EventId};
use crate::queue::EventRecord;
use crate::routes::{ActionKind, NameRegex, NamedValues, Route, Step};

/// The values of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RunValues {
    /// The values that were the same in all files. They also apply to the files that later steps make or find.
    pub common: NamedValues,
    /// The other values, sorted by contents. Files with the same contents are in the order of the run.
    own: Vec<(BlobId, NamedValues)>,
}

impl RunValues {
    pub fn new(common: NamedValues, mut own: Vec<(BlobId, NamedValues)>) -> Self {
        own.retain(|(_, values)| !values.is_empty());
        own.sort_by_key(|(blob, _)| *blob);
        Self { common, own }
    }

    /// The values that differ between files, by contents.
    pub fn own(&self) -> &[(BlobId, NamedValues)] {
        &self.own
    }

    /// The values that the file at `index` does not share with all others.
    pub fn own_of(&self, files: &[WorkFile], index: usize) -> Option<&NamedValues> {
        let blob = files.get(index)?.file.blob;
        let rest = &self.own[self.own.partition_point(|(other, _)| *other < blob)..];
        let values = match &rest[..rest.partition_point(|(other, _)| *other == blob)] {
            [(_, only)] => only,
            several => &several.get(files[..index].iter().filter(|one| one.file.blob == blob).count())?.1,
        };
        Some(values)
    }

    /// A value of the file at `index`.
    pub fn get(&self, files: &[WorkFile], index: usize, name: &str) -> Option<&str> {
        self.common.get(name).or_else(|| self.own_of(files, index)?.get(name)).map(String::as_str)
    }
}

/// The setting of `read` that only a step for names has.
#[derive(Deserialize)]
struct ReadsName {
    regex: String,
}

impl Route {
    /// The positions and expressions of the `read` steps that see the name under which the file has arrived, and run before any other.
    fn first_readers(&self) -> Vec<(usize, String)> {
        let mut readers = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            match step {
                Step::Action { kind: ActionKind::Read, settings } => match serde_json::from_str(settings) {
                    Ok(ReadsName { regex }) => readers.push((index, regex)),
                    Err(_) => break,
                },
                Step::When { .. } if readers.is_empty() => {}
                Step::Scan { .. } | Step::Checksum { .. } | Step::Log { .. } => {}
                _ => break,
            }
        }
        readers
    }
}

impl EventRecord {
    /// Whether the values of the `read` step at `index` follow from the event, and need not be stored.
    pub fn implies_values_of(&self, index: usize) -> bool {
        self.file().is_some() && self.route.first_readers().iter().any(|(reader, _)| *reader == index)
    }
}

impl Runs {
    /// The values for the next step of an event.
    pub fn values_of(&self, event: &EventRecord) -> RunValues {
        if let Some(stored) = self.stored_values(event.id) {
            return stored.clone();
        }
        let found = |(_, regex): (usize, String)| NameRegex::stored(&regex)?.values_in(event.file()?.path.file_name());
        RunValues::new(event.route.first_readers().into_iter().filter_map(found).flatten().collect(), Vec::new())
    }

    pub(crate) fn stored_values(&self, event: EventId) -> Option<&RunValues> {
        self.run_notes(event)?.values.as_deref()
    }

    pub(crate) fn set_values(&mut self, event: EventId, values: RunValues) {
        // The order is restored here, because a command may hold any list.
        let values = RunValues::new(values.common, values.own);
        self.change_notes(event, |notes| notes.values = Some(Box::new(values)));
    }
}
