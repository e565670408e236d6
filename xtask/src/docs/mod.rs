//! The generated pages of the manual. `cargo xtask docs` writes them, and `cargo xtask test` checks that they are up to date.
//!
//! Handwritten pages are checked for the terms that they must mention, and all pages for broken links.
//!
//! | file | subject |
//! |---|---|
//! | `command_line`, `node_file`, `parameters`, `rest`, `settings` | generated pages |
//! | `links`, `commands`, `terms`, `observability` | checks of the other pages |

mod command_line;
mod commands;
mod links;
mod node_file;
mod observability;
mod parameters;
mod rest;
mod settings;
mod terms;

use anyhow::{Context, Result, bail, ensure};

use crate::build::build;
use crate::licences;

/// The first line of each generated page.
const MARK: &str = "<!-- Written by `cargo xtask docs`: change the program, not this page. -->\n\n";

/// Writes the pages. With `check`, only reports which ones are out of date.
pub(crate) fn docs(check: bool) -> Result<()> {
    build()?;
    let pages = [
        ("docs/reference/command-line.md", marked(&command_line::page()?)),
        ("docs/reference/parameters.md", marked(&parameters::page())),
        ("docs/reference/node-file.md", marked(&node_file::page())),
        ("docs/reference/problems.md", marked(&rest::problems()?)),
        ("docs/reference/account-settings.md", marked(&rest::account_settings()?)),
        ("docs/reference/steps.md", marked(&settings::steps()?)),
        ("docs/reference/services.md", marked(&settings::services()?)),
        (licences::PAGE, marked(&licences::page()?)),
        // JSON has no comments, so it cannot carry the mark.
        ("docs/reference/openapi.json", rest::openapi()?),
    ];
    for (path, text) in &pages {
        // A rewritten page would rebuild the program, which embeds the manual.
        if std::fs::read_to_string(path).is_ok_and(|found| found == *text) {
            continue;
        }
        ensure!(!check, "{path} is out of date\nregenerate it with: cargo xtask docs");
        std::fs::write(path, text).with_context(|| format!("cannot write {path}"))?;
    }
    let mut problems = links::broken()?;
    problems.extend(commands::problems()?);
    problems.extend(terms::missing()?);
    problems.extend(terms::retired()?);
    problems.extend(observability::problems()?);
    if !problems.is_empty() {
        bail!("the documentation has {} errors:\n{}", problems.len(), problems.join("\n"));
    }
    println!("==> documentation: passed");
    Ok(())
}

pub(crate) fn marked(page: &str) -> String {
    format!("{MARK}{page}")
}
