//! The state and the memory of a process, from `/proc`.

use anyhow::{Context, Result};

/// One reading of `/proc/PID/status`. Fields are named as in proc(5), with their colon.
pub(crate) struct StatusFile(String);

impl StatusFile {
    pub(crate) fn read(process: u32) -> Result<Self> {
        Ok(Self(std::fs::read_to_string(format!("/proc/{process}/status"))?))
    }

    fn word(&self, field: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next())
    }

    pub(crate) fn number(&self, field: &str) -> Result<f64> {
        Ok(self.word(field).with_context(|| format!("no {field}"))?.parse::<f64>()?)
    }

    pub(crate) fn mib(&self, field: &str) -> Result<f64> {
        Ok(self.number(field)? / 1024.0)
    }
}

/// The process state (`T` for stopped) and its resident memory in MiB.
pub(crate) fn state_and_memory(process: u32) -> Result<(char, f64)> {
    let status = StatusFile::read(process)?;
    let state = status.word("State:").and_then(|text| text.chars().next()).context("no state")?;
    // A process that has exited has no such field.
    Ok((state, status.mib("VmRSS:").unwrap_or(0.0)))
}

/// Sets the peak of a process's memory to its resident memory.
pub(crate) fn reset_peak_memory(process: u32) -> Result<()> {
    std::fs::write(format!("/proc/{process}/clear_refs"), "5").context("cannot reset the peak of a process's memory")
}
