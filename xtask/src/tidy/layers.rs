//! Keeps the dependencies between the workspace's crates pointing downwards. `ARCHITECTURE.md` describes the layers.

use anyhow::{Context, Result};
use toml::{Table, Value};

use super::{Finding, SourceFile};

const BASE: &str = "crates/base/";
const SECURITY: &str = "crates/security/";
const MODEL: &str = "crates/cluster/model";
const REST: &str = "crates/admin/rest";
const CONSOLE: &str = "crates/admin/console";
const CLI: &str = "crates/admin/cli";
const LOCAL_CLUSTER: &str = "crates/local-cluster";
const NODE: &str = "crates/node";

/// The groups of crates, from the bottom up. A crate may use its own group and those below it, also in its tests.
const GROUPS: &[&str] = &[
    BASE,
    "config",
    SECURITY,
    "crates/cluster/",
    "crates/identity/",
    "actors",
    "crates/protocols/",
    "crates/automation/",
    "crates/admin/",
    NODE,
];

/// Crates that need even less than their group allows, and all that they may use.
const NARROW: &[(&str, &[&str])] = &[
    ("config", &[]),
    ("crates/security/cipher", &[]),
    ("crates/security/as2", &["crates/base/ber"]),
    (MODEL, &["crates/security/cipher"]),
    ("crates/automation/text", &[]),
    ("crates/automation/values", &["crates/automation/text"]),
    (
        "crates/automation/routes",
        &[
            "config",
            "crates/base/clock",
            MODEL,
            "crates/automation/settings",
            "crates/automation/text",
            "crates/automation/timetable",
            "crates/automation/values",
        ],
    ),
    ("crates/admin/manual", &[]),
    (LOCAL_CLUSTER, &["crates/base/free-ports", "crates/base/http-client"]),
    ("loadtest/bank", &["config", MODEL]),
];

/// Crates that others reach through a port or not at all, and the only ones beside the node that may use them.
const RESERVED: &[(&str, &[&str])] = &[
    ("crates/cluster/consensus", &["actors/adapters"]),
    ("crates/cluster/mesh", &["actors/adapters"]),
    ("crates/cluster/files", &["crates/protocols/", "crates/automation/steps"]),
    ("crates/identity/ldap", &["crates/identity/oidc", "crates/identity/scim", "crates/protocols/file-space", REST]),
    ("actors/adapters", &[]),
    ("actors", &["actors/adapters", "crates/automation/steps"]),
    ("crates/protocols/file-space", &["crates/protocols/", "crates/automation/steps"]),
    ("crates/protocols/edge", &[REST, CLI]),
    ("crates/protocols/", &[]),
    ("crates/automation/steps", &[]),
    (REST, &[CONSOLE]),
];

/// Crates that only the program may use, so that their edits recompile no other crate.
const PROGRAM_ONLY: &[&str] = &[CONSOLE, CLI];

/// The crate of the admin server, and the only folder of the node that may use it.
const ADMINISTRATION: (&str, &str) = ("flotilla_rest", "crates/node/src/assembly/administration/");

/// Checks the workspace in the current folder.
pub(super) fn wrong_directions() -> Result<Vec<Finding>> {
    let read =
        |folder: &str| -> Result<Table> { Ok(std::fs::read_to_string(format!("{folder}/Cargo.toml"))?.parse()?) };
    let root = read(".")?;
    let shared = root["workspace"]["dependencies"].as_table().context("the workspace has no dependencies")?;
    let folder_of = |name: &String| shared.get(name)?.get("path")?.as_str();
    let mut found = Vec::new();
    for folder in shared.keys().filter_map(folder_of).filter(|folder| !is_in(folder, "tests/")) {
        let manifest = read(folder)?;
        let used =
            |kind| manifest.get(kind).and_then(Value::as_table).into_iter().flat_map(Table::keys).filter_map(folder_of);
        let texts = breaches(folder, used("dependencies"), used("dev-dependencies"));
        found.extend(texts.into_iter().map(|text| Finding { path: format!("{folder}/Cargo.toml"), line: 1, text }));
    }
    Ok(found)
}

