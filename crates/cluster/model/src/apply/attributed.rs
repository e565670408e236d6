//! Applies users' commands, and records each one in the audit log with its description.

use super::{action_of, check_site_open};
use crate::audit::{
    AuditAction, AuditRecord, effect_since, lowered_audit_limits, note_lowered_limits, write_described, write_record,
};
use crate::author::Author;
use crate::change::ChangeDescriber;
use crate::command::{Command, EncodedCommand, VersionedRow};
use crate::outcome::{Outcome, Rejection, check_version};
use crate::partners::{SshAccessChange, repeats_key};
use crate::state::State;
use crate::{
    AddLink, CancelUpload, ChangeEvents, ChangeSshAccess, CommitBatch, CreateJoinToken, ImportAccounts, Invite,
    RecordOperation, TooManyEvents, administrators, approvals, configuration, grants, legacy, partners, routes,
    uploads,
};

/// Rows are never cut, so an action on events with a longer description is refused. The limits of all other subjects keep theirs shorter.
const DESCRIPTION_BYTES_MAX: usize = 4 << 20;

/// Applies a user's command.
pub(crate) fn attributed(
    state: &mut State,
    by: Author<'_>,
    command: &EncodedCommand,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    match command.decode().ok_or(Rejection::NestedCommand)? {
        Command::IfVersion { row, expected_version, command } => {
            check_version(Some(expected_version), version_of(state, &row))?;
            let command = command.decode().ok_or(Rejection::NestedCommand)?;
            approvals::gated(state, by, &command, now_ms)
        }
        Command::Once { key, request, answer, command } => {
            state.administrators.check_new_request(&key, &request, &answer)?;
            let command = command.decode().ok_or(Rejection::NestedCommand)?;
            let outcome = approvals::gated(state, by, &command, now_ms)?;
            if !matches!(outcome, Outcome::AwaitsApproval { .. }) {
                state.administrators.remember_request(key, request, answer, state.header.clock_ms);
            }
            Ok(outcome)
        }
        // The record of a backup reveals nothing, so it needs no second approval.
        Command::Audit(RecordOperation { operation, subject, after, .. })
            if crate::backups::is_record(state, &operation) =>
        {
            state.advance_clock(now_ms);
            crate::backups::note_verdict(state, &by.0.who, &operation, after.as_deref());
            write_record(state, by, AuditAction { operation, subject }, [None, after]);
            Ok(Outcome::Done)
        }
        // A read needs no approval, and is also recorded while a hand-over has closed the site.
        Command::Audit(RecordOperation { operation, subject, after, .. })
            if operation == AuditRecord::READ && legacy::describes_changes(state) =>
        {
            state.advance_clock(now_ms);
            write_record(state, by, AuditAction { operation, subject }, [None, after]);
            Ok(Outcome::Done)
        }
        command @ (Command::Tick { .. } | Command::SetClockBack { .. }) if legacy::describes_changes(state) => {
            state.confirm_clock(by, &command, now_ms)
        }
        command => approvals::gated(state, by, &command, now_ms),
    }
}

pub(crate) fn carried_out(
    state: &mut State,
    by: Author<'_>,
    command: &Command,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let apply = |copy: &mut State| carried_out_with(copy, &mut ChangeDescriber::default(), by, command, now_ms);
    let former = state.clone();
    let outcome = configuration::noting_manual_changes(state, &by.0.who, command, apply)?;
    grants::follow_credential_changes(state, &former, by, std::slice::from_ref(command));
    Ok(outcome)
}

