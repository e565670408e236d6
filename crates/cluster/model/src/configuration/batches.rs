//! Batches: many changes of the configuration that take effect together or not at all.

use std::sync::Arc;

use super::audit_rows::check_keeps_rows_since;
use super::draft::{BatchDraft, DraftKey, forget_draft_of};
use super::manual::{FileItem, digest_of_item, noting_manual_changes, settle_item};
use crate::audit::{self, audit_action};
use crate::author::Author;
use crate::backlog::{Job, PART_BYTES_MAX, Stageable, StagedPart, in_parts};
use crate::command::{Command, EncodedCommand};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::partners::{Account, SshAccessChange, SshKey};
use crate::routes::SharedRouteChange;
use crate::state::State;
use crate::table::row_digest;
use crate::{
    BatchIncomplete, BatchRefused, BatchTooLarge, ChangeSharedRoutes, ChangeSshAccess, CommitBatch,
    ConfigurationChanged, PutAccount, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup, RemoveAccount,
    RemoveExpectation, RemoveIntegration, RemovePartnerGroup, SetParameters, SettleItems, StageBatch, legacy,
};

/// These limits bound the work of the final command, and the rows that it adds to the audit log.
const COMMANDS_MAX: usize = 60_000;
/// The limit for accounts, groups and integrations together. Removing one searches other tables.
const REMOVALS_MAX: usize = 1000;
/// The bytes of the length that precedes each command in a part.
const LENGTH_BYTES: usize = 3;

impl Stageable for EncodedCommand {
    const BYTES_MAX: usize = 32 << 20;
    /// Two neighbouring parts are together larger than one full part, so the largest batch always fits.
    const PARTS_MAX: usize = 2 * Self::BYTES_MAX.div_ceil(PART_BYTES_MAX);

    fn staged_bytes(&self) -> usize {
        self.bytes() + LENGTH_BYTES
    }

    fn too_long(&self) -> Rejection {
        Rejection::Configuration(BatchRefused {
            reason: format!("one of its changes is longer than {PART_BYTES_MAX} bytes"),
        })
    }

    fn too_large() -> Rejection {
        let commands = COMMANDS_MAX as u64;
        let removals = REMOVALS_MAX as u64;
        BatchTooLarge { commands, removals, bytes: Self::BYTES_MAX as u64 }.into()
    }

    fn staging_command(batch: u128, part: u32, commands: Vec<Self>, now_ms: u64) -> Command {
        StageBatch { batch, part, commands, now_ms }.into()
    }

    fn job_of(part: StagedPart<Self>) -> Job {
        Job::BatchPart(part)
    }

    fn part_in(job: &Job) -> Option<&StagedPart<Self>> {
        if let Job::BatchPart(part) = job { Some(part) } else { None }
    }
}

fn check_counts(commands: &[Command]) -> Result<(), Rejection> {
    let is_removal = |command: &&Command| {
        matches!(
            command,
            Command::Partners(RemoveAccount { .. } | RemovePartnerGroup { .. })
                | Command::Integrations(RemoveIntegration { .. })
        )
    };
    let changes = commands.iter().filter(|command| command.is_of_configuration()).count();
    let fits = changes <= COMMANDS_MAX && commands.iter().filter(is_removal).count() <= REMOVALS_MAX;
    if fits { Ok(()) } else { Err(EncodedCommand::too_large()) }
}

impl Command {
    /// The maximum number of accounts, groups and integrations that one batch removes.
    pub const BATCH_REMOVALS_MAX: usize = REMOVALS_MAX;

    /// Fails if a batch of this many changes and bytes is too large, so that its planning can end early.
    pub fn check_batch_size(changes: usize, bytes: usize) -> Result<(), Rejection> {
        let fits = changes <= COMMANDS_MAX && bytes <= EncodedCommand::BYTES_MAX;
        if fits { Ok(()) } else { Err(EncodedCommand::too_large()) }
    }

