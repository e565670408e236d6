//! Creates the accounts of an import in a copy of the state. `configuration` stages and commits the import.

use std::collections::BTreeMap;

use super::account::Account;
use super::account_changes::{changed_account_settings, password_unless_keys_only};
use super::ssh::{SshAccessChange, change_ssh_access};
use crate::names::AccountName;
use crate::outcome::Rejection;
use crate::password::Password;
use crate::state::State;
use crate::{NewAccount, SimilarAccount, administrators};

/// Returns a copy of the state with these accounts added, and the rejected accounts by index. Both the import and its dry run use this.
pub fn with_accounts(state: &State, accounts: &[NewAccount], now_ms: u64) -> (State, Vec<(usize, Rejection)>) {
    let mut copy = state.clone();
    copy.advance_clock(now_ms);
    let folded = |name: &AccountName| name.as_str().to_ascii_lowercase();
    let mut names: BTreeMap<_, _> =
        state.partners.accounts.values().map(|row| (folded(&row.name), &row.name)).collect();
    let mut refusals = Vec::new();
    for (index, account) in accounts.iter().enumerate() {
        let created = match names.insert(folded(&account.name), &account.name) {
            Some(name) => Err(Rejection::Partners(SimilarAccount { name: name.clone() })),
            None => create_account(&mut copy, account, now_ms),
        };
        refusals.extend(created.err().map(|rejection| (index, rejection)));
    }
    (copy, refusals)
}

fn create_account(state: &mut State, account: &NewAccount, now_ms: u64) -> Result<(), Rejection> {
    let NewAccount { name, password_hash, enabled, quota_bytes, quota_files, settings, keys } = account.clone();
    state.partners.check_no_login_has(&name)?;
    crate::grants::check_account_name(state, &name)?;
    let settings = changed_account_settings(state, &[], &settings)?;
    state.partners.check_aliases(&name, &settings)?;
    let password = password_unless_keys_only(state, password_hash.map(Password::Hash), &settings)?;
    let created_ms = state.header.clock_ms;
    let version = state.next_version();
    let password_record = administrators::partner_password_policy(state).record(None, &password, now_ms);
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
        is_disabled_by_delegate: false,
        limits_of_delegate: Vec::new(),
        contact_maker: None,
        version,
        login: None,
    };
    state.partners.accounts.insert(row);
    for key in keys {
        change_ssh_access(state, &name, &SshAccessChange::PutKey(key), now_ms)?;
    }
    Ok(())
}
