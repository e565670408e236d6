//! Access that the old cluster has withdrawn after the sites parted. The configuration is not restored, so it still works here.

use std::collections::BTreeSet;

use super::old_site::OldSiteState;
use crate::names::{AccountName, LaneName};
use crate::queue::EventRecord;
use crate::recovery::{Effect, RecoveryReport};
use crate::state::State;

/// Further ones are only counted.
const NAMED_MAX: usize = 20;

impl OldSiteState {
    /// Whether the account is enabled here, although the old cluster has disabled it.
    pub(super) fn has_disabled(&self, new: &State, account: &AccountName) -> bool {
        let is_enabled = |state: &State| state.partners.accounts().get(account).map(|row| row.enabled);
        is_enabled(&self.state) == Some(false) && is_enabled(new) == Some(true)
    }

    /// The lane of the event, if only the old cluster has paused it.
    pub(super) fn paused_lane_of(&self, new: &State, event: &EventRecord) -> Option<&LaneName> {
        let lane = self.state.queue.lanes().get(&event.lane).filter(|lane| lane.is_paused)?;
        new.queue.lane(&lane.name).is_none_or(|(_, own)| !own.is_paused).then_some(&lane.name)
    }

    fn withdrawals(&self, new: &State) -> Vec<String> {
        let old = &self.state;
        let left_ms = self.promotion.left_ms;
        // A difference alone may come from a change at the new site.
        let late_rows = old.audit.values().filter(|row| row.at_ms > left_ms);
        let changed: BTreeSet<&str> = late_rows.map(|row| row.subject.as_str()).collect();
        let mut found = Vec::new();

        let logins = new.partners.accounts().values().chain(new.partners.further_logins().values());
        for row in logins.filter(|row| row.enabled && row.created_ms <= left_ms) {
            let name = &row.name;
            let account = new.partners.account_of(name);
            let Some(late) = old.partners.login_row(name).filter(|late| late.enabled) else {
                found.push(format!("{} {name}", if account == name { "account" } else { "login" }));
                continue;
            };
            if late.password != row.password && (changed.contains(name.as_str()) || changed.contains(account.as_str()))
            {
                found.push(format!("password of {name}"));
            }
            let keys = new.partners.ssh_keys_of(name).filter(|key| key.added_ms <= left_ms);
            let removed =
                keys.filter(|key| !old.partners.ssh_keys().contains(&(name.clone(), key.fingerprint.clone())));
            found.extend(removed.map(|key| format!("key {} of {name}", key.fingerprint)));
        }

        for row in new.administrators.values().filter(|row| row.enabled && row.created_ms <= left_ms) {
            match old.administrators.get(&row.name).filter(|late| late.enabled) {
                None => found.push(format!("administrator {}", row.name)),
                Some(late) if late.password != row.password && changed.contains(row.name.as_str()) => {
                    found.push(format!("password of the administrator {}", row.name));
                }
                Some(_) => {}
            }
        }
        for (hash, token) in new.administrators.api_tokens().iter() {
            let is_valid = token.expires_ms.is_none_or(|at_ms| at_ms > new.clock_ms());
            if is_valid && token.created_ms <= left_ms && !old.administrators.api_tokens().contains(hash) {
                found.push(format!("token {}", token.name));
            }
        }
        found
    }

    /// Names the accounts, administrators and credentials that the old cluster has ended, and that still work in the `new` one.
    pub fn report_withdrawals(&self, new: &State, report: &mut RecoveryReport) {
        let found = self.withdrawals(new);
        let named = found[..found.len().min(NAMED_MAX)].join(", ");
        report.add(
            Effect::Unprotected,
            "late-withdrawals",
            found.len(),
            &format!("accounts and credentials that the old cluster has ended or changed, and that may still work here: {named}"),
            "disable, remove or change them here too",
        );
    }
}
