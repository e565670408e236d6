//! Collects the tables of the configuration file and its secrets, and writes both as TOML.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::Options;
use crate::names::Names;
use crate::report::Report;

pub(crate) type Table = Map<String, Value>;

/// The only key of an object that stands for `${secret:NAME}`. All other text is escaped, so the old server cannot name a secret.
const SECRET: &str = "$secret";
const SECTIONS: [&str; 5] = ["sites", "groups", "accounts", "routes", "schedules"];

/// The result of an import. `Debug` is missing because of the hashes.
pub struct Translation {
    /// The file for `apply`.
    pub configuration: String,
    /// The file for `apply --values`, with password hashes.
    pub values: String,
    pub report: Report,
}

pub(crate) struct Draft<'a> {
    pub(crate) options: &'a Options,
    pub(crate) report: Report,
    /// Each table under the rank of its section, and its header.
    tables: BTreeMap<(Option<usize>, String), Table>,
    /// A secret without a value has to be entered by the operator.
    secrets: BTreeMap<String, Option<String>>,
    secret_names: Names,
}

/// The fields of a JSON object, without those that are null or false.
pub(crate) fn table(object: Value) -> Table {
    let Value::Object(mut fields) = object else { return Table::new() };
    fields.retain(|_, value| !matches!(value, Value::Null | Value::Bool(false)));
    fields
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

fn written(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(&text.replace("${value:", "$${value:").replace("${secret:", "$${secret:")),
        Value::Array(items) if items.iter().any(Value::is_object) => {
            format!("[\n{}]", items.iter().map(|item| format!("    {},\n", written(item))).collect::<String>())
        }
        Value::Array(items) => format!("[{}]", items.iter().map(written).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => match fields.get(SECRET).and_then(Value::as_str) {
            Some(name) => format!("\"${{secret:{name}}}\""),
            None => format!("{{ {} }}", assignments(fields).join(", ")),
        },
        other => other.to_string(),
    }
}

fn assignments(fields: &Table) -> Vec<String> {
    let mut fields: Vec<_> = fields.iter().collect();
    fields.sort_by_key(|(key, _)| !matches!(key.as_str(), "type" | "public_key" | "urls"));
    fields.into_iter().map(|(key, value)| format!("{key} = {}", written(value))).collect()
}

impl<'a> Draft<'a> {
    /// Begins with the group of all imported accounts.
    pub(crate) fn new(options: &'a Options) -> Self {
        let tables = BTreeMap::new();
        let secrets = BTreeMap::new();
        let mut draft = Self { options, report: Report::default(), tables, secrets, secret_names: Names::default() };
        let until = options.password_source.as_ref().map(|source| source.until);
        draft.put(&["groups", options.group.as_str()], table(json!({"flow": "old", "password_until": until})));
        if let Some(source) = &options.password_source {
            let notice = format!(
                "Define the site {} before you apply the file: passwords are tried there. \
                 Exempt the nodes' addresses from its bans, such as fail2ban's. Clients must send passwords in UTF-8.",
                source.site
            );
            draft.report.notices.push(notice);
        }
        draft
    }

    /// Adds a table, and returns its header.
    pub(crate) fn put(&mut self, path: &[&str], fields: Table) -> String {
        let key = |name: &&str| if name.contains(['.', '@']) { quoted(name) } else { (*name).to_owned() };
        let header = path.iter().map(key).collect::<Vec<_>>().join(".");
        let rank = SECTIONS.iter().position(|section| path.first() == Some(section));
        self.tables.insert((rank, header.clone()), fields);
        header
    }

    /// Returns the name of a new secret, and the reference to it.
    pub(crate) fn secret(&mut self, purpose: &str, value: Option<String>) -> (String, Value) {
        let name = self.secret_names.derive(purpose).replace('-', "_").to_ascii_uppercase();
        self.secrets.insert(name.clone(), value);
        let reference = json!({ SECRET: name });
        (name, reference)
    }

    pub(crate) fn finish(self, source: &str) -> Translation {
        let mut configuration = format!(
            "# Written by `flotilla import {source}`. Read its report before you apply this file.\nversion = 1\n"
        );
        for ((_, header), fields) in &self.tables {
            configuration += &format!("\n[{header}]\n");
            configuration.extend(assignments(fields).into_iter().map(|line| line + "\n"));
        }
        let mut values = "# Secrets for `flotilla apply --values`. Fill in the lines that are comments.\n".to_owned();
        values.extend(self.secrets.iter().map(|(name, value)| match value {
            Some(value) => format!("{name} = {}\n", quoted(value)),
            None => format!("# {name} = \"\"\n"),
        }));
        Translation { configuration, values, report: self.report }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_the_old_server_cannot_become_a_table_or_a_reference() {
        let options = Options::example();
        let mut draft = Draft::new(&options);
        let (_, reference) = draft.secret("hash a.b", Some("$6$x".to_owned()));
        let notes = "\"\"\"\n[accounts.eve]\n${secret:HASH_A_B}";
        draft.put(&["accounts", "a.b"], table(json!({"notes": notes, "password_hash": reference})));
        let written = draft.finish("openssh");
        let file: Value = toml::from_str(&written.configuration).unwrap();
        let account = json!({"notes": notes.replace('$', "$$"), "password_hash": "${secret:HASH_A_B}"});
        assert_eq!(file["accounts"], json!({"a.b": account}));
        assert!(written.values.ends_with("\nHASH_A_B = \"$6$x\"\n"));
    }
}
