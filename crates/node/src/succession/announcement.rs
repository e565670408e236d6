//! A restored or recovered cluster announces itself at the addresses of its original, in case that returns.
//!
//! The first node seals the announcement into `announcement.json`, and adds it to the state once the cluster is not isolated. Every
//! node then sends it.

use std::sync::Arc;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_mesh::{PlainAnswer, PlainRequest};
use flotilla_model::recovery::{self, Announcement};
use futures::FutureExt;
use futures::future::join_all;
use tokio::time::sleep;

use super::{Continuation, Proofs, Succession, ask};
use crate::data_dir::{DataDir, DataDirError};
use crate::setup::restore::OriginalCluster;

/// Each start after an outage waits for a multiple of this.
pub(super) const ANNOUNCE_EVERY: Duration = Duration::from_millis(500);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const DURATION_MS: u64 = 35 * 86_400_000;
const FORMAT_VERSION: u32 = 1;

/// The announcement of the node at `address`. `proofs` and `addresses` are those of the original.
pub(crate) fn seal_announcement(
    proofs: &Proofs,
    address: &str,
    addresses: Vec<String>,
) -> anyhow::Result<Announcement> {
    let since_ms = now_ms();
    let sealed = proofs.announcement_of(&Continuation { address: address.to_owned(), since_ms })?;
    Ok(Announcement { sealed, addresses, until_ms: since_ms })
}

/// Leaves the announcement for the running node. Its time begins now.
pub(crate) fn prepare_announcement(dir: &DataDir, sealed: Announcement) -> Result<(), DataDirError> {
    let announcement = Announcement { until_ms: now_ms() + DURATION_MS, ..sealed };
    dir.write_versioned(&dir.announcement_file(), FORMAT_VERSION, &announcement)
}

fn prepared_in(dir: &DataDir) -> Result<Option<Announcement>, DataDirError> {
    dir.read_versioned(&dir.announcement_file(), FORMAT_VERSION)
}

impl Succession {
    /// Never returns.
    pub(crate) async fn announce(self: Arc<Self>) {
        while self.consensus.view().state.is_isolated() {
            sleep(ANNOUNCE_EVERY).await;
        }
        let prepared = self.prepared().unwrap_or_else(|error| {
            tracing::error!(%error, "the nodes of the original cluster cannot be told to stay stopped");
            None
        });
        let stored = recovery::announcements(&self.consensus.view().state, now_ms());
        let storing = async {
            if let Some(prepared) = &prepared {
                self.store(prepared).await;
            }
        };
        tokio::join!(storing, self.send_all(stored.into_iter().chain(prepared.clone()).collect()));
    }

    fn prepared(&self) -> Result<Option<Announcement>, DataDirError> {
        OriginalCluster::take_over_as_copy(&self.dir)?;
        prepared_in(&self.dir)
    }

    async fn store(&self, prepared: &Announcement) {
        while !self.try_to_store(prepared).await {
            sleep(ANNOUNCE_EVERY).await;
        }
        if let Err(error) = self.dir.remove(&self.dir.announcement_file()) {
            tracing::warn!(%error, "the stored announcement cannot be removed from the data folder");
        }
    }

    async fn try_to_store(&self, prepared: &Announcement) -> bool {
        if self.continuations.is_starting() {
            return false;
        }
        let Ok(view) = self.consensus.linearizable_view().await else { return false };
        let Some(command) = recovery::start_of_announcement(&view.state, prepared, now_ms()) else { return true };
        self.consensus.propose(command).await.is_ok_and(|applied| applied.outcome.is_ok())
    }

    /// Never returns. Each address has its own pace, so that a silent one delays no other.
    async fn send_all(&self, mut current: Vec<Announcement>) {
        loop {
            let mut sending = Vec::new();
            for one in &current {
                sending.extend(one.addresses.iter().map(|address| self.send(address, one)));
            }
            let changed = tokio::select! {
                changed = self.next_list(&current) => changed,
                changed = join_all(sending).then(|_| std::future::pending()) => changed,
            };
            current = changed;
        }
    }

    /// Waits until the state has other announcements. This node's own one may still be on its way there.
    async fn next_list(&self, current: &[Announcement]) -> Vec<Announcement> {
        loop {
            sleep(ANNOUNCE_EVERY).await;
            let stored = recovery::announcements(&self.consensus.view().state, now_ms());
            if stored != current && !self.dir.announcement_file().exists() {
                return stored;
            }
        }
    }

    async fn send(&self, address: &str, announcement: &Announcement) {
        let request = PlainRequest::Announcement { sealed: announcement.sealed.clone() };
        while now_ms() < announcement.until_ms {
            let is_reused = self.consensus.view().state.members.values().any(|member| member.mesh_address == address);
            if !is_reused
                && let Ok(PlainAnswer::Member { .. }) = ask(&self.dialler, address, &request, ANSWER_TIMEOUT).await
            {
                self.note_rival(address);
            }
            sleep(ANNOUNCE_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_format_version_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        let sample = r#"{"format_version": 1, "sealed": ["c0"], "addresses": ["n2:1"], "until_ms": 9}"#;
        std::fs::write(dir.announcement_file(), sample).unwrap();
        assert_eq!(prepared_in(&dir).unwrap().unwrap().addresses, ["n2:1"]);
    }
}
