//! Generates the OpenAPI document and the pages of REST problems and account settings from the server's own definitions.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::build::built;
use crate::step::describe;

pub(super) fn openapi() -> Result<String> {
    printed("openapi")
}

/// The page that lists the problems.
pub(super) fn problems() -> Result<String> {
    printed("problems")
}

/// The page that lists the settings of accounts and groups.
pub(super) fn account_settings() -> Result<String> {
    printed("account-settings")
}

fn printed(page: &str) -> Result<String> {
    let mut command = Command::new(built("examples/reference")?);
    command.arg(page);
    let line = describe(&command);
    let output = command.output().with_context(|| format!("cannot start {line}"))?;
    ensure!(
        output.status.success(),
        "{line} exited with {}:\n{}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
