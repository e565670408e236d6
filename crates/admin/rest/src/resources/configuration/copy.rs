//! The set-up for a new partner like an existing one.
//!
//! A copy must not let the original in, nor send it the new partner's files or mails. So only the listed settings are taken, and a
//! route that is tied to the original is left out. The remarks name whatever is missing or cannot be judged.

use flotilla_api::PartnerSetUp;
use flotilla_api::account_settings;
use flotilla_model::{AccountName, Integration, IntegrationName, Login, State};
use serde_json::Value;

use super::item::{Fields, Item, Section};
use super::references::secret_name;
use super::set_up::tables_in;
use super::stored;
use crate::server::{GuardedSecretHandle, Scope};

/// The keys of an account that say nothing about who the partner is. A new setting is left out until it is listed here.
const COPIED: [&str; 15] = [
    "groups",
    "folders",
    "rights",
    "protocols",
    "is_keys_only",
    "requires_key_and_password",
    "code_protocols",
    "quota_bytes",
    "quota_files",
    "sessions_max",
    "bytes_per_second",
    "unrouted_files",
    "hold_until_scanned",
    "archive_days",
    "links",
];
const ONLY_FOR_ADMINISTRATORS: [&str; 4] = ["links", "hold_until_scanned", "archive_days", "unrouted_files"];
/// The settings of steps that name sites, AS2 partners or public keys.
const NAMING: [&str; 4] = ["site", "sites", "signed_by", "to"];
/// The settings of steps that hand files to other accounts.
const RECEIVERS: [&str; 3] = ["account", "accounts", "variable"];

/// The values that identify the original.
struct Original<'a> {
    state: &'a State,
    name: &'a str,
    site: Option<Value>,
    key: Option<Value>,
    /// The domains of its contact and its logins, each after an `@`.
    domains: Vec<String>,
}

pub(super) fn copy_of(
    state: &State,
    secrets: &GuardedSecretHandle,
    scope: &Scope,
    name: &AccountName,
    mut set_up: PartnerSetUp,
) -> PartnerSetUp {
    let domain = |address: &str| address.rfind('@').map(|at| address[at..].to_lowercase());
    let domains = state.logins_of(name).filter_map(Login::mail).filter_map(domain).collect();
    let [site, key] = ["site", "pgp_key"].map(|key| set_up.account.get(key).cloned());
    let original = Original { state, name: name.as_str(), site, key, domains };
    let (mut remarks, mut left_out) = (Vec::new(), vec!["passwords and SSH keys".to_owned()]);
    let groups = state.settings_of(name).groups().iter().map(|group| Item::new(Section::Groups, group.as_str()));
    let of_groups: Vec<Fields> = groups.filter_map(|item| stored::fields(state, secrets, &item)).collect();
    // A delegate cannot override what a group sets.
    let is_reserved = |key: &str| {
        ONLY_FOR_ADMINISTRATORS.contains(&key)
            || (key != "folders" && of_groups.iter().any(|group| group.contains_key(key)))
    };
    set_up.account.retain(|key, _| {
        let is_copied = COPIED.contains(&key.as_str()) && !(scope.is_of_delegate() && is_reserved(key));
        let is_worth_naming = !is_copied && !["is_enabled", "is_logins_only"].contains(&key.as_str());
        let setting = account_settings::ALL.iter().find(|setting| setting.name == key.as_str());
        left_out.extend(
            is_worth_naming.then(|| format!("“{}”", setting.map_or(key.as_str(), |setting| setting.form.label))),
        );
        is_copied
    });
    left_out.extend((!std::mem::take(&mut set_up.logins).is_empty()).then(|| "its further logins".to_owned()));
    if set_up.account.get("folders").is_some_and(|folders| original.is_named_in(folders)) {
        remarks.push(format!("A folder has the name {name} in its path, title or file names."));
    }
    remarks.push(format!("Not copied from {name}: {}.", left_out.join(", ")));
    if let Some(own) = scope.groups() {
        if let Some(Value::Array(groups)) = set_up.account.get_mut("groups") {
            let count = groups.len();
            groups.retain(|group| own.iter().any(|own| group == own.as_str()));
            if groups.len() < count {
                remarks.push(format!(
                    "{name} is also in a group that you do not manage. Its settings and limits are not copied."
                ));
            }
        }
        if set_up.routes.len() + set_up.shared_routes.len() + set_up.expectations.len() > 0 {
            remarks.push(format!(
                "The routes and deadlines of {name} itself are not copied: ask an administrator for them."
            ));
        }
        return PartnerSetUp { account: set_up.account, remarks, ..PartnerSetUp::default() };
    }
    set_up.routes.retain(|kind, route| {
        let mut destinations = Vec::new();
        let tie = tables_in(route, "steps").find_map(|step| original.untie(step, &mut destinations));
        remarks.extend(match &tie {
            Some(tie) => Some(format!("The route {kind} is not copied, because it has {tie}.")),
            None if destinations.is_empty() => None,
            None => Some(format!(
                "The route {kind} names {}. Check that this is right for the new partner.",
                destinations.join(", ")
            )),
        });
        tie.is_none()
    });
    for (key, expectation) in &mut set_up.expectations {
        original.replace_addresses(expectation);
        if expectation.values().any(|value| original.is_named_in(value)) {
            remarks.push(format!("The deadline {key} has the name {name} in its settings. Adapt it after saving."));
        }
    }
    PartnerSetUp { version: 0, remarks, ..set_up }
}

