//! The fields of an item, as they are compared and remembered. They have the names of the file's keys, and unset fields are absent.
//!
//! Former values stay in the state after their item is gone. Texts are therefore reduced to digests, unless a rule has to read them.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use ring::digest::{SHA256, digest};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::item::ConfigurationItem;
use crate::configuration::access::{AccessDeclaration, Rule};
use crate::integrations::Integration;
use crate::names::{AccountName, KindPattern};
use crate::partners::StoredSetting;
use crate::routes::{ActionKind, Step, Webhook};
use crate::state::State;

/// The field that every existing item has, except parameters and lanes.
pub(super) const EXISTS: &str = "exists";
pub(super) const SSH_KEYS: &str = "ssh_keys";
/// The first group with a value wins, so the order of several groups is a field beside their set.
pub(super) const GROUP_ORDER: &str = "groups.order";
/// The set of the parameter that lists the CAs for SSH certificates.
pub(super) const SSH_AUTHORITIES: &str = "keys";
/// The accounts, sites, programs and webhooks that the steps of a route pass files to.
pub(super) const DESTINATIONS: &str = "steps.destinations";
/// Ends the name of the set with the entries of a value. Release 0.10 does not record these sets.
pub(super) const ENTRIES: &str = ".entries";
const WEBHOOK_KEY: &str = "webhook_key";

/// The kinds of integrations that a file can contain.
const KINDS: [&str; 6] = [
    Integration::SITE,
    Integration::SCANNER,
    Integration::MAIL,
    Integration::PGP_KEY,
    Integration::CALENDAR,
    Integration::AS2_PARTNER,
];

/// Old logs change providers without a record of it, and have to replay in the same way. Their settings never state the protocol.
fn is_guarded_provider(row: &Integration) -> bool {
    row.kind == Integration::SIGN_ON
        && object_of(serde_json::from_str(&row.settings).unwrap_or_default()).contains_key("saml")
}

pub(super) fn is_secret(field: &str) -> bool {
    matches!(field, "password" | "secret") || field.starts_with(WEBHOOK_KEY)
}

/// Whether the entries of a set are keys or certificates. The removal of one is remembered even after a file has taken it over.
pub(super) fn holds_keys(field: &str) -> bool {
    matches!(field, SSH_KEYS | SSH_AUTHORITIES | "host_keys" | "certificates" | "authorities_pem" | "public_key")
}

/// The fingerprint in a field such as `ssh_keys[SHA256:…].networks`.
pub(super) fn key_of(field: &str) -> Option<&str> {
    Some(field.strip_prefix("ssh_keys[")?.split_once(']')?.0)
}

pub(super) fn short_digest(bytes: impl AsRef<[u8]>) -> String {
    let hash = digest(&SHA256, bytes.as_ref());
    let start = hash.as_ref().iter().take(12).fold(0_u128, |number, byte| (number << 8) | u128::from(*byte));
    format!("{start:024x}")
}

fn is_unset(value: &Value) -> bool {
    matches!(value, Value::Null | Value::Bool(false)) || value == "" || value.as_array().is_some_and(Vec::is_empty)
}

fn object_of(value: Value) -> Map<String, Value> {
    if let Value::Object(fields) = value { fields } else { Map::new() }
}

/// The text, or the texts of a list.
fn texts(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(Value::as_str)
}

/// One entry for each block of PEM or OpenPGP armour, whatever its line breaks. Other text is one entry.
fn blocks(text: &str) -> Vec<String> {
    let bodies = text.split("-----BEGIN").skip(1).filter_map(|block| block.split("-----").nth(1));
    let entries: Vec<_> = bodies.map(|body| short_digest(body.split_whitespace().collect::<String>())).collect();
    if entries.is_empty() && !text.is_empty() { vec![short_digest(text)] } else { entries }
}

/// The fingerprint of a host key, which can be given as that, as a public key, or as a line of `known_hosts`.
fn host_key(line: &str) -> String {
    // A public key begins with the length of its algorithm's name.
    let mut keys = line.split_whitespace().filter(|word| word.starts_with("AAAA"));
    match keys.find_map(|word| STANDARD.decode(word).ok()) {
        Some(key) => format!("SHA256:{}", STANDARD_NO_PAD.encode(digest(&SHA256, &key))),
        None => line.trim().trim_start_matches("@cert-authority").trim_start().trim_end_matches('=').to_owned(),
    }
}

#[derive(Default, PartialEq)]
pub(super) struct Fields {
    pub(super) values: BTreeMap<String, Value>,
    pub(super) sets: BTreeMap<String, BTreeSet<String>>,
}

impl Fields {
    pub(super) fn value(&self, field: &str) -> &Value {
        self.values.get(field).unwrap_or(&Value::Null)
    }

    pub(super) fn exists(&self) -> bool {
        self.values.contains_key(EXISTS)
    }

    pub(super) fn has_entry(&self, field: &str, entry: &str) -> bool {
        self.sets.get(field).is_some_and(|set| set.contains(entry))
    }

