//! Logs written by earlier builds stay fully readable. Existing samples must never change.

use std::path::PathBuf;
use std::sync::Arc;

use openraft::RaftLogReader;
use openraft::storage::RaftLogStorage;

use super::damage::filled_over_used;
use super::{append_range, entries, entry, last, open, vote};
use crate::disk::{Disk, read_all};
use crate::sim::SimDisk;
use crate::types::log_id;

/// Written by the first build with segment version 2, whose segment headers do not record the file length.
fn samples() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden/log-v2")
}

async fn write_samples() {
    let disk = Arc::new(SimDisk::new());
    let mut log = open(&disk).unwrap();
    log.save_vote(&vote(1)).await.unwrap();
    log.close().await.unwrap();
    filled_over_used(&disk).await;
    std::fs::create_dir_all(samples()).unwrap();
    for name in disk.list().unwrap() {
        std::fs::write(samples().join(&name), read_all(disk.open(&name).unwrap().as_ref()).unwrap()).unwrap();
    }
}

#[tokio::test]
async fn a_version_2_log_is_fully_readable_and_accepts_appends() {
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !samples().exists() {
        write_samples().await;
    }
    let disk = Arc::new(SimDisk::new());
    for file in std::fs::read_dir(samples()).unwrap() {
        let file = file.unwrap();
        let target = disk.create(file.file_name().to_str().unwrap()).unwrap();
        target.write_at(0, &std::fs::read(file.path()).unwrap()).unwrap();
        target.sync().unwrap();
    }
    disk.sync_directory().unwrap();
    let mut log = open(&disk).unwrap();
    let kept = entries(&log).await;
    let end = last(&mut log).await.unwrap().index + 1;
    assert!(end > 310);
    assert_eq!(kept, (291..end).map(|index| entry(1, index)).collect::<Vec<_>>());
    assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, Some(log_id(1, 290)));
    assert_eq!(log.reader().read_vote().await.unwrap(), Some(vote(1)));
    append_range(&mut log, 2, end..end + 100).await;
    log.close().await.unwrap();
    assert_eq!(entries(&open(&disk).unwrap()).await.len() as u64, end + 100 - 291);
}
