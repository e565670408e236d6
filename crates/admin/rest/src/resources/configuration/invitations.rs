//! The key `invite` of accounts and logins. It states that a login gets its credentials by invitation, so applying a file again invites
//! nobody again.

use flotilla_api::KeyChange;
use flotilla_model::{AccountName, GrantStatus, Password, grants};
use serde_json::Value;

use super::item::Fields;
use super::plan::{Planner, in_words};
use super::reader::Entry;
use crate::error::ApiError;
use crate::resources::grants::{invitation, unconfirmed_address};
use crate::server::now_ms;

const KEY: &str = "invite";

impl Planner<'_> {
    /// Takes the key out of `fields`. With either value, a new account needs no password.
    pub(super) fn take_invite(&mut self, entry: &Entry, fields: &mut Fields) -> Option<bool> {
        match fields.remove(KEY)? {
            Value::Bool(invites) => Some(invites),
            Value::String(text) if text == "true" || text == "false" => Some(text == "true"),
            _ => self.fail(entry, KEY, "write true or false"),
        }
    }

    /// Invites a login that has neither a password nor a key, unless its latest invitation went to its present address.
    pub(super) fn invite_once(&mut self, entry: &Entry, name: &AccountName, invites: Option<bool>) -> Option<()> {
        let Some(login) = self.state.login(name).filter(|_| invites == Some(true)) else { return Some(()) };
        let account = login.account.name.clone();
        let address = login.mail().unwrap_or_default().to_owned();
        let has_credential =
            login.row.password != Password::None || self.state.partners.ssh_keys_of(name).next().is_some();
        let latest = self.state.grants.invitation_of(&account, name).map(|(_, grant)| grant);
        let remark = match latest.map(|grant| (grant.status(now_ms()), grant.recipient == address)) {
            None if has_credential => "is not invited, because it has a password or a key".to_owned(),
            Some((GrantStatus::Open, true)) => return Some(()),
            Some(_) if has_credential => return Some(()),
            Some((status, true)) => format!("has no password or key, and its invitation is {}", status.name()),
            None | Some((_, false)) => {
                if let Err(error) = self.check_invited_address(name) {
                    return self.fail(entry, KEY, in_words(error));
                }
                let change = KeyChange { key: KEY.to_owned(), old: None, new: Some(format!("a mail to {address}")) };
                let result = self.put(&entry.item, invitation(&self.state, self.author, &account, name), vec![change]);
                return result.map_or_else(|error| self.fail(entry, KEY, in_words(error)), Some);
            }
        };
        self.report
            .warnings
            .push(format!("{}.{KEY}: {name} {remark}; 'flotilla account invite {name}' sends one", entry.item));
        Some(())
    }

    /// Refuses an address that may be a leaver's own, unless the plan has replaced it.
    pub(super) fn check_invited_address(&self, name: &AccountName) -> Result<(), ApiError> {
        let Some(address) = grants::address_from_leaver(&self.admin.view().state, name) else { return Ok(()) };
        let planned = self.state.login(name).and_then(|login| login.mail());
        if planned.is_some_and(|planned| planned.eq_ignore_ascii_case(&address)) {
            return Err(unconfirmed_address(name, &address));
        }
        Ok(())
    }

    /// The file that has invited a partner cannot know the OpenPGP key that the partner has given since. Only `prune` removes that key.
    pub(super) fn keep_given_pgp_key(&mut self, entry: &Entry, name: &AccountName, fields: &mut Fields) {
        let is_given = self.state.settings_of(name).pgp_key().is_some_and(|key| grants::is_given_pgp_key(name, key));
        let is_of_file = !self.request.text.is_empty();
        if is_given && is_of_file && !self.request.prune && !entry.fields.contains_key("pgp_key") {
            fields.remove("pgp_key");
            self.report.kept.push(format!("{}.pgp_key", entry.item));
        }
    }
}
