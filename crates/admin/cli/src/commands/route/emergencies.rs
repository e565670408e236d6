//! Keeps `route import` from undoing an emergency. The cluster judges the changes in a dry run of `apply`.

use anyhow::{Result, anyhow};
use flotilla_api::{ConfigurationRequest, IntegrationRequest, ManualChangeView, RouteChange, Service};
use flotilla_client::Client;
use flotilla_model::KindPattern;
use flotilla_settings::without_defaults;
use serde_json::{Value, json};

use crate::commands::configuration::send;
use crate::output::remark;

/// The integrations and routes that an import would save, as a configuration file without secrets.
#[derive(Default)]
pub(super) struct PlannedItems {
    tables: String,
    /// The new integrations that such a file cannot contain, such as private keys.
    left_out: Vec<String>,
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
        self.add_table(&[section, name], &fields)
    }

    /// Add the integrations first.
    pub(super) fn add_route(&mut self, account: &str, kind: &str, route: &RouteChange) -> Result<()> {
        let mut named = route.steps.iter().flat_map(flotilla_routes::references);
        if let Some(new) = named.find(|found| found.kind.is_some() && self.left_out.contains(&found.name)) {
            remark(&format!(
                "{kind} of {account} is not checked for changes by hand, because it needs the new {}",
                new.name
            ));
            return Ok(());
        }
        let mut fields = json!(route);
        let steps = fields["steps"].as_array_mut().into_iter().flatten();
        for webhook in steps.filter(|step| step["type"] == "webhook").filter_map(Value::as_object_mut) {
            webhook.retain(|key, _| key != "key" && key != "keep_key");
        }
        match kind.strip_prefix(KindPattern::SCHEDULE) {
            Some(name) => self.add_table(&["schedules", account, name], &fields),
            None => self.add_table(&["routes", account, kind], &fields),
        }
    }

    fn add_table(&mut self, path: &[&str], fields: &Value) -> Result<()> {
        let path: Vec<String> = path.iter().map(|name| json!(name).to_string()).collect();
        self.tables += &format!("[{}]\n", path.join("."));
        for (key, value) in toml::Table::try_from(without_defaults(fields))? {
            let value = value.to_string().replace("${value:", "$${value:").replace("${secret:", "$${secret:");
            self.tables += &format!("{key} = {value}\n");
        }
        Ok(())
    }

    /// Fails if the cluster would refuse an item, or if the items would undo an emergency that `allow_undo` does not name.
    pub(super) async fn check(self, client: &Client, allow_undo: &[String]) -> Result<()> {
        if self.tables.is_empty() {
            return Ok(());
        }
        let request = ConfigurationRequest {
            text: format!("version = 1\n{}", self.tables),
            file_name: Some("(the changes)".to_owned()),
            dry_run: true,
            allow_undo: allow_undo.to_vec(),
            ..ConfigurationRequest::default()
        };
        let changes = send(client, &request).await?.manual_changes;
        let refused = changes.iter().filter(|change| change.is_refused);
        let lines: Vec<String> = refused.map(|change| format!("\n  {}", change.in_words())).collect();
        if lines.is_empty() {
            return Ok(());
        }
        let (lines, remedy) = (lines.concat(), ManualChangeView::remedy(&changes));
        Err(anyhow!("the file would undo what was done by hand{lines}; {remedy}"))
    }
}
