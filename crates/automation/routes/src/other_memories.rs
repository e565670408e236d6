//! Finds a guard that cannot fully compare an account's earlier files, as after a change of its `memory` or `within`.

use flotilla_model::{AccountName, GuardMemory, State, Step, routes};

use crate::StepChange;

/// A warning about the first such account. A route whose guards have several memories divides its files on purpose.
pub fn other_memory_warning(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    let mut names = steps.iter().filter_map(|step| match StepChange::of(step)? {
        StepChange::Guard(guard) if !guard.same.is_empty() || guard.id.is_some() => Some(guard.memory),
        _ => None,
    });
    let name = names.next()?;
    if names.any(|other| other != name) {
        return None;
    }
    let account = accounts.iter().find(|account| {
        let memory =
            name.clone().map_or_else(|| GuardMemory::Account(AccountName::clone(account)), GuardMemory::Shared);
        state.guards.has_files_outside(account, &memory)
    })?;
    Some(format!(
        "earlier files of {account} are in another memory, so this guard finds their exact copies, but may miss altered ones: \
         if you have changed memory, keep a second guard with the former one for the period within"
    ))
}

/// The longest period for which a guard of the account compares files.
fn longest_period_ms(state: &State, account: &AccountName) -> Option<u64> {
    let steps = routes::all_routes_of(state, account).flat_map(|route| &route.steps);
    let periods = steps.filter(|step| step.kind() == "guard").filter_map(|step| match StepChange::of(step)? {
        StepChange::Guard(guard) if !guard.same.is_empty() || guard.id.is_some() => Some(guard.period_ms()),
        _ => None,
    });
    periods.max()
}

/// A warning if a change of routes has made the account's guards ignore files that they remember.
pub fn lost_memory_warning(before: &State, after: &State, account: &AccountName) -> Option<String> {
    let shorter_period = || {
        after.guards.memories_with_files_of(account).next()?;
        (longest_period_ms(after, account)? < longest_period_ms(before, account)?).then(|| {
            format!(
                "the guards of {account} now have a shorter within, so repetitions of older files pass from now on: \
                 if that is not intended, set the former period again"
            )
        })
    };
    after.left_memory_warning(before, account).or_else(shorter_period)
}
