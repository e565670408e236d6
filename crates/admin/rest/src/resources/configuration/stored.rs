//! The state as the file describes it. The export, and the comparison of old and new values, both use this form.

use flotilla_api::account_settings::HasSettings;
use flotilla_api::{AccountView, GroupView, Service, from_ms};
use flotilla_config::parameters::{self, CATALOGUE};
use flotilla_model::{EventKind, Integration, IntegrationName, State};
use flotilla_routes::expectation_settings;
use flotilla_settings::without_defaults;
use serde_json::{Value, json};

use super::item::{Fields, Item, Section};
use super::references::exported_secret;
use crate::resources::steps;
use crate::server::GuardedSecretHandle;

fn section_of(row: &Integration) -> Option<Section> {
    let is_private_key = row.kind == Integration::PGP_KEY && row.secret.is_some();
    Section::of_kind(&row.kind)
        .filter(|_| !is_private_key && (row.kind == Integration::SIGN_ON || Service::of(row).is_some()))
}

/// Everything that the export contains and that `prune` may remove, in the order of the file.
pub(super) fn items(state: &State) -> Vec<Item> {
    let set = CATALOGUE.iter().filter(|one| {
        // A new cluster would not have this default.
        let is_choice = parameters::stricter_value(one.name).is_some() && state.parameters.is_chosen(one.name);
        is_choice || state.parameters.effective(one.name, None).is_some_and(|row| row.value != one.default)
    });
    let mut items: Vec<_> = set.map(|one| Item::new(Section::Parameters, one.name)).collect();
    items.extend(state.integrations.iter().filter_map(|(name, row)| Some(Item::new(section_of(row)?, name.as_str()))));
    items.extend(state.partners.groups().iter().map(|(name, _)| Item::new(Section::Groups, name.as_str())));
    let local = state.partners.accounts().values().filter(|row| row.password.directory_person().is_none());
    items.extend(local.chain(state.partners.further_logins().values()).map(Item::of_login));
    items.extend(own_routes(state));
    items.extend(state.routes.shared_routes().iter().map(|(kind, _)| Item::of_route(None, kind)));
    items.extend(state.expectations.iter().map(|(key, _)| Item::of_expectation(key)));
    items.sort();
    items
}

/// The routes and schedules that belong to single accounts.
pub(super) fn own_routes(state: &State) -> Vec<Item> {
    let of_files = Item::new(Section::Routes, EventKind::FILE_RECEIVED);
    let unnamed = state
        .routes
        .file_routes()
        .iter()
        .map(|(account, _)| Item { owner: Some(account.to_string()), ..of_files.clone() });
    unnamed
        .chain(state.routes.kind_routes().iter().map(|((account, kind), _)| Item::of_route(Some(account), kind)))
        .collect()
}

/// Names the configuration that [`items`] omits.
pub(super) fn left_out(state: &State) -> Vec<String> {
    let mut names = vec![
        "all secrets, second factors, administrators, API tokens, nodes, certificates, host keys and lanes".to_owned(),
    ];
    for (name, row) in state.integrations.iter().filter(|(_, row)| section_of(row).is_none()) {
        let kind = if row.kind == Integration::PGP_KEY { "private OpenPGP key" } else { row.kind.as_str() };
        names.push(format!("the {kind} {name}"));
    }
    for account in state.partners.accounts().values() {
        let person = account.password.directory_person();
        names.extend(
            person.map(|person| format!("the account {}, which comes from {}", account.name, person.directory)),
        );
    }
    // Values outside the catalogue are records of the cluster itself.
    for ((name, node), _) in state.parameters.iter().filter(|((name, _), _)| parameters::find(name).is_some()) {
        names.extend(node.map(|node| format!("the value of {name} on node {node}")));
    }
    names
}

/// The item's keys without those that have their default value; `None` if the item does not exist.
pub(super) fn fields(state: &State, secrets: &GuardedSecretHandle, item: &Item) -> Option<Fields> {
    match item.section {
        Section::Parameters => {
            let default = parameters::find(&item.name)?.default;
            Some(set_keys(
                json!({"value": state.parameters.effective(&item.name, None).map_or(default, |row| row.value.as_str())}),
            ))
        }
        Section::Services(kind) => service(state, secrets, kind, &item.name.parse().ok()?),
        Section::As2Partners => service(state, secrets, Integration::AS2_PARTNER, &item.name.parse().ok()?),
        Section::SignOn => service(state, secrets, Integration::SIGN_ON, &item.name.parse().ok()?),
        Section::Groups => {
            let row = state.partners.groups().get(&item.name.parse().ok()?)?;
            let view = GroupView::of_settings(state.settings_of_group(row));
            Some(with_settings(&view, json!({"quota_bytes": row.quota_bytes, "quota_files": row.quota_files})))
        }
        Section::Accounts | Section::Logins => account(state, item, false),
        Section::Routes | Section::Schedules | Section::SharedRoutes | Section::SharedSchedules => route(state, item),
        Section::Expectations | Section::GroupExpectations => {
            let row = state.expectations.get(&item.expectation_key().ok()?)?;
            Some(set_keys(json!(expectation_settings(row))))
        }
    }
}

