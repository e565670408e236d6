//! Keeps browsers and new networks of this machine apart in time. Chromium aborts its requests when an interface comes or goes.

use std::fs::File;

use anyhow::{Context, Result};

/// Many processes can have turns of one kind, while none has a turn of the other kind.
#[derive(Debug)]
pub struct NetworkTurn {
    _lock: File,
}

impl NetworkTurn {
    /// Waits until no network namespaces are in use. A process that uses some itself would wait forever.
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
    // Reading suffices for a lock, and the file may be another user's.
    let opened = File::open(&path).or_else(|_| File::options().create(true).append(true).open(&path));
    opened.with_context(|| format!("cannot open {}", path.display()))
}
