//! The effect of a held change: the description of each of its commands, from the state before it and a copy after it.
//!
//! The values that are described are also hashed to detect a stale request, so the approver sees what will be applied.

use std::collections::BTreeSet;
use std::sync::Arc;

use ring::digest::{SHA256, digest};
use serde::Serialize;
use serde_json::Value;

use super::held_change::approvable_change;
use super::keyholders::name_of;
use super::{ApprovalRefusal, ApprovalStatus, Difference, RequestOutline};
use crate::apply::action_of;
use crate::audit::{self, AuditAction};
use crate::author::Author;
use crate::change::{ChangeDescriber, ChangeDescription, FieldChange, Subject, details_of};
use crate::command::{Command, EncodedCommand};
use crate::configuration::staging_commands_for;
use crate::ids::Sha256;
use crate::legacy::{self, OldValues, changed_values_in_words};
use crate::names::AccountName;
use crate::outcome::Rejection;
use crate::state::State;
use crate::{
    CommitBatch, ImportAccounts, PutIntegration, RemoveIntegration, RotateSecret, SettleItems, StageAccounts,
    StageBatch, configuration,
};

/// The descriptions of a large request continue in a further audit row after this size.
const REQUEST_ROW_BYTES: usize = 256 << 10;

/// A user's command, with the commands that stage its parts.
pub(super) struct HeldChange {
    pub(crate) parts: Vec<Command>,
    pub(super) command: Command,
}

impl HeldChange {
    /// One command for each subject. Those of an import only name their subjects.
    pub(super) fn commands(&self) -> Vec<Command> {
        let of_part = |part: &Command| -> Vec<Command> {
            match part {
                Command::Configuration(StageBatch { commands, .. }) => {
                    let commands = commands.iter().filter_map(EncodedCommand::decode);
                    commands.filter(|command| !matches!(command, Command::Configuration(SettleItems { .. }))).collect()
                }
                Command::Partners(StageAccounts { accounts, .. }) => {
                    accounts.iter().flat_map(|account| account.as_commands(None)).collect()
                }
                _ => Vec::new(),
            }
        };
        if self.parts.is_empty() { vec![self.command.clone()] } else { self.parts.iter().flat_map(of_part).collect() }
    }

    /// Like [`Self::commands`], with the settings of imported accounts, on which rights and kinds may depend.
    pub(super) fn commands_to_judge(&self, state: &State) -> Vec<Command> {
        let mut commands = self.commands();
        let imported = self.parts.iter().flat_map(|part| match part {
            Command::Partners(StageAccounts { accounts, .. }) if state.formats().has(crate::Feature::StaffPermits) => {
                accounts.as_slice()
            }
            _ => &[],
        });
        let puts = commands.iter_mut().filter_map(|command| match command {
            Command::Partners(crate::PutAccount(put)) => Some(put),
            _ => None,
        });
        puts.zip(imported).for_each(|(put, account)| put.settings.clone_from(&account.settings));
        commands
    }

    /// The operation and its subject.
    pub(super) fn title(&self) -> (String, String) {
        let count = || format!("{} changes", self.commands().len());
        match &self.command {
            Command::Configuration(CommitBatch { .. }) => ("configuration.apply".to_owned(), count()),
            Command::Partners(ImportAccounts { .. }) => ("account.import".to_owned(), count()),
            command => title_of(command),
        }
    }
}

fn title_of(command: &Command) -> (String, String) {
    let (operation, subject) = action_of(command).map(|action| (action.operation, action.subject)).unwrap_or_default();
    match command {
        Command::ChangeApprovals(_) => ("four-eyes.set".to_owned(), String::new()),
        // The repetition draws another secret.
        Command::Trust(RotateSecret { .. }) => (operation, String::new()),
        _ => (operation, subject),
    }
}

