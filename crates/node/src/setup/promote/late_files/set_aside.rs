//! Finds the logs and contents that nodes have set aside, because their cluster had continued without their last entries.

use super::PromoteError;
use crate::data_dir::DataDir;
use crate::succession::Superseded;

/// The folders to read in place of those that the operator has named.
pub(super) struct LateSources {
    pub(super) logs: Vec<DataDir>,
    pub(super) stores: Vec<DataDir>,
    /// The named folders, if the logs were set aside in them. Their nodes may be running.
    pub(super) homes: Vec<DataDir>,
}

impl LateSources {
    pub(super) fn find(named: Vec<DataDir>) -> Result<Self, PromoteError> {
        let mut logs = Vec::new();
        let mut stores = Vec::new();
        let mut is_replaced = false;
        for dir in &named {
            is_replaced |= Superseded::read(dir)?.is_some();
            let diverged = dir.diverged_folders()?;
            if let [first, _, ..] = diverged.as_slice() {
                return Err(PromoteError::SeveralLogs { folder: first.root().to_owned() });
            }
            logs.extend(diverged);
            stores.extend(dir.set_aside_folders()?);
        }
        match logs.first() {
            Some(log) if is_replaced => Err(PromoteError::SeveralLogs { folder: log.root().to_owned() }),
            Some(_) => Ok(Self { logs, stores, homes: named }),
            None => {
                // A folder that was set aside without a log only supplies contents.
                let has_log = |dir: &&DataDir| dir.raft().is_dir() || !dir.blobs().is_dir();
                Ok(Self { logs: named.iter().filter(has_log).cloned().collect(), stores: named, homes: Vec::new() })
            }
        }
    }
}
