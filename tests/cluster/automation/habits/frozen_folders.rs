//! Like `freezes`, for a folder on the nodes. A folder cannot hold a request, so the node is frozen when the kernel reports each of its
//! operations in turn. Each case needs a freeze of its own.

use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::freezes::{SLEEPER, wants_all};
use crate::automation::node_key;
use crate::common::{DEADLINE, Scene};

/// The operation of the sample. Both steps have this many, although the kernel merges equal reports that follow each other.
const SAMPLE_OPERATION: usize = 4;
/// The rate limit divides the file into four pieces, with a pause after each.
const CONTENTS: [u8; 4000] = [7; 4000];
const RATE: &str = "32kB";

/// Stops the process at the operation with this number. Returns false if the watch is removed before.
fn freeze_at(watch: &OwnedFd, operation: usize, process: Pid) -> Result<bool> {
    let mut buffer = [MaybeUninit::uninit(); 4096];
    let mut reader = inotify::Reader::new(watch, &mut buffer);
    for _ in 0..=operation {
        if reader.next()?.events().contains(ReadFlags::IGNORED) {
            return Ok(false);
        }
    }
    kill_process(process, Signal::STOP)?;
    Ok(true)
}

fn files_in(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let paths = std::fs::read_dir(folder)?.map(|entry| anyhow::Ok(entry?.path()));
    paths.map(|path| path.and_then(|path| Ok((path.clone(), std::fs::read(path)?)))).collect()
}

#[tokio::test]
async fn a_node_that_wakes_up_changes_nothing_in_a_folder() -> Result<()> {
    let root = tempfile::tempdir()?;
    let scene = Scene::for_freezes(&node_key("SITES_DIR", root.path())).await?;
    for step in ["send", "fetch"] {
        let mut freezes = 0;
        for operation in if wants_all() { 0..usize::MAX } else { SAMPLE_OPERATION..SAMPLE_OPERATION + 1 } {
            let name = format!("{step}{operation}");
            if !scene.freeze_in_folder(&root.path().join(&name), &name, operation).await.context(name)? {
                break;
            }
            freezes += 1;
        }
        println!("{step} was frozen at {freezes} operations");
        ensure!(freezes > 0, "{step} was never frozen");
    }
    Ok(())
}

impl Scene {
    /// Returns false if the step has fewer operations.
    async fn freeze_in_folder(&self, folder: &Path, name: &str, operation: usize) -> Result<bool> {
        let sends = name.starts_with("send");
        let file = folder.join("file");
        std::fs::create_dir(folder)?;
        let step = if sends {
            json!({ "type": "send", "site": name })
        } else {
            std::fs::write(&file, CONTENTS)?;
            json!({ "type": "fetch", "site": name, "stable_for": "0s", "deletes": true })
        };
        self.run(&format!("integration set site {name} --server file://{} max_rate={RATE}", folder.display())).await?;
        self.switch_other_nodes("stop").await?;

        let watch = Arc::new(inotify::init(CreateFlags::CLOEXEC)?);
        let number = inotify::add_watch(&*watch, folder, WatchFlags::ALL_EVENTS)?;
        let shared = Arc::clone(&watch);
        let process = self.cluster.nodes[SLEEPER].process_id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let process = process.context("the node has ended")?;
        let watcher = std::thread::spawn(move || freeze_at(&shared, operation, process));
        self.start_step(name, step, sends.then(|| CONTENTS.to_vec())).await?;
        let has_ended = async || Ok((watcher.is_finished() || self.open_events().await?.is_empty()).then_some(()));
        wait_until("the node is frozen, or the step has ended", DEADLINE, has_ended).await?;
        inotify::remove_watch(&*watch, number)?;
        let is_frozen = watcher.join().ok().context("the watcher has panicked")??;
        self.switch_other_nodes("start").await?;

        self.drained(0).await?;
        let events = self.open_events().await?;
        ensure!(events.is_empty(), "{:?}", events[0].reason);
        if sends {
            std::fs::rename(&file, folder.join("taken"))?;
        }
        let mut expected: BTreeMap<_, _> =
            sends.then(|| (folder.join("taken"), CONTENTS.to_vec())).into_iter().collect();
        ensure!(files_in(folder)? == expected, "the step has left {:?}", files_in(folder)?.keys());
        std::fs::write(&file, "next")?;
        expected.insert(file, b"next".to_vec());
        self.wake_sleeper().await?;
        ensure!(files_in(folder)? == expected, "the folder has changed: {:?}", files_in(folder)?.keys());
        ensure!(self.received(name).await? == [CONTENTS.len() as u64], "the account has not received one file");
        Ok(is_frozen)
    }
}
