//! rustfmt and clippy as standalone commands.

use anyhow::Result;

use crate::bench::PEERS;
use crate::step::{add_component, cargo, run};

pub(crate) fn format(check: bool) -> Result<()> {
    add_component("rustfmt", "fmt")?;
    let arguments: &[&str] = if check { &["fmt", "--all", "--check"] } else { &["fmt", "--all"] };
    run("format", cargo(arguments))?;
    // The rivals' clients are a separate workspace.
    let peers = [&arguments[..1], &["--manifest-path", PEERS], &arguments[1..]].concat();
    run("format the rivals' clients", cargo(&peers))
}

pub(crate) fn lint() -> Result<()> {
    add_component("clippy", "clippy")?;
    run("lint", cargo(&["clippy", "--locked", "--workspace", "--all-targets", "--", "-D", "warnings"]))
}
