//! Generates the parameters page from the catalogue.

use flotilla_config::parameters::{CATALOGUE, Parameter, Scope};

const HEAD: &str = "# Parameters

Administrators can change these settings while the cluster runs: `flotilla param set NAME VALUE`, or `PUT configurations/options/NAME`
([REST](rest.md)). A value is checked against this table, goes through the log, and takes effect on all nodes immediately; nothing
restarts. Sizes may be written as `64 KiB`, `5 GiB` and so on. `flotilla param unset NAME` restores the default.

Where the table says so, a node can override the value: `flotilla param set NAME VALUE --node 2`, with the node's id as
`flotilla status` shows it; `flotilla param unset NAME --node 2` removes the override.

Settings that apply to one node only (addresses, limits, its log) are in the [node file](node-file.md).

| parameter | default | values | what it is |
|---|---|---|---|
";

pub(super) fn page() -> String {
    CATALOGUE.iter().fold(HEAD.to_owned(), |page, parameter| page + &row(parameter))
}

fn row(parameter: &Parameter) -> String {
    let Parameter { name, default, help, scope, .. } = parameter;
    let scope = match scope {
        Scope::Cluster => "",
        Scope::ClusterOrNode => " A node may have its own value.",
        Scope::Local => " Local: one value for each node.",
    };
    let default = if default.is_empty() { "–".to_owned() } else { format!("`{default}`") };
    format!("| `{name}` | {default} | {} | {help}{scope} |\n", parameter.range())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_parameter_has_a_row() {
        let rows = page().lines().filter(|line| line.starts_with("| `")).count();
        assert_eq!(rows, CATALOGUE.len());
    }
}