fn texts_in(value: &mut Value) -> &mut [Value] {
    match value {
        Value::Array(all) => all.as_mut_slice(),
        one => std::slice::from_mut(one),
    }
}

impl Original<'_> {
    /// Whether a text has the original's name as a word of its own.
    fn is_named_in(&self, value: &Value) -> bool {
        let text = match value {
            Value::String(text) => text,
            Value::Array(all) => return all.iter().any(|one| self.is_named_in(one)),
            Value::Object(all) => return all.values().any(|one| self.is_named_in(one)),
            _ => return false,
        };
        let (text, name) = (text.to_lowercase(), self.name.to_lowercase());
        let is_word = |at: usize| {
            !text[..at].ends_with(char::is_alphanumeric) && !text[at + name.len()..].starts_with(char::is_alphanumeric)
        };
        !text.starts_with("{partner.") && text.match_indices(&name).any(|(at, _)| is_word(at))
    }

    fn replace_addresses(&self, fields: &mut Fields) {
        let Some(Value::Array(addresses)) = fields.get_mut("to") else { return };
        let mut kept = Vec::new();
        for address in addresses.drain(..) {
            let text = address.as_str().unwrap_or_default().trim_end_matches('>').to_lowercase();
            let is_theirs = self.domains.iter().any(|domain| text.ends_with(domain.as_str()));
            let address = if is_theirs { Value::from("{partner.contact}") } else { address };
            if !kept.contains(&address) {
                kept.push(address);
            }
        }
        *addresses = kept;
    }

    /// Puts placeholders in place of the original's site, key and addresses. Returns what still ties the step to the original, and adds
    /// the destinations that may be the original's or ours.
    fn untie(&self, step: &mut Fields, destinations: &mut Vec<String>) -> Option<String> {
        let kind = step.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
        let known = destinations.len();
        let has_addresses = ["notify", "share"].contains(&kind.as_str());
        if has_addresses {
            self.replace_addresses(step);
        }
        for (key, value) in step.iter_mut().filter(|(key, _)| *key != "type") {
            if secret_name(value).is_some() {
                return Some("a secret".to_owned());
            }
            for value in texts_in(value) {
                let text = value.as_str().unwrap_or_default().to_owned();
                let named = IntegrationName::parse(&text).ok().filter(|_| NAMING.contains(&key.as_str()));
                let row = named.and_then(|name| self.state.integrations.get(&name));
                if row.is_some() && self.site.as_ref() == Some(&*value) {
                    *value = "{partner.site}".into();
                } else if row.is_some() && self.key.as_ref() == Some(&*value) {
                    *value = "{partner.key}".into();
                } else if self.is_named_in(value) {
                    return Some(format!("the name {} in “{text}”", self.name));
                } else if let Some(row) = row.filter(|row| row.kind != Integration::SITE || kind == "fetch") {
                    // Our own key has its private part.
                    if row.kind != Integration::PGP_KEY || row.secret.is_none() {
                        return Some(format!("the {} {text}, which may belong to {}", row.kind, self.name));
                    }
                } else if row.is_some() || key == "url" || (has_addresses && key == "to" && !text.starts_with('{')) {
                    destinations.push(text);
                } else if RECEIVERS.contains(&key.as_str()) && !text.contains('{') {
                    destinations.push(format!("the {} {text}", key.trim_end_matches('s')));
                }
            }
        }
        // A folder at a common destination can be the original's alone.
        let folder = step.get("folder").and_then(Value::as_str).filter(|_| destinations.len() > known);
        destinations.extend(folder.map(|folder| format!("its folder {folder}")));
        None
    }
}