    /// The entries of a set that `other` lacks.
    pub(super) fn entries_beyond(&self, other: &Self, field: &str) -> Vec<String> {
        self.sets.get(field).into_iter().flatten().filter(|entry| !other.has_entry(field, entry)).cloned().collect()
    }

    fn plain(&mut self, field: &str, value: impl Serialize) {
        let value = json!(value);
        if !is_unset(&value) {
            self.values.insert(field.to_owned(), value);
        }
    }

    fn hidden(&mut self, field: &str, value: impl Serialize) {
        match json!(value) {
            value if value.is_boolean() || value.is_number() || is_unset(&value) => self.plain(field, value),
            value => self.plain(field, short_digest(value.to_string())),
        }
    }

    fn entries(&mut self, field: &str, entries: impl IntoIterator<Item = impl ToString>) {
        for entry in entries {
            self.sets.entry(field.to_owned()).or_default().insert(entry.to_string());
        }
    }

    /// Adds a setting in the form that its rule reads.
    fn declared(&mut self, field: &str, rule: Rule, value: &Value) {
        match rule {
            Rule::Switch(_)
            | Rule::Networks
            | Rule::Protocols
            | Rule::CodeProtocols
            | Rule::Rights
            | Rule::AllowedWords
            | Rule::DeniedWords => self.plain(field, value),
            Rule::Set(_) => self.entries(field, texts(value)),
            Rule::Entries => {
                let entries = value.as_array().into_iter().flatten().map(|entry| short_digest(entry.to_string()));
                self.entries(&format!("{field}{ENTRIES}"), entries);
                self.hidden(field, value);
            }
            Rule::MailAddresses => {
                let words = texts(value).flat_map(|text| text.split([' ', '<', '>', ',', ';', '(', ')']));
                let addresses = words.filter(|word| word.contains('@')).map(str::to_lowercase);
                self.entries(&format!("{field}{ENTRIES}"), addresses.map(short_digest));
                self.hidden(field, value);
            }
            _ => self.hidden(field, value),
        }
    }

    fn add_limits(&mut self, quota_bytes: Option<u64>, quota_files: Option<u64>, settings: &[StoredSetting]) {
        self.plain(EXISTS, true);
        self.plain("quota_bytes", quota_bytes);
        self.plain("quota_files", quota_files);
        for setting in settings {
            let name = setting.field();
            let value = setting.value();
            match name {
                "groups" => {
                    self.entries(name, texts(&value));
                    self.plain(GROUP_ORDER, value.as_array().filter(|groups| groups.len() > 1));
                }
                // One entry for each right, so that the withdrawal of a right is that of an entry.
                "shared_folders" => {
                    for share in value.as_array().into_iter().flatten() {
                        let entry = |right| short_digest(format!("{}{}{right}", share["owner"], share["folder"]));
                        self.entries(name, texts(&share["rights"]).map(entry));
                    }
                }
                "folders" => {
                    for folder in serde_json::from_value::<Vec<crate::DeclaredFolder>>(value).unwrap_or_default() {
                        self.entries(name, super::rights::entries_of(&folder));
                        self.entries(super::rights::FOLDER_PATHS, [&folder.path]);
                    }
                }
                _ => self.declared(name, setting.access().rule, &value),
            }
        }
    }

    fn add_integration(&mut self, row: &Integration) {
        self.plain(EXISTS, true);
        self.declared("urls", Rule::Entries, &json!(row.urls));
        self.entries("authorities_pem", blocks(&row.authorities_pem));
        self.plain("secret", row.secret.as_ref().map(|sealed| short_digest(&sealed.0)));
        let mut service = object_of(serde_json::from_str(&row.settings).unwrap_or_default());
        let settings = if row.kind == Integration::SIGN_ON {
            service
        } else {
            object_of(service.remove(&row.kind).unwrap_or_default())
        };
        for (name, value) in settings {
            let rule = AccessDeclaration::of_integration_setting(&name).map_or(Rule::Neutral, |declared| declared.rule);
            if name == "host_keys" {
                self.entries(&name, texts(&value).map(host_key));
            } else if name == "certificates" && row.kind == Integration::SITE {
                let digits =
                    |text: &str| text.trim().to_ascii_lowercase().trim_start_matches("sha256:").replace(':', "");
                self.entries(&name, texts(&value).map(digits));
            } else if matches!(rule, Rule::Set(_)) || holds_keys(&name) {
                self.entries(&name, texts(&value).flat_map(blocks));
            } else {
                self.declared(&name, rule, &value);
            }
        }
    }

