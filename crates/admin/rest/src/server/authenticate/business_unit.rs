//! The changes that a delegate for a group may make. See `docs/design/business-units.md`.
//!
//! The rules read commands, so that every form and request meets the same ones. Whatever they do not name is refused.

use std::collections::BTreeSet;
use std::mem::discriminant;

use flotilla_model::{
    Account, AccountName, AccountSettings, ActionKind, ChangeSshAccess, Command, GroupName, PartnerGroup, Password,
    Protocol, PutAccount, RemoveLogin, SshAccessChange, State, Step, StoredSetting, configuration,
};
use serde_json::Value;

use super::Scope;
use crate::error::ApiError;
use crate::problems::Code;

fn forbidden(detail: impl Into<String>) -> ApiError {
    ApiError::new(Code::Forbidden, detail.into()).remedy("ask an administrator")
}

/// One answer for every reason, because each of them concerns other units.
pub(super) fn not_available(name: &AccountName) -> ApiError {
    let detail = format!("{name} is not a member of your groups, and cannot be added under this name");
    ApiError::new(Code::Forbidden, detail).remedy("to add a partner, choose an unused name and one of your groups")
}

impl Scope {
    /// Without its keys, a locked first login would look as if it had never been set up, and a new login could stand in for it.
    pub(crate) fn require_removable_keys(&self, state: &State, login: &AccountName) -> Result<(), ApiError> {
        let row = state.partners.login_row(login).filter(|row| row.password == Password::None);
        if self.is_of_delegate() && row.is_some_and(has_locked_first_login) {
            return Err(forbidden(format!("only an administrator can remove the keys of {login} during its lock-out")));
        }
        Ok(())
    }

    /// A local password would take a person out of the reach of their directory or provider, and let a leaver back in.
    pub(crate) fn require_same_source(&self, state: &State, command: &Command) -> Result<(), ApiError> {
        if let Command::Partners(PutAccount(PutAccount { name, password: Some(new), .. })) = command
            && self.is_of_delegate()
            && let Some(row) = state.partners.login_row(name)
            && row.password.directory_person().is_some()
            && row.password != *new
        {
            let detail = format!("{name} comes from a directory or provider, so a delegate cannot set its password");
            return Err(forbidden(detail).at("password"));
        }
        Ok(())
    }

    /// Like [`Self::require_commands`], for a waiting request whose effects are in scope. The request may also concern files, or the
    /// credentials of an account that is assigned by name.
    pub(crate) fn require_requested(&self, state: &State, commands: &[Command]) -> Result<(), ApiError> {
        match commands {
            [command @ Command::Partners(PutAccount(put))] if only_sets_password(state, put) => {
                self.require_same_source(state, command)
            }
            [Command::Partners(ChangeSshAccess { account, change: SshAccessChange::RemoveKey { .. }, .. })] => {
                self.require_removable_keys(state, account)
            }
            [Command::Partners(PutAccount(_) | RemoveLogin { .. })] | [_, _, ..] => {
                self.require_commands(state, commands)
            }
            _ => Ok(()),
        }
    }

