//! Keeps the dependencies between the workspace's crates pointing downwards. `ARCHITECTURE.md` describes the layers.

use anyhow::{Context, Result};
use toml::{Table, Value};

use super::Finding;

const BASE: &str = "crates/base/";
const MODEL: &str = "crates/cluster/model";
const LOG: &str = "crates/cluster/replicated-log";
const SECURITY: &str = "crates/security/";
const AUTOMATION: &str = "crates/automation/";
const API: &str = "crates/admin/api";
const CLIENT: &str = "crates/admin/client";
const REST: &str = "crates/admin/rest";

/// Folders of crates, and the folders that they may depend on. The first row that matches applies.
const LAYERS: &[(&str, &[&str])] = &[
    // Pure crates.
    ("config", &[]),
    (MODEL, &[]),
    (API, &["config", MODEL, "crates/security/pki", "crates/security/credentials"]),
    ("crates/automation/routes", &[MODEL, API, "crates/automation/timetable"]),
    // The groups.
    (BASE, &[BASE, MODEL]),
    (SECURITY, &["config", BASE, MODEL, LOG, SECURITY]),
    ("actors", &["config", BASE, MODEL, LOG]),
    ("crates/cluster/actor-ports", &["actors", "crates/cluster/"]),
    ("crates/cluster/", &[BASE, "crates/cluster/", "crates/security/pki"]),
    (
        "crates/protocols/",
        &[
            "config",
            BASE,
            MODEL,
            LOG,
            SECURITY,
            "crates/cluster/files",
            "crates/protocols/file-space",
            "crates/automation/archives",
        ],
    ),
    (
        "crates/automation/steps",
        &[
            "config",
            "actors",
            BASE,
            MODEL,
            SECURITY,
            API,
            AUTOMATION,
            "crates/cluster/files",
            "crates/protocols/file-space",
        ],
    ),
    (AUTOMATION, &["config", BASE, MODEL, LOG, SECURITY, API, AUTOMATION]),
    (CLIENT, &["config", BASE, MODEL, SECURITY, API]),
    ("crates/admin/console", &["config", MODEL, SECURITY, API, CLIENT, REST]),
    (
        REST,
        &[
            "config",
            BASE,
            MODEL,
            LOG,
            SECURITY,
            AUTOMATION,
            API,
            CLIENT,
            "crates/cluster/backup",
            "crates/protocols/edge",
        ],
    ),
    (
        "crates/node",
        &["config", "actors", BASE, "crates/cluster/", SECURITY, "crates/protocols/", AUTOMATION, "crates/admin/"],
    ),
    ("crates/local-cluster", &[]),
];

/// Checks the workspace in the current folder. Dev-dependencies are not restricted.
pub(super) fn wrong_directions() -> Result<Vec<Finding>> {
    let read =
        |folder: &str| -> Result<Table> { Ok(std::fs::read_to_string(format!("{folder}/Cargo.toml"))?.parse()?) };
    let root = read(".")?;
    let shared = root["workspace"]["dependencies"].as_table().context("the workspace has no dependencies")?;
    let folder_of = |name: &String| shared.get(name)?.get("path")?.as_str();
    let mut found = Vec::new();
    for folder in shared.keys().filter_map(folder_of).filter(|folder| !folder.starts_with("tests/")) {
        let manifest = read(folder)?;
        let names = manifest.get("dependencies").and_then(Value::as_table).into_iter().flat_map(Table::keys);
        let texts = breaches(folder, names.filter_map(folder_of));
        found.extend(texts.into_iter().map(|text| Finding { path: format!("{folder}/Cargo.toml"), line: 1, text }));
    }
    Ok(found)
}

fn breaches<'a>(folder: &str, dependencies: impl Iterator<Item = &'a str>) -> Vec<String> {
    let is_in = |folder: &str, layer: &str| folder == layer || (layer.ends_with('/') && folder.starts_with(layer));
    let Some((_, allowed)) = LAYERS.iter().find(|(layer, _)| is_in(folder, layer)) else {
        return vec!["the crate is not assigned to a layer; see xtask/src/tidy/layers.rs".to_owned()];
    };
    let forbidden = dependencies.filter(|other| !allowed.iter().any(|layer| is_in(other, layer)));
    forbidden.map(|other| format!("the crate must not depend on {other}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upward_and_cross_protocol_dependencies_are_reported() {
        let count = |folder, other| breaches(folder, [other].into_iter()).len();
        assert_eq!(count("crates/protocols/sftp", "crates/protocols/file-space"), 0);
        assert_eq!(count("crates/protocols/sftp", "crates/protocols/ftp"), 1);
        assert_eq!(count("crates/automation/routes", "crates/admin/client"), 1);
        assert_eq!(count("crates/admin/rest", "crates/node"), 1);
        assert_eq!(count("crates/admin/rest", "crates/admin/console"), 1);
        assert_eq!(count("crates/new", "config"), 1);
    }
}
