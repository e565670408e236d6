//! The people of a directory or provider lose their access with it, because nothing would report their leaving afterwards. While it
//! exists, it can create them again, so their rows have to keep their lock-outs.

use super::{Integrations, ProvisionedKey};
use crate::mention::Mention;
use crate::names::LoginName;
use crate::{
    AccountName, ChangeSshAccess, Command, Feature, Password, PasswordRevivesLeaver, PutAccount, PutIntegration,
    Rejection, RemovalLiftsLockOut, RemoveAdministratorCertificate, RemoveIntegration, SetAdministratorEnabled,
    SshAccessChange, State,
};

impl Integrations {
    /// Refuses to remove a disabled account or administrator whose directory or provider has not reported the person's leaving.
    pub(crate) fn check_disabled_removal(&self, name: &AccountName, password: &Password) -> Result<(), Rejection> {
        let person = password.directory_person().filter(|person| !person.is_gone && self.contains(&person.directory));
        let Some(person) = person else { return Ok(()) };
        // An administrator who was disabled here is never marked as gone, so only the user shows a deactivation.
        let mut rows = self.provisioning.find(&person.directory, ProvisionedKey::Person(person.id.clone()));
        let user = rows.find_map(|(_, row)| row.user.as_ref());
        if user.is_some_and(|user| !user.is_active) {
            return Ok(());
        }
        let provider = person.directory.clone();
        Err(RemovalLiftsLockOut { name: name.clone(), provider, has_scim_user: user.is_some() }.into())
    }
}

/// Refuses to make a leaver's login local while other ways in would reopen with it. `steps` returns the steps that close them.
///
/// A provider may never report a departure, so an enabled person whose sign-on is overdue counts as a leaver.
pub(crate) fn check_leaver_stays_out(
    state: &State,
    login: &LoginName,
    is_enabled: bool,
    old: &Password,
    new: &Password,
    steps: impl FnOnce() -> Vec<String>,
) -> Result<(), Rejection> {
    let (LoginName::Partner(name) | LoginName::Administrator(name)) = login;
    let is_overdue = || is_enabled && crate::reviews::needs_sign_on(state, login, state.header.clock_ms);
    let leaver =
        old.directory_person().filter(|person| new.directory_person().is_none() && (person.is_gone || is_overdue()));
    let Some(leaver) = leaver.filter(|_| state.formats().has(Feature::StaffPermits)) else { return Ok(()) };
    let steps = steps().join(", and ");
    if steps.is_empty() {
        return Ok(());
    }
    Err(PasswordRevivesLeaver { name: name.clone(), provider: leaver.directory.clone(), steps }.into())
}

/// Follows a command of `author`. If staff disable an administrator who is gone, the directory or provider must not undo that.
/// Returns the commands that remove the leaver's certificates, which would otherwise work once the row is enabled.
pub(crate) fn note_staff_lock_out(state: &mut State, author: &str, command: &Command) -> Vec<Command> {
    let is_by_source = matches!(author.split_once(' '), Some(("directory" | "sign-on", _)));
    if let Command::Administrators(SetAdministratorEnabled { name, is_enabled: false, .. }) = command
        && !is_by_source
        && state.formats().has(Feature::StaffPermits)
        && state.administrators.get(name).is_some_and(|row| row.password.is_gone())
    {
        state.administrators.unmark_gone(name);
        return removing_certificates(state, name);
    }
    Vec::new()
}

fn removing_certificates(state: &State, owner: &AccountName) -> Vec<Command> {
    let own = state.administrators.certificates().iter().filter(|(_, row)| row.owner == *owner);
    own.map(|(hash, _)| RemoveAdministratorCertificate { administrator: owner.clone(), fingerprint: *hash }.into())
        .collect()
}

/// The commands that disable the people of an integration, if `command` removes it or changes its kind. The people are not marked as
/// gone, because a later integration of the same name would bring them back.
pub(crate) fn disabling_people(state: &State, command: &Command, now_ms: u64) -> Vec<Command> {
    let source = match command {
        Command::Integrations(RemoveIntegration { name, .. }) => name,
        Command::Integrations(PutIntegration { name, integration, .. })
            if state.integrations.get(name).is_some_and(|former| former.kind != integration.kind) =>
        {
            name
        }
        _ => return Vec::new(),
    };
    if !state.formats().has(Feature::StaffPermits) {
        return Vec::new();
    }
    let is_own = |password: &Password| password.directory_person().is_some_and(|person| person.directory == *source);
    let mut commands = Vec::new();
    // If its owner were enabled again, a certificate would have a role that nobody stands behind.
    for row in state.administrators.values().filter(|row| is_own(&row.password)) {
        commands.extend(removing_certificates(state, &row.name));
    }
    for row in state.administrators.values().filter(|row| (row.enabled || row.is_dormant) && is_own(&row.password)) {
        commands.push(Command::Administrators(SetAdministratorEnabled {
            name: row.name.clone(),
            is_enabled: false,
            now_ms,
        }));
    }
    let accounts = state.partners.accounts().mentioning(Mention::integration(source.as_str()));
    for row in accounts.filter(|row| is_own(&row.password)) {
        if row.enabled || row.is_disabled_by_delegate {
            commands.push(Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..row.change(now_ms) })));
        }
        // The keys would otherwise return when the account is enabled.
        for key in state.partners.ssh_keys_of(&row.name) {
            let change = SshAccessChange::RemoveKey { fingerprint: key.fingerprint.clone() };
            commands.push(Command::Partners(ChangeSshAccess { account: row.name.clone(), change, now_ms }));
        }
    }
    commands
}
