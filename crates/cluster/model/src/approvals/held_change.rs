//! A change between its request and its approval: when it is stale, and how it adapts to what its subjects have done in the meantime.
//!
//! Partners and administrators change their own passwords and keys without an approval, and partners upload files. None of that may void a
//! request, or everybody could prevent their own lock-out.

use std::collections::BTreeMap;

use super::difference::{HeldChange, hash_of, old_target_now, replay, target_now};
use super::keyholders::{keyholders, name_of};
use super::lock_outs::{credentials_at_reset, disabling, is_lock_out, partner_lock_out, safeguards_of_old_lock_out};
use super::requested_files::has_changed_file;
use super::safeguards::{Safeguards, Untouched};
use super::{ApprovalRefusal, ApprovalRequest, Approvals};
use crate::administrators::administrator_named;
use crate::author::Author;
use crate::command::{Command, EncodedCommand};
use crate::ids::Sha256;
use crate::names::AccountName;
use crate::outcome::Rejection;
use crate::partners::{SshAccessChange, SshKey, StoredSetting};
use crate::state::State;
use crate::{
    AddAdministratorCertificate, ChangeSshAccess, ImportAccounts, LoginOf, PutAccount, PutAdministrator, PutKindRoute,
    RecordOperation, RemoveAccount, RemoveAdministrator, RemoveLogin, RemoveSecondFactor, SetAdministratorEnabled,
    SettleItems, StageBatch,
};

/// The values that must be unchanged at the approval.
enum Facts {
    /// These are all.
    Complete(Sha256),
    /// The command also depends on its subject's other values. The number identifies the account or administrator that it belongs to.
    Partial(Option<u64>),
}

/// How the change that an approval makes differs from the request.
#[derive(Default)]
pub(super) struct Deviations {
    pub(crate) remarks: Vec<String>,
    /// Everything but the lock-outs is left out.
    pub(super) is_reduced: bool,
}

impl Approvals {
    /// The change of an open request, as it was requested.
    pub(super) fn stored_change(&self, request: u64, row: &ApprovalRequest) -> Result<HeldChange, Rejection> {
        let stored = self.commands.range((request, 0)..=(request, u32::MAX));
        let parts: Option<Vec<Command>> = stored.map(|(_, command)| command.decode()).collect();
        let mut parts = parts.ok_or(Rejection::NestedCommand)?;
        let command = parts.pop().ok_or(ApprovalRefusal::NotWaiting { request, status: row.status })?;
        Ok(HeldChange { parts, command })
    }
}

pub(super) fn safeguards_for(state: &State, by: Author<'_>, commands: &[Command]) -> Safeguards {
    let untouched = (0..).zip(commands).filter_map(|(at, command)| Some((at, untouched_by(state, command)?)));
    Safeguards {
        requester: Some(keyholders(state, by)),
        approvers: BTreeMap::new(),
        is_lock_out: commands.iter().any(|command| is_lock_out(state, command)),
        untouched: untouched.collect(),
    }
}

fn untouched_by(state: &State, command: &Command) -> Option<Untouched> {
    match command {
        Command::Partners(ChangeSshAccess { account, change: SshAccessChange::PutKey(new), .. }) => {
            let old = state.partners.ssh_keys().get(&(account.clone(), new.fingerprint.clone()))?;
            let label = old.label == new.label;
            let networks = old.networks == new.networks;
            Some(Untouched::OfKey { label, expiry: old.expires_ms == new.expires_ms, networks })
        }
        Command::Administrators(PutAdministrator { name, password: None, must_change_password, .. }) => {
            let is_same = state.administrators.get(name)?.must_change_password == *must_change_password;
            is_same.then_some(Untouched::MustChangePassword)
        }
        _ => None,
    }
}

