//! Plans parameters and integrations.

use std::slice::from_ref;
use std::sync::Arc;

use flotilla_api::{IntegrationRequest, Password, SecretChanges, SecretPart};
use flotilla_config::parameters;
use flotilla_model::{Command, Integration, IntegrationName, ParameterChange, PutIntegration, parameter_names};
use serde_json::{Value, json};

use super::errors::KeyError;
use super::item::{Fields, Item};
use super::keys::{Secret, parse};
use super::plan::{Planner, new_secret, wait};
use super::reader::Entry;
use super::references::scalar_text;
use crate::certificates::{check_switch, is_switch};
use crate::error::ApiError;
use crate::resources::{integrations, new_password, typed_name};
use crate::server::now_ms;

/// The file has the settings of a service beside its addresses, but a request nests them.
fn request_of(kind: &str, mut settings: Fields) -> Result<IntegrationRequest, KeyError> {
    let common = ["urls", "authorities_pem"].into_iter().filter_map(|key| settings.remove_entry(key));
    let mut request: Fields = common.collect();
    match kind {
        Integration::SIGN_ON => request.insert("sign_on".to_owned(), settings.into()),
        _ => request.insert("service".to_owned(), json!({ kind: settings })),
    };
    parse(request)
}

impl Planner<'_> {
    pub(super) fn parameter(&mut self, entry: &Entry) -> Option<()> {
        let Some(text) = entry.fields.get("value").and_then(scalar_text) else {
            return self.fail(entry, "value", "a parameter is a text, a number, or true or false");
        };
        let value = self.check(entry, parameters::validate(&entry.item.name, &text))?;
        let result = self.set_parameter(&entry.item, Some(value.to_string()));
        self.check(entry, result)
    }

    pub(super) fn set_parameter(&mut self, item: &Item, value: Option<String>) -> Result<(), ApiError> {
        let change = ParameterChange { name: item.name.clone(), node: None, value, expected_version: None };
        if is_switch(&change) {
            check_switch(&self.state, from_ref(&change), now_ms())?;
        }
        let former_list = new_password::leaked_list(&self.state);
        let ParameterChange { name, node, value, expected_version } = change;
        let changed_by = self.author.to_owned();
        self.put(
            item,
            Command::set_parameter(ParameterChange { name, node, value, expected_version }, changed_by, now_ms()),
            Vec::new(),
        )?;
        let list = new_password::leaked_list(&self.state);
        if list != former_list {
            new_password::require_readable_list(flotilla_credentials::check_not_leaked(&list, ""))?;
        }
        if item.name == parameter_names::REPLICAS {
            self.report.warnings.extend(self.state.replica_shortfall());
        }
        Ok(())
    }

    pub(super) fn service(&mut self, entry: &Entry, kind: &str) -> Option<()> {
        let name: IntegrationName = self.check(entry, typed_name(&entry.item.name))?;
        let mut fields = entry.fields.clone();
        let stored = self.fields(&entry.item).unwrap_or_default();
        let has_secrets = ![Integration::PGP_KEY, Integration::CALENDAR].contains(&kind);
        let secrets =
            if has_secrets { self.service_secrets(entry, &mut fields, &stored) } else { Some(Default::default()) };
        let request = self.typed(entry, "", fields, |fields| request_of(kind, fields));
        let ((secrets, passphrase), request) = secrets.zip(request).filter(|_| entry.unread.is_empty())?;
        let given = secrets.iter().filter(|(_, text)| text.is_some()).map(|(part, _)| part.name());
        let mut given: Vec<_> = given.map(|key| new_secret(key, stored.contains_key(key))).collect();
        let request = IntegrationRequest { secrets, passphrase, ..request };
        let state = Arc::new(self.state.clone());
        let checked = wait(integrations::checked(self.admin, &state, &name, request, &mut None));
        let mut integration = self.check(entry, checked)?;
        let keys = self.admin.parts().secrets.current();
        let open = |row: &Integration| keys.parts_of(&name, row);
        // Sealing gives other bytes each time, so the opened secrets are compared.
        if let Some(former) = state.integrations.get(&name).filter(|former| open(former) == open(&integration)) {
            integration.secret.clone_from(&former.secret);
            given.clear();
        }
        self.put_entry(
            entry,
            Command::Integrations(PutIntegration { name, integration, expected_version: None, now_ms: now_ms() }),
            given,
        )
    }

    /// Takes the parts of the secret and their passphrase out of `fields`.
    fn service_secrets(
        &mut self,
        entry: &Entry,
        fields: &mut Fields,
        stored: &Fields,
    ) -> Option<(SecretChanges, Option<Password>)> {
        let mut changes = SecretChanges::new();
        let mut is_valid = true;
        for part in SecretPart::ALL {
            let value: Option<Value> = fields.remove(part.name());
            let is_stored = stored.contains_key(part.name());
            if value.is_none() && is_stored {
                self.keeps_secret(&entry.item, part.name());
            }
            match self.secret(entry, part.name(), value, is_stored) {
                Some(Secret::Given(text)) => changes.extend([(part, Some(Password::new(text)))]),
                Some(Secret::Removed) => changes.extend([(part, None)]),
                Some(Secret::Kept) => {}
                None => is_valid = false,
            }
        }
        let has_file = changes.iter().any(|(part, text)| part.is_file() && text.is_some());
        let passphrase = match self.secret(entry, "passphrase", fields.remove("passphrase"), !has_file)? {
            Secret::Given(text) if has_file => Some(Password::new(text)),
            _ => None,
        };
        is_valid.then_some((changes, passphrase))
    }

    pub(super) fn keeps_secret(&mut self, item: &Item, path: &str) {
        self.report
            .warnings
            .push(format!("{item}.{path}: the stored secret is kept; to remove it, set the key to false"));
    }
}
