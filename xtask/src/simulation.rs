//! The seeded simulation (`tests/sim`) with many seeds.

use std::process::Command;

use anyhow::Result;
use clap::Args;

use crate::step::{cargo, run_last};

/// With this setting a seed takes a tenth of the time, and assertions stay on. The artefacts of other builds are not affected.
const OPTIMISED: [&str; 2] = ["--config", "profile.dev.opt-level=2"];

/// The test that looks for deliberately inserted bugs.
const PLANTED: &str = "every_planted_bug_is_found";

#[derive(Args)]
pub(crate) struct Options {
    /// How many seeds to run
    #[arg(long, default_value_t = 50)]
    seeds: u32,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Insert known bugs one at a time, and fail if any is not found
    #[arg(long, conflicts_with_all = ["seeds", "first", "test"])]
    planted: bool,
    /// Run only the tests whose names contain this text
    test: Option<String>,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    if options.planted {
        let mut command = simulation();
        command.arg(PLANTED);
        return run_last("planted bugs", command);
    }
    let mut command = simulation();
    command.args(["--skip", PLANTED]).args(&options.test);
    command.env("SIM_SEEDS", options.seeds.to_string()).env("SIM_FIRST_SEED", options.first.to_string());
    run_last("simulation", command)
}

fn simulation() -> Command {
    let mut command = cargo(&["test", "--locked", "-p", "flotilla-tests", "--test", "sim"]);
    // One build serves both modes. Without `--planted`, no bug is activated.
    command.args(OPTIMISED).args(["--features", "planted-bugs", "--", "--nocapture"]);
    command
}
