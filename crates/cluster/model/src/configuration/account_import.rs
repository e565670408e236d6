//! Atomic account imports: either all accounts are created or none.

use super::audit_rows::check_keeps_rows_since;
use super::{adopt_import, note_manual_account};
use crate::apply::action_of;
use crate::author::Author;
use crate::backlog::{Job, PART_BYTES_MAX, Stageable, StagedPart, in_parts};
use crate::change::ChangeDescriber;
use crate::command::Command;
use crate::outcome::{Outcome, Rejection};
use crate::partners::{SshAccessChange, note_makers, with_accounts};
use crate::password::Password;
use crate::state::State;
use crate::{
    ChangeSshAccess, ImportAccounts, ImportIncomplete, ImportRefused, ImportTooLarge, NewAccount, PutAccount,
    StageAccounts, audit,
};

/// The limits on accounts and keys bound the work of the final command and the rows that it adds to the audit log.
const ACCOUNTS_MAX: usize = 10_000;

const KEYS_MAX: usize = 20_000;

impl Stageable for NewAccount {
    const BYTES_MAX: usize = 16 << 20;
    /// Twice as many as the largest import needs.
    const PARTS_MAX: usize = 4 * Self::BYTES_MAX.div_ceil(PART_BYTES_MAX);

    fn staged_bytes(&self) -> usize {
        postcard::to_vec(self).map_or(usize::MAX, |encoded| encoded.len())
    }

    fn too_long(&self) -> Rejection {
        let reason = format!("its keys and settings are longer than {PART_BYTES_MAX} bytes together");
        ImportRefused { name: self.name.clone(), reason }.into()
    }

    fn too_large() -> Rejection {
        Rejection::Partners(ImportTooLarge {
            accounts: ACCOUNTS_MAX as u64,
            keys: KEYS_MAX as u64,
            bytes: Self::BYTES_MAX as u64,
        })
    }

    fn staging_command(import: u128, part: u32, accounts: Vec<Self>, now_ms: u64) -> Command {
        StageAccounts { import, part, accounts, now_ms }.into()
    }

    fn job_of(part: StagedPart<Self>) -> Job {
        Job::ImportPart(part)
    }

    fn part_in(job: &Job) -> Option<&StagedPart<Self>> {
        if let Job::ImportPart(part) = job { Some(part) } else { None }
    }
}

fn check_counts(accounts: &[NewAccount]) -> Result<(), Rejection> {
    let keys: usize = accounts.iter().map(|account| account.keys.len()).sum();
    if accounts.len() > ACCOUNTS_MAX || keys > KEYS_MAX { Err(NewAccount::too_large()) } else { Ok(()) }
}

impl NewAccount {
    /// Returns the commands that stage the accounts, and the final one that creates them. `import` is a random number.
    pub fn commands(accounts: &[Self], import: u128, now_ms: u64) -> Result<(Vec<Command>, Command), Rejection> {
        check_counts(accounts)?;
        let parts = in_parts(accounts.iter().cloned(), import, now_ms)?;
        let finish = Command::Partners(ImportAccounts { import, parts: parts.len() as u32 });
        Ok((parts, finish))
    }

    /// The commands that name the same subjects: the account, and each of its keys.
    pub(crate) fn as_commands(&self, password: Option<Password>) -> impl Iterator<Item = Command> + '_ {
        let put = Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(self.name.clone(), 0) }));
        let keys = self.keys.iter().cloned().map(SshAccessChange::PutKey);
        std::iter::once(put).chain(
            keys.map(|change| Command::Partners(ChangeSshAccess { account: self.name.clone(), change, now_ms: 0 })),
        )
    }
}

pub(crate) fn import_accounts(
    state: &mut State,
    by: Author<'_>,
    import: u128,
    parts: u32,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let staged = state.backlog.staged_items::<NewAccount>(import, parts).ok_or(ImportIncomplete)?;
    let accounts: Vec<NewAccount> = staged.into_iter().cloned().collect();
    check_counts(&accounts)?;
    let mut next = state.clone();
    next.advance_clock(now_ms);
    let drafted = adopt_import(&mut next, by, import, parts);
    next.backlog.unstage_change::<NewAccount>(import);
    add_imported(&mut next, by, &accounts[drafted..], now_ms)?;
    check_keeps_rows_since(&next, state)?;
    *state = next;
    Ok(Outcome::Done)
}

/// Creates and records all of these accounts, or none.
pub(crate) fn add_imported(
    state: &mut State,
    by: Author<'_>,
    accounts: &[NewAccount],
    now_ms: u64,
) -> Result<(), Rejection> {
    let (mut imported, refusals) = with_accounts(state, accounts, now_ms);
    if let Some((index, rejection)) = refusals.first() {
        return Err(Rejection::Partners(ImportRefused {
            name: accounts[*index].name.clone(),
            reason: rejection.to_string(),
        }));
    }
    accounts.iter().for_each(|account| audit_new_account(&mut imported, by, state, account));
    for account in accounts {
        note_makers(&mut imported, state, by, &account.name);
        let keys: Vec<_> = imported.partners.ssh_keys_of(&account.name).cloned().collect();
        for key in &keys {
            imported.partners.note_key_maker(state, &account.name, key, by);
        }
    }
    check_keeps_rows_since(&imported, state)?;
    *state = imported;
    accounts.iter().for_each(|account| note_manual_account(state, &account.name, &by.0.who));
    Ok(())
}

/// Writes the audit rows that separate commands for the account and its keys would have written.
fn audit_new_account(state: &mut State, by: Author<'_>, former: &State, account: &NewAccount) {
    for command in account.as_commands(account.password_hash.clone().map(Password::Hash)) {
        let Some(action) = action_of(&command) else { continue };
        let (values, changes) = audit::effect_since(state, former, &command, &mut ChangeDescriber::default());
        audit::write_described(state, by, action, values, changes);
    }
}
