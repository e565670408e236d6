//! Merges the defaults, the file and the environment, in that order, into one string per dotted key.
//!
//! Values remain strings here. The calling module knows each key's type, and a number must be treated the same whether it comes from TOML
//! or from an environment variable.

use std::collections::{BTreeMap, HashMap};

use config::{Config, Environment, File, FileFormat, Source, Value, ValueKind};

use crate::node_keys::{self, KEYS, WhenUnset};
use crate::problem;
use crate::problem::Problem;
use crate::toml_text::{TomlProblem, parse_toml, typed};

const PREFIX: &str = "FLOTILLA_";
const SEPARATOR: &str = "__";
/// Variables that the program reads elsewhere, or sets when it restarts itself.
const COMMAND_LINE_VARIABLES: [&str; 3] = ["FLOTILLA_PROFILE", "FLOTILLA_PROFILES", "FLOTILLA_STARTED_AGAIN"];

/// One string per key, and the problems found while merging.
#[derive(Debug, Default)]
pub(crate) struct Layers {
    pub(crate) texts: BTreeMap<String, String>,
    pub(crate) problems: Vec<Problem>,
}

/// `file_name` is only used in error messages.
pub(crate) fn merge(
    file_text: &str,
    file_name: &str,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Layers {
    let mut layers = Layers::default();
    if let Err(TomlProblem { message, remedy }) = parse_toml(file_text) {
        layers.problems.push(Problem::new(file_name, message, remedy));
        return layers;
    }
    let variables = known_variables(environment, &mut layers.problems);
    match collect(&typed(file_text), variables) {
        Ok(tree) => flatten("", tree, &mut layers),
        Err(error) => layers.problems.push(Problem::new(file_name, error.to_string(), "correct the file's structure")),
    }
    layers.problems.sort_by(|left, right| left.key.cmp(&right.key));
    layers
}

fn collect(file_text: &str, variables: HashMap<String, String>) -> Result<HashMap<String, Value>, config::ConfigError> {
    let mut builder = Config::builder();
    for key in KEYS {
        if let WhenUnset::Default(text) = key.absent {
            builder = builder.set_default(key.name, text)?;
        }
    }
    let environment =
        Environment::with_prefix("FLOTILLA").prefix_separator("_").separator(SEPARATOR).source(Some(variables));
    builder.add_source(File::from_str(file_text, FileFormat::Toml)).add_source(environment).build()?.collect()
}

/// Keeps the variables that name a key, and reports misspelt ones, which would otherwise be silently ignored.
fn known_variables(
    environment: impl IntoIterator<Item = (String, String)>,
    problems: &mut Vec<Problem>,
) -> HashMap<String, String> {
    let mut known = HashMap::new();
    for (name, value) in environment {
        match meaning_of(&name) {
            VariableKind::Key => {
                known.insert(name, value);
            }
            VariableKind::Slip(near) => {
                let remedy = match near {
                    Some(near) => format!("did you mean {}? otherwise unset it", node_keys::environment_name(near)),
                    None => "unset it".to_owned(),
                };
                problems.push(Problem::new(
                    name,
                    "this environment variable does not match any key in the node file",
                    remedy,
                ));
            }
            VariableKind::Unknown | VariableKind::Other => {}
        }
    }
    known
}

/// The result of matching an environment variable against the known keys.
enum VariableKind {
    Key,
    /// A misspelt key. Holds the closest key, if one is similar.
    Slip(Option<&'static str>),
    /// Has our prefix, but resembles no key. Container platforms set such variables for each service, for example `FLOTILLA_SERVICE_HOST`.
    Unknown,
    Other,
}

fn meaning_of(name: &str) -> VariableKind {
    let Some(rest) = name.strip_prefix(PREFIX).filter(|_| !COMMAND_LINE_VARIABLES.contains(&name)) else {
        return VariableKind::Other;
    };
    let key = rest.to_lowercase().replace(SEPARATOR, ".");
    let names = || KEYS.iter().map(|key| key.name);
    if rest.contains(SEPARATOR) {
        return if node_keys::find(&key).is_some() {
            VariableKind::Key
        } else {
            VariableKind::Slip(problem::nearest(&key, names()))
        };
    }
    // First check for a single underscore in place of a double one.
    match names().find(|name| name.replace('.', "_") == key).or_else(|| problem::nearest(&key, names())) {
        Some(near) => VariableKind::Slip(Some(near)),
        None => VariableKind::Unknown,
    }
}

/// The variables that have our prefix but are not recognised.
pub(crate) fn unknown_variables(names: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut unknown: Vec<String> =
        names.into_iter().filter(|name| matches!(meaning_of(name), VariableKind::Unknown)).collect();
    unknown.sort();
    unknown
}

fn flatten(prefix: &str, tree: HashMap<String, Value>, layers: &mut Layers) {
    for (name, value) in tree {
        let key = if prefix.is_empty() { name } else { format!("{prefix}.{name}") };
        match value.kind {
            ValueKind::Table(table) if node_keys::find(&key).is_none() && is_section(&key) => {
                flatten(&key, table, layers);
            }
            _ if node_keys::find(&key).is_none() => layers.problems.push(unknown(&key)),
            ValueKind::Table(_) | ValueKind::Array(_) | ValueKind::Nil => {
                layers.problems.push(Problem::new(
                    key,
                    "a single value is expected here",
                    "write a string or a number",
                ));
            }
            scalar => {
                layers.texts.insert(key, scalar.to_string());
            }
        }
    }
}

fn is_section(name: &str) -> bool {
    KEYS.iter().any(|key| key.name.split_once('.').is_some_and(|(section, _)| section == name))
}

fn unknown(key: &str) -> Problem {
    let sections = KEYS.iter().filter_map(|key| key.name.split_once('.').map(|(section, _)| section));
    let remedy = match problem::nearest(key, KEYS.iter().map(|key| key.name).chain(sections)) {
        Some(near) => format!("did you mean {near}? otherwise remove it"),
        None => "remove it".to_owned(),
    };
    Problem::new(key, "this key does not exist", remedy)
}