/// The hash of everything that must be unchanged at the approval. It leaves out what a subject can change alone.
pub(super) fn guarded_target(state: &State, by: Author<'_>, commands: Vec<Command>) -> Sha256 {
    let (origin, credential) = by;
    let lacks_right = super::rights::exceeds_file_right(state, origin, credential, &commands);
    let mut complete = Vec::new();
    let mut owners = Vec::new();
    let mut others = Vec::new();
    for command in commands {
        match facts_for(state, &command) {
            Facts::Complete(hash) => complete.push(hash),
            Facts::Partial(owner) => {
                owners.push(owner);
                others.push(command);
            }
        }
    }
    let requester = name_of(by).and_then(|name| administrator_named(state, name));
    let rights =
        requester.map(|row| (row.role, row.enabled, row.created_ms, state.administrators.delegations().get(&row.name)));
    // Only the other commands can contain sealed values, so only they depend on the cluster secret.
    let others = (!others.is_empty()).then(|| target_now(state, by, &others));
    let target = hash_of(&(complete, owners, others, rights));
    // The hash of a requester who has the right is that of release 0.10, so their requests outlast the upgrade.
    if lacks_right { hash_of(&target) } else { target }
}

fn facts_for(state: &State, command: &Command) -> Facts {
    use Command as C;
    let of_account = |name: &AccountName| state.partners.login_row(name).map(|row| row.incarnation());
    let of_administrator = |name: &AccountName| state.administrators.get(name).map(|row| row.created_ms);
    Facts::Complete(match command {
        C::Partners(
            PutAccount(PutAccount { name, login: Some(LoginOf { account, .. }), .. }) | RemoveLogin { account, name },
        ) => {
            let row = state.partners.further_logins().get(name);
            let kind = row.and_then(|row| row.login.as_ref()).map(|of| of.kind.name());
            hash_of(&(of_account(account), kind, row.map(|row| (row.incarnation(), row.enabled, &row.settings))))
        }
        C::Partners(PutAccount(PutAccount { name, .. }) | RemoveAccount { name }) => {
            hash_of(&state.partners.accounts().get(name).map(|row| {
                // A directory sets the groups of its users when they log in.
                let is_of_directory = row.password.directory_person().is_some();
                let counts = |one: &&StoredSetting| !(is_of_directory && matches!(one, StoredSetting::Groups(_)));
                let settings: Vec<_> = row.settings.iter().filter(counts).collect();
                (row.incarnation(), row.enabled, row.quota_bytes, row.quota_files, settings)
            }))
        }
        C::Partners(ChangeSshAccess {
            account,
            change: SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. },
            ..
        }) => hash_of(&of_account(account)),
        // The command names the account's incarnation and the version of each file.
        C::Grants(crate::AddLink(new)) => hash_of(&of_account(&new.account)),
        // The approver has seen the address.
        C::Grants(crate::Invite { login, .. }) => {
            let address = hash_of(&state.login(login).map(|login| (login.row.incarnation(), login.mail())));
            // A request from before its maker left does not confirm the address.
            if crate::grants::address_from_leaver(state, login).is_some() { hash_of(&address) } else { address }
        }
        C::Administrators(RemoveAdministrator { name } | SetAdministratorEnabled { name, is_enabled: false, .. }) => {
            hash_of(&of_administrator(name))
        }
        C::Administrators(PutAdministrator { name, .. } | SetAdministratorEnabled { name, .. }) => {
            let row = state.administrators.get(name);
            hash_of(
                &row.map(|row| (row.created_ms, row.role, row.enabled, state.administrators.delegations().get(name))),
            )
        }
        C::Partners(ChangeSshAccess { account, .. }) | C::Routes(PutKindRoute { account, .. }) => {
            return Facts::Partial(of_account(account));
        }
        C::Administrators(AddAdministratorCertificate(add)) => {
            return Facts::Partial(of_administrator(&add.administrator));
        }
        C::Administrators(RemoveSecondFactor { name }) => return Facts::Partial(of_administrator(name)),
        _ => return Facts::Partial(None),
    })
}

/// The change that an approval would make now. Fails if the request is stale.
pub(super) fn approvable_change(
    state: &State,
    request: u64,
    row: &ApprovalRequest,
) -> Result<(HeldChange, Deviations), Rejection> {
    approvable_change_with(state, request, row, &row.credential)
}

