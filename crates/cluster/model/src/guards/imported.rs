//! The contents of imported files, which the old server may have delivered. A guard may be set up after the import, so they belong to no
//! guard's memory and use no budget.

use serde::{Deserialize, Serialize};

use super::decision::Judgement;
use super::privacy::{ERASED, OF_REMOVED_ACCOUNT, predecessor_until_ms};
use super::remembered::{Fingerprint, Likeness};
use super::{GuardCheck, GuardMemory, Guards};
use crate::correction::Correction;
use crate::files::{FileRecord, Walk};
use crate::ids::{Sha256, TransferId};
use crate::indexed_table::IndexedRow;
use crate::names::AccountName;
use crate::parameter_names::GUARDS_UNREAD_IMPORTS;
use crate::parameters;
use crate::queue::EventRecord;
use crate::routes::{ActionKind, Step, all_routes_of};
use crate::state::State;
use crate::text::in_utc;

/// The period of a later guard is unknown. This one covers a yearly file.
const KEPT_MS: u64 = 400 * 86_400_000;
/// Most entries need no row, so a step of the adoption reads several.
const ENTRIES_PER_STEP: usize = 4;

/// The beginning of the SHA-256, and the fingerprint in the account. No row has `None`, which is the lower bound in a search.
pub(super) type ImportKey = ([u8; 8], Option<Fingerprint>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct RememberedImport {
    account: AccountName,
    /// Without its folder.
    name: String,
    at_ms: u64,
}

impl RememberedImport {
    /// The row without its name, if the erasure covers it.
    pub(super) fn erased(&self, account: &AccountName, until_ms: u64) -> Option<Self> {
        (self.account == *account && self.at_ms <= until_ms).then(|| Self { name: ERASED.to_owned(), ..self.clone() })
    }

    /// The row as a reason may show it.
    fn shown(&self, state: &State) -> Self {
        let is_of_predecessor = self.at_ms <= predecessor_until_ms(state, &self.account);
        if is_of_predecessor { Self { name: OF_REMOVED_ACCOUNT.to_owned(), ..self.clone() } } else { self.clone() }
    }

    pub(super) fn redate(&mut self, by: Correction) {
        by.redate(&mut self.at_ms);
    }
}

/// The first term is the expiry, and the second the name.
impl IndexedRow for RememberedImport {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        [self.at_ms.saturating_add(KEPT_MS), name_term(&self.account, &self.name)].into_iter()
    }
}

/// The highest bit puts a name behind all times of expiry.
fn name_term(account: &AccountName, name: &str) -> u64 {
    crate::gate::short_digest_of(&format!("{account}/{}", super::duplicates::comparable(name))) | (1 << 63)
}

fn key_of(account: &AccountName, sha256: Sha256) -> ImportKey {
    let fingerprint = Fingerprint::of(&GuardMemory::Account(account.clone()), Likeness::Contents, &sha256.0);
    (sha256.0.first_chunk().copied().unwrap_or_default(), Some(fingerprint))
}

impl Guards {
    pub(crate) fn remember_import(&mut self, account: &AccountName, path: &str, file: &FileRecord) {
        let key = key_of(account, file.sha256);
        if file.length > 0 && self.imported.get(&key).is_none_or(|row| row.at_ms < file.arrived_ms) {
            let name = path.rsplit('/').next().unwrap_or(path).to_owned();
            self.imported.insert(key, RememberedImport { account: account.clone(), name, at_ms: file.arrived_ms });
        }
    }
}

/// Lists the accounts into which the previous release has imported files.
pub(crate) fn begin_import_adoption(state: &mut State) {
    for account in state.migration.importing_accounts() {
        state.guards.unread_imports.insert(account.clone(), None);
    }
}

/// Remembers the next imported files of those accounts. Returns `false` if all have been read.
pub(crate) fn adopt_imports(state: &mut State) -> bool {
    let first = state.guards.unread_imports.first().map(|(account, after)| (account.clone(), after.clone()));
    let Some((account, after)) = first else { return false };
    state.guards.unread_imports.remove(&account);
    if state.migration.import_of(&account).is_some() {
        state.doubt_unread_imports(0);
    }
    let Some(top) = state.files.top(&account) else { return true };
    let mut walk = Walk::after(top, after.as_deref());
    for _ in 0..ENTRIES_PER_STEP {
        let Some(entry) = walk.next() else { return true };
        if let Some(file) = entry.file().filter(|file| file.is_imported()) {
            state.guards.remember_import(&account, walk.path(), file);
        }
    }
    state.guards.unread_imports.insert(account.clone(), Some(walk.path().to_owned()));
    true
}

