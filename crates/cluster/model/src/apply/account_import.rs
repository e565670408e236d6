//! Atomic account imports: either all accounts are created or none.

use std::collections::BTreeMap;

use crate::account::Account;
use crate::change::ChangeDescriber;
use crate::command::{Command, NewAccount, PutAccount};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::password::Password;
use crate::ssh::SshAccessChange;
use crate::state::State;

use super::audit::Author;
use super::audit_operations::action_of;
use super::backlog::Job;
use super::staging::{PART_BYTES_MAX, Stageable, StagedPart, in_parts};

/// The limits on accounts and keys bound the work of the final command and the rows that it adds to the audit log.
const ACCOUNTS_MAX: usize = 10_000;
const KEYS_MAX: usize = 20_000;

impl Stageable for NewAccount {
    const BYTES_MAX: usize = 16 << 20;
    /// Twice as many as the largest import needs.
    const PARTS_MAX: usize = 4 * Self::BYTES_MAX.div_ceil(PART_BYTES_MAX);

    fn staged_bytes(&self) -> usize {
        postcard::to_stdvec(self).map_or(usize::MAX, |encoded| encoded.len())
    }

    fn too_long(&self) -> Rejection {
        let reason = format!("its keys and settings are longer than {PART_BYTES_MAX} bytes together");
        Rejection::ImportRefused { name: self.name.clone(), reason }
    }

    fn too_large() -> Rejection {
        Rejection::ImportTooLarge {
            accounts: ACCOUNTS_MAX as u64,
            keys: KEYS_MAX as u64,
            bytes: Self::BYTES_MAX as u64,
        }
    }

    fn staging_command(import: u128, part: u32, accounts: Vec<Self>, now_ms: u64) -> Command {
        Command::StageAccounts { import, part, accounts, now_ms }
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
        let finish = Command::ImportAccounts { import, parts: parts.len() as u32 };
        Ok((parts, finish))
    }

    /// The commands that name the same subjects: the account, and each of its keys.
    pub(super) fn as_commands(&self, password: Option<Password>) -> impl Iterator<Item = Command> + '_ {
        let put = Command::PutAccount(PutAccount { password, ..PutAccount::new(self.name.clone(), 0) });
        let keys = self.keys.iter().cloned().map(SshAccessChange::PutKey);
        std::iter::once(put).chain(keys.map(|change| Command::ChangeSshAccess {
            account: self.name.clone(),
            change,
            now_ms: 0,
        }))
    }
}

impl State {
    pub(super) fn import_accounts(
        &mut self,
        by: Author<'_>,
        import: u128,
        parts: u32,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let staged = self.staged_items::<NewAccount>(import, parts).ok_or(Rejection::ImportIncomplete)?;
        let accounts: Vec<NewAccount> = staged.into_iter().cloned().collect();
        check_counts(&accounts)?;
        let (mut imported, refusals) = self.with_accounts(&accounts, now_ms);
        if let Some((index, rejection)) = refusals.first() {
            return Err(Rejection::ImportRefused {
                name: accounts[*index].name.clone(),
                reason: rejection.to_string(),
            });
        }
        imported.unstage_change::<NewAccount>(import);
        accounts.iter().for_each(|account| imported.audit_new_account(by, self, account));
        imported.check_audit_keeps_rows_since(self)?;
        *self = imported;
        accounts.iter().for_each(|account| self.note_manual_account(&account.name, &by.0.who));
        Ok(Outcome::Done)
    }

    /// Returns a copy of the state with these accounts added, and the rejected accounts by index. Both the import and its dry run use this.
    pub fn with_accounts(&self, accounts: &[NewAccount], now_ms: u64) -> (Self, Vec<(usize, Rejection)>) {
        let mut state = self.clone();
        state.advance_clock(now_ms);
        let folded = |name: &AccountName| name.as_str().to_ascii_lowercase();
        let mut names: BTreeMap<_, _> = self.accounts.values().map(|row| (folded(&row.name), &row.name)).collect();
        let mut refusals = Vec::new();
        for (index, account) in accounts.iter().enumerate() {
            let created = match names.insert(folded(&account.name), &account.name) {
                Some(name) => Err(Rejection::SimilarAccount { name: name.clone() }),
                None => state.create_account(account, now_ms),
            };
            refusals.extend(created.err().map(|rejection| (index, rejection)));
        }
        (state, refusals)
    }

    fn create_account(&mut self, account: &NewAccount, now_ms: u64) -> Result<(), Rejection> {
        let NewAccount { name, password_hash, enabled, quota_bytes, quota_files, settings, keys } = account.clone();
        let settings = self.changed_account_settings(&[], &settings)?;
        let password = self.password_unless_keys_only(password_hash.map(Password::Hash), &settings)?;
        let (created_ms, version) = (self.header.clock_ms, self.next_version());
        let password_record = self.partner_password_policy().record(None, &password, now_ms);
        let row = Account {
            name: name.clone(),
            password,
            password_record,
            enabled,
            quota_bytes,
            quota_files,
            settings,
            created_ms,
            first_created_ms: None,
            version,
        };
        self.accounts.insert(row);
        for key in keys {
            self.change_ssh_access(&name, &SshAccessChange::PutKey(key), now_ms)?;
        }
        Ok(())
    }

    /// Writes the audit rows that separate commands for the account and its keys would have written.
    fn audit_new_account(&mut self, by: Author<'_>, former: &Self, account: &NewAccount) {
        for command in account.as_commands(account.password_hash.clone().map(Password::Hash)) {
            let Some(action) = action_of(&command) else { continue };
            let (values, changes) = self.effect_since(former, &command, &mut ChangeDescriber::default());
            self.write_described(by, action, values, changes);
        }
    }
}