/// Like [`approvable_change`]. The trial of a batch with a lock-out uses the draft that was made for `drafted_credential`.
pub(super) fn approvable_change_with(
    state: &State,
    request: u64,
    row: &ApprovalRequest,
    drafted_credential: &str,
) -> Result<(HeldChange, Deviations), Rejection> {
    let change = state.approvals.stored_change(request, row)?;
    let by = (&row.origin, row.credential.as_str());
    let requested = change.commands_to_judge(state);
    let safeguards = Some(row.safeguards()).filter(|one| one.requester.is_some());
    let is_stale = match safeguards {
        Some(_) => {
            guarded_target(state, by, requested.clone()) != row.target
                || requested.iter().any(|command| undoes_password_reset(state, command, row.requested_ms))
                || may_favour_leaver(state, row, &requested)
        }
        None => old_target_now(state, by, &requested) != row.target,
    };
    let of_old_lock_out = safeguards_of_old_lock_out(state, row, &change.command);
    let safeguards = safeguards.or(of_old_lock_out.as_ref());
    if (is_stale && of_old_lock_out.is_none()) || has_changed_file(state, &change.command) {
        return Err(ApprovalRefusal::Stale { request }.into());
    }
    let Some(safeguards) = safeguards.filter(|_| !matches!(change.command, Command::Partners(ImportAccounts { .. })))
    else {
        return Ok((change, Deviations::default()));
    };
    let mut commands = Vec::new();
    let mut remarks = credentials_at_reset(state, row, &change.command).1;
    for (at, command) in (0u32..).zip(requested) {
        commands.push(rebased(state, command, safeguards.untouched.get(&at), &mut remarks));
    }
    if !safeguards.is_lock_out {
        return Ok((with_commands(&change, commands, &remarks), Deviations { remarks, is_reduced: false }));
    }
    let credential = if state.formats().has(crate::Feature::DraftedBatches) { drafted_credential } else { by.1 };
    Ok(with_secure_lock_outs(state, (by.0, credential), &change, commands, remarks))
}

/// Whether the command replaces a password that an administrator has set after the request, perhaps because the requested one leaked.
fn undoes_password_reset(state: &State, command: &Command, requested_ms: u64) -> bool {
    let Command::Partners(PutAccount(PutAccount { name, password: Some(_), .. })) = command else { return false };
    state.configuration.password_reset_ms(name).is_some_and(|reset_ms| reset_ms > requested_ms)
}

/// Whether a leaver may have made the request with a colleague's credential, and chosen its passwords or recipients. A lock-out stays
/// valid, unless it sets an administrator's password.
fn may_favour_leaver(state: &State, row: &ApprovalRequest, requested: &[Command]) -> bool {
    let sets_password =
        |command: &Command| matches!(command, Command::Administrators(PutAdministrator { password: Some(_), .. }));
    row.outline.co_makers.iter().any(|maker| maker.has_left(state, None))
        && (!row.safeguards().is_lock_out || requested.iter().any(sets_password))
        && crate::grants::refuses_left_credentials(state)
}

/// The parts in which an approval would now differ from the request.
pub fn remarks_on_request(state: &State, request: u64) -> Vec<String> {
    let change = state.approvals.requests.get(&request).and_then(|row| approvable_change(state, request, row).ok());
    change.map(|(_, deviations)| deviations.remarks).unwrap_or_default()
}

/// Keeps what the subject has changed since the request, unless the command changes the same value. `None` if nothing is left to do.
fn rebased(
    state: &State,
    mut command: Command,
    untouched: Option<&Untouched>,
    remarks: &mut Vec<String>,
) -> Option<Command> {
    use Command as C;
    let key = |account: &AccountName, id: &str| state.partners.ssh_keys().get(&(account.clone(), id.to_owned()));
    match (&mut command, untouched) {
        // The target guards the other fields, and the version also counts the partner's own passwords.
        (C::Partners(PutAccount(put)), _) => put.expected_version = None,
        (C::Partners(ChangeSshAccess { account, change: SshAccessChange::RemoveKey { fingerprint }, .. }), _)
            if key(account, fingerprint).is_none() =>
        {
            remarks.push(format!("the key {fingerprint} of {account} has already been removed"));
            return None;
        }
        (
            C::Partners(ChangeSshAccess { account, change: SshAccessChange::PutKey(new), .. }),
            Some(Untouched::OfKey { label, expiry, networks }),
        ) => {
            let Some(old) = key(account, &new.fingerprint) else {
                remarks.push(format!("the key {} of {account} has been removed, and stays so", new.fingerprint));
                return None;
            };
            *new = SshKey {
                label: (if *label { &old.label } else { &new.label }).clone(),
                expires_ms: if *expiry { old.expires_ms } else { new.expires_ms },
                networks: (if *networks { &old.networks } else { &new.networks }).clone(),
                ..new.clone()
            };
        }
        (
            C::Administrators(PutAdministrator { name, must_change_password, .. }),
            Some(Untouched::MustChangePassword),
        ) => *must_change_password = state.administrators.get(name).is_some_and(|row| row.must_change_password),
        // With the date of the request, a new administrator would pass for a namesake who has been removed since.
        (C::Administrators(PutAdministrator { name, now_ms, .. }), _)
            if !state.administrators.contains(name) && state.formats().has(crate::Feature::StaffPermits) =>
        {
            *now_ms = state.header.clock_ms;
        }
        _ => {}
    }
    Some(command)
}

