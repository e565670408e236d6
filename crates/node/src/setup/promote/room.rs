//! The disk space that a promotion needs. It may use the margin that the store keeps free, because a lost cluster cannot wait for a larger disk.

use std::io::{self, Write};
use std::path::Path;

use flotilla_api::FilesStatus;

use super::PromoteError;
use super::reserve_data::ReserveData;

/// For the report, the indexes of segments, and the first entries of the new log.
const SLACK_BYTES: u64 = 32 << 20;

struct ByteCounter(u64);

impl Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Fails if the promotion does not fit. Returns a warning if the new cluster would refuse uploads.
pub(super) fn check(data: &ReserveData) -> Result<Option<String>, PromoteError> {
    let state = &data.replayed.state;
    let dir = &data.folder.dir;
    let mut snapshot = ByteCounter(0);
    state.encode_snapshot(&mut snapshot).map_err(PromoteError::failed)?;
    let contents = data.inventory.bytes_from_log(state).map_err(PromoteError::Log)?;
    let needed_bytes = SLACK_BYTES + snapshot.0 + contents.iter().map(|(_, digest, _)| digest.length).sum::<u64>();
    // The two folders may be on one disk, so each must have room for everything.
    let free = [dir.raft(), dir.blobs()].into_iter().filter_map(|folder| {
        let disk = rustix::fs::statvfs(folder.as_path()).ok()?;
        Some((disk.f_bavail * disk.f_frsize, folder))
    });
    free.min().map_or(Ok(None), |(free_bytes, folder)| judge(&folder, free_bytes, needed_bytes))
}

fn judge(folder: &Path, free_bytes: u64, needed_bytes: u64) -> Result<Option<String>, PromoteError> {
    let lacking_mib = |wanted_bytes: u64| wanted_bytes.saturating_sub(free_bytes).div_ceil(1 << 20);
    if free_bytes < needed_bytes {
        return Err(PromoteError::NoSpace { folder: folder.to_owned(), lacking_mib: lacking_mib(needed_bytes) });
    }
    let for_uploads = lacking_mib(needed_bytes + FilesStatus::KEPT_FREE_BYTES);
    Ok((for_uploads > 0).then(|| {
        format!(
            "the disk of {folder:?} is nearly full: free at least {for_uploads} MiB, or the new cluster may refuse uploads"
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nearly_full_disk_is_a_warning_and_a_full_one_names_the_bytes_to_free() {
        let judged = |free_bytes: u64| judge(Path::new("raft"), free_bytes, 40 << 20);
        assert_eq!(judged((40 << 20) + FilesStatus::KEPT_FREE_BYTES).unwrap(), None);
        let warning = judged((35 << 20) + FilesStatus::KEPT_FREE_BYTES).unwrap().unwrap();
        assert!(warning.contains("free at least 5 MiB"), "{warning}");
        assert!(judged(40 << 20).unwrap().is_some());
        let refusal = judged((40 << 20) - 1).unwrap_err().to_string();
        assert!(refusal.contains("free at least 1 MiB"), "{refusal}");
    }
}
