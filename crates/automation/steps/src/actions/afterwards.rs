//! The steps that remove files from folders, `afterwards` and `delete`. Both name the files that they leave.

use flotilla_model::gate::LostOriginals;
use flotilla_model::{Conclusion, FilePath, OriginalFate, RunChange, State, WorkFile, runs};
use flotilla_routes::{AfterwardsStep, Naming, StepChange, original_file, paths_of_originals};

use super::file_space::at;
use super::{Report, StepFailure, StepRun, listed};

fn is_in_folder(state: &State, one: &WorkFile) -> bool {
    runs::is_in_folder(state, &one.account, &one.file.path, one.file.blob)
}

/// A part of a report, if there are any files for it.
fn part(before: &str, files: &[&WorkFile], behind: &str) -> Option<String> {
    (!files.is_empty()).then(|| format!("{before}{}{behind}", listed(files.iter().map(|one| &one.file.path))))
}

impl StepRun<'_> {
    /// `paths` are the places at which the run's files would be kept.
    pub(super) async fn afterwards(&self, step: &AfterwardsStep, paths: Vec<FilePath>) -> Report {
        let results = step.keeps_results().then_some(paths);
        let (originals, targets, mut parts) = self.fate_of_originals(step, results.clone().unwrap_or_default()).await?;
        let keep_ms = step.keep_for.as_ref().map(|time| time.milliseconds());
        for target in &targets {
            self.check_receiver_of_original(target).await?;
        }
        for (one, path) in self.files.iter().zip(results.as_deref().unwrap_or_default()) {
            let target = at(one, None, path);
            if !is_in_folder(&self.state(), &target) {
                self.check_receiver(&target).await?;
            }
        }
        self.change(RunChange::Conclude(Conclusion { originals, results, keep_ms })).await?;
        parts.extend(self.numbered(&targets));
        parts.push(if step.keeps_results() {
            format!("kept {}", self.names_now())
        } else {
            "discarded the work area".to_owned()
        });
        parts.extend(step.keep_for.iter().map(|time| format!("the kept files expire after {time}")));
        Ok(parts.join("; "))
    }

    /// Also returns the places to which originals move, and the report's words. Exceptions come first, because long reports are truncated.
    async fn fate_of_originals(
        &self,
        step: &AfterwardsStep,
        results: Vec<FilePath>,
    ) -> Result<(OriginalFate, Vec<WorkFile>, Vec<String>), StepFailure> {
        let event = std::sync::Arc::clone(&self.work.event);
        let step = step.clone();
        self.computed(move |state, values| {
            let originals = state.runs.originals(&event).into_iter();
            let mut originals: Vec<_> = originals.map(|one| original_file(state, &event.account, one)).collect();
            let lost = LostOriginals::of(state, &event);
            for (position, one) in &lost.retained {
                originals[*position] = one.clone();
            }
            let (there, mut gone): (Vec<&WorkFile>, Vec<&WorkFile>) =
                originals.iter().partition(|one| is_in_folder(state, one));
            let is_placed =
                |one: &&WorkFile| runs::is_placed(state, event.id, &one.account, &one.file.path, one.file.blob);
            let (placed, mut settled): (Vec<&WorkFile>, Vec<&WorkFile>) = there.into_iter().partition(is_placed);
            let mut targets = Vec::new();
            let (fate, words) = match step.kept_in() {
                _ if step.deletes_original() => (OriginalFate::Deleted, part("deleted the original ", &settled, "")),
                None => (OriginalFate::Kept, part("kept the original ", &settled, "")),
                Some(_) => {
                    let change = StepChange::Afterwards(step.clone());
                    let paths = paths_of_originals(&Naming::of(&change, originals.len()), &originals, values)?;
                    let folder = paths.first().and_then(|path| path.as_str().rsplit_once('/')).unwrap_or_default().0;
                    for position in lost.owed_at(state, &event, &paths, &results).retained.into_keys() {
                        let one = &originals[position];
                        gone.retain(|other| other.file.blob != one.file.blob);
                        settled.push(one);
                        targets.push(at(one, None, &paths[position]));
                    }
                    let words = part("moved the original ", &settled, &format!(" to /{folder}"));
                    let moved =
                        originals.iter().zip(&paths).filter(|(one, _)| is_in_folder(state, one) && !is_placed(one));
                    targets.extend(moved.map(|(one, path)| at(one, None, path)));
                    (OriginalFate::Moved(paths), words)
                }
            };
            let exceptions = [
                part("left ", &placed, ", which a step has put there"),
                part("moved, replaced or deleted earlier: ", &gone, ""),
            ];
            Ok((fate, targets, exceptions.into_iter().chain([words]).flatten().collect()))
        })
        .await
    }

    pub(super) async fn delete(&self) -> Report {
        let before = self.state();
        let has_work_area = self.work.event.route.has_work_area();
        self.change(RunChange::Delete).await?;
        let state = self.state();
        let (copies, others): (Vec<&WorkFile>, Vec<&WorkFile>) = self.files.iter().partition(|one| {
            runs::is_placed(&state, self.work.event.id, &one.account, &one.file.path, one.file.blob)
                && is_in_folder(&state, one)
        });
        let (deleted, unseen): (Vec<&WorkFile>, Vec<&WorkFile>) =
            others.into_iter().partition(|one| !has_work_area || is_in_folder(&before, one));
        let parts = [
            part("left ", &copies, ", which is also the copy that a step has made"),
            part("left ", &unseen, " in the work area for a retry"),
            part("deleted ", &deleted, ""),
        ];
        let report = parts.into_iter().flatten().collect::<Vec<_>>().join("; ");
        Ok(if report.is_empty() { "deleted no files".to_owned() } else { report })
    }
}
