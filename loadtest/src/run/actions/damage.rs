//! Damages a node's log while the node is down. Running with a partial log could lose acknowledged files, so the node must refuse to start.
//! A new node replaces it.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use flotilla_local_cluster::{LocalNode, wait_until};

use super::ActionRunner;
use crate::driver::stays_ended;
use crate::scenario::{Damage, NodeSelector};

/// Time for a node to read its log and reject it.
const REFUSAL_DEADLINE: Duration = Duration::from_secs(30);
const SEGMENT: &str = "log-";
/// The number of hex digits in a segment's name. Spare and retired segments are named differently.
const DIGITS: usize = 16;

impl ActionRunner {
    pub(super) async fn damage_log(&self, which: NodeSelector, damage: Damage) -> Result<()> {
        let held = self.hold(which).await?;
        let what = match damage {
            Damage::Shorten => "is truncated",
            Damage::Flip => "has a flipped bit",
        };
        let mark = self.marks.note(format!("the log of {} {what}", held.name));
        let dir = self.own()?.node(held.number, |node| {
            node.kill()?;
            Ok(node.dir.clone())
        })?;
        damage_newest(&dir.join("raft"), damage)?;
        self.own()?.start(held.number, &[])?;
        let status = self.refused(held.number).await.with_context(|| format!("{}, with a damaged log", held.name))?;
        let log = self.own()?.node(held.number, |node: &mut LocalNode| Ok(node.log_tail(3)))?;
        // Otherwise the service manager would restart the node forever.
        ensure!(stays_ended(status), "{} exited with {status} and would be restarted: {log}", held.name);
        self.replace_dead(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    /// Waits until a node exits on its own. Fails as soon as it rejoins the cluster instead.
    async fn refused(&self, number: u16) -> Result<ExitStatus> {
        let node = self.target.entrance(number)?;
        wait_until("the node refuses to start", REFUSAL_DEADLINE, async || {
            if let Some(status) = self.own()?.node(number, LocalNode::has_ended)? {
                return Ok(Some(Ok(status)));
            }
            let is_ready = node.administrator.ready().await?.is_ready;
            Ok(is_ready.then(|| Err(anyhow!("it serves"))))
        })
        .await?
    }
}

fn newest_segment(folder: &Path) -> Result<PathBuf> {
    let entries = std::fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let names = names.collect::<Result<Vec<String>>>()?;
    let is_segment = |name: &&String| name.strip_prefix(SEGMENT).is_some_and(|number| number.len() == DIGITS);
    let newest = names.iter().filter(is_segment).max().context("the node has no log")?;
    Ok(folder.join(newest))
}

/// Damages data that was written and acknowledged, not the unused space after it.
fn damage_newest(folder: &Path, damage: Damage) -> Result<()> {
    let segment = newest_segment(folder)?;
    let bytes = std::fs::read(&segment)?;
    let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    ensure!(used > 0, "{} is empty", segment.display());
    let file = std::fs::File::options().write(true).open(&segment)?;
    match damage {
        Damage::Shorten => file.set_len(used as u64 * 2 / 3)?,
        Damage::Flip => file.write_all_at(&[bytes[used / 2] ^ 1], used as u64 / 2)?,
    }
    Ok(file.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_is_applied_to_the_written_part_of_the_newest_segment() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let written = [&[7_u8; 900][..], &[0; 100]].concat();
        for name in ["log-0000000000000001", "log-00000000000000ff", "log-spare", "log-used-0000000000000000"] {
            std::fs::write(path(name), &written).unwrap();
        }
        damage_newest(folder.path(), Damage::Flip).unwrap();
        let newest = std::fs::read(path("log-00000000000000ff")).unwrap();
        assert_eq!(newest.iter().zip(&written).filter(|(now, then)| now != then).count(), 1);
        damage_newest(folder.path(), Damage::Shorten).unwrap();
        assert_eq!(std::fs::read(path("log-00000000000000ff")).unwrap().len(), 600);
        assert_eq!(std::fs::read(path("log-spare")).unwrap(), written);
    }
}
