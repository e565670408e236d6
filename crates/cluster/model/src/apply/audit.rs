//! Applies users' commands, and records each one in the audit log with its description.

use crate::audit::{AuditId, AuditRecord, Origin, shortened};
use crate::change::{ChangeDescriber, ChangeDescription};
use crate::command::{Command, EncodedCommand, VersionedRow};
use crate::formats::Feature;
use crate::legacy;
use crate::outcome::{Outcome, Rejection};
use crate::ssh::{SshAccessChange, SshKey};
use crate::state::State;

use super::accounts::check_version;
use super::audit_operations::action_of;

/// Rows are never cut, so an action on events with a longer description is refused. The limits of all other subjects keep theirs shorter.
const DESCRIPTION_BYTES_MAX: usize = 4 << 20;

/// A command's operation and subject, as text.
pub(super) struct AuditAction {
    pub(super) operation: String,
    pub(super) subject: String,
}

/// The user, and how they logged in.
pub(super) type Author<'a> = (&'a Origin, &'a str);

pub(super) fn audit_action(operation: &str, subject: impl ToString) -> Option<AuditAction> {
    Some(AuditAction { operation: operation.to_owned(), subject: subject.to_string() })
}

impl State {
    /// Applies a user's command.
    pub(super) fn attributed(
        &mut self,
        by: Author<'_>,
        command: &EncodedCommand,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        match command.decode().ok_or(Rejection::NestedCommand)? {
            Command::IfVersion { row, expected_version, command } => {
                check_version(Some(expected_version), self.version_of(&row))?;
                let command = command.decode().ok_or(Rejection::NestedCommand)?;
                self.gated(by, &command, now_ms)
            }
            Command::Once { key, request, answer, command } => {
                self.check_new_request(&key, &request, &answer)?;
                let command = command.decode().ok_or(Rejection::NestedCommand)?;
                let outcome = self.gated(by, &command, now_ms)?;
                if !matches!(outcome, Outcome::AwaitsApproval { .. }) {
                    self.remember_request(key, request, answer);
                }
                Ok(outcome)
            }
            // A read needs no approval, and is also recorded while a hand-over has closed the site.
            Command::RecordOperation { operation, subject, after, .. }
                if operation == AuditRecord::READ && self.describes_changes() =>
            {
                self.advance_clock(now_ms);
                self.write_audit(by, AuditAction { operation, subject }, [None, after]);
                Ok(Outcome::Done)
            }
            command @ (Command::Tick { .. } | Command::SetClockBack { .. }) if self.describes_changes() => {
                self.confirm_clock(by, &command, now_ms)
            }
            command => self.gated(by, &command, now_ms),
        }
    }

    pub(super) fn describes_changes(&self) -> bool {
        self.formats().has(Feature::DescribedChanges)
    }

    pub(super) fn carried_out(&mut self, by: Author<'_>, command: &Command, now_ms: u64) -> Result<Outcome, Rejection> {
        let apply = |state: &mut Self| state.carried_out_with(&mut ChangeDescriber::default(), by, command, now_ms);
        self.noting_manual_changes(&by.0.who, command, apply)
    }

