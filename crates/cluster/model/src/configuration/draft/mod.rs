//! Drafts: the work of a large batch, done in short steps before its commit, so that other commands need not wait for it.
//!
//! A draft is a cache, and is in no snapshot and no digest. It is computed from the batch and a copy of the inputs, and sees nothing
//! else of the state. The commit computes whatever is missing or outdated, so its result does not depend on the steps that a node has run.

mod follow_ups;
mod inputs;
mod request;
mod waits;

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Configuration;
use super::account_import::add_imported;
use super::batches::{BatchContents, read_batch};
use super::manual::settle_item;
use crate::approvals::{ComparedCommands, co_makers};
use crate::audit::DraftedRows;
use crate::author::{Author, Origin};
use crate::grants::CredentialMaker;
use crate::{
    ChangeDescriber, Command, CommitBatch, ConfigurationItem, DraftBatch, EncodedCommand, Feature, FileItem,
    ImportAccounts, NewAccount, State,
};

pub(crate) use follow_ups::FollowUpEffect;
pub(crate) use request::drafted_comparison;
pub use waits::{order_for_draft, upload_wait_of_request, upload_waits};

/// A batch of up to this many commands has no draft. The number is part of the log's meaning.
pub(crate) const SMALL_BATCH_MAX: usize = 500;
/// The commands, or the items of the file, in one step. The number is part of the log's meaning.
const STEP_LENGTH: usize = 250;
/// The accounts of an import in one step. The number is part of the log's meaning.
const IMPORT_STEP_LENGTH: usize = 100;

/// A large batch or import that is completely staged, and its author.
#[derive(Clone, PartialEq)]
pub(super) struct DraftKey {
    batch: u128,
    parts: u32,
    staged_ms: u64,
    /// A waiting request is stale if an account or a password is younger than it, so no drafted row may be older.
    after_requests_ms: u64,
    is_import: bool,
    origin: Origin,
    credential: String,
    co_makers: Vec<CredentialMaker>,
}

impl DraftKey {
    /// `None` if the batch has no draft.
    pub(super) fn of(state: &State, by: Author<'_>, batch: u128, parts: u32) -> Option<Self> {
        let commands = state.backlog.staged_items::<EncodedCommand>(batch, parts);
        let length = match &commands {
            Some(commands) => commands.len(),
            None => state.backlog.staged_items::<NewAccount>(batch, parts)?.len(),
        };
        if length <= SMALL_BATCH_MAX || !state.formats().has(Feature::DraftedBatches) {
            return None;
        }
        let staged_ms = state.backlog.batch_staged_ms(batch)?;
        let requested_ms = state.approvals.requests().values().map(|row| row.requested_ms).max();
        Some(Self {
            batch,
            parts,
            staged_ms,
            after_requests_ms: requested_ms.map_or(0, |at_ms| at_ms.saturating_add(1)),
            is_import: commands.is_none(),
            origin: by.0.clone(),
            credential: by.1.to_owned(),
            co_makers: co_makers(state, &by.0.who, by.1),
        })
    }
}

/// The numbers of commands, items and imported accounts, from the start of the batch, that a draft has passed.
#[derive(Clone, Default)]
pub(super) struct DraftProgress {
    pub(super) commands: usize,
    items: usize,
    accounts: usize,
    /// The items that must be settled after the undrafted commands. `None` while commands are drafted, or if these items are unknown.
    items_of_rest: Option<Arc<BTreeSet<ConfigurationItem>>>,
}

impl DraftProgress {
    pub(super) fn has_settled(&self, position: usize, item: &FileItem) -> bool {
        position < self.items && self.can_settle(item)
    }

    fn can_settle(&self, item: &FileItem) -> bool {
        inputs::can_settle(item) && self.items_of_rest.as_ref().is_none_or(|rest| !rest.contains(&item.item))
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct BatchDraft {
    key: DraftKey,
    pub(super) contents: Arc<BatchContents>,
    /// The inputs, before and after the commands so far.
    before: Arc<State>,
    after: Arc<State>,
    progress: DraftProgress,
    /// No further command or item can be drafted. The commit applies the rest to the whole state.
    has_ended: bool,
    /// One list for each step.
    follow_ups: Vec<Arc<Vec<FollowUpEffect>>>,
    rows: DraftedRows,
    /// One for each step of the comparison for four eyes.
    compared: Vec<Arc<ComparedCommands>>,
}

impl BatchDraft {
    fn kept<'a>(state: &'a State, key: &DraftKey) -> Option<&'a Self> {
        state.configuration.draft.as_deref().filter(|draft| draft.key == *key && inputs::are_same(state, &draft.before))
    }

