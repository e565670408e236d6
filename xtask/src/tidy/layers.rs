//! Keeps the dependencies between the workspace's crates pointing downwards. `ARCHITECTURE.md` describes the layers.

use anyhow::{Context, Result};
use toml::{Table, Value};

use super::{Finding, SourceFile};

const BASE: &str = "crates/base/";
const MODEL: &str = "crates/cluster/model";
const LOG: &str = "crates/cluster/replicated-log";
const SECURITY: &str = "crates/security/";
const CIPHER: &str = "crates/security/cipher";
const AUTOMATION: &str = "crates/automation/";
const API: &str = "crates/admin/api";
const CLIENT: &str = "crates/admin/client";
const REST: &str = "crates/admin/rest";
const NODE: &str = "crates/node";

/// Folders of crates, and the folders that they may depend on. The first row that matches applies.
const LAYERS: &[(&str, &[&str])] = &[
    // Pure crates.
    ("config", &[]),
    (CIPHER, &[]),
    ("crates/security/as2", &[]),
    (MODEL, &[CIPHER]),
    (API, &["config", MODEL, "crates/security/pki", "crates/security/credentials"]),
    ("crates/automation/routes", &[MODEL, API, "crates/automation/text", "crates/automation/timetable"]),
    ("crates/automation/text", &[]),
    // The groups.
    (BASE, &[BASE, MODEL]),
    (SECURITY, &["config", BASE, MODEL, LOG, SECURITY]),
    ("actors", &["config", BASE, MODEL, LOG]),
    ("actors/adapters", &["actors", "crates/cluster/"]),
    ("crates/cluster/", &[BASE, "crates/cluster/", "crates/security/pki", CIPHER]),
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
            "crates/base/archives",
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
    (NODE, &["config", "actors", BASE, "crates/cluster/", SECURITY, "crates/protocols/", AUTOMATION, "crates/admin/"]),
    ("crates/local-cluster", &[]),
];

/// The LDAP client, and the only crates that may depend on it: those that log people in, and the node, which creates it.
const LDAP: (&str, &[&str]) =
    ("crates/identity/ldap", &["crates/identity/oidc", "crates/protocols/file-space", REST, NODE]);

/// The crates of the admin server, and the only folder of the node that may use them.
const ADMINISTRATION: ([&str; 2], &str) =
    (["flotilla_rest", "flotilla_console"], "crates/node/src/assembly/administration/");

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
    let is_allowed =
        |other: &str| allowed.iter().any(|layer| is_in(other, layer)) && (other != LDAP.0 || LDAP.1.contains(&folder));
    let forbidden = dependencies.filter(|other| !is_allowed(other));
    forbidden.map(|other| format!("the crate must not depend on {other}")).collect()
}

/// Finds code in the node that uses the admin server outside its folder. Types that both need belong in `flotilla_api` or lower.
pub(super) fn stray_administration(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let (crates, folder) = ADMINISTRATION;
    let mut found = Vec::new();
    for file in files.iter().filter(|file| file.path.starts_with(NODE) && !file.path.starts_with(folder)) {
        for token in file.tokens.iter().filter(|token| crates.iter().any(|name| token.is(name))) {
            let text = format!("only {folder} may use `{}`; move shared types to `flotilla_api`", token.text);
            found.push(Finding { path: file.path.clone(), line: token.line, text });
        }
    }
    found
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

    #[test]
    fn only_crates_that_log_people_in_may_depend_on_the_ldap_client() {
        let count = |folder| breaches(folder, ["crates/identity/ldap"].into_iter()).len();
        assert_eq!(count("crates/protocols/file-space"), 0);
        assert_eq!(count("crates/protocols/edge"), 1);
        assert_eq!(count("crates/automation/integrations"), 1);
    }

    #[test]
    fn only_one_folder_of_the_node_may_use_the_admin_server() {
        let count = |path, source| stray_administration(&[SourceFile::new(path, source)]).len();
        let import = "use flotilla_rest::NodeFacts;";
        assert_eq!(count("crates/node/src/history/mod.rs", import), 1);
        assert_eq!(count("crates/node/src/history/mod.rs", "// See flotilla_rest."), 0);
        assert_eq!(count("crates/node/src/assembly/administration/facts.rs", import), 0);
        assert_eq!(count("crates/admin/console/src/lib.rs", import), 0);
    }
}
