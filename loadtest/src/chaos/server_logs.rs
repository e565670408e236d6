//! Finds errors in the nodes' logs. An administrator has to investigate each one, so logging an error unnecessarily is also a bug.

use std::collections::BTreeMap;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

const LEVEL: &str = " ERROR ";

/// Expected errors: a substring of the log line, and the reason why it is acceptable.
const EXPLAINED: &[(&str, &str)] = &[
    ("openraft::raft::raft_inner", "in release 0.1, openraft logs a graceful stop as an error"),
    (
        "the first step error",
        "openraft lost leadership before a change of voters began; the next primary makes the change",
    ),
    (
        "the second step error",
        "openraft lost leadership between the two steps of a change of voters; the next primary completes it",
    ),
    (
        "h1::dispatcher: Internal server error: unexpected",
        "actix has failed the body of a client that hung up, and then decodes the rest of its buffer",
    ),
    ("h1::dispatcher: stream error: Internal error", "actix repeats that error when it closes the connection"),
    ("this node's clock is wrong", "a fault shifted the clock"),
    ("failed actor=\"gmp-pool\"", "a removed node can no longer claim work"),
];

/// Additional expected errors after a node's log was damaged or restored from a copy.
const EXPLAINED_BY_DAMAGE: &[(&str, &str)] = &[
    ("the node cannot continue", "the node rejects the damaged log"),
    ("a copy on this node is damaged", "the node's contents are older than the cluster's state"),
    ("the disk has lost a stored blob", "the same"),
    (
        "log and snapshots are set aside",
        "the node's copy is newer than the primary's, so it adopts the primary's state",
    ),
    (
        "two nodes have different states",
        "expected until the node has adopted that state; the states are compared again at the end",
    ),
];

/// The read position in each log.
#[derive(Default)]
pub(super) struct ServerLogs {
    read: BTreeMap<PathBuf, u64>,
}

impl ServerLogs {
    /// Returns the unexpected errors logged since the last call.
    pub(super) fn errors(&mut self, files: &[PathBuf], is_damaged: bool) -> Result<Vec<String>> {
        let mut errors = Vec::new();
        for file in files {
            let from = self.read.entry(file.clone()).or_default();
            let text = tail(file, *from).with_context(|| format!("cannot read {}", file.display()))?;
            *from += text.len() as u64;
            let text = String::from_utf8_lossy(&text);
            let node = file.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
            let unexplained = text.lines().filter(|line| is_unexplained(line, is_damaged));
            errors.extend(unexplained.map(|line| format!("{node}: {line}")));
        }
        Ok(errors)
    }
}

fn tail(file: &Path, from: u64) -> Result<Vec<u8>> {
    let mut file = std::fs::File::open(file)?;
    file.seek(SeekFrom::Start(from))?;
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    Ok(text)
}

fn is_unexplained(line: &str, is_damaged: bool) -> bool {
    let by_damage = if is_damaged { EXPLAINED_BY_DAMAGE } else { &[] };
    let mut explained = EXPLAINED.iter().chain(by_damage);
    line.contains(LEVEL) && !explained.any(|(part, _)| line.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_error_is_reported_once_unless_it_is_expected() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("node.log");
        std::fs::write(&file, "t  INFO a: ERRORS none\nt ERROR openraft::raft::raft_inner: x\nt ERROR b: broken\n")
            .unwrap();
        let mut logs = ServerLogs::default();
        let errors = logs.errors(std::slice::from_ref(&file), false).unwrap();
        assert!(errors.len() == 1 && errors[0].ends_with("ERROR b: broken"), "{errors:?}");
        assert!(logs.errors(std::slice::from_ref(&file), false).unwrap().is_empty());
        let refused = "t ERROR flotilla_node::run: the node cannot continue";
        assert!(is_unexplained(refused, false) && !is_unexplained(refused, true));
    }
}