    fn add_steps(&mut self, steps: &[Step]) {
        let mut compared = Vec::new();
        for step in steps {
            let mut shown = json!(step);
            match step {
                Step::Publish { account, .. } => self.entries(DESTINATIONS, [format!("account {account}")]),
                Step::Command { program, .. } => self.entries(DESTINATIONS, [format!("program {program}")]),
                Step::Scan { .. } => self.plain("steps.scan", true),
                Step::Webhook(webhook) => {
                    let url = short_digest(&webhook.url);
                    self.plain(&format!("{WEBHOOK_KEY}[{url}]"), webhook.key.as_ref().map(|key| short_digest(&key.0)));
                    self.entries(DESTINATIONS, [url]);
                    self.entries("authorities_pem", blocks(webhook.authorities_pem.as_deref().unwrap_or_default()));
                    shown = json!(Webhook { key: None, ..webhook.clone() });
                }
                Step::Action { kind, settings } => shown = self.add_action(*kind, settings),
                _ => {}
            }
            compared.push(shown);
        }
        self.hidden("steps", compared);
    }

    /// Returns the step without its pause, which is a field of its own.
    fn add_action(&mut self, kind: ActionKind, settings: &str) -> Value {
        let mut settings = object_of(serde_json::from_str(settings).unwrap_or_default());
        self.plain("paused", settings.remove("paused"));
        for target in ["site", "account", "group"] {
            let names = settings.get(target).into_iter().chain(settings.get(&format!("{target}s"))).flat_map(texts);
            self.entries(DESTINATIONS, names.map(|name| format!("{target} {name}")));
        }
        if matches!(kind, ActionKind::Encrypt | ActionKind::Decrypt | ActionKind::Sign | ActionKind::Verify) {
            let keys = ["to", "sign_with", "keys", "signed_by", "key"].into_iter().filter_map(|key| settings.get(key));
            self.entries("steps.keys", keys.flat_map(texts));
        }
        Value::Object(settings)
    }
}

/// Empty if the item does not exist.
pub(super) fn fields_of_item(state: &State, item: &ConfigurationItem) -> Fields {
    use ConfigurationItem as Item;
    let mut fields = Fields::default();
    match item {
        Item::Parameter(name, node) => {
            let value = state.parameters.get(&(name.clone(), *node)).map_or("", |row| row.value.as_str());
            match name.as_str() {
                "Sftp.certificateAuthorities" => {
                    let keys = value.split(',').filter_map(|key| key.split_whitespace().nth(1));
                    fields.entries(SSH_AUTHORITIES, keys.map(short_digest));
                }
                "Gateway.allowedOrigins" => fields.entries("origins", value.split_whitespace()),
                _ => fields.plain("value", value),
            }
        }
        Item::Integration(name) => {
            if let Some(row) = state
                .integrations
                .get(name)
                .filter(|row| KINDS.contains(&row.kind.as_str()) || is_guarded_provider(row))
            {
                fields.add_integration(row);
            }
        }
        Item::Group(name) => {
            if let Some(row) = state.partners.groups().get(name) {
                fields.add_limits(row.quota_bytes, row.quota_files, &row.settings);
            }
        }
        Item::Account(name) => add_account_fields(state, &mut fields, name),
        Item::Route(account, kind) => add_route_fields(state, &mut fields, account.as_ref(), kind),
        Item::Expectation(key) => {
            if let Some(row) = state.expectations.get(key) {
                fields.plain(EXISTS, true);
                fields.plain("paused", row.is_paused);
                fields.hidden("mail", &row.mail);
                let settings = object_of(json!(row.files)).into_iter().chain(object_of(json!(row.rule)));
                settings.for_each(|(name, value)| fields.hidden(&name.replace("_ms", "_s"), value));
            }
        }
        Item::Lane(name) => fields.plain("paused", state.queue.lane(name).is_some_and(|(_, lane)| lane.is_paused)),
    }
    fields
}

fn add_account_fields(state: &State, fields: &mut Fields, name: &AccountName) {
    let Some(row) = state.partners.login_row(name) else { return };
    fields.plain("kind", row.login.as_ref().map(|of| of.kind));
    fields.add_limits(row.quota_bytes, row.quota_files, &row.settings);
    fields.values.extend((!row.enabled).then(|| ("is_enabled".to_owned(), json!(false))));
    fields.hidden("password", row.password.hash());
    for key in state.partners.ssh_keys_of(name) {
        let field = |setting: &str| format!("{SSH_KEYS}[{}].{setting}", key.fingerprint);
        fields.entries(SSH_KEYS, [&key.fingerprint]);
        fields.hidden(&field("label"), &key.label);
        fields.plain(&field("networks"), &key.networks);
        fields.plain(&field("expires_at"), key.expires_ms);
    }
}

fn add_route_fields(state: &State, fields: &mut Fields, account: Option<&AccountName>, kind: &KindPattern) {
    let Some(row) = state.routes.route_in_use(account, kind) else { return };
    let is_suspended = match account {
        Some(account) => {
            state.routes.schedules().get(&(account.clone(), kind.clone())).is_some_and(|row| row.is_suspended)
        }
        None => state.routes.shared_routes().get(kind).is_some_and(|row| row.is_suspended),
    };
    fields.plain(EXISTS, true);
    fields.plain("is_suspended", is_suspended);
    fields.plain("lane", &row.route.lane);
    fields.plain("priority", row.route.priority);
    fields.entries("groups", &row.groups);
    fields.entries("accounts", &row.accounts);
    fields.add_steps(&row.route.steps);
}
