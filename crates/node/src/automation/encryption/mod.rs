//! Brings stored data under the current data key, and ends the retirement of keys.
//!
//! The state says what is left, so the work continues after any failure without a record of its own.

mod contents;
mod events;

use std::sync::Arc;

use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_model::{ChangeEncryption, Command, EncryptionChange, Member, State, encryption};
use parking_lot::Mutex;

use super::{Automation, LOOK_EVERY};

/// The causes of failing conversions, for the node's status. A pass without failures clears its cause.
#[derive(Clone, Default)]
pub(crate) struct ConversionFailure {
    contents: Arc<Mutex<Option<String>>>,
    events: Arc<Mutex<Option<String>>>,
}

impl ConversionFailure {
    pub(crate) fn get(&self) -> Option<String> {
        self.contents.lock().clone().or_else(|| self.events.lock().clone())
    }
}

impl Automation {
    /// Runs on every node, because each one must release a retiring key.
    pub(super) async fn retire_keys(self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            self.files.keyring().drop_forgotten();
            let state = self.log.view().state;
            for change in self.key_changes(&state) {
                if let Err(error) = self.change_encryption(change, now_ms()).await {
                    tracing::debug!(%error, "a step in the retirement of a data key will be retried");
                }
            }
        }
    }

    fn key_changes(&self, state: &State) -> Vec<EncryptionChange> {
        let node = self.node;
        let mut changes = Vec::new();
        let stores_data = state.members.get(&node).is_some_and(Member::is_full);
        for (&number, row) in state.encryption.data_keys().iter() {
            let Some(retirement) = &row.retirement else { continue };
            if stores_data && !retirement.released_by.contains(&node) && !self.files.keyring().is_in_use(number) {
                changes.push(EncryptionChange::ReleaseKey { number, node });
            }
            if self.is_primary() && encryption::is_key_unused(state, number) {
                changes.push(EncryptionChange::ForgetKey { number });
            }
        }
        if self.is_primary() && encryption::is_erasure_of_converted_due(state) {
            changes.push(EncryptionChange::RequestErasure);
        }
        changes
    }

    async fn change_encryption(&self, change: EncryptionChange, now_ms: u64) -> Result<(), ProposalError> {
        self.log.propose(Command::Encryption(ChangeEncryption { change, now_ms })).await.map(drop)
    }
}