    /// Like [`Self::carried_out`], for one of many commands that share a describer.
    pub(super) fn carried_out_with(
        &mut self,
        describer: &mut ChangeDescriber,
        by: Author<'_>,
        command: &Command,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        // An approval carries out a command that was requested before the hand-over.
        self.check_site_open(command)?;
        if let Command::ChangeApprovals(change) = command {
            return self.change_approvals(by, change, now_ms);
        }
        if let Command::ImportAccounts { import, parts } = command {
            return self.import_accounts(by, *import, *parts, now_ms);
        }
        if let Command::CommitBatch { batch, parts, configuration } = command {
            return self.commit_batch(by, (*batch, *parts), *configuration, now_ms);
        }
        let action = action_of(command).ok_or(Rejection::NestedCommand)?;
        if self.repeats_key(command) && self.has_limits() {
            return Ok(Outcome::Done);
        }
        let lowered = self.lowered_audit_limits(command)?;
        let former = self.clone();
        let changed_route = self.changed_route(command);
        let outcome = match command {
            Command::RecordOperation { .. } => Outcome::Done,
            Command::CancelUpload { account, id } => self.cancel_for_administrator(account, *id)?,
            command => self.dispatch(command)?,
        };
        if matches!(outcome, Outcome::EventsChanged { changed: 0, .. }) {
            return Ok(outcome);
        }
        self.advance_clock(now_ms);
        if let Some(changed) = changed_route {
            self.keep_route_version(changed, &by.0.who);
        }
        self.note_lowered_audit_limits(by, lowered);
        let (mut values, changes) = self.effect_since(&former, command, describer);
        match (command, &outcome) {
            (Command::RecordOperation { before, after, .. }, _) => values = [before.clone(), after.clone()],
            (_, Outcome::LateFilesRestored { refused }) => values[1] = refusals_in_words(refused),
            (Command::ChangeEvents { events, .. }, _)
                if events.len() > 1 && changes.iter().any(|change| change.bytes() > DESCRIPTION_BYTES_MAX) =>
            {
                *self = former;
                return Err(Rejection::TooManyEvents { limit: events.len() as u64 / 2 });
            }
            _ => {}
        }
        self.write_described(by, action, values, changes);
        Ok(outcome)
    }

    /// The subject before and after a command that was applied to `former`, and the command's description.
    pub(super) fn effect_since(
        &self,
        former: &Self,
        command: &Command,
        describer: &mut ChangeDescriber,
    ) -> ([Option<String>; 2], Vec<ChangeDescription>) {
        // The row of the command that finishes an upgrade still has the old form.
        if !former.describes_changes() {
            return ([former, self].map(|state| legacy::audit_text(state, command)), Vec::new());
        }
        let described = describer.with_summaries(former, self, command);
        described.map(|(description, values)| (values, vec![description])).unwrap_or_default()
    }

    /// Writes a row that has no description.
    pub(super) fn write_audit(&mut self, by: Author<'_>, action: AuditAction, values: [Option<String>; 2]) {
        self.write_described(by, action, values, Vec::new());
    }

    pub(super) fn write_described(
        &mut self,
        (origin, credential): Author<'_>,
        action: AuditAction,
        [before, after]: [Option<String>; 2],
        changes: Vec<ChangeDescription>,
    ) {
        let row = AuditRecord {
            id: AuditId(0),
            at_ms: 0,
            origin: Origin { who: shortened(origin.who.clone()), remote: shortened(origin.remote.clone()) },
            operation: shortened(action.operation),
            subject: action.subject,
            before,
            after,
            credential: Some(shortened(credential.to_owned())),
            previous: None,
            changes,
        };
        self.add_audit_row(if self.describes_changes() { row } else { legacy::cut_audit_row(row) });
    }

    /// Whether the command adds an SSH key that the account already has, with the same settings and from the same author.
    pub(super) fn repeats_key(&self, command: &Command) -> bool {
        let Command::ChangeSshAccess { account, change: SshAccessChange::PutKey(key), .. } = command else {
            return false;
        };
        let is_same = |old: &SshKey| *old == SshKey { added_ms: old.added_ms, used_ms: old.used_ms, ..key.clone() };
        self.ssh_keys.get(&(account.clone(), key.fingerprint.clone())).is_some_and(is_same)
    }

    /// Returns 0 if the row does not exist.
    fn version_of(&self, row: &VersionedRow) -> u64 {
        match row {
            VersionedRow::Account(name) => self.accounts.get(name).map_or(0, |row| row.version),
            VersionedRow::Administrator(name) => self.administrators.get(name).map_or(0, |row| row.version),
            VersionedRow::Lane(name) => self.lane(name).map_or(0, |(_, lane)| lane.version()),
            VersionedRow::Servers => self.servers_version(),
        }
    }
}

/// Names the parts of a command that were not carried out, counted from 1.
fn refusals_in_words(refused: &[(u32, Rejection)]) -> Option<String> {
    let words: Vec<_> =
        refused.iter().map(|(position, why)| format!("number {} refused: {why}", position + 1)).collect();
    (!words.is_empty()).then(|| words.join("; "))
}