pub(super) struct Comparison {
    pub(crate) target: Sha256,
    pub(super) intent: Sha256,
    /// The audit rows of the request: `before` and `after`, and the descriptions.
    rows: Vec<([Option<String>; 2], Vec<ChangeDescription>)>,
}

impl Comparison {
    pub(super) fn outline(&self) -> RequestOutline {
        RequestOutline::of(&self.rows.iter().flat_map(|(_, changes)| changes).collect::<Vec<_>>())
    }
}

/// The comparison of consecutive commands of a large batch.
pub(crate) struct ComparedCommands {
    count: usize,
    target: Sha256,
    intent: Sha256,
    /// Each description with its hash.
    changes: Vec<(Sha256, ChangeDescription)>,
}

impl ComparedCommands {
    pub(crate) fn of(state: &State, next: &State, commands: &[Command]) -> Self {
        let target = hash_of(&guarded_values(state, commands));
        let changes = differences(state, next, commands).into_iter().map(|one| (hash_of(&one.change), one.change));
        Self { count: commands.len(), target, intent: intent_of(target, next, commands), changes: changes.collect() }
    }
}

/// Divides the descriptions of a request among its audit rows. `before` and `after` of these rows have only the values that change.
fn request_rows(
    descriptions: impl Iterator<Item = ChangeDescription>,
) -> Vec<([Option<String>; 2], Vec<ChangeDescription>)> {
    let mut rows = Vec::new();
    let mut row = Vec::new();
    let mut bytes = 0;
    for change in descriptions {
        if bytes >= REQUEST_ROW_BYTES {
            rows.push(std::mem::take(&mut row));
            bytes = 0;
        }
        bytes += change.bytes();
        row.push(change);
    }
    rows.push(row);
    let in_words = |changes: &[ChangeDescription], side: fn(&FieldChange) -> Option<&String>| {
        let fields = changes.iter().flat_map(|change| &change.fields);
        let words: Vec<_> = fields.filter_map(|field| Some(format!("{}: {}", field.field, side(field)?))).collect();
        (!words.is_empty()).then(|| words.join("; "))
    };
    let with_words = |changes: Vec<ChangeDescription>| {
        ([in_words(&changes, |field| field.old.as_ref()), in_words(&changes, |field| field.new.as_ref())], changes)
    };
    rows.into_iter().map(with_words).collect()
}

pub(crate) fn hash_of(value: &impl Serialize) -> Sha256 {
    let mut hash = Sha256([0; 32]);
    // Encoding cannot fail: the values are texts, numbers and lists of them.
    hash.0.copy_from_slice(digest(&SHA256, &postcard::to_vec(value).unwrap_or_default()).as_ref());
    hash
}

/// The changes that approving an open request would make now. Fails as the approval would, for example if the request is stale. This applies the
/// change to a copy, which takes seconds for a large batch.
pub fn difference_of(state: &State, request: u64) -> Result<Vec<Difference>, Rejection> {
    let (after, change) = approved(state, request)?;
    Ok(differences(state, &after, &change.commands()))
}

/// A copy of the state in which an open request was approved now.
pub fn state_after_request(state: &State, request: u64) -> Result<State, Rejection> {
    approved(state, request).map(|(after, _)| after)
}

/// The number of waiting requests that are not stale. A batch of several parts is compared with its target, but not applied, which
/// would take too long for a metric. `is_permitted` returns whether the requester could still make a request.
pub fn approvable_count(state: &State, is_permitted: impl Fn(u64) -> bool) -> u64 {
    let waiting = state.approvals.requests.iter().filter(|(_, row)| row.status == ApprovalStatus::Waiting);
    let approvable = waiting.filter(|(id, row)| {
        super::decisions::check_still_open(state, **id).is_ok()
            && is_permitted(**id)
            && approvable_change(state, **id, row)
                .is_ok_and(|(change, _)| change.parts.len() > 1 || approved(state, **id).is_ok())
    });
    approvable.count() as u64
}

