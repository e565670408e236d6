//! Parameter files: export, comparison and atomic import.
//!
//! ```toml
//! [cluster]
//! "EventQueue.maxRetryCount" = "7"
//!
//! [node.2]
//! "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads" = "16"
//! ```
//!
//! Quotes around names and values are optional: `EventQueue.maxRetryCount = 7`.

use std::collections::BTreeMap;

use flotilla_config::parameters::{self, ParameterError, Scope};
use flotilla_config::{TomlProblem, parse_toml};
use flotilla_model::NodeId;
use serde::Serialize;
use toml::Value;

use flotilla_api::{BulkParameterChange, ParameterView};

/// Values by name.
type Values = BTreeMap<String, String>;

/// The values for the cluster and for individual nodes.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct ParameterFile {
    cluster: Values,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    node: BTreeMap<String, Values>,
}

/// A parameter that a file would change.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct PlannedParameter {
    pub name: String,
    pub node: Option<NodeId>,
    /// Empty if the node has no value of its own.
    pub before: String,
    pub after: String,
    /// The current version of the row to change; 0 if the row does not exist.
    #[serde(skip)]
    pub expected_version: u64,
}

/// A value of a file that cannot be imported.
#[derive(Debug, thiserror::Error)]
enum ValueProblem {
    #[error(transparent)]
    Invalid(#[from] ParameterError),
    #[error("[node.{0}]: {0:?} is not a valid node id")]
    NodeId(String),
    #[error("{0}: this parameter has one value for the whole cluster (put it under [cluster])")]
    NotForNodes(String),
    #[error("{0}: the cluster's version does not have this parameter")]
    UnknownToCluster(String),
}

impl PlannedParameter {
    /// The change to send. It is refused if someone else has changed the parameter in the meantime.
    pub fn change(&self) -> BulkParameterChange {
        BulkParameterChange {
            name: self.name.clone(),
            node: self.node,
            value: Some(self.after.clone()),
            expected_version: Some(self.expected_version),
        }
    }
}

impl ParameterFile {
    /// Builds a file from the values that differ from the defaults. If `all` is set, every value is included.
    pub fn of(rows: Vec<ParameterView>, all: bool) -> Self {
        let mut file = Self::default();
        for row in rows {
            for own in &row.nodes {
                file.node.entry(own.node.to_string()).or_default().insert(row.name.clone(), own.value.clone());
            }
            // A new cluster would not have this default.
            let is_choice = parameters::stricter_value(&row.name).is_some()
                && row.changed_by.as_deref().is_some_and(|by| by != "init");
            if all || is_choice || !row.is_default {
                file.cluster.insert(row.name, row.value);
            }
        }
        file
    }

    pub fn parse(text: &str) -> Result<Self, TomlProblem> {
        if text.trim().is_empty() {
            return Err(problem("the file is empty", "choose a file written by 'flotilla param export'"));
        }
        let mut file = Self::default();
        for (section, value) in parse_toml(text)? {
            match (section.as_str(), value) {
                ("cluster", Value::Table(table)) => file.cluster = values(table)?,
                ("node", Value::Table(nodes)) => {
                    for (node, value) in nodes {
                        let Value::Table(table) = value else {
                            return Err(problem(
                                &format!("node.{node} is a value, not a section"),
                                "put parameters under [node.ID]",
                            ));
                        };
                        file.node.insert(node, values(table)?);
                    }
                }
                (other, _) => {
                    let remedy = "put cluster parameters under [cluster], and those of one node under [node.ID]";
                    return Err(problem(&format!("{other:?} is outside [cluster] and [node.ID]"), remedy));
                }
            }
        }
        Ok(file)
    }

    pub fn to_text(&self) -> Result<String, toml::ser::Error> {
        toml::to_string(self)
    }

    /// The number of values in the file.
    pub fn count(&self) -> usize {
        self.cluster.len() + self.node.values().map(BTreeMap::len).sum::<usize>()
    }

