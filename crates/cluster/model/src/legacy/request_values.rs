//! The values of a request for approval in release 0.9. Their hashes and the audit row of the request are part of the state, so a node needs
//! them to replay an old log, and for the requests that are still open when the formats are raised.

use serde::Serialize;
use serde_json::Value;

use super::audit_rows::audit_text;
use crate::approvals::ApprovalChange;
use crate::change::of_node;
use crate::command::Command;
use crate::names::KindPattern;
use crate::partners::{SshAccessChange, StoredSetting};
use crate::password::Password;
use crate::routes::{Route, SharedRouteChange, Step, Webhook};
use crate::sealed::Sealed;
use crate::state::State;
use crate::trust::SshHostKeyChange;
use crate::{
    ChangeAcmeCertificate, ChangeAuditLog, ChangeEvents, ChangeSharedRoutes, ChangeSshAccess, ChangeSshHostKeys,
    CreateApiToken, CreateJoinToken, DistrustAuthority, EventAction, FinishRotation, ParameterChange, ParameterChanges,
    PutAccount, PutAdministrator, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup, RecordOperation,
    RemoveAccount, RemoveAdministrator, RemoveExpectation, RemoveIntegration, RemovePartnerGroup, ReplaceAuthority,
    SetAdministratorEnabled, SetMemberZone, SetParameters, TrustAuthority,
};

/// More values than this never fit in a row of the audit log.
const AUDITED_VALUES_MAX: usize = 200;

/// The texts `before` and `after` of the row that records a request.
pub(crate) fn changed_values_in_words(before: &[OldValues], after: &[OldValues]) -> [Option<String>; 2] {
    [(0, "(hidden)"), (1, "(hidden, set by the requester)")].map(|(side, placeholder)| {
        let mut words = Vec::new();
        for (old, new) in before.iter().zip(after) {
            let changed = new.0.iter().filter(|(name, value)| old.get(name) != Some(value));
            for (name, _) in changed.chain(old.0.iter().filter(|(name, _)| new.get(name).is_none())) {
                words.extend([old, new][side].get(name).map(|value| match value {
                    Shown::Plain(text) => format!("{name}: {text}"),
                    Shown::Secret(_) => format!("{name}: {placeholder}"),
                }));
            }
        }
        words.truncate(AUDITED_VALUES_MAX);
        Some(words.join("; ")).filter(|text| !text.is_empty())
    })
}

#[derive(PartialEq, Eq, Serialize)]
enum Shown {
    Plain(String),
    Secret(Vec<u8>),
}

/// The named values of one subject, in the order of display.
#[derive(Default, Serialize)]
pub(crate) struct OldValues(Vec<(String, Shown)>);

impl OldValues {
    /// Absent and empty values are left out.
    fn add(&mut self, name: &str, value: impl Serialize) {
        let text = match serde_json::to_value(value).unwrap_or_default() {
            Value::Null => return,
            Value::Array(items) if items.is_empty() => return,
            Value::String(text) if text.is_empty() => return,
            Value::String(text) => text,
            other => other.to_string(),
        };
        self.0.push((name.to_owned(), Shown::Plain(text)));
    }

    fn add_fields(&mut self, value: impl Serialize, except: &[&str]) {
        match serde_json::to_value(value).unwrap_or_default() {
            Value::Object(fields) => {
                let shown = fields.iter().filter(|(name, _)| !except.contains(&name.as_str()));
                shown.for_each(|(name, value)| self.add(name, value));
            }
            other => self.add("settings", other),
        }
    }

    fn add_secret(&mut self, name: &str, secret: Option<&Sealed>) {
        self.0.extend(secret.map(|secret| (name.to_owned(), Shown::Secret(secret.0.clone()))));
    }

    fn add_password(&mut self, password: &Password) {
        match password {
            Password::None => {}
            Password::Hash(hash) => self.0.push(("password".to_owned(), Shown::Secret(hash.clone().into_bytes()))),
            Password::Directory(person) => self.add("directory", person),
        }
    }

