//! The versions of the linters and type checkers. ShellCheck comes from Debian; the rest are pinned, so that a new release cannot fail an
//! old commit.

use std::process::Command;

use anyhow::Result;

use super::tools::Tool;
use crate::needs;
use crate::skipped::LeftOut;

pub(super) const PYTHON_FOLDER: &str = "target/tools/linters/python";
/// `xtask/linters/tsconfig.node.json` also names this folder.
pub(super) const NODE_FOLDER: &str = "target/tools/linters/node";

/// If a new source file imports a package, add that package or its type stubs to one of these lists.
const PYTHON_PACKAGES: &[&str] = &["ruff==0.17.8", "mypy==2.5.0"];
const NODE_PACKAGES: &[&str] =
    &["eslint@10.17.0", "@eslint/js@10.0.1", "globals@17.16.0", "typescript@7.1.2", "@types/node@26.6.13"];

/// The major version that the scripts are written for, and that `@types/node` describes. Debian has an older Node.js.
const NODE_VERSION_MIN: u32 = 26;

/// Installs what is missing. Returns the tools that can run, and the reasons why the rest cannot.
pub(super) fn provide() -> Result<(Vec<Tool>, Vec<LeftOut>)> {
    let attempts: [(&[Tool], _); 3] = [
        (&[Tool::Eslint, Tool::Tsc], needs::npm(NODE_FOLDER, NODE_PACKAGES).and_then(|()| require_recent_node())),
        (&[Tool::Ruff, Tool::Mypy], needs::pip(PYTHON_FOLDER, PYTHON_PACKAGES)),
        (&[Tool::ShellCheck], needs::debian("shellcheck", "shellcheck")),
    ];
    let mut available = Vec::new();
    let mut left_out = Vec::new();
    for (tools, attempt) in attempts {
        match attempt {
            Ok(()) => available.extend(tools),
            Err(error) => {
                let checks = tools.iter().map(Tool::to_string).collect::<Vec<_>>().join(", ");
                left_out.push(LeftOut { checks, ..error.downcast()? });
            }
        }
    }
    Ok((available, left_out))
}

fn require_recent_node() -> Result<()> {
    let output = Command::new("node").arg("--version").output();
    let version = output.ok().and_then(|output| major_version(&String::from_utf8_lossy(&output.stdout)));
    if version >= Some(NODE_VERSION_MIN) {
        return Ok(());
    }
    Err(LeftOut {
        checks: Tool::Eslint.to_string(),
        cause: format!("Node.js {NODE_VERSION_MIN} or newer is not installed"),
        remedy: format!("nvm install {NODE_VERSION_MIN}"),
    }
    .into())
}

fn major_version(text: &str) -> Option<u32> {
    let (major, _) = text.strip_prefix('v')?.split_once('.')?;
    major.parse().ok()
}
