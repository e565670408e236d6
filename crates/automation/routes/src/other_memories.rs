//! Finds a guard that cannot fully compare an account's earlier files, as after a change of its `memory`.

use flotilla_model::{AccountName, GuardMemory, State, Step};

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