    /// Requires that the caller may make these changes to `state`, in this order.
    pub(crate) fn require_commands(&self, state: &State, commands: &[Command]) -> Result<(), ApiError> {
        let Some(groups) = self.groups() else { return Ok(()) };
        let stored = state;
        let mut state = state.clone();
        for command in commands {
            let unit = Unit { state: &state, groups };
            match command {
                Command::Partners(PutAccount(put)) => {
                    unit.check_put(put)?;
                    self.require_same_source(stored, command)?;
                    check_new_login(stored, put)?;
                    // Later commands may concern a new account or login.
                    if state.partners.login_row(&put.name).is_none() && commands.len() > 1 {
                        state.apply(command)?;
                    }
                }
                Command::Partners(RemoveLogin { account, name }) => {
                    unit.check_member(account, account)?;
                    // A login that is removed and added again would be enabled, and would not expire.
                    let old = state.partners.login_row(name).filter(|row| row.owner() == account);
                    check_unlocked(old)?;
                    check_limits_stay(old, &[StoredSetting::ExpiresMs(None)])
                        .map_err(|error| error.remedy("disable the login instead, or ask an administrator"))?;
                }
                Command::Partners(ChangeSshAccess { account, change, .. }) => {
                    unit.check_member(state.partners.account_of(account), account)?;
                    if matches!(change, SshAccessChange::RemoveKey { .. }) {
                        self.require_removable_keys(stored, account)?;
                    }
                }
                Command::Grants(flotilla_model::Invite { account, login, .. }) => unit.check_member(account, login)?,
                _ => return Err(forbidden("a delegate may only change partners, their logins and their keys")),
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
struct Unit<'a> {
    state: &'a State,
    groups: &'a BTreeSet<GroupName>,
}

impl Unit<'_> {
    /// The refusal repeats the name that the caller has `given`, because the account of a foreign login is not theirs to know.
    fn check_member(self, account: &AccountName, given: &AccountName) -> Result<(), ApiError> {
        let is_member = self.state.settings_of(account).groups().iter().any(|group| self.groups.contains(group));
        if is_member { Ok(()) } else { Err(not_available(given)) }
    }

    fn check_put(self, put: &PutAccount) -> Result<(), ApiError> {
        // A login can only narrow what its account may do.
        if let Some(of) = &put.login {
            self.check_member(&of.account, &put.name)?;
            let old = self.state.partners.login_row(&put.name).filter(|row| *row.owner() == of.account);
            if old.is_none() && self.state.login_called(put.name.as_str()).is_some() {
                return Err(not_available(&put.name));
            }
            check_limits_stay(old, &put.settings)?;
            return check_unlocked(old.filter(|_| put.enabled == Some(true)));
        }
        let old = self.state.partners.accounts().get(&put.name);
        let former = self.state.settings_of(&put.name).groups();
        let given =
            put.settings.iter().find_map(|one| if let StoredSetting::Groups(new) = one { Some(new) } else { None });
        let groups = given.map_or(former, Vec::as_slice);
        let are_own = |names: &[GroupName]| !names.is_empty() && names.iter().all(|name| self.groups.contains(name));
        match old {
            Some(_) => self.check_member(&put.name, &put.name)?,
            None if are_own(groups) => self.check_new_name(&put.name)?,
            None => return Err(not_available(&put.name)),
        }
        check_unlocked(old.filter(|_| put.enabled == Some(true)))?;
        check_limits_stay(old, &put.settings)?;
        // A group brings shared folders and routes, and takes precedence over later ones.
        let moves = old.is_some() && groups != former;
        if moves && !(are_own(groups) && are_own(former)) {
            let detail =
                "a delegate may only move an account between their own groups, and not one that is also in others";
            return Err(forbidden(detail).at("groups"));
        }
        let rows: Vec<_> = groups.iter().filter_map(|name| self.state.partners.groups().get(name)).collect();
        self.check_expiry_stays(former, groups)?;
        check_quotas(put, old, &rows, moves)?;
        let stored = old.map_or(&[][..], |row| &row.settings);
        let is_given = |one: &&StoredSetting| put.settings.iter().any(|new| discriminant(new) == discriminant(*one));
        for setting in put.settings.iter().chain(stored.iter().filter(|one| !is_given(one))) {
            let before = stored.iter().find(|one| discriminant(*one) == discriminant(setting));
            let is_changed = before.map_or(!setting.is_empty(), |before| before != setting);
            if is_changed {
                check_kind(setting, before)?;
            }
            if is_changed || (moves && !setting.is_empty()) {
                self.check_within_groups(setting, before.filter(|_| !moves), &rows)?;
            }
        }
        Ok(())
    }

    fn check_expiry_stays(self, former: &[GroupName], groups: &[GroupName]) -> Result<(), ApiError> {
        let expiry = |names: &[GroupName]| {
            let mut rows = names.iter().filter_map(|name| self.state.partners.groups().get(name));
            rows.find_map(|row| self.state.settings_of_group(row).expires_ms()).unwrap_or(u64::MAX)
        };
        if expiry(groups) > expiry(former) {
            return Err(forbidden("this move would extend or remove the expiry that a group sets").at("groups"));
        }
        Ok(())
    }

    /// A name must not lead to records or files that were meant for somebody else. The logs stand in for the removals
    /// that are older than their record.
    fn check_new_name(self, name: &AccountName) -> Result<(), ApiError> {
        let state = self.state;
        let is_used = state.login_called(name.as_str()).is_some()
            || state.partners.has_removed_account(name)
            || state.transfers.newest_of(name).is_some()
            || state.tracking.actions_of(name, u64::MAX).next().is_some()
            || state.tracking.refusals_of(name).next().is_some()
            || !configuration::senders_to(state, name).is_empty();
        if is_used {
            return Err(not_available(name));
        }
        if configuration::routes_to_any_account(state)
            .any(|(.., route)| route.steps.iter().any(finds_any_account_by_name))
        {
            let detail =
                "a route finds its receivers by name among all accounts, so a new account could get files of others";
            return Err(forbidden(detail)
                .remedy("ask an administrator to add the account, or to give that publish step a group"));
        }
        Ok(())
    }

    /// The settings of a group are binding. `before` is the account's former setting of this kind.
    fn check_within_groups(
        self,
        setting: &StoredSetting,
        before: Option<&StoredSetting>,
        rows: &[&PartnerGroup],
    ) -> Result<(), ApiError> {
        let state = self.state;
        let field = field_of(setting);
        let mut of_groups = rows.iter().flat_map(|row| &row.settings);
        let overrides = !matches!(
            setting,
            StoredSetting::Notes(_)
                | StoredSetting::Folders(_)
                | StoredSetting::KeysOnly(_)
                | StoredSetting::RequiresKeyAndPassword(_)
        );
        if overrides && of_groups.any(|one| discriminant(one) == discriminant(setting)) {
            return Err(
                forbidden(format!("a group of the account sets {field}, so a delegate cannot override it")).at(field)
            );
        }
        let paths: Vec<&str> = match (setting, before) {
            (StoredSetting::Folders(new), Some(StoredSetting::Folders(old))) => {
                new.iter().filter(|one| !old.contains(one)).map(|one| one.path.as_str()).collect()
            }
            (StoredSetting::Folders(new), _) => new.iter().map(|one| one.path.as_str()).collect(),
            (StoredSetting::Rights(new), _) => new.iter().map(|one| one.folder.as_str()).collect(),
            _ => Vec::new(),
        };
        let is_within = |path: &str, folder: &str| {
            path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        for settings in rows.iter().map(|row| state.settings_of_group(row)) {
            check_directions(setting, before, settings)?;
            let ruled = settings.rules().map(|rule| rule.folder).filter(|folder| !folder.is_empty());
            let shared = settings.own_shared_folders().iter().map(|share| share.name.as_str());
            if let Some(folder) = ruled.chain(shared).find(|folder| paths.iter().any(|path| is_within(path, folder))) {
                return Err(forbidden(format!(
                    "a group of the account sets up /{folder}, so a delegate cannot change it"
                ))
                .at(field));
            }
        }
        Ok(())
    }
}

fn only_sets_password(state: &State, put: &PutAccount) -> bool {
    let keeps_limits = put.enabled.is_none() && put.quota_bytes.is_none() && put.quota_files.is_none();
    keeps_limits && put.settings.is_empty() && state.partners.login_row(&put.name).is_some()
}

/// A new login could stand in for one that an administrator has ended. The account's own lock-out and expiry cover new logins.
fn check_new_login(state: &State, put: &PutAccount) -> Result<(), ApiError> {
    let Some(of) = put.login.as_ref().filter(|_| state.partners.login_row(&put.name).is_none()) else { return Ok(()) };
    for login in state.logins_of(&of.account) {
        let row = login.row;
        let is_limited = if login.is_first() {
            // An account that was set up with further logins alone has locked nobody out.
            let was_usable = row.password != Password::None
                || state.partners.ssh_keys_of(&row.name).next().is_some()
                || login.last_use().is_some();
            was_usable && has_locked_first_login(row)
        } else {
            check_unlocked(Some(row)).is_err() || row.binding_limits().next().is_some()
        };
        if is_limited {
            let name = &row.name;
            return Err(forbidden(format!(
                "a delegate cannot add a login while {name} has an administrator's lock-out or expiry"
            )));
        }
    }
    Ok(())
}

fn has_locked_first_login(row: &Account) -> bool {
    row.binding_limits().any(|limit| matches!(limit, StoredSetting::LoginsOnly(_)))
}

fn check_unlocked(row: Option<&Account>) -> Result<(), ApiError> {
    let Some(row) = row.filter(|row| !row.enabled && !row.is_disabled_by_delegate) else { return Ok(()) };
    Err(forbidden(format!("only an administrator can lift the lock-out of {}", row.name)).at("is_enabled"))
}

fn check_limits_stay(row: Option<&Account>, changes: &[StoredSetting]) -> Result<(), ApiError> {
    use StoredSetting as S;
    let Some(row) = row else { return Ok(()) };
    for pair in row.binding_limits().flat_map(|limit| changes.iter().map(move |change| (limit, change))) {
        let (deed, field) = match pair {
            (S::ExpiresMs(Some(old_ms)), S::ExpiresMs(new)) if new.is_none_or(|new_ms| new_ms > *old_ms) => {
                ("extend or remove the expiry", "expires_at")
            }
            (S::LoginsOnly(_), S::LoginsOnly(false)) => ("enable the first login", "is_logins_only"),
            _ => continue,
        };
        return Err(forbidden(format!("only an administrator can {deed} of {}", row.name)).at(field));
    }
    Ok(())
}

/// A declared folder gives rights, which must stay within the rules of the group.
fn check_directions(
    setting: &StoredSetting,
    before: Option<&StoredSetting>,
    group: AccountSettings<'_>,
) -> Result<(), ApiError> {
    let StoredSetting::Folders(folders) = setting else { return Ok(()) };
    let former = if let Some(StoredSetting::Folders(former)) = before { former.as_slice() } else { &[] };
    for folder in folders {
        let is_new = !former.iter().any(|old| old.path == folder.path && old.direction == folder.direction);
        let lacking = folder.direction.rights().iter().find(|right| !group.allows(**right, folder.path.as_str()));
        if let Some(right) = lacking.filter(|_| is_new) {
            let detail = format!("a group of the account does not give the right {} in /{}", right.name(), folder.path);
            return Err(forbidden(detail).at("folders"));
        }
    }
    Ok(())
}

/// The name of the setting in requests.
fn field_of(setting: &StoredSetting) -> String {
    let stored = serde_json::to_value(setting).unwrap_or_default();
    match stored.as_object().and_then(|fields| fields.keys().next()).map_or("", String::as_str) {
        "expires_ms" => "expires_at".to_owned(),
        name => name.to_owned(),
    }
}

/// Refuses the settings whose declarations do not open them to delegates.
fn check_kind(setting: &StoredSetting, before: Option<&StoredSetting>) -> Result<(), ApiError> {
    use StoredSetting as S;
    let has_ftp = |setting: &S| matches!(setting, S::Protocols(all) if all.contains(&Protocol::Ftp));
    if has_ftp(setting) && !before.is_some_and(has_ftp) {
        return Err(forbidden("only an administrator can allow FTP without encryption").at("protocols"));
    }
    let is_allowed = setting.is_open_to_delegates();
    let field = field_of(setting);
    if is_allowed { Ok(()) } else { Err(forbidden(format!("only an administrator can change {field}")).at(field)) }
}

fn check_quotas(put: &PutAccount, old: Option<&Account>, rows: &[&PartnerGroup], moves: bool) -> Result<(), ApiError> {
    for (field, given, stored, is_of_group) in [
        (
            "quota_bytes",
            put.quota_bytes,
            old.and_then(|row| row.quota_bytes),
            rows.iter().any(|row| row.quota_bytes.is_some()),
        ),
        (
            "quota_files",
            put.quota_files,
            old.and_then(|row| row.quota_files),
            rows.iter().any(|row| row.quota_files.is_some()),
        ),
    ] {
        let new = given.unwrap_or(stored);
        if is_of_group && (new != stored || (moves && new.is_some())) {
            return Err(
                forbidden(format!("a group of the account sets {field}, so a delegate cannot override it")).at(field)
            );
        }
    }
    Ok(())
}

fn finds_any_account_by_name(step: &Step) -> bool {
    let Step::Action { kind: ActionKind::Publish, settings } = step else { return false };
    let settings: Value = serde_json::from_str(settings).unwrap_or_default();
    // An administrator sets a partner's values, but a file's name and contents come from outside.
    let depends_on_file = |name: &str| name.replace("{partner.", "").contains('{');
    settings["group"].is_null() && settings["account"].as_str().is_some_and(depends_on_file)
}
