//! Measurements with the release build: the load harness and the sizing model.

use anyhow::Result;

use crate::needs;
use crate::step::{cargo, run, run_last};

/// The clients of the rivals that Flotilla is compared with.
pub(crate) const PEERS: &str = "loadtest/peers/Cargo.toml";

pub(crate) fn sizing() -> Result<()> {
    // Use a release build, because one process runs a hundred members.
    let mut command = cargo(&["test", "--locked", "--release", "-p", "flotilla-tests", "--test", "sizing"]);
    command.args(["--", "--nocapture"]).env("SIZING_MEMBERS", "5,7,20,100");
    run_last("sizing", command)
}

pub(crate) fn bench(arguments: &[String]) -> Result<()> {
    // Build the daemon first. The harness measures the binary in its own profile's folder.
    run("build", cargo(&["build", "--locked", "--release", "--bin", "flotilla"]))?;
    if arguments.first().is_some_and(|command| command == "compare") {
        needs::protoc()?;
        // Build the rivals' clients next to the harness, which looks for them there.
        let peers = ["build", "--locked", "--release", "--manifest-path", PEERS, "--target-dir", "target"];
        run("build the rivals' clients", cargo(&peers))?;
    }
    let mut command = cargo(&["run", "--locked", "--release", "-p", "flotilla-loadtest", "--"]);
    command.args(arguments);
    run_last("bench", command)
}