    /// `None` if the batch is unreadable.
    pub(super) fn kept_or_new(state: &State, key: DraftKey) -> Option<Self> {
        if let Some(draft) = Self::kept(state, &key) {
            return Some(draft.clone());
        }
        // Decoding takes longer than a step, so a restart does not repeat it.
        let contents = match state.configuration.draft.as_deref().filter(|outdated| outdated.key == key) {
            _ if key.is_import => Arc::new(BatchContents { commands: Vec::new(), settled: Vec::new() }),
            Some(outdated) if outdated.before.formats() == state.formats() => Arc::clone(&outdated.contents),
            _ => Arc::new(read_batch(state, &state.backlog.staged_items::<EncodedCommand>(key.batch, key.parts)?)?),
        };
        // A new account must be younger than the removal of its namesake.
        let clock_ms = key.staged_ms.max(key.after_requests_ms).max(state.partners.after_vacancies_ms());
        let mut before = inputs::copy_of(state, clock_ms);
        before.configuration.drafted_co_makers = Some(key.co_makers.clone());
        let before = Arc::new(before);
        Some(Self {
            key,
            contents,
            after: Arc::clone(&before),
            before,
            progress: DraftProgress::default(),
            has_ended: false,
            follow_ups: Vec::new(),
            rows: DraftedRows::default(),
            compared: Vec::new(),
        })
    }

    fn is_complete(&self, state: &State) -> bool {
        self.has_ended && self.rows.are_chained_to(&state.audit)
    }

    fn step(&mut self, state: &State) {
        let has_commands =
            self.progress.commands < self.contents.commands.len() && self.progress.items_of_rest.is_none();
        if self.has_ended {
            self.rows.chain_some(&state.audit, &self.after);
        } else if self.key.is_import || has_commands {
            let former = self.clone();
            if self.key.is_import {
                self.add_accounts(state);
            } else {
                self.apply_commands();
            }
            // A change outside the inputs would be lost.
            if inputs::copy_of(&self.after, self.after.clock_ms()).digest() != self.after.digest() {
                *self = Self { has_ended: true, ..former };
            }
        } else {
            self.settle_items();
        }
    }

    /// A rejection only ends the draft, because the whole state may accept the command.
    fn apply_commands(&mut self) {
        let after = Arc::make_mut(&mut self.after);
        let by = (&self.key.origin, self.key.credential.as_str());
        let mut describer = ChangeDescriber::default();
        let mut follow_ups = Vec::new();
        for command in self.contents.commands.iter().skip(self.progress.commands).take(STEP_LENGTH) {
            if !inputs::can_apply(after, command) {
                let rest = &self.contents.commands[self.progress.commands..];
                self.progress.items_of_rest = inputs::items_of_rest(after, rest).map(Arc::new);
                self.has_ended = self.progress.items_of_rest.is_none();
                break;
            }
            after.configuration.postponed = Some(Vec::new());
            if self.contents.apply(after, &mut describer, by, command, self.key.staged_ms).is_err() {
                self.has_ended = true;
                break;
            }
            follow_ups.extend(after.configuration.postponed.take().unwrap_or_default());
            self.rows.take_from(after);
            self.progress.commands += 1;
        }
        self.follow_ups.push(Arc::new(follow_ups));
    }

    /// Reads only the staged accounts from `state`. Staging a part again discards the draft.
    fn add_accounts(&mut self, state: &State) {
        let staged = state.backlog.staged_items::<NewAccount>(self.key.batch, self.key.parts).unwrap_or_default();
        let accounts: Vec<NewAccount> =
            staged.into_iter().skip(self.progress.accounts).take(IMPORT_STEP_LENGTH).cloned().collect();
        let after = Arc::make_mut(&mut self.after);
        let by = (&self.key.origin, self.key.credential.as_str());
        after.configuration.postponed = Some(Vec::new());
        if accounts.is_empty() || add_imported(after, by, &accounts, self.key.staged_ms).is_err() {
            self.has_ended = true;
            return;
        }
        // The accounts have the time of the staging, but their groups' schedules start with the commit.
        let kinds = self.before.routes.shared_routes().iter().map(|(kind, _)| kind);
        for kind in kinds.filter(|kind| kind.schedule_name().is_some()) {
            for account in &accounts {
                crate::routes::enter_shared_schedule(after, (account.name.clone(), kind.clone()), None);
            }
        }
        self.follow_ups.push(Arc::new(after.configuration.postponed.take().unwrap_or_default()));
        self.rows.take_from(after);
        self.progress.accounts += accounts.len();
    }

