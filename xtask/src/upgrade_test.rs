//! Runs the scenario `upgrade-and-back`: an upgrade from an earlier release and a downgrade, with real processes under load.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::build::{build, built};
use crate::step::{cargo, run, run_last};

const FOLDER: &str = "target/upgrade-test";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The commit of the earlier release, which is built once; by default the previous release
    #[arg(long, default_value = "3bb7983f", value_name = "COMMIT")]
    from: String,
    /// Use this binary of the earlier release instead of building one
    #[arg(long, value_name = "BINARY", conflicts_with = "from")]
    previous: Option<PathBuf>,
}

pub(crate) fn check(arguments: &Arguments) -> Result<()> {
    let previous = match &arguments.previous {
        Some(previous) => previous.canonicalize().with_context(|| format!("{} does not exist", previous.display()))?,
        None => release(&arguments.from)?,
    };
    build()?;
    let mut command = Command::new(built("flotilla-loadtest")?);
    command.args(["run", "upgrade-and-back", "--overwrite", "--report", &format!("{FOLDER}/report")]);
    command.arg("--binary").arg(built("flotilla")?).arg("--previous").arg(previous);
    run_last("upgrade and downgrade", command)
}

/// Builds the program at a commit, in a separate source tree and target folder.
fn release(commit: &str) -> Result<PathBuf> {
    let folder = std::env::current_dir()?.join(FOLDER);
    let program = folder.join(format!("flotilla-{commit}"));
    if program.exists() {
        return Ok(program);
    }
    std::fs::create_dir_all(&folder)?;
    let source = folder.join(format!("source-{commit}"));
    if !source.exists() {
        run("check out the earlier release", git(&["worktree", "add", "--detach"], &source, Some(commit)))
            .context("a shallow clone lacks this commit: run 'git fetch --unshallow'")?;
    }
    let mut compile = cargo(&["build", "--locked", "-p", "flotilla", "--bin", "flotilla", "--target-dir"]);
    compile.arg(folder.join("build")).current_dir(&source);
    run("build the earlier release", compile)?;
    // Put the binary in place atomically, because an existing file is never rebuilt.
    let unfinished = folder.join("flotilla-unfinished");
    std::fs::copy(folder.join("build/debug/flotilla"), &unfinished)?;
    std::fs::rename(&unfinished, &program)?;
    run("remove the earlier release's source", git(&["worktree", "remove", "--force"], &source, None))?;
    Ok(program)
}

fn git(arguments: &[&str], folder: &Path, commit: Option<&str>) -> Command {
    let mut command = Command::new("git");
    command.args(arguments).arg(folder).args(commit);
    command
}
