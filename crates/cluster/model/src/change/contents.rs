//! Unavailable contents as the subjects of changes.

use super::partners::Owners;
use super::rows::Row;
use super::subjects::Subject;
use crate::State;
use crate::contents::ReferenceId;
use crate::inventory::find_reference;

pub(super) fn subject(state: &State, id: ReferenceId) -> Subject {
    let found = find_reference(state, id);
    let fields = found.as_ref().map(|one| {
        let row = Row::default().with("file", one.to_string()).with("bytes", one.length);
        row.with("transfer", one.transfer.map(|id| id.recorded().0))
    });
    let account = found.and_then(|one| one.name).map(|(account, _)| account);
    Subject::new(format!("unavailable contents ({})", id.holder), fields).of(Owners::accounts(account))
}