    fn settle_items(&mut self) {
        let after = Arc::make_mut(&mut self.after);
        for item in self.contents.settled.iter().skip(self.progress.items).take(STEP_LENGTH) {
            if self.progress.can_settle(item) && settle_item(after, &self.before, item).is_err() {
                self.has_ended = true;
                return;
            }
            self.progress.items += 1;
        }
        self.has_ended = self.progress.items == self.contents.settled.len();
    }

    /// Completes the draft, and makes its changes in the state. Makes none if their time lies ahead, a route's lane has no room, or a
    /// follow-up does not fit.
    pub(super) fn adopt(mut self, state: &mut State) -> DraftProgress {
        if self.before.clock_ms() > state.clock_ms() {
            return DraftProgress::default();
        }
        while !self.is_complete(state) {
            self.step(state);
        }
        let mut lanes = self.contents.commands.iter().filter_map(inputs::lane_of);
        if self.rows.time_ms() > state.clock_ms() || lanes.any(|lane| state.queue.check_lane(lane).is_err()) {
            return DraftProgress::default();
        }
        let former = state.clone();
        inputs::copy_changeable(state, &self.after);
        state.partners.catch_up_with(&former.partners, self.before.clock_ms(), state.header.clock_ms);
        self.rows.publish(state);
        for follow_up in self.follow_ups.iter().flat_map(|step| step.iter()) {
            if !follow_up.fits(state) {
                *state = former;
                return DraftProgress::default();
            }
            follow_up.run(state);
        }
        self.progress
    }
}

pub(super) fn continue_draft(state: &mut State, by: Author<'_>, batch: u128, parts: u32) {
    let key = DraftKey::of(state, by, batch, parts);
    if let Some(mut draft) = key.and_then(|key| BatchDraft::kept_or_new(state, key)) {
        draft.step_with_comparison(state);
        state.configuration.draft = Some(Arc::new(draft));
    }
}

/// Creates the first accounts of a large import from its draft, and returns their number. The import must still be staged.
pub(crate) fn adopt_import(state: &mut State, by: Author<'_>, import: u128, parts: u32) -> usize {
    let key = DraftKey::of(state, by, import, parts).filter(|key| key.is_import);
    let draft = key.and_then(|key| BatchDraft::kept_or_new(state, key));
    forget_draft_of(&mut state.configuration, import);
    draft.map_or(0, |draft| draft.adopt(state).accounts)
}

pub(crate) fn forget_draft_of(configuration: &mut Configuration, batch: u128) {
    configuration.draft.take_if(|draft| draft.key.batch == batch);
}

pub(crate) fn forget_abandoned_draft(state: &mut State) {
    let backlog = &state.backlog;
    state.configuration.draft.take_if(|draft| backlog.batch_staged_ms(draft.key.batch).is_none());
}

/// A number that grows with each step, unless another change has restarted the draft.
pub fn draft_position(state: &State) -> usize {
    state.configuration.draft.as_deref().map_or(0, |draft| {
        let DraftProgress { commands, items, accounts, .. } = draft.progress;
        let stages = usize::from(draft.progress.items_of_rest.is_some()) + usize::from(draft.has_ended);
        commands + items + accounts + stages + draft.compared.len() + draft.rows.chained()
    })
}

/// The command to propose before `commit`, until there is none. The author must be that of the commit.
pub fn next_draft_step(state: &State, commit: &Command, origin: &Origin, credential: &str) -> Option<Command> {
    let (Command::Configuration(CommitBatch { batch, parts, .. })
    | Command::Partners(ImportAccounts { import: batch, parts })) = commit
    else {
        return None;
    };
    let key = DraftKey::of(state, (origin, credential), *batch, *parts)?;
    if BatchDraft::kept(state, &key).is_some_and(|draft| draft.is_complete(state) && draft.uncompared().is_none()) {
        return None;
    }
    let DraftKey { batch, parts, origin, credential, .. } = key;
    Some(Command::Configuration(DraftBatch { batch, parts, origin, credential }))
}
