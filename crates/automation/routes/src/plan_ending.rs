//! The part of the dry run that says where a run's files are, and which of them stay.

use flotilla_model::{FilePath, WorkFile};

use crate::afterwards::paths_of_originals;
use crate::{AfterwardsStep, Naming, NamingError, NextFiles, Placeholders, StepChange};

/// Follows the originals through a dry run.
#[derive(Default)]
pub(crate) struct Ending {
    pub(crate) has_work_area: bool,
    /// The originals that no step has put anywhere.
    pub(crate) originals: Vec<WorkFile>,
    has_placed_original: bool,
    /// The run works on new contents instead of its originals.
    has_results: bool,
}

fn named(noun: &str, paths: Vec<String>) -> String {
    match paths.as_slice() {
        [path] => format!("the {noun} {path}"),
        _ => format!("{} {noun}s", paths.len()),
    }
}

fn paths_of(files: &[WorkFile]) -> Vec<String> {
    files.iter().map(|one| one.file.path.to_string()).collect()
}

impl Ending {
    pub(crate) fn of(originals: Vec<WorkFile>) -> Self {
        Self { originals, ..Self::default() }
    }

    /// Notes a step that worked on `files` and found or named `shown`. Returns the words for where it leaves new files.
    pub(crate) fn follow(&mut self, step: &StepChange, files: &[WorkFile], shown: &[WorkFile]) -> &'static str {
        let count = self.originals.len();
        let effects = step.effects();
        match (effects.next, step.declaration().target()) {
            (NextFiles::Selected, _) => {
                self.has_results = false;
                self.originals.extend_from_slice(shown);
            }
            (NextFiles::WithFound, _) => {
                self.originals.extend(shown.iter().filter(|one| !files.contains(one)).cloned())
            }
            (next, Some(target)) if effects.delivers && target.site.is_none() && !self.has_results => {
                let is_own = |one: &WorkFile| target.account.is_none_or(|name| name == one.account.as_str());
                let moves = next == NextFiles::Moved;
                self.originals.retain(|one| !((moves && files.contains(one)) || (is_own(one) && shown.contains(one))));
                self.has_placed_original |= self.originals.len() < count;
            }
            _ => {}
        }
        self.has_results |= effects.next.are_new();
        match effects.next {
            NextFiles::Renamed if self.has_work_area => ", in the work area",
            next if !next.are_new() && next != NextFiles::WithResults => "",
            _ if self.has_work_area => ", in the work area",
            _ => ", in a folder of the account",
        }
    }

    /// `results` are the paths at which the run's files would be kept.
    pub(crate) fn in_words(
        &self,
        step: &AfterwardsStep,
        naming: &Naming<'_>,
        values: &Placeholders<'_>,
        results: &[FilePath],
    ) -> Result<String, NamingError> {
        let originals = named("original", paths_of(&self.originals));
        let mut parts = Vec::new();
        if self.has_placed_original {
            parts.push("leaves the original where a step has put it".to_owned());
        }
        if !self.originals.is_empty() || parts.is_empty() {
            parts.push(match (step.kept_in(), paths_of_originals(naming, &self.originals, values)?.as_slice()) {
                _ if step.deletes_original() => format!("deletes {originals}"),
                (None, _) => format!("keeps {originals}"),
                (Some(_), [path]) => format!("moves the original to {path}"),
                (Some(folder), _) => format!("moves {originals} to the folder {folder}"),
            });
        }
        parts.push(if step.keeps_results() {
            format!("keeps {}", named("result", results.iter().map(FilePath::to_string).collect()))
        } else {
            "discards the work area".to_owned()
        });
        parts.extend(step.keep_for.iter().map(|time| format!("deletes the kept files after {time}")));
        Ok(parts.join("; "))
    }
}
