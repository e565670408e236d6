//! Retention is a schedule with `select older_than=…` and `delete`; `selection` finds its files.
//!
//! This file counts the files that a schedule would delete if it ran now, so that a wrong age or folder is noticed before the files are gone.

use std::collections::BTreeSet;
use std::fmt;

use flotilla_model::{AccountName, State, Step};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Deletes, NextFiles, Plan, StepChange};

/// The files that a schedule would delete if it ran now, through `delete` or `deletes_original`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deletions {
    pub files: u64,
    /// Additional files that are selected but exceed the limit for one run. Later runs delete them.
    pub files_later: u64,
    /// The total number of files in the account.
    pub files_total: u64,
}

impl fmt::Display for Deletions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.files_total == 1 { "file" } else { "files" };
        write!(formatter, "This deletes {} of {} {noun} now", self.files, self.files_total)?;
        match self.files_later {
            0 => formatter.write_str("."),
            later => write!(formatter, ", and {later} more in the following runs."),
        }
    }
}

/// Whether the steps are those of a schedule that is not paused, and deletes files after it has selected some.
pub fn is_deleting_schedule(steps: &[StepChange]) -> bool {
    let is_active = matches!(steps.first(), Some(StepChange::Schedule(times)) if !times.paused);
    let mut later = steps.iter().map(StepChange::effects).skip_while(|effects| effects.next != NextFiles::Selected);
    is_active && later.any(|effects| effects.deletes != Deletes::Nothing)
}

/// Counts the existing files that a successful run would delete. Returns `None` if the steps never delete such files, whatever they select.
/// May walk all of the account's files.
pub fn deletions(state: &State, account: &AccountName, steps: &[Step], now_ms: u64) -> Option<Deletions> {
    let steps = crate::steps_for_partner(state, account, steps);
    let steps = steps.split(|step| *step == Step::OnFailure).next()?;
    let changes: Vec<_> = steps.iter().filter_map(StepChange::of).collect();
    if changes.iter().all(|step| step.effects().deletes == Deletes::Nothing) {
        return None;
    }
    let mut plan = Plan::new(state, account, None, 0, now_ms).of_route(steps);
    // The run's files, by the paths they have now (a planned move does not update them). `None` while the run works on its own results.
    let (mut taken, mut deleted, mut later) = (None::<Vec<_>>, None::<BTreeSet<_>>, 0);
    for step in &changes {
        let effects = step.effects();
        if effects.next == NextFiles::Selected {
            (plan.files, plan.remaining, taken) = (Vec::new(), 0, None);
        }
        let known = plan.files.len();
        plan.advance(step);
        if plan.has_skipped_step() {
            continue;
        }
        if matches!(effects.next, NextFiles::Selected | NextFiles::WithFound) {
            taken.get_or_insert_default().extend(plan.files[known..].iter().map(|one| one.file.path.clone()));
        }
        if effects.deletes == Deletes::OriginalsAtEnd {
            deleted.get_or_insert_default().extend(plan.ending.originals.iter().map(|one| one.file.path.clone()));
            later += std::mem::take(&mut plan.remaining) as u64;
        }
        let deletes = effects.deletes_immediately();
        let leaves_them = matches!(effects.next, NextFiles::Results | NextFiles::OfProgram);
        if let Some(paths) = taken.take_if(|_| deletes || leaves_them).filter(|_| deletes) {
            deleted.get_or_insert_default().extend(paths);
            later += std::mem::take(&mut plan.remaining) as u64;
        }
    }
    let files = deleted?.len() as u64;
    // Files in a folder shared by another account count towards that account's usage.
    Some(Deletions { files, files_later: later, files_total: state.files.usage(account).files.max(files + later) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_schedule_deletes_only_with_such_a_step_and_while_it_is_not_paused() {
        for (paused, last, expected) in [(false, "delete", true), (true, "delete", false), (false, "checksum", false)] {
            let steps = json!([
                {"type": "schedule", "every": "1h", "paused": paused},
                {"type": "select", "older_than": "90d"},
                {"type": last},
            ]);
            let steps: Vec<StepChange> = serde_json::from_value(steps).unwrap();
            assert_eq!(is_deleting_schedule(&steps), expected, "{paused}, {last}");
        }
    }
}
