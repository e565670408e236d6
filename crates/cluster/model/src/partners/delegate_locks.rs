//! Records the lock-outs and expiries that delegates have set, because a delegate may lift no others.

use super::account::Account;
use super::account_settings::StoredSetting;
use crate::names::AccountName;
use crate::state::State;
use crate::{AdministratorRole, Command, Feature, PutAccount};

fn ends_logins(setting: &StoredSetting) -> bool {
    matches!(setting, StoredSetting::ExpiresMs(Some(_)) | StoredSetting::LoginsOnly(true))
}

impl Account {
    /// The expiry and the lock-out of the first login, unless a delegate may lift them.
    pub fn binding_limits(&self) -> impl Iterator<Item = &StoredSetting> {
        self.settings.iter().filter(|one| ends_logins(one) && !self.limits_of_delegate.contains(one))
    }

    /// The delegates' limits that `put` does not set again.
    pub(super) fn delegate_limits_after(&self, put: &PutAccount) -> Vec<StoredSetting> {
        let is_untouched = |limit: &&StoredSetting| put.settings.iter().all(|new| new.field() != limit.field());
        self.limits_of_delegate.iter().filter(is_untouched).cloned().collect()
    }
}

/// Follows a user's command that was applied to `former`. Repeating or tightening somebody else's limit does not take it over.
pub(crate) fn note_delegate_lock(state: &mut State, former: &State, author: &str, command: &Command) {
    let Command::Partners(PutAccount(put)) = command else { return };
    let author = AccountName::parse(author).ok().and_then(|author| former.administrators.get(&author));
    let is_noted =
        state.formats().has(Feature::StaffPermits) && author.is_some_and(|row| row.role == AdministratorRole::Delegate);
    let Some(mut row) = state.partners.login_row(&put.name).filter(|_| is_noted).cloned() else { return };
    let old = former.partners.login_row(&put.name);
    row.is_disabled_by_delegate = !row.enabled && old.is_none_or(|old| old.enabled || old.is_disabled_by_delegate);
    let binding: Vec<_> = old.into_iter().flat_map(Account::binding_limits).map(StoredSetting::field).collect();
    row.limits_of_delegate =
        row.settings.iter().filter(|one| ends_logins(one) && !binding.contains(&one.field())).cloned().collect();
    let table = if row.login.is_some() { &mut state.partners.logins } else { &mut state.partners.accounts };
    table.insert(row);
}
