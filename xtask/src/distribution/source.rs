//! Checks `cargo install` from a Git repository. The program is built from the committed files in Cargo's own folder, and run outside it.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::step::{cargo, run};

/// Builds the real program, as a user's command does. It reuses the libraries of an earlier release build.
pub(super) fn check() -> Result<()> {
    let repository = std::env::current_dir()?;
    let root = repository.join("target/installed");
    let url = format!("file://{}", repository.display());
    let mut install = cargo(&["install", "--locked", "--force", "--git", &url, "--root"]);
    install.arg(&root).arg("flotilla").env("CARGO_TARGET_DIR", repository.join("target"));
    run("cargo install", install)?;
    let mut demo = Command::new(root.join("bin/flotilla"));
    let folder = std::env::temp_dir().join(format!("flotilla-installed-{}", std::process::id()));
    demo.args(["demo", "--once", "--json", "--dir"]).arg(&folder).current_dir("/");
    run("demo of the installed program", demo)?;
    remove(&folder)?;
    remove(&root)
}

fn remove(folder: &Path) -> Result<()> {
    std::fs::remove_dir_all(folder).with_context(|| format!("cannot remove {}", folder.display()))
}