/// Drops the unset keys of an object. Nested objects stay whole, because a rule needs its folder even if that is empty.
fn set_keys(object: Value) -> Fields {
    let Value::Object(mut fields) = object else { return Fields::new() };
    let unset = [Value::Null, json!(false), json!(""), json!([])];
    fields.retain(|_, value| !unset.contains(value));
    fields
}

fn with_settings(view: &impl HasSettings, mut object: Value) -> Fields {
    for (setting, value) in view.values() {
        object[setting.name] = value;
    }
    set_keys(object)
}

fn service(state: &State, secrets: &GuardedSecretHandle, kind: &str, name: &IntegrationName) -> Option<Fields> {
    let row = state.integrations.get(name).filter(|row| row.kind == kind)?;
    let mut object = match flotilla_oidc::settings_of(row) {
        Some(provider) => json!(provider),
        None => without_defaults(&Service::of(row)?)[kind].take(),
    };
    object["urls"] = json!(row.urls);
    object["authorities_pem"] = json!(row.authorities_pem);
    if kind != Integration::PGP_KEY {
        for part in secrets.current().parts_of(name, row).unwrap_or_default().names() {
            object[part.name()] = exported_secret(&format!("{part}_{kind}"), name.as_str());
        }
    }
    Some(set_keys(object))
}

/// The keys of an account or of a further login.
pub(super) fn account(state: &State, item: &Item, omits_partner_keys: bool) -> Option<Fields> {
    let login = state.login(&item.name.parse().ok()?).filter(|login| Item::of_login(login.row) == *item)?;
    let row = login.row;
    let name = login.name();
    let keys = state.partners.ssh_keys_of(name).filter(|key| !(omits_partner_keys && key.is_partners_own())).map(|key| {
        let expires_at = key.expires_ms.map(from_ms);
        set_keys(
            json!({"public_key": key.public, "label": key.label, "networks": key.networks, "expires_at": expires_at}),
        )
    });
    let keys: Vec<Fields> = keys.collect();
    let password = row.password.hash().map(|_| exported_secret("password_account", name.as_str()));
    let own = json!({"quota_bytes": row.quota_bytes, "quota_files": row.quota_files, "password": password, "ssh_keys": keys, "kind": login.kind()});
    let settings = if login.is_first() { state.settings_of(name).without_groups() } else { login.own_settings() };
    let mut fields = with_settings(&AccountView::of_settings(settings), own);
    // Without this key, another cluster would ask for the password of an account that has none.
    let needs_password =
        login.is_first() && !login.is_keys_only() && !settings.is_logins_only() && settings.password_from().is_none();
    if needs_password && row.password == flotilla_model::Password::None {
        fields.insert("invite".to_owned(), json!(false));
    }
    if !row.enabled {
        fields.insert("is_enabled".to_owned(), json!(false));
    }
    Some(fields)
}

fn route(state: &State, item: &Item) -> Option<Fields> {
    let (account, kind) = item.route_key().ok()?;
    let row = state.routes.route_in_use(account.as_ref(), &kind)?;
    let mut described = Vec::new();
    let mut keys = 0;
    for step in &row.route.steps {
        let mut fields = set_keys(json!(steps::describe(step).as_change()));
        if fields.remove("keep_key").is_some() {
            keys += 1;
            fields.insert("key".to_owned(), exported_secret(&format!("webhook_key_{keys}"), &item.to_string()));
        }
        described.push(fields);
    }
    let priority = row.route.priority.map(flotilla_model::Priority::value);
    let mut fields = set_keys(json!({
        "groups": row.groups, "accounts": row.accounts, "lane": row.route.lane, "priority": priority, "steps": described,
    }));
    if account.is_none() && row.groups.is_empty() && row.accounts.is_empty() {
        fields.insert("accounts".to_owned(), json!([]));
    }
    Some(fields)
}