    /// Whether the command changes the configuration, and so may be part of a batch.
    pub(crate) fn is_of_configuration(&self) -> bool {
        matches!(
            self,
            Self::Parameters(SetParameters { .. })
                | Self::Integrations(PutIntegration { .. } | RemoveIntegration { .. })
                | Self::Partners(
                    PutPartnerGroup(_)
                        | RemovePartnerGroup { .. }
                        | PutAccount(_)
                        | RemoveAccount { .. }
                        | crate::RemoveLogin { .. }
                        | ChangeSshAccess {
                            change: SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. },
                            ..
                        }
                )
                | Self::Routes(
                    PutKindRoute { .. }
                        | ChangeSharedRoutes {
                            change: SharedRouteChange::Put { .. } | SharedRouteChange::Remove { .. },
                            ..
                        }
                )
                | Self::Grants(crate::Invite { .. })
                | Self::Expectations(PutExpectation { .. } | RemoveExpectation { .. })
        )
    }
}

/// Returns the commands that stage a batch, and the final one that applies it if its items are still as they are in this state.
/// `batch` is a random number.
pub fn batch_of(
    state: &State,
    commands: &[Command],
    batch: u128,
    now_ms: u64,
) -> Result<(Vec<Command>, Command), Rejection> {
    check_counts(commands)?;
    let parts = in_parts(commands.iter().map(EncodedCommand::new), batch, now_ms)?;
    let configuration = digest_of_items(state, commands).unwrap_or_else(|| configuration_digest(state));
    let commit = Command::Configuration(CommitBatch { batch, parts: parts.len() as u32, configuration });
    Ok((parts, commit))
}

/// Covers the items that the commands change, the existence of those that they name, and the secret that seals their values. `None`
/// in the formats of release 0.9, which compares the whole configuration.
fn digest_of_items(state: &State, commands: &[Command]) -> Option<u64> {
    let digests = commands.iter().flat_map(Command::configuration_items).map(|item| digest_of_item(state, &item));
    let named = commands.iter().flat_map(Command::references).map(|found| {
        let identity = match found.kind {
            None => found.name.parse().ok().and_then(|name| state.partners.login_row(&name)).map(Account::incarnation),
            Some(_) => found.name.parse().ok().and_then(|name| state.integrations.contains(&name).then_some(0)),
        };
        row_digest(&found.name, &identity)
    });
    let is_known = legacy::records_manual_changes(state);
    is_known.then(|| digests.chain(named).fold(state.trust.secret_rotations().digest(), u64::wrapping_add))
}

/// The changes of a batch, and the items of its file. A batch without such items is made by hand.
pub(super) struct BatchContents {
    pub(super) commands: Vec<Command>,
    pub(super) settled: Vec<FileItem>,
}

impl BatchContents {
    /// Applies and records one of the commands.
    pub(super) fn apply(
        &self,
        state: &mut State,
        describer: &mut crate::ChangeDescriber,
        by: Author<'_>,
        command: &Command,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let mut apply = |copy: &mut State| crate::apply::carried_out_with(copy, describer, by, command, now_ms);
        if self.settled.is_empty() { noting_manual_changes(state, &by.0.who, command, apply) } else { apply(state) }
    }

    /// Applies the commands from position `first` on. After a rejection, the state must be discarded.
    fn apply_from(&self, first: usize, state: &mut State, by: Author<'_>, now_ms: u64) -> Result<(), Rejection> {
        let mut describer = crate::ChangeDescriber::default();
        // Each update of a shared route copies and hashes all its names, so consecutive removals share one update. A removal does
        // not read whether the routes list other accounts.
        let are_removals =
            |one: &Command, next: &Command| removed_account(one).is_some() && removed_account(next).is_some();
        for commands in self.commands[first..].chunk_by(are_removals) {
            let removed: Vec<&AccountName> = commands.iter().filter_map(removed_account).collect();
            state.configuration.is_removing_accounts = !removed.is_empty();
            for command in commands {
                self.apply(state, &mut describer, by, command, now_ms)?;
            }
            if std::mem::take(&mut state.configuration.is_removing_accounts) {
                state.routes.leave_shared_routes(&removed);
            }
        }
        Ok(())
    }
}

