//! Compares a file with the other memories of its account and of its fellow senders, so that a change of `memory` forgets no duplicate.

use std::collections::BTreeSet;

use super::decision::Judgement;
use super::remembered::{Fingerprint, Likeness};
use super::{GuardMemory, named_memories};
use crate::State;
use crate::names::AccountName;
use crate::queue::FileSubject;
use crate::routes::{Step, all_routes_of};

/// Longer than any real chain of accounts.
const PUBLISHERS_MAX: usize = 16;

/// The `memory` of each guard among the steps. `None` is the account's own.
pub(super) fn memory_names(steps: &[Step]) -> impl Iterator<Item = Option<String>> {
    let guards = steps.iter().filter(|step| step.kind() == "guard");
    guards.map(|step| named_memories(std::slice::from_ref(step)).next())
}

impl State {
    /// Whether a guard has compared these very contents of the file, here or in an account that has published it.
    pub fn has_compared_contents(&self, file: &FileSubject) -> bool {
        let sources = std::iter::successors(Some(file.transfer), |id| self.transfer(*id)?.published_from());
        sources.take(PUBLISHERS_MAX).any(|transfer| {
            let senders = self.gate.sender_of(transfer).into_iter();
            senders.flat_map(|sender| self.guards.memories_with_files_of(sender)).any(|memory| {
                let rows = self.guards.files_with(memory, Fingerprint::of(memory, Likeness::Contents, &file.sha256.0));
                rows.iter().any(|row| row.transfer == transfer)
            })
        })
    }

    /// A warning if the account still has routes, but has left a shared memory with files since `before`.
    pub fn left_memory_warning(&self, before: &Self, account: &AccountName) -> Option<String> {
        self.guards.shared_memories().next()?;
        all_routes_of(self, account).next()?;
        let used_in = |state: &Self| -> BTreeSet<GuardMemory> {
            let names = all_routes_of(state, account).flat_map(|route| named_memories(&route.steps));
            names.map(GuardMemory::Shared).collect()
        };
        let left = &used_in(before) - &used_in(self);
        self.guards.shared_memories().any(|memory| left.contains(memory)).then(|| {
            format!(
                "{account} leaves a shared guard memory, so copies of other senders' files may pass: \
                 keep a guard with that memory for the period within"
            )
        })
    }
}

impl Judgement<'_> {
    pub(super) fn find_in_other_memories(&mut self, index: usize, likeness: Likeness, value: &[u8], since_ms: u64) {
        let Self { state, event, .. } = *self;
        let own = self.files[index].file.transfer;
        let with_own_files: Vec<_> = state.guards.memories_with_files_of(&event.account).collect();
        let mut memories = with_own_files.clone();
        if self.check.shared_memory.is_some() {
            memories.extend(state.guards.shared_memories().filter(|memory| !with_own_files.contains(memory)));
        }
        for memory in memories {
            if *memory == self.memory || !state.formats().has(crate::Feature::BalancedDays) {
                continue;
            }
            let mut rows = state.guards.files_with(memory, Fingerprint::of(memory, likeness, value));
            rows.retain(|row| {
                row.transfer != own && row.judged_ms > since_ms && !state.gate.is_continued(row.transfer)
            });
            if !with_own_files.contains(&memory) {
                // The earlier file counts if its sender has moved from that memory to this one.
                rows.retain(|row| {
                    self.is_used_by(&row.account, &self.memory) && !self.is_used_by(&row.account, memory)
                });
            }
            let Some(first) = rows.first() else { continue };

            if self.is_used_by(&event.account, memory) {
                // Two memories may divide the files on purpose. The gate objects only if one destination would get both copies.
                rows.retain(|row| likeness == Likeness::Contents && row.account == event.account);
            } else if first.account == event.account && !first.is_of_predecessor(state) {
                self.earlier_transfer.get_or_insert(first.transfer);
                self.object_once(
                    index,
                    &format!("repeats {} of a former memory", first.in_words(state, &event.account)),
                );
            } else {
                self.object_once(index, "repeats another account's file of a former memory");
            }
            self.twins.extend(rows.iter().map(|row| (own, row.transfer)));
        }
    }

    fn is_used_by(&self, account: &AccountName, memory: &GuardMemory) -> bool {
        let wanted = match memory {
            GuardMemory::Account(_) => None,
            GuardMemory::Shared(name) => Some(name),
        };
        let routes = all_routes_of(self.state, account);
        routes.flat_map(|route| memory_names(&route.steps)).any(|name| name.as_ref() == wanted)
    }
}