    /// Returns the changes that the file would make, and all problems found in it.
    pub fn plan(&self, rows: &[ParameterView]) -> (Vec<PlannedParameter>, Vec<String>) {
        let mut plan = Vec::new();
        let mut problems = Vec::new();
        let of_cluster = self.cluster.iter().map(|(name, value)| (None, name, value));
        let of_nodes = self.node.iter().flat_map(|(node, values)| values.iter().map(move |(n, v)| (Some(node), n, v)));
        for (node, name, value) in of_cluster.chain(of_nodes) {
            match planned(node, name, value, rows) {
                Ok(row) => plan.extend(row),
                Err(problem) => problems.push(problem.to_string()),
            }
        }
        (plan, problems)
    }
}

/// The values of a section. TOML parses an unquoted dotted name as nested tables.
fn values(table: toml::Table) -> Result<Values, TomlProblem> {
    let mut values = Values::new();
    for (name, value) in table {
        let found = match value {
            Value::Table(inner) => {
                let inner = self::values(inner)?;
                inner.into_iter().map(|(rest, value)| (format!("{name}.{rest}"), value)).collect()
            }
            Value::String(text) => vec![(name, text)],
            Value::Integer(_) | Value::Float(_) | Value::Boolean(_) => vec![(name, value.to_string())],
            Value::Array(_) | Value::Datetime(_) => {
                return Err(problem(&format!("{name} has a value of the wrong type"), "use a string or a number"));
            }
        };
        for (name, value) in found {
            if values.insert(name.clone(), value).is_some() {
                return Err(problem(&format!("{name} appears twice"), "give it once, with or without quotes"));
            }
        }
    }
    Ok(values)
}

fn problem(message: &str, remedy: &str) -> TomlProblem {
    TomlProblem { message: message.to_owned(), remedy: remedy.to_owned() }
}

fn planned(
    node: Option<&String>,
    name: &str,
    value: &str,
    rows: &[ParameterView],
) -> Result<Option<PlannedParameter>, ValueProblem> {
    let after = parameters::validate(name, value)?.to_string();
    let node = node.map(|node| node.parse().map(NodeId).map_err(|_| ValueProblem::NodeId(node.clone()))).transpose()?;
    if node.is_some() && parameters::find(name).is_none_or(|parameter| parameter.scope != Scope::ClusterOrNode) {
        return Err(ValueProblem::NotForNodes(name.to_owned()));
    }
    let row = rows.iter().find(|row| row.name == name);
    let row = row.ok_or_else(|| ValueProblem::UnknownToCluster(name.to_owned()))?;
    let own = node.and_then(|node| row.nodes.iter().find(|own| own.node == node));
    let (before, version) = match (node, own) {
        (None, _) => (row.value.clone(), row.version),
        (Some(_), Some(own)) => (own.value.clone(), own.version),
        (Some(_), None) => (String::new(), 0),
    };
    let changed = PlannedParameter { name: name.to_owned(), node, before, after, expected_version: version };
    Ok((changed.before != changed.after).then_some(changed))
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREADS: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";

    fn row(name: &str, value: &str) -> ParameterView {
        serde_json::from_value(serde_json::json!({
            "name": name, "value": value, "default": "5", "is_default": false, "unit": "", "range": "", "scope": "",
            "help": "", "version": 3, "nodes": [{"node": 2, "value": "8", "version": 7}],
        }))
        .unwrap()
    }

    #[test]
    fn a_chosen_default_is_exported_if_new_clusters_are_stricter() {
        for (changed_by, count) in [(None, 0), (Some("init"), 0), (Some("ann"), 1)] {
            let changed_by = changed_by.map(str::to_owned);
            let view = ParameterView { is_default: true, changed_by, ..row("Delivery.whenInDoubt", "deliver") };
            assert_eq!(ParameterFile::of(vec![view], false).cluster.len(), count);
        }
    }

    #[test]
    fn quotes_around_names_and_values_are_optional() {
        let written = "[cluster]\n\"EventQueue.maxRetryCount\" = \"7\"\n\"Files.maxSize\" = \"5GB\"\n[node.2]\n\"A.b.c\" = \"true\"\n";
        let expected = ParameterFile::parse(written).unwrap();
        assert_eq!((expected.count(), expected.cluster["EventQueue.maxRetryCount"].as_str()), (3, "7"));
        for typed in [
            written.replace("\"7\"", "7").replace("\"true\"", "true"),
            written.replace("\"EventQueue.maxRetryCount\" = \"7\"", "EventQueue.maxRetryCount = 7"),
            "[cluster]\nFiles.maxSize = '5GB'\n[cluster.EventQueue]\nmaxRetryCount = 7\n[node.2.A]\nb.c = true\n"
                .to_owned(),
        ] {
            assert_eq!(ParameterFile::parse(&typed).as_ref(), Ok(&expected), "{typed}");
        }
        for (text, cause) in [
            (" \n", "the file is empty"),
            ("EventQueue.maxRetryCount = 7\n", "is outside [cluster]"),
            ("[cluster]\nA.b = [7]\n", "the wrong type"),
            ("[cluster]\n\"A.b\" = 7\nA.b = 8\n", "A.b appears twice"),
            ("[node]\n2 = 7\n", "node.2 is a value, not a section"),
        ] {
            let refused = ParameterFile::parse(text).unwrap_err().to_string();
            assert!(refused.contains(cause), "{text}: {refused}");
        }
    }

    #[test]
    fn a_plan_lists_the_changes_and_every_problem() {
        let file = ParameterFile::parse(&format!(
            "[cluster]\n\"EventQueue.maxRetryCount\" = \"7\"\n\"{THREADS}\" = \"4\"\n\"EventQueue.maxRetryCont\" = \"1\"\n\
             \"EventQueue.leaseTimeout\" = \"1\"\n[node.2]\n\"{THREADS}\" = \"16\"\n[node.x]\n\"{THREADS}\" = \"16\"\n\
             [node.3]\n\"EventQueue.maxRetryCount\" = \"7\"\n\"{THREADS}\" = \"9\"\n"
        ))
        .unwrap();
        let rows = [row("EventQueue.maxRetryCount", "5"), row(THREADS, "4")];
        let (plan, problems) = file.plan(&rows);
        let plan: Vec<_> = plan
            .iter()
            .map(|row| (row.name.as_str(), row.node.map(|node| node.0), row.after.as_str(), row.expected_version))
            .collect();
        assert_eq!(
            plan,
            [("EventQueue.maxRetryCount", None, "7", 3), (THREADS, Some(2), "16", 7), (THREADS, Some(3), "9", 0)]
        );
        let all = problems.join("\n");
        assert_eq!(problems.len(), 4, "{all}");
        for part in [
            "did you mean EventQueue.maxRetryCount",
            "write 5 to 86400 s",
            "not a valid node id",
            "one value for the whole",
        ] {
            assert!(all.contains(part), "{part} is missing in {all}");
        }
    }
}