/// Like [`carried_out`], for one of many commands that share a describer.
pub(crate) fn carried_out_with(
    state: &mut State,
    describer: &mut ChangeDescriber,
    by: Author<'_>,
    command: &Command,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    // An approval carries out a command that was requested before the hand-over.
    check_site_open(&state.members, command)?;
    if let Command::ChangeApprovals(change) = command {
        return approvals::change_approvals(state, by, change, now_ms);
    }
    if let Command::Partners(ImportAccounts { import, parts }) = command {
        return configuration::import_accounts(state, by, *import, *parts, now_ms);
    }
    if let Command::Configuration(CommitBatch { batch, parts, configuration }) = command {
        return configuration::commit_batch(state, by, *batch, *parts, *configuration, now_ms);
    }
    let mut action = action_of(command).ok_or(Rejection::NestedCommand)?;
    action.subject += &approvals::shares_of(state, command);
    if repeats_key(state, command) && legacy::has_limits(state) {
        return Ok(Outcome::Done);
    }
    let lowered = lowered_audit_limits(state, command)?;
    let former = state.clone();
    let changed_route = routes::changed_route(state, command);
    let outcome = crate::reconciliation::with_author(state, by, command, |state| match command {
        Command::Audit(RecordOperation { .. }) => Ok(Outcome::Done),
        Command::Uploads(CancelUpload { account, id }) => uploads::cancel_for_administrator(state, account, *id),
        Command::Queue(ChangeEvents { events, action, now_ms }) => {
            crate::runs::change_events(state, events, action, Some(by), *now_ms)
        }
        command => state.dispatch(command),
    })?;
    if matches!(outcome, Outcome::EventsChanged { changed: 0, .. }) {
        return Ok(outcome);
    }
    state.advance_clock(now_ms);
    if let Some(changed) = changed_route {
        state.routes.keep_version(changed, &by.0.who, state.header.clock_ms);
    }
    note_lowered_limits(state, by, lowered);
    note_makers(state, &former, by, command);
    partners::note_delegate_lock(state, &former, &by.0.who, command);
    let removals = crate::integrations::note_staff_lock_out(state, &by.0.who, command);
    let (mut values, changes) = effect_since(state, &former, command, describer);
    match (command, &outcome) {
        (Command::Audit(RecordOperation { before, after, .. }), _) => values = [before.clone(), after.clone()],
        (_, Outcome::LateFilesRestored { refused }) => values[1] = refusals_in_words(refused),
        (Command::Queue(ChangeEvents { events, .. }), _)
            if events.len() > 1 && changes.iter().any(|change| change.bytes() > DESCRIPTION_BYTES_MAX) =>
        {
            *state = former;
            return Err(TooManyEvents { limit: events.len() as u64 / 2 }.into());
        }
        _ => {}
    }
    write_described(state, by, action, values, changes);
    for disabling in crate::integrations::disabling_people(&former, command, now_ms).into_iter().chain(removals) {
        if let Err(rejection) = carried_out_with(state, describer, by, &disabling, now_ms) {
            *state = former;
            return Err(rejection);
        }
    }
    Ok(outcome)
}

/// Records the people behind a credential or an address that the command has set.
fn note_makers(state: &mut State, former: &State, by: Author<'_>, command: &Command) {
    match command {
        Command::Partners(crate::PutAccount(put)) => partners::note_makers(state, former, by, &put.name),
        Command::Partners(ChangeSshAccess { account, change: SshAccessChange::PutKey(key), .. }) => {
            state.partners.note_key_maker(former, account, key, by);
        }
        Command::Grants(Invite { login, .. }) if grants::address_from_leaver(former, login).is_some() => {
            partners::note_contact_maker(&mut state.partners, grants::CredentialMaker::of_author(former, by), login);
        }
        Command::Grants(AddLink(_)) | Command::Members(CreateJoinToken { .. }) => {
            administrators::note_issuers(state, former, by);
        }
        _ => {}
    }
}

/// Returns 0 if the row does not exist.
fn version_of(state: &State, row: &VersionedRow) -> u64 {
    match row {
        VersionedRow::Account(name) => state.partners.accounts().get(name).map_or(0, |row| row.version),
        VersionedRow::Administrator(name) => state.administrators.get(name).map_or(0, |row| row.version),
        VersionedRow::Lane(name) => state.queue.lane(name).map_or(0, |(_, lane)| lane.version()),
        VersionedRow::Servers => state.servers_version(),
    }
}

/// Names the parts of a command that were not carried out, counted from 1.
fn refusals_in_words(refused: &[(u32, Rejection)]) -> Option<String> {
    let words: Vec<_> =
        refused.iter().map(|(position, why)| format!("number {} refused: {why}", position + 1)).collect();
    (!words.is_empty()).then(|| words.join("; "))
}
