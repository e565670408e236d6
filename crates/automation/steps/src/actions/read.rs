//! The steps `read` and `when`, and the values that results take over from their files.

use std::collections::BTreeMap;

use flotilla_model::{BlobId, FileFault, NamedValues, RunChange, Step, routes};
use flotilla_routes::{
    KEPT_UNDELIVERED, Naming, ReadStep, ValueReader, WhenStep, values_in_names, values_in_words, values_with_results,
    would_lose_files,
};
use flotilla_values::{ReadError, Reading, RowRemarks, SummedRows};

use super::faults::Classified;
use super::{Report, StepFailure, StepRun, listed, settings_of};

#[derive(Default)]
struct FoundValues {
    found: Vec<NamedValues>,
    /// One for each file that has any.
    remarks: Vec<String>,
    /// The remarks about which a person must decide.
    doubts: Vec<String>,
}

impl StepRun<'_> {
    /// Repeating the step stores the same values again.
    pub(super) async fn read_values(&self, step: &ReadStep) -> Report {
        let is_implied = self.work.event.implies_values_of(self.index as usize);
        let FoundValues { found, remarks, doubts } = match step.reader().map_err(StepFailure::permanent)? {
            ValueReader::Contents(reading) => self.values_in_contents(reading).await?,
            ValueReader::Name(regex) => {
                let found = match self.files.as_slice() {
                    [_] => values_in_names(&regex, &self.files),
                    _ => self.computed(move |_, values| Ok(values_in_names(&regex, values.files))).await?,
                };
                match found {
                    Ok(found) => FoundValues { found, ..FoundValues::default() },
                    // After another step, the name may be one that the route has given.
                    Err(error) => {
                        let fault = is_implied.then_some(FileFault::UnexpectedName);
                        return Err(self.failure_of_file(fault, error.to_string()).await);
                    }
                }
            }
        };
        if !is_implied {
            self.change(RunChange::SetValues(self.lookups.with_found(&self.files, &found))).await?;
        }
        if !doubts.is_empty() {
            let reason = format!(
                "a sum or count may be incomplete: {}. Release the file if its values are right. \
                 If such rows are usual and the value lacks |all-rows, add it, and choose its rows with a condition",
                listed(doubts.iter())
            );
            return self.hold_for(reason).await;
        }
        // Remarks come first, because long reports are truncated.
        let remarks = match remarks.as_slice() {
            [] => String::new(),
            [only] => format!("{only}; "),
            several => format!("{} files have remarks: {}; ", several.len(), several.join("; ")),
        };
        Ok(format!("{remarks}read {}", values_in_words(&self.files, &found)))
    }

    async fn values_in_contents(&self, reading: Reading) -> Result<FoundValues, StepFailure> {
        let is_strict = self.state().parameters.asks_when_in_doubt();
        let is_test = self.steps.test_store.is_some();
        self.make(move |files, _| {
            let mut found = Vec::new();
            let mut remarks = Vec::new();
            let mut doubts = Vec::new();
            for mut input in files {
                let mut of_file = if is_strict { RowRemarks::default() } else { RowRemarks::lenient() };
                of_file.summed = is_test.then(SummedRows::default);
                let values = reading.read_with_remarks(&mut input, &mut of_file).map_err(|error| {
                    let fault = (!matches!(error, ReadError::Io(_))).then_some(FileFault::UnexpectedContents);
                    // The name comes last, because long reports are truncated.
                    Classified::new(format!("{error} (in {})", input.file.path.file_name()), fault)
                });
                found.push(values?);
                let summed = of_file.summed.as_ref().and_then(SummedRows::in_words);
                let parts: Vec<_> = of_file.in_words().into_iter().chain(summed).collect();
                if !parts.is_empty() {
                    let remark = format!("{} (in {})", parts.join("; "), input.file.path.file_name());
                    doubts.extend(of_file.needs_decision().then(|| remark.clone()));
                    remarks.push(remark);
                }
            }
            Ok(FoundValues { found, remarks, doubts })
        })
        .await
    }

    /// Gives each result the values of the file at its position. A result that packs several files gets only their common values.
    pub(super) async fn pass_values_on(&self, results: &BTreeMap<BlobId, usize>) -> Result<(), StepFailure> {
        if results.is_empty() || self.lookups.values.own().is_empty() {
            return Ok(());
        }
        let change = settings_of(&self.work.event.route.steps[self.index as usize])?;
        let files = self.files.len();
        if Naming::of(&change, files).count(files) < files {
            return Ok(());
        }
        let values = values_with_results(&self.state(), &self.work.event, &self.files, results);
        self.change(RunChange::SetValues(values)).await
    }

    pub(super) async fn test_values(&self, step: &WhenStep) -> Report {
        if step.values.is_empty() {
            return Ok("no conditions, so the next steps always run".to_owned());
        }
        let step = step.clone();
        let verdict = match self.files.as_slice() {
            [] | [_] => step.verdict(&self.values()).map_err(StepFailure::permanent)?,
            _ => self.computed(move |_, values| step.verdict(values)).await?,
        };
        if verdict.is_met {
            return Ok(verdict.reason);
        }
        self.change(RunChange::SkipSteps).await?;
        let steps = &self.work.event.route.steps;
        let skipped: Vec<_> =
            steps[routes::governed_steps(steps, self.index as usize)].iter().map(Step::kind).collect();
        Ok(format!("skipped {}: {}", skipped.join(", "), verdict.reason))
    }

    /// The report of a step that must not delete files, because conditions have kept them from being delivered.
    pub(super) fn keeps_undelivered(&self) -> Option<String> {
        let state = self.state();
        let event = &self.work.event;
        would_lose_files(&event.route.steps, self.index as usize, |index| state.runs.is_excluded(event, index))
            .then(|| format!("skipped: {KEPT_UNDELIVERED}"))
    }
}