fn is_in(folder: &str, group: &str) -> bool {
    folder.strip_prefix(group.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn breaches<'a>(
    folder: &str,
    used: impl IntoIterator<Item = &'a str>,
    used_by_tests: impl IntoIterator<Item = &'a str>,
) -> Vec<String> {
    let level = |folder: &str| GROUPS.iter().position(|group| is_in(folder, group));
    let is_among = |folder: &str, groups: &[&str]| groups.iter().any(|group| is_in(folder, group));
    let narrow = NARROW.iter().find(|(narrow, _)| folder == *narrow);
    if level(folder).is_none() && narrow.is_none() {
        return vec!["the crate belongs to no group; see xtask/src/tidy/layers.rs".to_owned()];
    }
    let is_above = |other: &str| level(folder).is_some_and(|own| level(other) > Some(own));
    let is_allowed = |other: &str| {
        let reserved = RESERVED.iter().find(|(reserved, _)| is_in(other, reserved));
        let is_for_demo = folder == CLI && other == LOCAL_CLUSTER;
        (level(other).is_some() || is_for_demo)
            && !is_among(other, PROGRAM_ONLY)
            && !is_above(other)
            && narrow.is_none_or(|(_, allowed)| is_among(other, allowed))
            && reserved.is_none_or(|(_, users)| folder == NODE || is_among(folder, users))
    };
    let forbidden = used.into_iter().filter(|other| !is_allowed(other));
    let forbidden = forbidden.chain(used_by_tests.into_iter().filter(|other| is_above(other)));
    forbidden.map(|other| format!("the crate must not depend on {other}")).collect()
}

/// Finds code in the node that uses the admin server outside its folder. Types that both need belong in `flotilla_api` or lower.
pub(super) fn stray_administration(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let (name, folder) = ADMINISTRATION;
    let mut found = Vec::new();
    for file in files.iter().filter(|file| file.path.starts_with(NODE) && !file.path.starts_with(folder)) {
        for token in file.tokens.iter().filter(|token| token.is(name)) {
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
        let count = |folder, other| breaches(folder, [other], []).len();
        assert_eq!(count("crates/protocols/sftp", "crates/protocols/file-space"), 0);
        assert_eq!(count("crates/protocols/sftp", "crates/protocols/ftp"), 1);
        assert_eq!(count("crates/automation/routes", "crates/admin/client"), 1);
        assert_eq!(count("crates/admin/rest", "crates/node"), 1);
        assert_eq!(count("crates/admin/rest", "crates/admin/console"), 1);
        assert_eq!(count("crates/new", "config"), 1);
    }

    #[test]
    fn no_group_or_its_tests_may_use_a_higher_group() {
        let pairs = [
            ("crates/automation/steps", "crates/admin/api"),
            ("crates/protocols/gateway", "crates/automation/mail"),
            ("crates/cluster/backup", "actors"),
            ("crates/security/pki", MODEL),
            ("crates/base/tcp", MODEL),
        ];
        for (lower, higher) in pairs {
            assert_eq!(breaches(lower, [higher], []).len(), 1, "{lower}");
            assert_eq!(breaches(lower, [], [higher]).len(), 1, "{lower}");
            assert_eq!(breaches(higher, [], [lower, "tests/servers"]).len(), 0, "{higher}");
        }
    }

    #[test]
    fn only_crates_that_log_people_in_may_depend_on_the_ldap_client() {
        let count = |folder| breaches(folder, ["crates/identity/ldap"], []).len();
        assert_eq!(count("crates/protocols/file-space"), 0);
        assert_eq!(count("crates/protocols/edge"), 1);
        assert_eq!(count("crates/automation/integrations"), 1);
    }

    #[test]
    fn only_the_program_combines_the_node_the_console_and_the_command_line() {
        assert_eq!(breaches(NODE, [CONSOLE, CLI], []).len(), 2);
        assert_eq!(breaches(CLI, [NODE, CONSOLE, REST, "crates/automation/steps"], []).len(), 4);
        assert_eq!(breaches(CLI, ["crates/admin/client", LOCAL_CLUSTER], []).len(), 0);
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