    fn add_limits(&mut self, quota_bytes: Option<u64>, quota_files: Option<u64>, settings: &[StoredSetting]) {
        self.add("quota_bytes", quota_bytes);
        self.add("quota_files", quota_files);
        settings.iter().for_each(|setting| self.add_fields(setting, &[]));
    }

    fn add_route(&mut self, route: &Route) {
        self.add_steps(&route.steps);
        self.add("lane", &route.lane);
        self.add("priority", route.priority);
    }

    fn add_steps(&mut self, steps: &[Step]) {
        for (index, step) in steps.iter().enumerate() {
            let name = format!("step {}", index + 1);
            match step {
                Step::Action { settings, .. } | Step::When { settings, .. } => {
                    self.add(&name, format!("{} {settings}", step.kind()));
                }
                Step::Webhook(webhook) => {
                    self.add(&name, Step::Webhook(Webhook { key: None, ..webhook.clone() }));
                    self.add_secret(&format!("key of {name}"), webhook.key.as_ref());
                }
                other => self.add(&name, other),
            }
        }
    }

    /// Adds what a command asks for, where the state afterwards does not show it or differs at each repetition.
    pub(crate) fn add_request(&mut self, command: &Command) {
        match command {
            Command::Audit(RecordOperation { after, .. }) => self.add("details", after),
            Command::Queue(ChangeEvents { events, action: EventAction::Retry { steps: Some(steps) }, .. }) => {
                self.add("events", events);
                self.add_steps(steps);
            }
            Command::Administrators(CreateApiToken(token)) => {
                self.add("description", &token.description);
                let lifetime_s = token.expires_ms.map(|end_ms| end_ms.saturating_sub(token.now_ms) / 1000);
                self.add(
                    "lifetime",
                    lifetime_s.map_or_else(|| "unlimited".to_owned(), |seconds| format!("{seconds} s")),
                );
            }
            // In minutes, because the expiry also contains the difference between the log's time and the node's.
            Command::Members(CreateJoinToken { expires_ms, now_ms, .. }) => {
                self.add("lifetime", format!("{} min", expires_ms.saturating_sub(*now_ms) / 60_000));
            }
            Command::Trust(TrustAuthority { authority } | ReplaceAuthority { authority, .. }) => {
                self.add("certificate", &authority.certificate_pem);
            }
            Command::Trust(DistrustAuthority { force, .. } | FinishRotation { force, .. }) => self.add("force", force),
            _ => {}
        }
    }

    fn get(&self, name: &str) -> Option<&Shown> {
        self.0.iter().find(|(other, _)| other == name).map(|(_, value)| value)
    }

