//! Keeps browsers and network namespaces from being used at the same time on this machine. Chromium aborts its requests when a network
//! interface is added or removed.

use std::fs::File;

use anyhow::{Context, Result};

/// A machine-wide lock with two modes, for browsers and for namespaces. Any number of processes can hold it in the same mode.
#[derive(Debug)]
pub struct NetworkTurn {
    _lock: File,
}

impl NetworkTurn {
    /// Waits until no network namespaces are in use. A process that uses namespaces itself would wait forever.
    pub fn for_browser() -> Result<Self> {
        Self::wait("browsers", "interfaces")
    }

    pub(crate) fn for_interfaces() -> Result<Self> {
        Self::wait("interfaces", "browsers")
    }

    fn wait(own: &str, other: &str) -> Result<Self> {
        loop {
            let lock = open(own)?;
            lock.lock_shared()?;
            if open(other)?.try_lock().is_ok() {
                return Ok(Self { _lock: lock });
            }
            drop(lock);
            open(other)?.lock()?;
        }
    }
}

fn open(kind: &str) -> Result<File> {
    let path = std::env::temp_dir().join(format!("flotilla-{kind}.lock"));
    // Read access is enough for a lock, and the file may belong to another user.
    let opened = File::open(&path).or_else(|_| File::options().create(true).append(true).open(&path));
    opened.with_context(|| format!("cannot open {}", path.display()))
}
