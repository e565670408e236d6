//! Asks the members of the original cluster whether it still works, because a second cluster would deliver its files again.
//!
//! A restored node asks at its first start, so that a restore can be prepared or tested beside the original. This is no fence: a cluster
//! that is cut off from this host does not answer.

use std::path::PathBuf;
use std::time::Duration;

use flotilla_mesh::PlainAnswer;
use flotilla_model::{NodeId, State};
use flotilla_pki::{SecretSet, Store};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use crate::addresses;
use crate::data_dir::{DataDir, DataDirError};
use crate::succession::{Proofs, ask};

/// Generous, because a primary that is only slow must not count as lost.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const FORMAT_VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
pub(crate) struct OriginalCluster {
    cluster_id: String,
    members: Vec<(NodeId, String)>,
}

/// The service manager must not repeat this start, because one attempt would meet the original during an election or a restart.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WorkingOriginal {
    #[error(
        "the original cluster, or its promoted reserve, still works at {address}, and this restored node would deliver files twice: \
         stop all its nodes and start this one again, or restore into an empty folder with --stopped for an isolated copy"
    )]
    Recognised { address: String },
    #[error(
        "a node answers at {address}, where the original cluster ran, and may be the original with a new secret or an earlier restore: \
         stop its cluster and start this node again, or delete original.json in the data folder if that cluster is unrelated"
    )]
    Unrecognised { address: String },
}

fn note_file(dir: &DataDir) -> PathBuf {
    dir.root().join("original.json")
}

impl OriginalCluster {
    pub(in crate::setup) fn of(state: &State) -> Self {
        let members = state.members.values().map(|member| (member.id, member.mesh_address.clone())).collect();
        Self { cluster_id: format!("{:032x}", state.cluster().id), members }
    }

    /// Finds a member that has a primary or knows of a promoted reserve, or else an unknown node at a member's address. `dir` may have
    /// saved addresses.
    pub(in crate::setup) async fn find_working(&self, dir: &DataDir, secrets: &SecretSet) -> Option<WorkingOriginal> {
        let dialler = addresses::dialler(dir);
        let proofs = Proofs::new(secrets, &self.cluster_id);
        let inquiries: Vec<_> =
            self.members.iter().map(|(node, address)| (address.clone(), proofs.inquiry_for(*node))).collect();
        let asking: Vec<_> =
            inquiries.iter().map(|(address, inquiry)| ask(&dialler, address, inquiry, ANSWER_TIMEOUT)).collect();
        let answers = join_all(asking).await;
        let mut unrecognised = None;
        for ((address, _), answer) in inquiries.iter().zip(answers) {
            let is_working = match answer {
                Ok(PlainAnswer::Member { has_primary, .. }) => has_primary,
                Ok(PlainAnswer::Replaced { sealed }) => proofs.open_notice(&sealed).is_some(),
                Ok(PlainAnswer::Refused) => {
                    unrecognised = Some(WorkingOriginal::Unrecognised { address: address.clone() });
                    false
                }
                _ => false,
            };
            if is_working {
                return Some(WorkingOriginal::Recognised { address: address.clone() });
            }
        }
        unrecognised
    }

    pub(super) fn leave_note(&self, dir: &DataDir) -> Result<(), DataDirError> {
        dir.write_versioned(&note_file(dir), FORMAT_VERSION, self)
    }

    /// Refuses the first start of a restored node while the original works.
    pub(crate) async fn check_stopped(dir: &DataDir, pki: &Store) -> anyhow::Result<()> {
        let Some(original) = dir.read_versioned::<Self>(&note_file(dir), FORMAT_VERSION)? else { return Ok(()) };
        let secrets = pki.load_secrets()?;
        if let Some(working) = original.find_working(dir, &secrets).await {
            return Err(working.into());
        }
        Ok(dir.remove(&note_file(dir))?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    const GOLDEN_V1: &str =
        r#"{"format_version":1,"cluster_id":"0000000000000000000000000000002a","members":[[2,"two.example:7000"]]}"#;

    #[test]
    fn the_note_keeps_its_first_format() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        let path = folder.path().join("original.json");
        std::fs::write(&path, GOLDEN_V1).unwrap();

        let original: OriginalCluster = dir.read_versioned(&note_file(&dir), FORMAT_VERSION).unwrap().unwrap();
        assert_eq!(original.members, [(NodeId(2), "two.example:7000".to_owned())]);

        original.leave_note(&dir).unwrap();
        let written: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        assert_eq!(written, serde_json::from_str::<Value>(GOLDEN_V1).unwrap());
    }
}
