//! Retention is a schedule with `select older_than=…` and `delete`; `selection` finds its files.
//!
//! This file counts the files that a schedule would delete if it ran now, so that a wrong age or folder is noticed before the files are gone.

use std::collections::BTreeSet;
use std::fmt;

use flotilla_model::{AccountName, State, Step};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Action, Plan, action_of};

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

pub(crate) fn deletes(action: &Action) -> bool {
    matches!(action, Action::Delete(_)) || action.pairs().iter().any(|(name, _)| name == "deletes_original")
}

/// Whether the step deletes the originals, at once or when they expire.
fn ends_originals(action: &Action) -> bool {
    matches!(action, Action::Afterwards(step) if step.deletes_original() || step.keep_for.is_some())
}

/// Whether the following steps work on new files instead of the current ones.
pub(crate) fn makes_files(action: &Action) -> bool {
    match action {
        Action::Sign(step) => !step.detached,
        Action::Convert(step) => !step.is_in_place(),
        Action::Verify(step) => step.signature.is_none(),
        _ => matches!(action, Action::Compress(_) | Action::Decompress(_) | Action::Encrypt(_) | Action::Decrypt(_)),
    }
}

/// Counts the existing files that a successful run would delete. Returns `None` if the steps never delete such files, whatever they select.
/// May walk all of the account's files.
pub fn deletions(state: &State, account: &AccountName, steps: &[Step], now_ms: u64) -> Option<Deletions> {
    let steps = crate::steps_for_partner(state, account, steps);
    let steps = steps.split(|step| *step == Step::OnFailure).next()?;
    if !steps.iter().filter_map(action_of).any(|action| deletes(&action) || ends_originals(&action)) {
        return None;
    }
    let mut plan = Plan::new(state, account, None, (0, now_ms)).of_route(steps);
    // The run's files, by the paths they have now (a planned move does not update them). `None` while the run works on its own results.
    let (mut taken, mut deleted, mut later) = (None::<Vec<_>>, None::<BTreeSet<_>>, 0);
    for step in steps {
        let Some(action) = action_of(step) else {
            taken.take_if(|_| matches!(step, Step::Command { returns_files: true, .. }));
            continue;
        };
        if matches!(action, Action::Select(_)) {
            (plan.files, plan.remaining, taken) = (Vec::new(), 0, None);
        }
        let known = plan.files.len();
        plan.advance(&action);
        if matches!(&action, Action::Select(_)) || matches!(&action, Action::WaitFor(step) if step.include) {
            taken.get_or_insert_default().extend(plan.files[known..].iter().map(|one| one.file.path.clone()));
        }
        if ends_originals(&action) {
            deleted.get_or_insert_default().extend(plan.ending.originals.iter().map(|one| one.file.path.clone()));
            later += std::mem::take(&mut plan.remaining) as u64;
        }
        if let Some(paths) = taken.take_if(|_| deletes(&action) || makes_files(&action)).filter(|_| deletes(&action)) {
            deleted.get_or_insert_default().extend(paths);
            later += std::mem::take(&mut plan.remaining) as u64;
        }
    }
    let files = deleted?.len() as u64;
    // Files in a folder shared by another account count towards that account's usage.
    Some(Deletions { files, files_later: later, files_total: state.usage(account).files.max(files + later) })
}