fn removed_account(command: &Command) -> Option<&AccountName> {
    if let Command::Partners(RemoveAccount { name }) = command { Some(name) } else { None }
}

/// A later account with the same name must inherit nothing from a removed one. A batch updates the shared routes itself.
pub(crate) fn forget_account_in_routes(state: &mut State, account: &AccountName) {
    if !state.configuration.is_removing_accounts {
        state.routes.leave_shared_routes(&[account]);
    }
    state.routes.drop_schedules_and_versions(account);
}

pub(super) fn read_batch(state: &State, staged: &[&EncodedCommand]) -> Option<BatchContents> {
    let mut commands = Vec::new();
    let mut settled = Vec::new();
    for command in staged {
        match command.decode()? {
            Command::Configuration(SettleItems { items }) if legacy::records_manual_changes(state) => {
                settled.extend(items)
            }
            command if command.is_of_configuration() => commands.push(command),
            _ => return None,
        }
    }
    Some(BatchContents { commands, settled })
}

/// Covers the rows that a batch can change, and the secret that seals their values. Logins and transfers leave it unchanged.
pub(crate) fn configuration_digest(state: &State) -> u64 {
    let key_digest = |(id, key): (_, &SshKey)| row_digest(&id, &(&key.label, key.expires_ms, &key.networks));
    let digests = [
        state.parameters.digest(),
        state.integrations.digest(),
        state.partners.groups().digest(),
        state.partners.accounts().digest(),
        state.partners.accounts().settings_digest(),
        state.partners.ssh_keys().iter().map(key_digest).fold(0, u64::wrapping_add),
        state.routes.file_routes().digest(),
        state.routes.kind_routes().digest(),
        state.routes.shared_routes().digest(),
        state.expectations.digest(),
        state.trust.secret_rotations().digest(),
    ];
    row_digest(&(), &digests)
}

pub(crate) fn commit_batch(
    state: &mut State,
    by: Author<'_>,
    batch: u128,
    parts: u32,
    configuration: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let staged = state.backlog.staged_items::<EncodedCommand>(batch, parts).ok_or(BatchIncomplete)?;
    let draft = DraftKey::of(state, by, batch, parts).and_then(|key| BatchDraft::kept_or_new(state, key));
    let contents = match &draft {
        Some(draft) => Arc::clone(&draft.contents),
        None => Arc::new(read_batch(state, &staged).ok_or(Rejection::NestedCommand)?),
    };
    let BatchContents { commands, settled } = &*contents;
    if digest_of_items(state, commands) != Some(configuration) && configuration_digest(state) != configuration {
        return Err(ConfigurationChanged.into());
    }
    check_counts(commands)?;
    let mut next = state.clone();
    next.advance_clock(now_ms);
    next.backlog.unstage_change::<EncodedCommand>(batch);
    forget_draft_of(&mut next.configuration, batch);
    let drafted = draft.map(|draft| draft.adopt(&mut next)).unwrap_or_default();
    let result = contents.apply_from(drafted.commands, &mut next, by, now_ms);
    result.map_err(|rejection| BatchRefused { reason: rejection.to_string() })?;
    for (position, item) in settled.iter().enumerate() {
        if !drafted.has_settled(position, item) {
            settle_item(&mut next, state, item)?;
        }
    }
    if let Some(action) = audit_action("configuration.apply", format!("{} changes", commands.len())) {
        audit::write_record(&mut next, by, action, [None, None]);
    }
    for FileItem { item, undoes, .. } in settled.iter().filter(|item| item.undoes.is_some()) {
        if let Some(action) = audit_action("configuration.undo", item) {
            audit::write_record(&mut next, by, action, [undoes.clone(), None]);
        }
    }
    crate::grants::follow_credential_changes(&mut next, state, by, commands);
    check_keeps_rows_since(&next, state)?;
    *state = next;
    Ok(Outcome::Done)
}
