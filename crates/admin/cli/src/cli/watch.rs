//! `--watch`

use clap::Args;

use super::units;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct WatchArguments {
    /// Refresh every 2 seconds, or at the given interval, until Ctrl-C. With --json, print one line per refresh.
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "2",
        value_parser = units::seconds::<1, 86_400>
    )]
    pub(crate) watch: Option<u64>,
}

impl WatchArguments {
    /// For a command without `--watch`.
    pub(crate) const ONCE: Self = Self { watch: None };
}