/// Whether the guard must wait, because the upgrade has not yet read all imported files.
pub fn awaits_imports(state: &State, check: &GuardCheck) -> bool {
    compares_imports(state, check) && !state.guards.unread_imports.is_empty()
}

/// An import has no id, but a file with its contents has the same one.
fn compares_imports(state: &State, check: &GuardCheck) -> bool {
    check.compares_contents || (state.parameters.asks_when_in_doubt() && check.files.iter().any(|one| one.id.is_some()))
}

fn uses_memory(state: &State, account: &AccountName, memory: &str) -> bool {
    all_routes_of(state, account).flat_map(|route| route.steps.iter()).any(|step| match step {
        Step::Action { kind: ActionKind::Guard, settings } => {
            serde_json::from_str::<serde_json::Value>(settings).is_ok_and(|settings| settings["memory"] == memory)
        }
        _ => false,
    })
}

/// Whether a guard of the event's route has a named memory that the account uses too.
pub(crate) fn shares_memory(state: &State, event: &EventRecord, account: &AccountName) -> bool {
    named_memories(&event.route.steps).any(|name| uses_memory(state, account, &name))
}

pub(crate) fn named_memories(steps: &[Step]) -> impl Iterator<Item = String> {
    steps.iter().filter_map(|step| {
        let Step::Action { kind: ActionKind::Guard, settings } = step else { return None };
        serde_json::from_str::<serde_json::Value>(settings).ok()?["memory"].as_str().map(str::to_owned)
    })
}

/// Whether files were imported after this time into the run's account, or that of its shared folder's owner.
fn has_imports(state: &State, event: &EventRecord, since_ms: u64) -> bool {
    let is_recent = |account: &AccountName| {
        state.migration.import_of(account).is_some_and(|row| {
            row.open_at(since_ms).is_some() || row.last.as_ref().is_some_and(|last| last.ended_ms > since_ms)
        })
    };
    is_recent(&event.account)
        || event.file().is_some_and(|file| is_recent(&state.owner_of(&event.account, file.path.as_str())))
}

impl State {
    /// Makes the guards of accounts that decrypt or unpack hold their files, until a person accepts that imports cannot be compared.
    /// The doubt is recorded with `Delivery.whenInDoubt=deliver` too, because that may change while the imports count.
    pub(crate) fn doubt_unread_imports(&mut self, since_ms: u64) {
        if self.parameters.effective(GUARDS_UNREAD_IMPORTS, None).is_none_or(|row| row.changed_ms > since_ms) {
            parameters::set_without_history(self, GUARDS_UNREAD_IMPORTS, "true".to_owned(), "cluster", since_ms);
        }
    }
}

/// The remark for a route that decrypts its files while imports count. An import is never decrypted, and each encryption differs.
pub(super) fn blind_spot(state: &State, event: &EventRecord, check: &GuardCheck) -> Option<String> {
    let decrypts = event.route.steps.iter().any(|step| step.kind() == "decrypt");
    if !decrypts || !check.compares_files() || state.guards.imported.is_empty() {
        return None;
    }
    let since_ms = state.clock_ms().saturating_sub(check.period_ms);
    // Finding the accounts of a shared memory would mean reading all routes.
    let is_concerned = check.shared_memory.is_some() || has_imports(state, event, since_ms);
    is_concerned
        .then(|| "imported files were not decrypted, so a repetition that was encrypted again can pass".to_owned())
}

/// The digest of the upload, which an earlier step may have decrypted or unpacked.
fn uploaded_contents(event: &EventRecord) -> Option<Sha256> {
    event.file().filter(|file| file.length > 0).map(|file| file.sha256)
}

/// Whether the run's route or another one of its account has a step of these kinds.
fn has_step(state: &State, event: &EventRecord, is_wanted: impl Fn(&Step) -> bool) -> bool {
    let others = all_routes_of(state, &event.account).flat_map(|route| &route.steps);
    event.route.steps.iter().chain(others).any(is_wanted)
}

