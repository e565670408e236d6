//! The first node of a restored or recovered cluster announces itself at the addresses of its original, in case that returns.

use std::sync::Arc;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_mesh::{PlainAnswer, PlainRequest};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{Continuation, Proofs, Succession, ask};
use crate::data_dir::{DataDir, DataDirError};
use crate::setup::restore::OriginalCluster;

/// Each start after an outage waits for a multiple of this.
pub(super) const ANNOUNCE_EVERY: Duration = Duration::from_millis(500);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const DURATION_MS: u64 = 35 * 86_400_000;

/// Contents of `announcement.json`. It is sealed in advance, so that the new cluster may rotate its secret.
#[derive(Serialize, Deserialize)]
pub(crate) struct Announcement {
    sealed: Vec<String>,
    addresses: Vec<String>,
    until_ms: u64,
}

impl Announcement {
    const FORMAT_VERSION: u32 = 1;

    /// Prepares the announcement of the node at `address`. `proofs` and `addresses` are those of the original.
    pub(crate) fn prepare(dir: &DataDir, proofs: &Proofs, address: &str, addresses: Vec<String>) -> anyhow::Result<()> {
        let since_ms = now_ms();
        let sealed = proofs.announcement_of(&Continuation { address: address.to_owned(), since_ms })?;
        let announcement = Self { sealed, addresses, until_ms: since_ms + DURATION_MS };
        Ok(dir.write_versioned(&dir.announcement_file(), Self::FORMAT_VERSION, &announcement)?)
    }

    fn read(dir: &DataDir) -> Result<Option<Self>, DataDirError> {
        dir.read_versioned(&dir.announcement_file(), Self::FORMAT_VERSION)
    }
}

impl Succession {
    /// Never returns.
    pub(crate) async fn announce(self: Arc<Self>) {
        while self.consensus.view().state.is_isolated() {
            sleep(ANNOUNCE_EVERY).await;
        }
        match self.announcement() {
            Ok(Some(announcement)) => {
                join_all(announcement.addresses.iter().map(|address| self.announce_at(address, &announcement))).await;
            }
            Ok(None) => {}
            Err(error) => tracing::error!(%error, "the nodes of the original cluster cannot be told to stay stopped"),
        }
        std::future::pending().await
    }

    fn announcement(&self) -> anyhow::Result<Option<Announcement>> {
        if let Some(own) = self.consensus.view().state.members.get(&self.node) {
            OriginalCluster::take_over_as_copy(&self.dir, &self.secrets.current(), &own.mesh_address)?;
        }
        Ok(Announcement::read(&self.dir)?)
    }

    async fn announce_at(&self, address: &str, announcement: &Announcement) {
        let request = PlainRequest::Announcement { sealed: announcement.sealed.clone() };
        while now_ms() < announcement.until_ms && self.dir.announcement_file().exists() {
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
        assert_eq!(Announcement::read(&dir).unwrap().unwrap().addresses, ["n2:1"]);
    }
}
