//! The stored tables of the accounts, their groups and their credentials.

use crate::legacy;
use crate::names::AccountName;
use crate::snapshot::{Part, Reader, SnapshotError, table_part};
use crate::state::State;

pub(crate) const ACCOUNTS: Part = table_part!(edited, |state| state.partners.accounts, read: read_accounts);
/// A field of the accounts, which the digest counts as a table of its own.
pub(crate) const ACCOUNT_SETTINGS: Part = Part {
    name: "the accounts' settings",
    read: |state, reader| legacy::snapshots::account_settings(reader, &mut state.partners.accounts),
    digest: |state| state.partners.accounts.settings_digest(),
    is_sound: |state| state.partners.accounts.settings_digest() == state.partners.accounts.recomputed_settings_digest(),
    ..Part::EMPTY
};
pub(crate) const SESSIONS: Part = table_part!(named, |state| state.partners.sessions);
pub(crate) const SSH_KEYS: Part = table_part!(named, |state| state.partners.ssh_keys);
pub(crate) const FACTORS: Part = table_part!(named, |state| state.partners.second_factors);
pub(crate) const GROUPS: Part = table_part!(edited, |state| state.partners.groups);
pub(crate) const DIRECTORY_REFUSALS: Part = table_part!(named, |state| state.partners.directory_refusals);
pub(crate) const VACANCIES: Part = table_part!(always_named, |state| state.partners.vacancies);
pub(crate) const LOGINS: Part = table_part!(always_named, |state| state.partners.logins, read: read_logins);

fn read_logins(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        state.partners.logins.insert(reader.named_row::<AccountName, _>()?.1);
    }
    Ok(())
}

fn read_accounts(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        let account = if reader.version < 19 {
            legacy::snapshots::account(reader)?
        } else {
            reader.named_row::<AccountName, _>()?.1
        };
        state.partners.accounts.insert(account);
    }
    Ok(())
}
