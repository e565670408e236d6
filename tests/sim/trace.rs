//! The run as a list of timestamped events. Equal seeds give equal traces.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use tracing::subscriber::DefaultGuard;
use tracing_subscriber::EnvFilter;

use crate::world::World;

#[derive(Clone, Debug, Default)]
pub(crate) struct Trace {
    events: Vec<String>,
}

impl Trace {
    pub(crate) fn push(&mut self, time_us: u128, event: &str) {
        self.events.push(format!("{time_us:>10} {event}"));
    }

    /// `DefaultHasher::new()` has fixed keys.
    pub(crate) fn hash(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.events.hash(&mut hasher);
        hasher.finish()
    }

    /// The first event that differs: its position and both texts.
    pub(crate) fn difference(&self, other: &Self) -> Option<(usize, String, String)> {
        let length = self.events.len().max(other.events.len());
        let at = |trace: &Self, position: usize| trace.events.get(position).cloned().unwrap_or_default();
        (0..length)
            .find(|position| at(self, *position) != at(other, *position))
            .map(|position| (position, at(self, position), at(other, position)))
    }

    /// Writes all events to a file in the target folder.
    pub(crate) fn write(&self, name: &str) -> std::io::Result<PathBuf> {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("sim");
        std::fs::create_dir_all(&folder)?;
        let path = folder.join(name);
        std::fs::write(&path, self.events.join("\n"))?;
        Ok(path)
    }
}

/// Copies this thread's log lines into the trace until the guard is dropped. `SIM_LOG` selects the lines.
pub(crate) fn add_log(world: &Arc<World>) -> Option<DefaultGuard> {
    let filter = EnvFilter::new(std::env::var("SIM_LOG").ok()?);
    let world = Arc::downgrade(world);
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).without_time();
    Some(tracing::subscriber::set_default(log.with_writer(move || LogLines(Weak::clone(&world))).finish()))
}

struct LogLines(Weak<World>);

impl std::io::Write for LogLines {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        if let Some(world) = self.0.upgrade() {
            world.note(String::from_utf8_lossy(line).trim_end());
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
