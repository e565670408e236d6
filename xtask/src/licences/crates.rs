//! The third-party crates that are linked into `flotilla`, on any supported architecture.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::step::{cargo, output_of};

const TARGETS: [&str; 2] = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"];

/// A package as `cargo metadata` describes it.
#[derive(Default, Deserialize)]
pub(super) struct Crate {
    pub(super) name: String,
    pub(super) version: String,
    pub(super) authors: Vec<String>,
    pub(super) license: Option<String>,
    /// The native library that the crate links.
    pub(super) links: Option<String>,
    pub(super) manifest_path: PathBuf,
    /// `None` for our own crates.
    pub(super) source: Option<String>,
}

impl Crate {
    /// The SPDX expression. Older manifests write `/` for `OR`.
    pub(super) fn licence(&self) -> Result<String> {
        let declared = self.license.as_ref().with_context(|| format!("{} declares no licence", self.label()))?;
        Ok(declared.split('/').map(str::trim).collect::<Vec<_>>().join(" OR "))
    }

    pub(super) fn label(&self) -> String {
        format!("{} {}", self.name, self.version)
    }

    pub(super) fn folder(&self) -> Result<&Path> {
        self.manifest_path.parent().with_context(|| format!("{} has no folder", self.label()))
    }

    pub(super) fn source_url(&self) -> String {
        format!("https://crates.io/crates/{}/{}", self.name, self.version)
    }
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Crate>,
}

/// The crates, sorted by name and version.
pub(super) fn linked() -> Result<Vec<Crate>> {
    // `cargo metadata` unifies the features of the whole workspace; only `cargo tree` resolves those of one program.
    let mut tree = cargo(&["tree", "--locked", "--package", "flotilla", "--edges", "normal,no-proc-macro"]);
    tree.args(["--prefix", "none", "--color", "never"]);
    let mut metadata = cargo(&["metadata", "--locked", "--format-version", "1"]);
    for target in TARGETS {
        tree.args(["--target", target]);
        metadata.args(["--filter-platform", target]);
    }
    let tree = String::from_utf8(output_of(&mut tree)?)?;
    let metadata: Metadata = serde_json::from_slice(&output_of(&mut metadata)?)?;
    select(&tree, metadata.packages)
}

/// Selects the third-party packages that appear in the output of `cargo tree`.
fn select(tree: &str, mut packages: Vec<Crate>) -> Result<Vec<Crate>> {
    let label = |line: &str| line.replacen(" v", " ", 1).split(' ').take(2).collect::<Vec<_>>().join(" ");
    let mut wanted: BTreeSet<String> = tree.lines().filter(|line| !line.is_empty()).map(label).collect();
    packages.retain(|package| wanted.remove(&package.label()) && package.source.is_some());
    ensure!(wanted.is_empty(), "cargo metadata does not describe {wanted:?}");
    packages.sort_by_key(Crate::label);
    Ok(packages)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, version: &str, source: Option<&str>) -> Crate {
        Crate { name: name.into(), version: version.into(), source: source.map(Into::into), ..Crate::default() }
    }

    #[test]
    fn only_linked_versions_of_third_party_crates_are_selected() {
        let tree = "flotilla v0.9.0 (/src)\nrand v0.9.5\nhex v0.4.3\n\nrand v0.9.5 (*)\n";
        let foreign = [("rand", "0.8.8"), ("rand", "0.9.5"), ("proptest", "1.7.0"), ("hex", "0.4.3")];
        let mut packages = Vec::from(foreign.map(|(name, version)| package(name, version, Some("registry"))));
        packages.push(package("flotilla", "0.9.0", None));
        let labels: Vec<_> = select(tree, packages).unwrap().iter().map(Crate::label).collect();
        assert_eq!(labels, ["hex 0.4.3", "rand 0.9.5"]);
        assert!(select(tree, Vec::new()).is_err());
    }

    #[test]
    fn a_slash_means_or_and_a_missing_licence_is_an_error() {
        assert_eq!(Crate { license: Some("Zlib / MIT".into()), ..Crate::default() }.licence().unwrap(), "Zlib OR MIT");
        assert!(Crate::default().licence().is_err());
    }
}
