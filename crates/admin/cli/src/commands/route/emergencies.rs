//! Sends the changes of `route import` as one request to `apply`, which makes all or none, and refuses to undo an emergency.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, ensure};
use flotilla_api::{ALL_ITEMS, ConfigurationRequest, IntegrationRequest, ManualChangeView, RouteChange, Service};
use flotilla_client::{Client, ClientError};
use flotilla_integrations::SecretParts;
use flotilla_model::KindPattern;
use flotilla_settings::without_defaults;
use serde_json::{Map, Value, json};

use crate::commands::configuration::send;

/// The integrations and routes that an import would save or remove, as a request to apply a file.
#[derive(Default)]
pub(super) struct PlannedItems {
    tables: String,
    /// The new integrations that such a file cannot contain, such as private keys.
    pub(super) left_out: Vec<String>,
    /// The routes that need one of those, and can only be checked once it is saved.
    dependent_tables: String,
    /// See [`is_old_node`].
    pub(super) is_for_old_node: bool,
    secrets: Map<String, Value>,
    removed_routes: BTreeMap<String, Vec<String>>,
    removed_integrations: Vec<String>,
}

/// Leaves out the defaults, and protects texts from being read as references.
fn literal(fields: &Value) -> Result<Value> {
    let text = without_defaults(fields).to_string().replace("${value:", "$${value:").replace("${secret:", "$${secret:");
    Ok(serde_json::from_str(&text)?)
}

fn table(path: &[&str], fields: &Value) -> Result<String> {
    let path: Vec<String> = path.iter().map(|name| json!(name).to_string()).collect();
    let mut text = format!("[{}]\n", path.join("."));
    for (key, value) in toml::Table::try_from(fields)? {
        text += &format!("{key} = {value}\n");
    }
    Ok(text)
}

/// Whether the node runs release 0.10, which can check an import but needs a request for each change.
pub(super) async fn is_old_node(client: &Client) -> bool {
    let text = "version = 1\n".to_owned();
    let request = ConfigurationRequest { text, dry_run: true, by_hand: true, ..ConfigurationRequest::default() };
    let answer = client.apply_configuration(&request).await;
    matches!(answer, Err(ClientError::Refused { problem, .. }) if problem.detail.contains("unknown field `by_hand`"))
}

impl PlannedItems {
    pub(super) fn add_integration(&mut self, name: &str, request: &IntegrationRequest) -> Result<()> {
        let Some(service) = &request.service else { return Ok(()) };
        let section = match service {
            Service::Site(_) => "sites",
            Service::Calendar(_) => "calendars",
            Service::Mail(_) => "mail_servers",
            Service::Scanner(_) => "scanners",
            Service::PgpKey(_) if request.password.is_none() => "public_keys",
            _ => {
                self.left_out.push(name.to_owned());
                return Ok(());
            }
        };
        let mut fields = json!(service)[service.kind()].take();
        fields["urls"] = json!(request.urls);
        fields["authorities_pem"] = json!(request.authorities_pem);
        let mut fields = literal(&fields)?;
        for (part, text) in &request.secrets {
            fields[part.name()] = text.as_ref().map_or(json!(false), |text| self.secret(text.as_str()));
        }
        if let Some(text) = &request.password {
            fields[SecretParts::part_of_unnamed(service.kind(), text.as_str()).name()] = self.secret(text.as_str());
        }
        if let Some(text) = &request.passphrase {
            fields["passphrase"] = self.secret(text.as_str());
        }
        self.tables += &table(&[section, name], &fields)?;
        Ok(())
    }

    /// Returns the reference to the secret.
    fn secret(&mut self, text: &str) -> Value {
        let name = format!("SECRET_{}", self.secrets.len());
        let reference = format!("${{secret:{name}}}");
        self.secrets.insert(name, json!(text));
        json!(reference)
    }

