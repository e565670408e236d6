//! Plans groups, accounts, their further logins and their SSH keys.

use flotilla_api::account_settings::{HasSettings, ValueKind, use_stored_spelling};
use flotilla_api::{AccountChange, GroupChange, PartnerLoginChange, from_ms, to_ms};
use flotilla_credentials::{check_hash, is_of_other_kind};
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    AccountName, ChangeSshAccess, Command, GroupName, Integration, LoginOf, Password, PutAccount, PutIntegration,
    PutPartnerGroup, SshAccessChange, SshKey, StoredSetting, administrators, grants,
};
use flotilla_ssh_keys::NewKeys;
use serde::Deserialize;
use serde_json::{Value, json};

use super::item::{Fields, Item, Section};
use super::keys::{Secret, parse};
use super::plan::{Planner, in_words, new_secret, wait};
use super::reader::Entry;
use crate::error::ApiError;
use crate::resources::accounts::omits_rules_of_group;
use crate::resources::{logins, new_password, typed_name};
use crate::server::now_ms;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct KeyFields {
    public_key: String,
    label: Option<String>,
    #[serde(default)]
    networks: Vec<String>,
    expires_at: Option<jiff::Timestamp>,
}

/// A request keeps the settings that it omits, but the file removes them. This adds the values that do so.
fn with_removals<T: HasSettings>(mut fields: Fields, stored: Option<Fields>) -> Fields {
    let stored = stored.unwrap_or_default();
    for setting in T::settings().filter(|setting| stored.contains_key(setting.name)) {
        fields.entry(setting.name).or_insert(match setting.kind {
            ValueKind::Switch { .. } => json!(false),
            kind if kind.is_list() => json!([]),
            kind if kind.is_nullable() => Value::Null,
            _ => json!(""),
        });
    }
    fields
}

pub(super) fn put_group(name: GroupName, settings: Vec<StoredSetting>) -> PutPartnerGroup {
    PutPartnerGroup { name, settings, quota_bytes: None, quota_files: None, expected_version: None, now_ms: now_ms() }
}

