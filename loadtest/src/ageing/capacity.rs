//! Refuses a size that the machine cannot hold, before hours of work end in a full disk or a killed node.

use std::path::Path;

use anyhow::{Context, Result, bail};
use flotilla_bank::Bank;

const GB: f64 = 1e9;
/// Three nodes and the harness, or the restore with its copy of the state.
const MEMORY: Cost = Cost { base: 0.5 * GB, file: 2400.0, upload: 2000.0 };
/// Contents, two snapshots, segments and an index on each of three nodes. An upload has larger contents, which also pass through the logs.
const DISK: Cost = Cost { base: 1.0 * GB, file: 5000.0, upload: 20_000.0 };

/// Bytes for the whole cluster: at any size, for each generated file, and for each upload of the load.
struct Cost {
    base: f64,
    file: f64,
    upload: f64,
}

impl Cost {
    fn check(&self, what: &str, available: u64, files: u64, uploads: u64) -> Result<()> {
        let fixed = self.base + self.upload * uploads as f64;
        let available = available as f64;
        let needed = fixed + self.file * files as f64;
        if needed <= available {
            return Ok(());
        }
        let scale = ((available - fixed) / self.file / Bank::FILES as f64 * 100.0).floor() / 100.0;
        let remedy =
            if scale > 0.0 { format!("--scale {scale} would fit") } else { "lower --seconds or --rate".to_owned() };
        bail!(
            "this run needs about {:.1} GB of {what}, and {:.1} GB are available: {remedy}",
            needed / GB,
            available / GB
        )
    }
}

/// The files of a kept cluster are already on the disk.
pub(super) fn check(dir: &Path, files: u64, is_kept: bool, uploads: u64) -> Result<()> {
    MEMORY.check("memory", available_memory()?, files, uploads)?;
    let dir = std::path::absolute(dir)?;
    let existing = dir.ancestors().find(|folder| folder.exists()).context("the folder has no parent")?;
    let disk = rustix::fs::statvfs(existing).with_context(|| format!("cannot read {}", existing.display()))?;
    let what = format!("disk space in {}", existing.display());
    DISK.check(&what, disk.f_bavail.saturating_mul(disk.f_frsize), if is_kept { 0 } else { files }, uploads)
}

/// In a container, the limit of its control group may be lower than the machine's free memory.
fn available_memory() -> Result<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").context("cannot read /proc/meminfo")?;
    let kib = text.lines().find_map(|line| line.strip_prefix("MemAvailable:")?.split_whitespace().next()?.parse().ok());
    let kib: u64 = kib.context("/proc/meminfo does not state the available memory")?;
    let limit = std::fs::read_to_string("/sys/fs/cgroup/memory.max").ok().and_then(|text| text.trim().parse().ok());
    Ok((kib << 10).min(limit.unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_a_scale_that_fits() {
        let cost = Cost { base: GB, file: 1000.0, upload: 1000.0 };
        let refusal =
            |available, files, uploads| cost.check("memory", available, files, uploads).unwrap_err().to_string();
        assert_eq!(
            refusal(4_550_000_000, Bank::FILES, 1_000_000),
            "this run needs about 12.0 GB of memory, and 4.5 GB are available: --scale 0.25 would fit"
        );
        cost.check("memory", 4_550_000_000, Bank::FILES / 4, 1_000_000).unwrap();
        assert!(refusal(4_550_000_000, 0, 4_000_000).ends_with("lower --seconds or --rate"));
    }
}
