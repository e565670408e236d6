//! Fuzz targets for the project's own parsers. `README.md` explains how to run them.
//!
//! | file | subject |
//! |---|---|
//! | `targets` | the seeds and checks of each parser |
//! | `mutator` | the repeatable mutations of the quick run |
//! | `stream` | in-memory connections |

mod mutator;
mod stream;
mod targets;

use std::path::{Path, PathBuf};

pub use mutator::Mutator;
pub use targets::TARGETS;

/// Inputs that once caused a failure, in one folder per target.
pub const REGRESSIONS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/regressions");

/// A parser, and the invariants that must hold for every input.
pub struct FuzzTarget {
    pub name: &'static str,
    /// Returns whether the parser accepted the input. Panics if a rule is broken.
    pub check: fn(&[u8]) -> bool,
    /// Inputs that the parser accepts.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// The number of mutations in the quick run.
    pub rounds: u32,
}

impl FuzzTarget {
    /// The inputs that once failed, with their files.
    pub fn regressions(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let folder = Path::new(REGRESSIONS).join(self.name);
        if folder.exists() { read_folder(&folder) } else { Vec::new() }
    }
}

/// The files in a folder, sorted by name.
fn read_folder(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let read = |entry: std::io::Result<std::fs::DirEntry>| {
        let path = entry?.path();
        std::fs::read(&path).map(|bytes| (path, bytes))
    };
    let files = std::fs::read_dir(folder).and_then(|entries| entries.map(read).collect::<Result<Vec<_>, _>>());
    let mut files = files.unwrap_or_else(|error| panic!("cannot read {}: {error}", folder.display()));
    files.sort();
    files
}