/// Makes sure that partners lose their access even if a batch cannot be applied as a whole, which a partner can bring about with an
/// upload or with its keys. The rest is then left out completely, because its parts may depend on each other.
fn with_secure_lock_outs(
    state: &State,
    by: Author<'_>,
    change: &HeldChange,
    commands: Vec<Option<Command>>,
    mut remarks: Vec<String>,
) -> (HeldChange, Deviations) {
    let mut of_whole = remarks.clone();
    let whole = disabling_what_stays(state, commands.clone(), &mut of_whole);
    let whole = with_commands(change, whole, &of_whole);
    let trial =
        if change.parts.is_empty() { Ok(()) } else { replay(&mut state.clone(), by, &whole, state.header.clock_ms) };
    let Err(failure) = trial else { return (whole, Deviations { remarks: of_whole, is_reduced: false }) };
    remarks.push(format!("only the lock-outs are applied, because the rest is no longer possible: {failure}"));
    let lock_outs = commands.iter().map(|command| partner_lock_out(state, command.as_ref()?)).collect();
    let lock_outs = disabling_what_stays(state, lock_outs, &mut remarks);
    let mut reduced = with_commands(change, lock_outs, &remarks);
    // The result is not what the file describes, so it counts as made by hand.
    for part in &mut reduced.parts {
        if let Command::Configuration(StageBatch { commands, .. }) = part {
            commands.retain(|command| !is_settlement(command));
        }
    }
    (reduced, Deviations { remarks, is_reduced: true })
}

/// Replaces the removal of each account that cannot be removed by a command that disables it.
fn disabling_what_stays(
    state: &State,
    mut commands: Vec<Option<Command>>,
    remarks: &mut Vec<String>,
) -> Vec<Option<Command>> {
    let is_removal = |command: &Option<Command>| matches!(command, Some(Command::Partners(RemoveAccount { .. })));
    let (Some(last), mut trial) = (commands.iter().rposition(is_removal), state.clone()) else { return commands };
    for command in commands[..=last].iter_mut().flatten() {
        let Err(rejection) = trial.dispatch(command) else { continue };
        let Command::Partners(RemoveAccount { name }) = &*command else { continue };
        remarks.push(format!("the account {name} is disabled instead of removed: {rejection}"));
        *command = disabling(name);
    }
    commands
}

/// These commands end the batch of a file, and are not among its changes.
fn is_settlement(command: &EncodedCommand) -> bool {
    matches!(command.decode(), Some(Command::Configuration(SettleItems { .. })))
}

/// Replaces each command of a change by the one at its position, or leaves it out.
fn with_commands(change: &HeldChange, commands: Vec<Option<Command>>, remarks: &[String]) -> HeldChange {
    let mut commands = commands.into_iter();
    let mut parts = change.parts.clone();
    if parts.is_empty() {
        let (operation, subject) = change.title();
        let nothing =
            Command::Audit(RecordOperation { operation, subject, before: None, after: Some(remarks.join("; ")) });
        return HeldChange { parts, command: commands.next().flatten().unwrap_or(nothing) };
    }
    for part in &mut parts {
        if let Command::Configuration(StageBatch { commands: staged, .. }) = part {
            let (settled, changed): (Vec<_>, Vec<_>) = std::mem::take(staged).into_iter().partition(is_settlement);
            let changed = commands.by_ref().take(changed.len()).flatten().map(|one| EncodedCommand::new(&one));
            *staged = changed.chain(settled).collect();
        }
    }
    HeldChange { parts, command: change.command.clone() }
}
