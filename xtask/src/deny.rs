//! `cargo deny` with the rules of `deny.toml` that need no network: licences, sources, bans and duplicate versions.
//!
//! Advisories change without a commit, so `audit` checks them outside the build.

use std::process::Command;

use anyhow::Result;

use crate::cargo_tools::DENY;
use crate::step::run;

pub(crate) fn check() -> Result<()> {
    let mut command = Command::new(DENY.program()?);
    command.args(["--workspace", "--locked", "check", "--hide-inclusion-graph"]);
    // An accepted duplicate that no longer exists must be removed from the list, or it could come back unnoticed.
    command.args(["--deny", "unmatched-skip", "--deny", "unnecessary-skip"]);
    command.args(["bans", "licenses", "sources"]);
    run("dependencies", command)
}