    pub(super) fn remove_route(&mut self, account: &str, kind: &str) {
        self.removed_routes.entry(account.to_owned()).or_default().push(kind.to_owned());
    }

    pub(super) fn remove_integration(&mut self, name: &str) {
        self.removed_integrations.push(name.to_owned());
    }

    pub(super) fn has_dependent_routes(&self) -> bool {
        !self.dependent_tables.is_empty()
    }

    /// Add the integrations first.
    pub(super) fn add_route(&mut self, account: &str, kind: &str, route: &RouteChange) -> Result<()> {
        let given = json!(route);
        let mut fields = literal(&given)?;
        let steps = fields.get_mut("steps").and_then(Value::as_array_mut).into_iter().flatten().enumerate();
        for (position, step) in steps.filter(|(_, step)| step["type"] == "webhook") {
            let Some(webhook) = step.as_object_mut() else { continue };
            let keeps_key = webhook.remove("keep_key") == Some(json!(true));
            if let Some(key) = given["steps"][position]["key"].as_str().filter(|key| !key.is_empty()) {
                webhook.insert("key".to_owned(), self.secret(key));
            } else {
                // A reference without a value keeps the stored key, and fails if there is none.
                webhook.insert("key".to_owned(), if keeps_key { json!("${secret:WEBHOOK_KEY}") } else { json!(false) });
            }
        }
        let text = match kind.strip_prefix(KindPattern::SCHEDULE) {
            Some(name) => table(&["schedules", account, name], &fields)?,
            None => table(&["routes", account, kind], &fields)?,
        };
        let mut named = route.steps.iter().flat_map(flotilla_routes::references);
        if named.any(|found| found.kind.is_some() && self.left_out.contains(&found.name)) {
            self.dependent_tables += &text;
        } else {
            self.tables += &text;
        }
        Ok(())
    }

    /// `None` if `apply` has nothing to do.
    pub(super) fn request(&self, allow_undo: &[String]) -> Option<ConfigurationRequest> {
        let is_empty = self.tables.is_empty() && self.removed_routes.is_empty() && self.removed_integrations.is_empty();
        (!is_empty || self.has_dependent_routes()).then(|| ConfigurationRequest {
            text: format!("version = 1\n{}{}", self.tables, self.dependent_tables),
            file_name: Some("(the changes)".to_owned()),
            by_hand: !self.is_for_old_node,
            values: self.secrets.clone(),
            without_routes: self.removed_routes.clone(),
            without_integrations: self.removed_integrations.clone(),
            allow_undo: allow_undo.to_vec(),
            ..ConfigurationRequest::default()
        })
    }

    /// Fails if the cluster would refuse an item, or if the items would undo an emergency that `allow_undo` does not name.
    pub(super) async fn check(&self, client: &Client, allow_undo: &[String], are_keys_saved: bool) -> Result<()> {
        ensure!(
            !self.is_for_old_node || self.removed_routes.is_empty() || allow_undo.iter().any(|item| item == ALL_ITEMS),
            "this node cannot check whether the removed routes hold back files: use an upgraded node, or --allow-undo"
        );
        let Some(mut request) = self.request(allow_undo) else { return Ok(()) };
        request.dry_run = true;
        let is_partial = self.has_dependent_routes() && !are_keys_saved;
        if is_partial {
            request.text = format!("version = 1\n{}", self.tables);
        }
        if is_partial || self.is_for_old_node {
            request.without_routes.clear();
            request.without_integrations.clear();
        }
        let changes = send(client, &request).await?.manual_changes;
        let refused = changes.iter().filter(|change| change.is_refused);
        let lines: Vec<String> = refused.map(|change| format!("\n  {}", change.in_words())).collect();
        if lines.is_empty() {
            return Ok(());
        }
        let lines = lines.concat();
        let remedy = ManualChangeView::remedy(&changes);
        Err(anyhow!("the file would undo what was done by hand{lines}; {remedy}"))
    }
}
