//! Tells which events of a line may write the same file at their site. Such events must not run at the same time, or an older version
//! could replace the newest one.

use std::collections::BTreeSet;

use flotilla_model::{AccountName, EventRecord, State, Step};
use serde_json::Value;

/// A run with more files is not compared by name, because the lines are examined many times a second.
const COMPARED_MAX: usize = 32;

/// The names that a step may write.
pub(crate) struct Targets<'a> {
    account: &'a AccountName,
    /// `None` if the names cannot be told from those of the files.
    stems: Option<BTreeSet<String>>,
}

/// A step may change the extension, and a site may ignore case. A trigger file also stays behind its file this way.
fn stem_of(name: &str) -> String {
    name.split('.').next().unwrap_or_default().to_lowercase()
}

/// Whether files with different stems get different names at the site.
fn keeps_names(step: &Step) -> bool {
    let Step::Action { settings, .. } = step else { return true };
    let settings: Value = serde_json::from_str(settings).unwrap_or_default();
    settings["name"].as_str().is_none_or(|name| name.contains("{name}") || name.contains("{stem}"))
}

impl<'a> Targets<'a> {
    pub(crate) fn of(state: &State, event: &'a EventRecord, step: u32) -> Self {
        let stems = match state.runs.files().get(&event.id) {
            _ if !event.route.steps.get(step as usize).is_none_or(keeps_names) => None,
            Some(files) if files.len() > COMPARED_MAX => None,
            Some(files) => Some(files.iter().map(|one| stem_of(one.file.path.file_name())).collect()),
            None => Some(event.file().map(|file| stem_of(file.path.file_name())).into_iter().collect()),
        };
        Self { account: &event.account, stems }
    }

    /// The targets of the step at which an event has joined its line.
    pub(crate) fn in_line(state: &State, event: &'a EventRecord) -> Self {
        Self::of(state, event, event.site_wait().map_or(event.next_step, |wait| wait.step))
    }

    /// With `is_in_order`, any two events of an account overlap.
    pub(crate) fn overlap(&self, other: &Targets<'_>, is_in_order: bool) -> bool {
        let stems = self.stems.as_ref().zip(other.stems.as_ref());
        self.account == other.account && (is_in_order || stems.is_none_or(|(own, others)| !own.is_disjoint(others)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_one_account_with_the_same_stem_overlap() {
        let [ann, bob] = ["ann", "bob"].map(|name| AccountName::parse(name).unwrap());
        let rates = Targets { account: &ann, stems: Some([stem_of("rates.csv")].into()) };
        for (account, name, overlaps) in [
            (&ann, "rates.csv", true),
            (&ann, "RATES.csv.ok", true),
            (&ann, "rates2.csv", false),
            (&bob, "rates.csv", false),
        ] {
            assert_eq!(
                rates.overlap(&Targets { account, stems: Some([stem_of(name)].into()) }, false),
                overlaps,
                "{name}"
            );
        }
    }
}