impl Planner<'_> {
    /// Returns the group's shared folders, which have to wait for the accounts that own them.
    pub(super) fn group(&mut self, entry: &Entry) -> Option<Vec<StoredSetting>> {
        let name = self.check(entry, typed_name(&entry.item.name))?;
        let mut fields = with_removals::<GroupChange>(entry.fields.clone(), self.fields(&entry.item));
        self.settle_expiry(entry, &mut fields);
        let read = self.typed(entry, "", fields, |fields| {
            let change: GroupChange = parse(fields)?;
            Ok((change.stored_settings().map_err(ApiError::from)?, change))
        });
        let (settings, change) = read.filter(|_| entry.unread.is_empty())?;
        let (shares, settings) = settings.into_iter().partition(|one| matches!(one, StoredSetting::SharedFolders(_)));
        let quota_bytes = Some(change.quota_bytes.flatten());
        let quota_files = Some(change.quota_files.flatten());
        let put = PutPartnerGroup { quota_bytes, quota_files, ..put_group(name, settings) };
        self.put_entry(entry, Command::Partners(PutPartnerGroup(put)), Vec::new())?;
        Some(shares)
    }

    pub(super) fn shared_folders(&mut self, entry: &Entry, mut shares: Vec<StoredSetting>) {
        let Ok(name) = entry.item.name.parse() else { return };
        let spelled = use_stored_spelling(&self.state, &mut shares).map_err(Into::into);
        let put = Command::Partners(PutPartnerGroup(put_group(name, shares)));
        if let Err(error) = spelled.and_then(|()| self.put(&entry.item, put, Vec::new())) {
            self.fail::<()>(entry, "shared_folders", in_words(error));
        }
    }

    pub(super) fn account(&mut self, entry: &Entry) -> Option<()> {
        let name: AccountName = self.check(entry, typed_name(&entry.item.name))?;
        let mut fields = with_removals::<AccountChange>(entry.fields.clone(), self.fields(&entry.item));
        self.settle_expiry(entry, &mut fields);
        let keys = fields.remove("ssh_keys").map(|keys| self.read_keys(entry, &name, keys));
        self.keep_given_pgp_key(entry, &name, &mut fields);
        let hash = self.password(entry, &name, &mut fields);
        let invites = self.take_invite(entry, &mut fields);
        let read = self.typed(entry, "", fields, |fields| {
            let change: AccountChange = parse(fields)?;
            Ok((change.stored_settings().map_err(ApiError::from)?, change))
        });
        let (hash, (settings, change)) = hash.zip(read).filter(|_| entry.unread.is_empty())?;
        let unknown = change.groups.iter().flatten().find(|group| {
            group.trim().parse().is_ok_and(|group: GroupName| !self.state.partners.groups().contains(&group))
        });
        if let Some(group) = unknown {
            return self.fail(entry, "groups", format!("there is no group {group}"));
        }
        let is_new = !self.state.partners.accounts().contains(&name);
        let put = PutAccount {
            password: hash.map(Password::Hash).or((invites.is_some() && is_new).then_some(Password::None)),
            enabled: Some(change.is_enabled.unwrap_or(true)),
            quota_bytes: Some(change.quota_bytes.flatten()),
            quota_files: Some(change.quota_files.flatten()),
            settings,
            ..PutAccount::new(name.clone(), now_ms())
        };
        self.put_with_keys(entry, put, keys)?;
        self.invite_once(entry, &name, invites)
    }

    pub(super) fn login(&mut self, entry: &Entry) -> Option<()> {
        let account: AccountName = self.check(entry, typed_name(entry.item.owner.as_deref().unwrap_or_default()))?;
        let name: AccountName = self.check(entry, typed_name(&entry.item.name))?;
        let mut fields = with_removals::<PartnerLoginChange>(entry.fields.clone(), self.fields(&entry.item));
        self.settle_expiry(entry, &mut fields);
        let keys = fields.remove("ssh_keys").map(|keys| self.read_keys(entry, &name, keys));
        let hash = self.password(entry, &name, &mut fields);
        let invites = self.take_invite(entry, &mut fields);
        let read = self.typed(entry, "", fields, |fields| {
            let change: PartnerLoginChange = parse(fields)?;
            Ok((change.as_account_change().stored_settings().map_err(ApiError::from)?, change))
        });
        let (hash, (settings, change)) = hash.zip(read).filter(|_| entry.unread.is_empty())?;
        let Some(kind) = change.kind else {
            return self.fail(entry, "", "a login needs kind = \"person\" or \"program\"");
        };
        let put = PutAccount {
            password: hash.map(Password::Hash),
            enabled: Some(change.is_enabled.unwrap_or(true)),
            settings,
            login: Some(LoginOf { account, kind }),
            ..PutAccount::new(name.clone(), now_ms())
        };
        self.put_with_keys(entry, put, keys)?;
        self.invite_once(entry, &name, invites)?;
        let warnings = self.state.login(&name).map(logins::warnings).unwrap_or_default();
        self.report.warnings.extend(warnings.iter().map(|warning| format!("{}: {warning}", entry.item)));
        Some(())
    }

    /// `keys` is `None` if the entry lists none, and `Some(None)` if its list is faulty.
    fn put_with_keys(&mut self, entry: &Entry, put: PutAccount, keys: Option<Option<Vec<SshKey>>>) -> Option<()> {
        let name = put.name.clone();
        let had_password = self.row_of(entry, &name).is_some_and(|row| row.password.hash().is_some());
        let secrets =
            put.password.iter().filter_map(Password::hash).map(|_| new_secret("password", had_password)).collect();
        let omitted_rules = omits_rules_of_group(&self.state, &name);
        self.put_entry(entry, Command::Partners(PutAccount(put)), secrets)?;
        if !omitted_rules && omits_rules_of_group(&self.state, &name) {
            let warning = "its own rights replace all rules of its groups: repeat those that must still apply";
            self.report.warnings.push(format!("{}: {warning}", entry.item));
        }
        let closed = self.state.settings_of(&name).closed_folders();
        let closed = closed
            .map(|folder| format!("{}: a rule without rights closes the declared folder /{}", entry.item, folder.path));
        self.report.warnings.extend(closed);
        self.report.warnings.extend(self.state.hidden_share_warnings(&name));
        match keys {
            Some(keys) => self.replace_keys(entry, &name, keys?),
            None if self.request.prune => self.replace_keys(entry, &name, Vec::new()),
            None => {
                let has_keys = self.state.partners.ssh_keys_of(&name).any(|key| !self.is_left_alone(key));
                self.report.kept.extend(has_keys.then(|| format!("{}.ssh_keys", entry.item)));
                Some(())
            }
        }
    }

    /// The stored row of an account's or a login's entry.
    fn row_of(&self, entry: &Entry, name: &AccountName) -> Option<&flotilla_model::Account> {
        self.state.partners.login_row(name).filter(|row| Item::of_login(row) == entry.item)
    }

    /// Takes the password out of `fields`. Returns a hash only if the password changes.
    fn password(&mut self, entry: &Entry, name: &AccountName, fields: &mut Fields) -> Option<Option<String>> {
        let stored = self.row_of(entry, name).and_then(|row| row.password.hash()).map(str::to_owned);
        let (key, value) = match (fields.remove("password"), fields.remove("password_hash")) {
            (Some(_), Some(_)) => return self.fail(entry, "password_hash", "give a password or its hash, not both"),
            (None, Some(hash)) => ("password_hash", Some(hash)),
            (password, None) => ("password", password),
        };
        let text = match self.one_line_secret(entry, key, value, stored.is_some())? {
            Secret::Kept => return Some(None),
            Secret::Removed => return self.fail(entry, key, "a password cannot be removed: set is_keys_only = true"),
            Secret::Given(text) => text,
        };
        let recent = self
            .row_of(entry, name)
            .map(|row| administrators::recent_account_passwords(&self.state, row))
            .unwrap_or_default();
        let owner = LoginName::Partner(name.clone());
        let known = self
            .row_of(entry, name)
            .map(|_| grants::passwords_known_to_others(&self.state, &owner, self.author, self.credential))
            .unwrap_or_default();
        if key == "password_hash" {
            self.check(entry, check_hash(&text))?;
            self.check(entry, new_password::check_hash_unused(&recent, stored.as_deref(), &text))?;
            let is_unknown = new_password::check_hash_unknown(&self.state, name, &known, &text);
            self.check(entry, is_unknown)?;
            // Without the password, nothing tells whether the two hashes belong to the same one.
            if is_of_other_kind(&text) && stored.as_deref().is_some_and(|stored| !is_of_other_kind(stored)) {
                self.report.warnings.push(format!(
                    "{}.password_hash: it replaces an Argon2 hash, which a login may have made from it; to keep that one, stop giving this secret",
                    entry.item
                ));
            }
            return Some((stored.as_ref() != Some(&text)).then_some(text));
        }
        let admin = self.admin;
        let passwords = &admin.parts().passwords;
        if stored.is_some() && self.check(entry, wait(passwords.verify(name.as_str(), stored.as_deref(), &text)))? {
            return Some(None);
        }
        let is_allowed = new_password::rules(&self.state).check(&text);
        self.check(entry, is_allowed)?;
        let list = new_password::leaked_list(&self.state);
        self.check(entry, flotilla_credentials::check_not_leaked(&list, &text))?;
        let weakness = flotilla_credentials::weakness(&text, name.as_str());
        self.report.warnings.extend(weakness.map(|why| format!("{}.password: easy to guess: {why}", entry.item)));
        self.check(entry, wait(passwords.check_unused(recent, &text)))?;
        self.check(entry, new_password::require_unknown(wait(passwords.check_unused(known, &text))))?;
        // Hashing is slow, and a plan that is never committed needs no real hash.
        if self.request.dry_run || !self.errors.is_empty() {
            return Some(Some(String::new()));
        }
        self.check(entry, wait(passwords.hash(&text))).map(Some)
    }

    fn read_keys(&mut self, entry: &Entry, name: &AccountName, keys: Value) -> Option<Vec<SshKey>> {
        let Value::Array(keys) = keys else { return self.fail(entry, "ssh_keys", "a list is expected here") };
        let keys: Vec<_> =
            keys.into_iter().enumerate().map(|(index, key)| self.read_key(entry, name, index, key)).collect();
        let keys = keys.into_iter().collect::<Option<Vec<_>>>()?.concat();
        let mut seen = std::collections::BTreeSet::new();
        if let Some(key) = keys.iter().find(|key| !seen.insert(key.fingerprint.clone())) {
            return self.fail(entry, "ssh_keys", format!("the key {} is listed twice", key.fingerprint));
        }
        Some(keys)
    }

    fn read_key(&mut self, entry: &Entry, name: &AccountName, index: usize, key: Value) -> Option<Vec<SshKey>> {
        let path = format!("ssh_keys[{index}]");
        let mut fields = match key {
            Value::Object(fields) => fields,
            line => Fields::from_iter([("public_key".to_owned(), line)]),
        };
        let prefix = format!("{path}.");
        let relative = self.read_expiry(entry, &prefix, &mut fields);
        let key = self.typed(entry, &prefix, fields, parse::<KeyFields>)?;
        let keys = NewKeys {
            text: &key.public_key,
            label: key.label.as_deref(),
            networks: &key.networks,
            expires_ms: key.expires_at.map(to_ms),
            added_by: self.author,
            now_ms: now_ms(),
        };
        let mut keys = match keys.read() {
            Ok(keys) => keys,
            Err(error) => return self.fail(entry, &path, error.to_string()),
        };
        let Some(given) = relative else { return Some(keys) };
        // A key whose line has `expiry-time` keeps that time.
        for key in keys.iter_mut().filter(|key| key.expires_ms == Some(to_ms(given.at))) {
            let stored = self.state.partners.ssh_keys_of(name).find(|stored| stored.fingerprint == key.fingerprint);
            let stored = stored.and_then(|stored| stored.expires_ms).map(from_ms);
            key.expires_ms = Some(to_ms(self.never_extended(&given, stored)));
        }
        Some(keys)
    }

    fn is_left_alone(&self, key: &SshKey) -> bool {
        self.keeps_partner_keys && key.is_partners_own()
    }

    fn replace_keys(&mut self, entry: &Entry, name: &AccountName, mut keys: Vec<SshKey>) -> Option<()> {
        if self.keeps_partner_keys {
            for key in keys.extract_if(.., |key| self.state.configuration.has_partner_removed(name, &key.fingerprint)) {
                let remark = format!("the partner has removed {}, so it stays out", key.fingerprint);
                self.report.warnings.push(format!("{}.ssh_keys: {remark}", entry.item));
            }
        }
        let stored = self.state.partners.ssh_keys_of(name).filter(|key| !self.is_left_alone(key));
        let stored = stored.map(|key| key.fingerprint.clone());
        let gone = stored.filter(|fingerprint| keys.iter().all(|key| key.fingerprint != *fingerprint));
        let mut changes: Vec<_> = gone.map(|fingerprint| SshAccessChange::RemoveKey { fingerprint }).collect();
        changes.extend(keys.into_iter().map(SshAccessChange::PutKey));
        changes.into_iter().try_for_each(|change| {
            self.put_entry(
                entry,
                Command::Partners(ChangeSshAccess { account: name.clone(), change, now_ms: now_ms() }),
                Vec::new(),
            )
        })
    }

    /// Puts a placeholder for a faulty new item into the copy, so that the items that refer to it report no errors of their own.
    pub(super) fn stand_in(&mut self, item: &Item) {
        let settings = vec![StoredSetting::KeysOnly(true)];
        let now_ms = now_ms();
        let command = match item.section {
            Section::Groups => {
                item.name.parse().map(|name| Command::Partners(PutPartnerGroup(put_group(name, settings))))
            }
            Section::Accounts => item
                .name
                .parse()
                .map(|name| Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name, now_ms) }))),
            Section::Services(_) | Section::SignOn | Section::As2Partners => item.name.parse().map(|name| {
                let kind = item.section.integration_kind().unwrap_or_default();
                let settings = json!({ kind: {} }).to_string();
                let integration = Integration { kind: kind.to_owned(), settings, ..Integration::default() };
                Command::Integrations(PutIntegration { name, integration, expected_version: Some(0), now_ms })
            }),
            _ => return,
        };
        if let Ok(command) = command
            && self.fields(item).is_none()
        {
            // The plan has already failed, so a rejection changes nothing.
            let _ = self.state.apply(&command);
        }
    }
}
