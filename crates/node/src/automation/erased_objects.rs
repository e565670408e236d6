//! Reports when the object stores have lost the objects that a request for an erasure covers. `object_store` deletes them.

use std::collections::BTreeSet;

use flotilla_clock::now_ms;
use flotilla_model::{BlobId, ChangeErasure, Command, ErasureChange, State};

use super::Automation;

/// A request, and the objects of deleted contents that it is waiting for. Later deletions do not delay it.
pub(super) type AwaitedObjects = Option<(u64, BTreeSet<BlobId>)>;

/// Whether an operator is waiting for the objects of deleted contents to go.
pub(super) fn is_urgent(state: &State) -> bool {
    let erasure = state.encryption.erasure();
    erasure.objects < erasure.urgent
}

impl Automation {
    /// Call this between two rounds, when no object is being written.
    pub(super) async fn report_erased_objects(&self, awaited: &mut AwaitedObjects) {
        let state = self.log.view().state;
        let erasure = state.encryption.erasure();
        if !self.is_primary() || erasure.objects >= erasure.number {
            *awaited = None;
            return;
        }
        let is_orphan = |blob: &BlobId| state.contents.objects().contains(blob) && !state.contents.contains(blob);
        if awaited.as_ref().is_none_or(|(number, _)| *number <= erasure.objects) {
            // Until the backlog is done, deleted folders still hold their contents.
            if state.has_backlog() {
                return;
            }
            let mut orphans = BTreeSet::new();
            for (blob, _) in state.contents.objects().iter() {
                tokio::task::consume_budget().await;
                orphans.extend(Some(*blob).filter(is_orphan));
            }
            *awaited = Some((erasure.number, orphans));
        }
        let Some((number, orphans)) = awaited else { return };
        orphans.retain(is_orphan);
        if orphans.is_empty() {
            let change = ErasureChange::ObjectsDeleted { number: *number };
            if let Err(error) = self.log.propose(Command::Encryption(ChangeErasure { change, now_ms: now_ms() })).await
            {
                tracing::debug!(%error, "the erasure of objects is not recorded yet");
            }
        }
    }
}
