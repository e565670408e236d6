//! `cargo xtask audit`: checks the dependencies against RustSec's advisories.
//!
//! The audit is not part of `cargo xtask test`: it needs the network, and its result changes without a commit.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::cargo_tools::DENY;
use crate::step::{output_of, run};

/// The value of `db-urls` in `deny.toml`.
const DATABASE_URL: &str = "https://github.com/rustsec/advisory-db";
/// The value of `db-path` in `deny.toml`. `cargo deny` clones the database into a folder below it.
const CLONES: &str = "target/advisories";

#[derive(Args)]
pub(crate) struct Options {
    /// A local Git clone of RustSec's advisory-db to use instead of GitHub's; a relative path is resolved from the repository's root
    #[arg(long, value_name = "DIR")]
    database: Option<PathBuf>,
}

pub(crate) fn check(options: &Options) -> Result<()> {
    let deny = DENY.program()?;
    let local = options.database.as_ref().map(std::path::absolute).transpose()?;
    if let Some(local) = &local {
        ensure!(local.is_dir(), "nothing was checked: {} is not a folder", local.display());
    }
    let clone = fetch(&deny, local.as_deref())?;
    let date =
        output_of(Command::new("git").arg("-C").arg(clone).args(["log", "-1", "--format=%cs (%cr, commit %h)"]))?;
    let database = format!("the advisory database dated {}", String::from_utf8(date)?.trim());

    let mut command = Command::new(deny);
    command.args(["--workspace", "--locked", "check", "--disable-fetch"]);
    // An accepted advisory that no longer applies must be removed from `deny.toml` and `SECURITY.md`.
    command.args(["--deny", "advisory-not-detected", "advisories"]);
    run("audit", command).with_context(|| format!("checked against {database}"))?;
    println!("==> audit: only the advisories accepted in SECURITY.md apply, according to {database}");
    Ok(())
}

/// Clones the database and returns the folder of the clone.
fn fetch(deny: &Path, local: Option<&Path>) -> Result<PathBuf> {
    // A clone from an earlier run must not hide a failed download.
    if let Ok(clones) = fs::canonicalize(CLONES) {
        let is_inside =
            local.and_then(|local| local.canonicalize().ok()).is_some_and(|local| local.starts_with(clones));
        ensure!(!is_inside, "each audit empties {CLONES}; move the database to another folder");
        fs::remove_dir_all(CLONES).with_context(|| format!("cannot remove {CLONES}"))?;
    }
    let mut command = Command::new(deny);
    command.args(["fetch", "db"]);
    if let Some(local) = local {
        // `cargo deny` accepts only web URLs, so make Git rewrite the URL to the local path.
        command.env("GIT_CONFIG_COUNT", "1").env("GIT_CONFIG_VALUE_0", DATABASE_URL);
        command.env("GIT_CONFIG_KEY_0", format!("url.{}.insteadOf", local.display()));
    }
    let source = local.map_or(DATABASE_URL.to_owned(), |local| local.display().to_string());
    run("advisory database", command).with_context(|| {
        format!(
            "nothing was checked: cannot get RustSec's database from {source}; specify a local Git clone with --database DIR"
        )
    })?;
    let mut entries = fs::read_dir(CLONES)?.flatten().map(|entry| entry.path());
    let clone = entries.find(|path| path.is_dir()).with_context(|| format!("{CLONES} contains no clone"))?;
    // Any other repository with a `crates` folder could pass as an empty database, so look for a known advisory. RustSec never deletes
    // advisories.
    ensure!(clone.join("crates/rsa").is_dir(), "nothing was checked: {source} is not RustSec's advisory database");
    Ok(clone)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const RULES: &str = include_str!("../../deny.toml");
    const POLICY: &str = include_str!("../../SECURITY.md");

    #[test]
    fn security_md_explains_exactly_the_accepted_advisories() {
        let (_, list) = RULES.split_once("\nignore = [").unwrap();
        let (list, _) = list.split_once("\n]").unwrap();
        let entries = list.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let accepted: BTreeSet<_> = entries.map(|entry| entry.split('"').nth(1).unwrap()).collect();

        let (_, section) = POLICY.split_once("\n## Accepted advisories\n").unwrap();
        let headings = section.lines().filter_map(|line| line.strip_prefix("### "));
        let explained: BTreeSet<_> = headings.map(|heading| heading.split(':').next().unwrap()).collect();

        assert_eq!(accepted, explained, "left: deny.toml, right: SECURITY.md");
    }

    #[test]
    fn deny_toml_names_the_same_database_and_folder() {
        assert!(RULES.contains(&format!("\ndb-urls = [\"{DATABASE_URL}\"]\n")));
        assert!(RULES.contains(&format!("\ndb-path = \"{CLONES}\"\n")));
    }
}
