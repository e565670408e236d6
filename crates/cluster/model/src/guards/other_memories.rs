//! Compares a file with the other memories that have files of its account, so that a change of `memory` forgets no duplicate.

use super::decision::Judgement;
use super::remembered::{Fingerprint, Likeness};
use super::{GuardMemory, named_memories};
use crate::routes::{Step, all_routes_of};

/// The `memory` of each guard among the steps. `None` is the account's own.
pub(super) fn memory_names(steps: &[Step]) -> impl Iterator<Item = Option<String>> {
    let guards = steps.iter().filter(|step| step.kind() == "guard");
    guards.map(|step| named_memories(std::slice::from_ref(step)).next())
}

impl Judgement<'_> {
    pub(super) fn find_in_other_memories(&mut self, index: usize, likeness: Likeness, value: &[u8], since_ms: u64) {
        let Self { state, event, .. } = *self;
        let own = self.files[index].file.transfer;
        for memory in state.guards.memories_with_files_of(&event.account) {
            if *memory == self.memory || !state.formats().has(crate::Feature::BalancedDays) {
                continue;
            }
            let mut rows = state.guards.files_with(memory, Fingerprint::of(memory, likeness, value));
            rows.retain(|row| {
                row.transfer != own && row.judged_ms > since_ms && !state.gate.is_continued(row.transfer)
            });
            let Some(first) = rows.first() else { continue };

            if self.is_in_use(memory) {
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

    fn is_in_use(&self, memory: &GuardMemory) -> bool {
        let wanted = match memory {
            GuardMemory::Account(_) => None,
            GuardMemory::Shared(name) => Some(name),
        };
        let routes = all_routes_of(self.state, &self.event.account);
        routes.flat_map(|route| memory_names(&route.steps)).any(|name| name.as_ref() == wanted)
    }
}