fn approved(state: &State, request: u64) -> Result<(State, HeldChange), Rejection> {
    let row = state.approvals.requests.get(&request).ok_or(ApprovalRefusal::NoSuchRequest { request })?;
    super::decisions::check_still_open(state, request)?;
    let (change, deviations) = approvable_change(state, request, row)?;
    let by = (&row.origin, row.credential.as_str());
    let mut after = state.clone();
    replay(&mut after, by, &change, state.header.clock_ms)?;
    let checks_references = legacy::checks_references(state) && !deviations.is_reduced && !row.needs_repeat;
    if checks_references && configuration::has_lost_references(state, request, row.requested_ms, &after) {
        return Err(ApprovalRefusal::Stale { request }.into());
    }
    Ok((after, change))
}

/// The hash of the values that these commands would replace, and of the requester's rights.
pub(super) fn target_now(state: &State, by: Author<'_>, commands: &[Command]) -> Sha256 {
    target_of(state, by, &guarded_values(state, commands))
}

/// Like [`target_now`], for a request that was made in the formats of release 0.9.
pub(super) fn old_target_now(state: &State, by: Author<'_>, commands: &[Command]) -> Sha256 {
    target_of(state, by, &commands.iter().map(|command| OldValues::of(state, command)).collect::<Vec<_>>())
}

fn guarded_values(state: &State, commands: &[Command]) -> Vec<Option<String>> {
    // A request is stale once its path leads to another owner.
    let of_subject = |command| {
        Subject::of_command(state, command).map(|subject| subject.guarded_values() + &super::shares_of(state, command))
    };
    commands.iter().map(|command| doubted_attempts(state, command).or_else(|| of_subject(command))).collect()
}

/// The attempts whose unknown outcomes the command answers. A late approval must not answer for a later attempt.
fn doubted_attempts(state: &State, command: &Command) -> Option<String> {
    let Command::Queue(crate::ChangeEvents { events, action, .. }) = command else { return None };
    action.answer()?;
    let events = events.iter().filter_map(|id| state.queue.events().get(id));
    Some(events.map(|event| format!("{} {}", event.attempt, event.state.name())).collect::<Vec<_>>().join(","))
}

/// Applies a held change. After a rejection, the state must be discarded.
pub(super) fn replay(state: &mut State, by: Author<'_>, change: &HeldChange, now_ms: u64) -> Result<(), Rejection> {
    // Staging the same parts again would discard their draft.
    let is_staged = state.formats().has(crate::Feature::DraftedBatches)
        && staging_commands_for(&state.backlog, &change.command) == change.parts;
    if !is_staged {
        for part in &change.parts {
            state.dispatch(part)?;
        }
    }
    let mut command = change.command.clone();
    if let Command::Configuration(CommitBatch { configuration, .. }) = &mut command {
        // The batch's own subjects are known to be unchanged. Changes elsewhere must not void a request that waits for days.
        *configuration = configuration::configuration_digest(state);
    }
    crate::apply::carried_out(state, by, &command, now_ms).map(drop)
}

pub(super) fn compare(state: &State, next: &State, by: Author<'_>, change: &HeldChange) -> Comparison {
    if !legacy::describes_changes(state) {
        return old_comparison(state, next, by, change);
    }
    let commands = change.commands();
    let target = target_now(state, by, &commands);
    let intent = intent_of(target, next, &commands);
    let descriptions = differences(state, next, &commands).into_iter().map(|difference| difference.change);
    Comparison { target, intent, rows: request_rows(descriptions) }
}

