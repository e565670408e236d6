//! Locks set by WebDAV clients. They apply to all protocols.

use std::collections::BTreeMap;

use flotilla_model::{AccountName, Lock, LockToken, State};

use super::Operation;
use crate::codes;
use crate::problem::Problem;

/// A name that a request changes.
struct ChangedName<'a> {
    path: &'a str,
    /// Whether everything below the name changes too.
    is_deep: bool,
    /// Whether the name is added or removed, which also changes its folder.
    in_folder: bool,
}

impl<'a> ChangedName<'a> {
    fn itself(path: &'a str) -> Self {
        Self { path, is_deep: false, in_folder: false }
    }

    fn new_name(path: &'a str) -> Self {
        Self { path, is_deep: false, in_folder: true }
    }

    fn tree(path: &'a str) -> Self {
        Self { path, is_deep: true, in_folder: true }
    }

    fn is_locked_by(&self, lock: &Lock) -> bool {
        let folder = self.path.rsplit_once('/').map_or("", |(folder, _)| folder);
        let is_below = || lock.path.strip_prefix(self.path).is_some_and(|rest| rest.starts_with('/'));
        lock.covers(self.path) || (self.is_deep && is_below()) || (self.in_folder && lock.path == folder)
    }
}

/// The names that an operation changes.
fn touched<'a>(state: &State, account: &AccountName, operation: &'a Operation) -> Vec<ChangedName<'a>> {
    let path = operation.path();
    match operation {
        Operation::Write { .. } if state.entry(account, path).is_some() => vec![ChangedName::itself(path)],
        Operation::Write { .. } | Operation::MakeFolder(_) => vec![ChangedName::new_name(path)],
        Operation::Annotate(_) => vec![ChangedName::itself(path)],
        Operation::Remove(_) => vec![ChangedName::tree(path)],
        Operation::Move { to, .. } => vec![ChangedName::tree(path), ChangedName::tree(to.as_str())],
        Operation::Copy { to, .. } => vec![ChangedName::tree(to.as_str())],
        // Conflicts between two locks are resolved in the log.
        Operation::Lock { .. }
        | Operation::Inspect(_)
        | Operation::Enter(_)
        | Operation::List(_)
        | Operation::Describe(_)
        | Operation::Read(_)
        | Operation::ReadTrees { .. }
        | Operation::SendPiece { .. } => Vec::new(),
    }
}

/// Refuses a change to a locked entry, unless the lock is in `named`.
pub(super) fn check(
    state: &State,
    account: &AccountName,
    operation: &Operation,
    named: &[LockToken],
) -> Result<(), Problem> {
    let touched = touched(state, account, operation);
    if touched.is_empty() {
        return Ok(());
    }
    // Holding one of several shared locks is enough.
    let mut known: BTreeMap<String, bool> = BTreeMap::new();
    for (token, lock) in state.locks_of(account) {
        if touched.iter().any(|touched| touched.is_locked_by(&lock)) {
            *known.entry(lock.path.clone()).or_default() |= named.contains(&token);
        }
    }
    match known.into_iter().find(|(_, is_known)| !is_known) {
        Some((path, _)) => Err(Problem::new(&codes::LOCKED, format!("/{path} is locked"))),
        None => Ok(()),
    }
}
