//! A paused schedule that leaves its files within reach may run once for them. A new schedule must not give them a second run.

use flotilla_model::reconciliation::may_have_got;
use flotilla_model::{AccountName, FilePath, State, Step, Transfer};

use crate::hazards::leaves_new_files;
use crate::{Plan, StepChange};

/// Finds a file that the steps would select, and for which they may repeat an earlier delivery or copy. May walk all of the account's files.
pub fn file_of_earlier_run(state: &State, account: &AccountName, steps: &[Step], now_ms: u64) -> Option<FilePath> {
    let steps = crate::steps_for_partner(state, account, steps);
    let only_makes_files = leaves_new_files(&steps) && !steps.iter().any(Step::passes_file_on);
    let may_copy = only_makes_files || steps.iter().any(|step| step.kind() == "copy" && !step.passes_file_on());
    let is_repeated = |row: &Transfer| {
        may_have_got(state, row, account, &steps)
            || (may_copy && row.steps.iter().any(|report| report.kind == "select"))
    };
    let is_unconfirmed = |step: &StepChange| matches!(step, StepChange::Select(select) if !select.repeats);
    steps.iter().filter_map(StepChange::of).filter(is_unconfirmed).find_map(|select| {
        let mut plan = Plan::new(state, account, None, 0, now_ms).of_route(&steps);
        plan.advance(&select);
        // Without its row, nothing proves that a file is new.
        let found = plan.files.iter().find(|one| state.transfer(one.file.transfer).is_none_or(is_repeated));
        found.map(|one| one.file.path.clone())
    })
}
