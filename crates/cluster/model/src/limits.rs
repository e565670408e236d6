//! The limits that `apply` enforces, and how much work it does per command. `docs/reference/limits.md` lists them for operators.
//!
//! All nodes must use the same values, so a change needs a new [`crate::Feature`].

use crate::state::State;

/// Every node uses [`Limits::default`]. Tests use small values, so that short histories reach them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Components per path.
    pub path_names: u32,
    /// Folders per account.
    pub folders: u64,
    /// Size of the properties of one file or folder.
    pub entry_property_bytes: u64,
    /// Size of an account's properties, in addition to [`Limits::property_bytes_per_entry`].
    pub account_property_bytes: u64,
    /// An allowance per entry, because Windows sets four properties on every file that it writes.
    pub property_bytes_per_entry: u64,
    /// Locks per account.
    pub locks: usize,
    pub lock_owner_bytes: usize,
    /// The number of files per account that SFTP and FTPS clients may have started to replace.
    pub marks: usize,
    /// Routes and schedules per account, excluding its default file route. Every event searches them.
    pub routes: usize,
    /// Files per run.
    pub run_files: usize,
    /// Total path components per run. A step's work is proportional to this.
    pub run_path_names: usize,
    /// Total path bytes per run. The paths are stored in one row.
    pub run_path_bytes: usize,
    /// The total number of files in the runs that one operator command may end.
    pub ended_run_files: usize,
    /// The number of references that a command counts immediately. If there are more, they go to the backlog.
    pub counted_at_once: usize,
    /// Backlog items processed by each command.
    pub backlog_per_command: usize,
    /// Backlog items processed by each tick. There are four ticks a second while there is a backlog.
    pub backlog_per_tick: usize,
    /// If more references than this are uncounted, requests to copy large folders have to wait.
    pub uncounted_references: u64,
    /// The number of names that one command tries in sequence when it searches for a free number.
    pub name_probes: usize,
    /// Results of past deadlines, in the whole cluster.
    pub deadline_results: usize,
    /// Paths at sites whose latest version is remembered.
    pub replaced_paths: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            path_names: 500,
            folders: 200_000,
            entry_property_bytes: 16 << 10,
            account_property_bytes: 16 << 20,
            property_bytes_per_entry: 512,
            locks: 1000,
            lock_owner_bytes: 4096,
            marks: 1000,
            routes: 1000,
            run_files: crate::RUN_FILES_MAX,
            run_path_names: 200_000,
            run_path_bytes: 8 << 20,
            ended_run_files: 20_000,
            counted_at_once: 256,
            backlog_per_command: 64,
            backlog_per_tick: 8192,
            uncounted_references: 2_000_000,
            name_probes: 10_000,
            deadline_results: 1_000_000,
            replaced_paths: 200_000,
        }
    }
}

impl State {
    /// For tests: replaces the limits. Snapshots do not contain them.
    pub fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }
}

/// Node clocks may differ by this much.
pub const CLOCK_TOLERANCE_MS: u64 = 60_000;

/// The furthest that a command other than `Tick` can advance the log's time. Ticks arrive at least every ten seconds, so a longer gap only
/// occurs while no command can be applied.
pub const REST_MS: u64 = 15_000;
