//! Measurements with an optimised build: the load harness and the sizing model.

use std::process::Command;

use anyhow::Result;
use clap::Args;

use crate::build::{PROGRAM, built_with};
use crate::needs;
use crate::step::{cargo, run, run_last};

/// The clients of the rivals that Flotilla is compared with.
pub(crate) const PEERS: &str = "loadtest/peers/Cargo.toml";

/// The profile of measurements.
pub(crate) const MEASURING: &str = "measuring";
pub(crate) const LOAD_HARNESS: &str = "flotilla-loadtest";

#[derive(Args)]
pub(crate) struct Options {
    /// The build to measure; `release` adds link-time optimisation, and `profiling` line numbers
    #[arg(long, default_value = MEASURING, value_parser = [MEASURING, "release", "profiling"])]
    profile: String,
    /// The arguments of the harness
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn sizing() -> Result<()> {
    // Use an optimised build, because one process runs a hundred members.
    let mut command =
        cargo(&["test", "--locked", "--profile", MEASURING, "-p", PROGRAM, "-p", "flotilla-tests", "--test", "sizing"]);
    command.args(["--", "--nocapture"]).env("SIZING_MEMBERS", "5,7,20,100");
    run_last("sizing", command)
}

pub(crate) fn bench(Options { profile, arguments }: &Options) -> Result<()> {
    // One command gives the libraries the same features for both. The harness measures the program in its own folder.
    run("build", cargo(&["build", "--locked", "--profile", profile, "-p", PROGRAM, "-p", LOAD_HARNESS]))?;
    let compares = arguments.first().is_some_and(|command| command == "compare");
    if compares && !arguments.iter().any(|argument| argument == "--without-rivals") {
        needs::protoc()?;
        // Build the rivals' clients next to the harness, which looks for them there.
        let peers = ["build", "--locked", "--profile", profile, "--manifest-path", PEERS, "--target-dir", "target"];
        run("build the rivals' clients", cargo(&peers))?;
    }
    let mut command = Command::new(built_with(profile, LOAD_HARNESS)?);
    command.args(arguments);
    run_last("bench", command)
}