/// A detached signature leaves its file as it is.
fn opens_files(step: &Step) -> bool {
    match step {
        Step::Action { kind: ActionKind::Verify, settings } => !settings.contains(r#""signature":""#),
        _ => matches!(step.kind(), "decrypt" | "decompress"),
    }
}

impl Judgement<'_> {
    pub(super) fn find_import(&mut self, index: usize) {
        let file = &self.files[index].file;
        // A schedule that asks for imported files must not find them to be their own duplicates.
        if !compares_imports(self.state, self.check) || file.transfer.is_imported() {
            return;
        }
        let own = (file.length > 0).then_some(file.sha256);
        // An earlier run may have decrypted the upload, or made members of it.
        let row = self.state.transfer(file.transfer);
        let archive = row.and_then(|row| self.state.transfer(row.source()?));
        let earlier = row.into_iter().chain(archive).filter(|row| row.length > 0).map(|row| row.sha256);
        let mut digests = own.into_iter().chain(uploaded_contents(self.event).filter(|_| index == 0)).chain(earlier);
        let Some(row) = digests.find_map(|sha256| self.import_with(index, sha256)) else { return };
        let owner = if row.account == self.event.account { String::new() } else { format!(" of {}", row.account) };
        let finding = format!(
            "has the same contents as {}{owner} (imported {}), which the old server may have delivered",
            row.name,
            in_utc(row.at_ms)
        );
        let own = file.transfer;
        self.twins.insert((own, TransferId::IMPORTED));
        self.earlier_transfer.get_or_insert(TransferId::IMPORTED);
        self.add_objection(index, &finding);
    }

    /// Each encryption has other bytes, so only the name or a person can tell that an upload repeats an import.
    pub(super) fn find_encrypted_import(&mut self, index: usize) {
        let Self { state, event, check, files, .. } = *self;
        let own = files[index].file.transfer;
        if state.guards.imported.is_empty()
            || own.is_imported()
            || self.twins.contains(&(own, TransferId::IMPORTED))
            || !state.parameters.asks_when_in_doubt()
        {
            return;
        }
        let upload = event.file().unwrap_or(&files[index].file);
        let path = state.transfer(own).map_or(&upload.path, |row| &row.path);
        let since_ms = state.certain_clock_ms().saturating_sub(check.period_ms);
        let has_namesake = |account: &AccountName| {
            state.guards.imported.with(name_term(account, path.file_name())).any(|(_, row)| row.at_ms > since_ms)
        };
        let is_known = has_namesake(&event.account) || has_namesake(&state.owner_of(&event.account, path.as_str()));
        let decrypts = |step: &Step| step.kind() == "decrypt";
        if is_known && has_step(state, event, decrypts) && self.is_name_suspect(index, TransferId(0)) {
            self.twins.insert((own, TransferId::IMPORTED));
            self.earlier_transfer.get_or_insert(TransferId::IMPORTED);
            self.add_objection(
                index,
                "has the name of an imported file, and may be that file encrypted again: ask the sender",
            );
            return;
        }

        let doubt = state.parameters.effective(GUARDS_UNREAD_IMPORTS, None).filter(|_| check.compares_files());
        if doubt.is_some_and(|row| has_imports(state, event, since_ms.max(row.changed_ms.saturating_sub(1))))
            && has_step(state, event, opens_files)
        {
            self.add_objection(
                index,
                "may repeat an imported file, which cannot be compared because it was not decrypted or unpacked: \
                 ask the sender; `flotilla guard trust` lets later files pass",
            );
        }
    }

    /// Reads at most one row for each account.
    fn import_with(&self, index: usize, sha256: Sha256) -> Option<RememberedImport> {
        let state = self.state;
        let one = &self.files[index];
        let prefix: [u8; 8] = sha256.0.first_chunk().copied().unwrap_or_default();
        let since_ms = state.certain_clock_ms().saturating_sub(self.check.period_ms);
        let is_compared = |account: &AccountName| {
            *account == self.event.account
                || *account == state.owner_of(&one.account, one.file.path.as_str())
                || self.check.shared_memory.as_deref().is_some_and(|memory| uses_memory(state, account, memory))
        };
        let rows = state.guards.imported.range((prefix, None)..).take_while(|(key, _)| key.0 == prefix);
        rows.map(|(_, row)| row)
            .find(|row| row.at_ms > since_ms && is_compared(&row.account))
            .map(|row| row.shown(state))
    }
}