/// Like [`compare`], for a batch whose draft has compared its first commands.
pub(super) fn compare_rest(
    state: &State,
    next: &State,
    by: Author<'_>,
    change: &HeldChange,
    mut parts: Vec<Arc<ComparedCommands>>,
) -> Comparison {
    let drafted: usize = parts.iter().map(|part| part.count).sum();
    let rest: Vec<Command> = change.commands().into_iter().skip(drafted).collect();
    parts.push(Arc::new(ComparedCommands::of(state, next, &rest)));

    let targets: Vec<Sha256> = parts.iter().map(|part| part.target).collect();
    let intents: Vec<Sha256> = parts.iter().map(|part| part.intent).collect();
    let target = target_of(state, by, &targets);
    let mut seen = BTreeSet::new();
    let distinct = parts.iter().flat_map(|part| &part.changes).filter(|(hash, _)| seen.insert(*hash));
    let rows = request_rows(distinct.map(|(_, description)| description.clone()));
    Comparison { target, intent: hash_of(&(target, intents)), rows }
}

/// The hash that reveals a repeated request.
fn intent_of(target: Sha256, next: &State, commands: &[Command]) -> Sha256 {
    let titles: Vec<_> = commands.iter().map(title_of).collect();
    let details: Vec<_> = commands.iter().map(|command| Value::Object(details_of(command)).to_string()).collect();
    hash_of(&(target, titles, guarded_values(next, commands), details))
}

/// Like [`compare`], in the formats of release 0.9.
pub(super) fn old_comparison(state: &State, next: &State, by: Author<'_>, change: &HeldChange) -> Comparison {
    let commands = change.commands();
    let titles: Vec<_> = commands.iter().map(title_of).collect();
    let asked_for = |command: &Command| {
        let mut values = OldValues::of(next, command);
        values.add_request(command);
        values
    };
    let before: Vec<_> = commands.iter().map(|command| OldValues::of(state, command)).collect();
    let target = target_of(state, by, &before);
    let after = commands.iter().map(asked_for).collect::<Vec<_>>();
    let rows = vec![(changed_values_in_words(&before, &after), Vec::new())];
    Comparison { target, intent: hash_of(&(target, titles, after)), rows }
}

fn differences(state: &State, next: &State, commands: &[Command]) -> Vec<Difference> {
    let mut describer = ChangeDescriber::default();
    let difference = |command: &Command| {
        let (operation, subject) = title_of(command);
        let mut change = describer.describe(state, next, command);
        if command.needs_repeat() {
            // The lifetime of a token counts from the repetition.
            change.fields.retain(|field| field.field != "expires_at");
        }
        let integrations = [state, next].map(|side| match command {
            Command::Integrations(PutIntegration { name, .. } | RemoveIntegration { name, .. }) => {
                side.integrations.get(name).cloned()
            }
            _ => None,
        });
        Difference { operation, subject: subject + &super::shares_of(state, command), change, integrations }
    };
    // A batch can change a subject in two commands, and both would be described by the whole change.
    let mut seen = BTreeSet::new();
    let is_new = |difference: &Difference| seen.insert(hash_of(&difference.change));
    commands.iter().map(difference).filter(is_new).collect()
}

/// Records a new request with everything that it asks for.
pub(super) fn audit_held_change(state: &mut State, by: Author<'_>, request: u64, comparison: Comparison) {
    let Some(row) = state.approvals.requests.get(&request) else { return };
    let subject = format!("request {request}: {} {}", row.operation, row.subject).trim_end().to_owned();
    for (values, changes) in comparison.rows {
        let action = AuditAction { operation: "approval.request".to_owned(), subject: subject.clone() };
        audit::write_described(state, by, action, values, changes);
    }
}

/// Includes the requester's rights, and the cluster secret, which seals the secrets in the held commands.
fn target_of(state: &State, by: Author<'_>, before: &[impl Serialize]) -> Sha256 {
    let name = name_of(by).and_then(|name| AccountName::parse(name).ok());
    let requester = name.and_then(|name| state.administrators.get(&name));
    let rights =
        requester.map(|row| (row.role, row.enabled, row.created_ms, state.administrators.delegations().get(&row.name)));
    let secret: Vec<_> = state.trust.secret_rotations().iter().map(|(key, row)| (key, row.finished_ms)).collect();
    hash_of(&(before, rights, secret))
}