    /// One match. A subject that is not listed has the text of the audit log.
    pub(crate) fn of(state: &State, command: &Command) -> Self {
        use Command as C;
        let mut values = Self::default();
        match command {
            C::ChangeApprovals(ApprovalChange::SetPolicy(_)) => {
                values.add("four eyes", state.approvals.policy_in_words())
            }
            C::Audit(RecordOperation { before, .. }) => values.add("replaces", before),
            C::Parameters(SetParameters {
                changes: ParameterChanges::One(ParameterChange { name, node, .. }), ..
            }) => {
                values.add("value", state.parameters.get(&(name.clone(), *node)).map(|row| format!("{:?}", row.value)));
            }
            C::Parameters(SetParameters { changes: ParameterChanges::Import(changes), .. }) => {
                for change in changes {
                    let row = state.parameters.get(&(change.name.clone(), change.node));
                    values.add(&of_node(&change.name, change.node), row.map(|row| format!("{:?}", row.value)));
                }
            }
            C::Integrations(PutIntegration { name, .. } | RemoveIntegration { name, .. }) => {
                if let Some(row) = state.integrations.get(name) {
                    values.add("kind of integration", &row.kind);
                    values.add("addresses", &row.urls);
                    values.add("trusted CAs", &row.authorities_pem);
                    values.add_secret("stored secret", row.secret.as_ref());
                    let settings = serde_json::from_str::<Value>(&row.settings);
                    values.add_fields(settings.unwrap_or_else(|_| Value::String(row.settings.clone())), &[]);
                }
            }
            C::Partners(PutAccount(PutAccount { name, .. }) | RemoveAccount { name }) => {
                if let Some(row) = state.partners.accounts().get(name) {
                    values.add("enabled", row.enabled);
                    values.add_password(&row.password);
                    values.add_limits(row.quota_bytes, row.quota_files, &row.settings);
                }
            }
            C::Partners(PutPartnerGroup(crate::PutPartnerGroup { name, .. }) | RemovePartnerGroup { name, .. }) => {
                if let Some(row) = state.partners.groups().get(name) {
                    values.add("group", name);
                    values.add_limits(row.quota_bytes, row.quota_files, &row.settings);
                }
            }
            C::Administrators(
                PutAdministrator { name, .. } | RemoveAdministrator { name } | SetAdministratorEnabled { name, .. },
            ) => {
                if let Some(row) = state.administrators.get(name) {
                    values.add("role", row.role);
                    values.add("enabled", row.enabled);
                    values.add("must_change_password", row.must_change_password);
                    values.add_password(&row.password);
                    values.add("accounts", state.administrators.delegations().get(name).map(|row| &row.accounts));
                }
            }
            C::Routes(PutKindRoute { account, kind, .. }) => {
                let of_kind = state.routes.kind_routes().get(&(account.clone(), kind.clone()));
                let route =
                    if *kind == KindPattern::of_files() { state.routes.file_routes().get(account) } else { of_kind };
                route.into_iter().for_each(|route| values.add_route(route));
            }
            C::Routes(ChangeSharedRoutes {
                change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
                ..
            }) => {
                if let Some(row) = state.routes.shared_routes().get(kind) {
                    values.add("groups", row.groups.keys().collect::<Vec<_>>());
                    values.add("accounts", row.accounts.keys().collect::<Vec<_>>());
                    values.add("suspended", row.is_suspended.then_some(true));
                    values.add_route(&row.route);
                }
            }
            C::Expectations(PutExpectation { key, .. } | RemoveExpectation { key, .. }) => {
                values.add_fields(state.expectations.get(key), &["version", "first_version", "changed_ms"]);
            }
            C::Partners(ChangeSshAccess {
                account,
                change:
                    SshAccessChange::PutKey(crate::SshKey { fingerprint, .. }) | SshAccessChange::RemoveKey { fingerprint },
                ..
            }) => {
                let key = state.partners.ssh_keys().get(&(account.clone(), fingerprint.clone()));
                values.add_fields(key, &["public", "added_by", "added_ms", "used_ms"]);
            }
            C::Members(SetMemberZone { node, .. }) => {
                values.add("zone", state.members.zone_of(*node));
                values.add("zone rules", if state.members.spans_zones() { "on" } else { "off" });
            }
            C::Audit(ChangeAuditLog { .. }) => {
                values.add("key", state.audit.key().map(|key| key.fingerprint().to_string()))
            }
            C::Trust(ChangeSshHostKeys {
                change: SshHostKeyChange::Put(_) | SshHostKeyChange::Remove { .. }, ..
            }) => {
                state.trust.ssh_host_keys().values().for_each(|key| values.add(&key.algorithm, &key.fingerprint));
            }
            C::Trust(ChangeAcmeCertificate { alias, .. }) => {
                if let Some(row) = state.trust.acme_certificates().get(alias) {
                    values.add_fields(&row.settings, &["external_account"]);
                    let external = row.settings.external_account.as_ref();
                    values.add("external account", external.map(|external| &external.key_id));
                    values.add_secret("external key", external.map(|external| &external.key));
                }
            }
            _ => values.add("state", audit_text(state, command)),
        }
        values
    }
}
