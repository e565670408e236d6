//! Small files carried in the log. Nodes write them to disks that survive the process, and report that they have stored them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::random_below;
use flotilla_model::{
    AccountName, BlobId, Command, ContentsWritten, EncodedCommand, FilePath, FileStored, NodeId, Payload, State,
    StoreFile,
};
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::oracles::ACCOUNT;
use crate::world::World;

/// The file contents on the nodes' disks.
#[derive(Default)]
pub(crate) struct BlobDisks {
    contents: Mutex<BTreeMap<(NodeId, BlobId), Vec<u8>>>,
    /// Nodes that were ever asked to leave. While all nodes but one are leaving, one copy is enough, and the simulation never adds a
    /// second one later.
    pub(crate) leavers: Mutex<BTreeSet<NodeId>>,
}

/// The file contains its own path.
pub(crate) fn with_contents(path: &str, mut file: Command) -> Command {
    if let Command::Files(StoreFile(StoreFile { file: FileStored { length, .. }, .. })) = &mut file {
        *length = path.len() as u64;
    }
    Command::WithContents {
        ciphertext: None,
        carried: Some(Payload::new(path.as_bytes())),
        command: EncodedCommand::new(&file),
    }
}

/// Runs until the simulation ends.
pub(crate) async fn write(world: Arc<World>) {
    loop {
        sleep(Duration::from_micros(random_below(400_000) + 1)).await;
        let Some((node, running)) = world.any_running() else { continue };
        let state = Arc::clone(&running.consensus.view().state);
        let mut contents = Vec::new();
        for (blob, content) in state.contents.carried().iter().filter(|(_, content)| content.awaited.contains(&node)) {
            match content.bytes.read() {
                Ok(bytes) => {
                    world.blob_disks.contents.lock().insert((node, *blob), bytes.to_vec());
                    contents.push(*blob);
                }
                Err(error) => {
                    // If the process was killed in the meantime, its disk is gone.
                    if world.running().get(&node).is_some_and(|now| now.session == running.session) {
                        world.check("carried contents", Err(format!("node {node} cannot read {blob}: {error}")));
                    }
                }
            }
        }
        if !contents.is_empty() {
            world.note(format!("node {node} has written {} small files", contents.len()));
            drop(running.consensus.propose(Command::Contents(ContentsWritten { node, contents })).await);
        }
    }
}

impl BlobDisks {
    /// Checks that every small file in the state can be read, either from the state or from each of its holders.
    pub(crate) fn check_end(&self, state: &State, paths: &[String]) -> Result<(), String> {
        let account = AccountName::parse(ACCOUNT).unwrap();
        let disks = self.contents.lock();
        let copies_min = if self.leavers.lock().len() < 2 { 2 } else { 1 };
        for path in paths {
            let Some(file) = state.file(&account, &FilePath::parse(path).unwrap()) else { continue };
            let is_carried = state.contents.carried().get(&file.blob).map(|content| content.bytes.read().unwrap());
            let holders = state.contents.get(&file.blob).map_or_else(Vec::new, |row| row.holders.clone());
            let is_written =
                |node: &NodeId| disks.get(&(*node, file.blob)).is_some_and(|bytes| bytes == path.as_bytes());
            let is_there = match is_carried {
                Some(bytes) => bytes == path.as_bytes(),
                None => holders.len() >= copies_min && holders.iter().all(is_written),
            };
            if !is_there {
                return Err(format!("the contents of {path} are lost: {holders:?} hold them"));
            }
        }
        Ok(())
    }
}
