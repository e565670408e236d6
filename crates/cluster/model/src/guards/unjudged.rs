//! Remembers an upload that a person has released to a failure step before its guard. No step may have read it, so only its bytes and its
//! name are known.

use super::GuardMemory;
use super::decision::Judgement;
use super::duplicates::comparable;
use super::other_memories::memory_names;
use super::remembered::{Fingerprint, Likeness, RememberedFile};
use crate::ids::TransferId;
use crate::queue::{EventRecord, FileSubject};
use crate::state::State;

/// Only a worker can read `within`, so the row stays for the longest period in the memory, and at least for the default one.
const KEPT_MS_MIN: u64 = 30 * 86_400_000;

/// The fingerprints of the contents and of the name.
fn fingerprints_of(memory: &GuardMemory, file: &FileSubject) -> [Fingerprint; 2] {
    let name = comparable(file.path.file_name());
    [file.sha256.0.as_slice(), name.as_bytes()].map(|value| Fingerprint::of(memory, Likeness::Unjudged, value))
}

pub(crate) fn remember_unjudged(state: &mut State, event: &EventRecord, released: &[TransferId]) {
    if released.is_empty() || !state.formats().has(crate::Feature::BalancedDays) {
        return;
    }
    let mut files: Vec<FileSubject> = event.file().cloned().into_iter().collect();
    files.extend(state.runs.work_files(event).into_iter().map(|one| one.file));
    files.dedup_by_key(|file| file.blob);
    files.retain(|file| file.length > 0 && released.contains(&file.transfer));

    let now_ms = state.clock_ms();
    let until_ms = now_ms.saturating_add(state.guards.longest_period_ms().unwrap_or(0).max(KEPT_MS_MIN));
    let shared_memory = memory_names(&event.route.steps).last().flatten();
    for file in files {
        let mut row = RememberedFile {
            account: event.account.clone(),
            shared_memory: shared_memory.clone(),
            name: file.path.file_name().to_owned(),
            judged_ms: now_ms,
            transfer: file.transfer,
            event: event.id,
            was_held: true,
            fingerprints: Vec::new(),
        };
        row.fingerprints = fingerprints_of(&row.memory(), &file).to_vec();
        state.guards.remember(&row, until_ms);
    }
}

impl Judgement<'_> {
    pub(super) fn find_unjudged(&mut self, index: usize) {
        let Self { state, event, check, files, .. } = *self;
        let own = &files[index].file;
        let upload = event.file().filter(|upload| index == 0 && upload.blob != own.blob);
        let mut rows: Vec<RememberedFile> = Vec::new();
        for file in upload.into_iter().chain([own]).filter(|_| check.compares_files()) {
            let [contents, name] = fingerprints_of(&self.memory, file);
            rows.extend(state.guards.files_with(&self.memory, contents));
            let namesakes = state.guards.files_with(&self.memory, name).into_iter();
            rows.extend(
                namesakes.filter(|row| row.account == event.account && self.is_name_suspect(index, row.transfer)),
            );
        }

        let since_ms = state.certain_clock_ms().saturating_sub(check.period_ms);
        rows.retain(|row| {
            row.judged_ms > since_ms && row.transfer != own.transfer && !state.gate.is_guarded(row.transfer)
        });
        for row in rows {
            let earlier = if row.is_of_predecessor(state) {
                super::privacy::OF_REMOVED_ACCOUNT.to_owned()
            } else {
                self.earlier_transfer.get_or_insert(row.transfer);
                row.in_words(state, &event.account)
            };
            self.twins.insert((own.transfer, row.transfer));
            self.object_once(index, &format!("may repeat {earlier}, which has failed before its guard"));
        }
    }
}
