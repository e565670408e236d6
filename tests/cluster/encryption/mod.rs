//! The encryption of stored contents and event data.
//!
//! | file | subject |
//! |---|---|
//! | `marker` | a text that arrives in every way is in no folder, archive or bucket |
//! | `keys` | switching on, and rotating and retiring keys, while nodes die and transfers run |
//! | `backups` | backups, restores and recoveries across conversions |

mod backups;
mod keys;
mod marker;

use std::path::PathBuf;

use anyhow::{Result, ensure};
use flotilla_api::EncryptionView;
use reqwest::StatusCode;
use serde_json::json;

use crate::common::{PASSWORD, Scene};
use crate::erasure::files_with;

const MARKER: &str = "CARD-4111";
/// Carried in the log, stored in a segment, and stored in a file of its own.
const LENGTHS: [usize; 3] = [200, 40_000, 400_000];

/// The size of contents on disk, as `docs/design/encryption-format.md` gives it.
pub(crate) fn stored_length(clear: usize) -> usize {
    61 + clear + 16 * (clear / 16_384 + 1)
}

/// Numbered lines with the marker and the name.
fn marked(name: &str, length: usize) -> Vec<u8> {
    let mut block = String::new();
    for line in 0..length.min(40_000) / MARKER.len() {
        block += &format!("{MARKER}:{name}:{line}\n");
    }
    let mut bytes = block.repeat(length / block.len() + 1).into_bytes();
    bytes.truncate(length);
    bytes
}

impl Scene {
    async fn encryption(&self, command: &str) -> Result<EncryptionView> {
        Ok(serde_json::from_value(self.run(&format!("encryption {command}")).await?)?)
    }

    /// The files of all nodes that contain the marker, including their server logs.
    fn files_with_marker(&self) -> Vec<PathBuf> {
        files_with(&self.cluster.dir, MARKER)
    }

    /// Uploads a marked file as alice, and returns its name.
    async fn upload_marked(&self, index: usize, way: &str, length: usize) -> Result<String> {
        let name = format!("{way}-{length}");
        self.upload(index, "alice", &name, marked(&name, length)).await?;
        Ok(name)
    }

    async fn expect_marked(&self, index: usize, way: &str, length: usize) -> Result<()> {
        let name = format!("{way}-{length}");
        let (status, bytes) = self.get(index, "alice", &name).await?;
        ensure!(status == StatusCode::OK && bytes == marked(&name, length), "{name} through node {index}: {status}");
        Ok(())
    }

    async fn publish_marked(&self) -> Result<()> {
        let request = self.cluster.client().post(format!("{}/events", self.cluster.nodes[0].transfer_url()));
        let event = json!({"kind": "order", "data": format!("{MARKER}:event:0")});
        request.basic_auth("alice", Some(PASSWORD)).json(&event).send().await?.error_for_status()?;
        Ok(())
    }
}
