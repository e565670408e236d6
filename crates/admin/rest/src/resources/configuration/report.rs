//! Describes a plan: the old and new values of each changed item, and what the routes mean for their partners.

use flotilla_api::{ItemAction, ItemChange, KeyChange};
use flotilla_model::grants::{detached_from_source, kept_credentials, kept_in_words};
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    AccountName, Integration, IntegrationName, KindPattern, SshKey, State, Step, compare_fields, routes,
};
use serde_json::Value;

use super::item::{Fields, Item, Section};
use super::plan::Planner;
use super::reader::Entry;
use super::references::secret_name;
use super::stored;
use super::writer::inline;
use crate::resources::route_reach::{reach, total_deletions};

/// A longer list shows only the entries that differ.
const WHOLE_LIST_MAX: usize = 8;
/// The partners that the warnings of one route name.
const PARTNERS_NAMED: usize = 1000;

fn shown(value: &Value) -> String {
    // The name that the export gives to a webhook's key is not the one in the caller's file.
    match value.get("key").filter(|key| secret_name(key).is_some()) {
        Some(key) => inline(value).replace(&format!("key = {}", inline(key)), "key = (secret)"),
        None if secret_name(value).is_some() => "(secret)".to_owned(),
        None => inline(value),
    }
}

/// The keys with their values as TOML. Steps stay a list, so that they are compared one by one. Each entry of a set becomes a key of its
/// own, after the set's name and a space.
fn as_toml(fields: Fields, is_set: impl Fn(&str) -> bool) -> Fields {
    let mut texts = Fields::new();
    for (key, value) in fields {
        match &value {
            Value::Array(steps) if key == "steps" => texts.extend([(key, steps.iter().map(shown).collect::<Value>())]),
            Value::Array(entries) if is_set(&key) => {
                texts.extend(entries.iter().map(shown).map(|entry| (format!("{key} {entry}"), Value::String(entry))));
            }
            _ => texts.extend([(key, Value::String(shown(&value)))]),
        }
    }
    texts
}

/// The differences in the file's own terms.
fn changed_keys(old: Fields, new: Fields) -> Vec<KeyChange> {
    let accounts = [&old, &new].map(|fields| fields.get("accounts").and_then(Value::as_array).map_or(0, Vec::len));
    // The model sorts these two lists, so their order cannot change.
    let is_set = |key: &str| key == "ssh_keys" || (key == "accounts" && accounts[0].max(accounts[1]) > WHOLE_LIST_MAX);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let changes = compare_fields(&as_toml(old, is_set), &as_toml(new, is_set), &text).into_iter();
    let key_of = |field: &str| field.split(' ').next().unwrap_or_default().to_owned();
    changes.map(|change| KeyChange { key: key_of(&change.field), old: change.old, new: change.new }).collect()
}

impl Planner<'_> {
    /// `original` is the state before the plan. With `only`, the routes are checked for that account alone.
    pub(super) fn describe(&mut self, original: &State, only: Option<&AccountName>) {
        let mut changes = Vec::new();
        let mut warnings = Vec::new();
        for (item, secrets) in &self.changed {
            let old = stored::fields(original, &self.admin.parts().secrets, item);
            let new = self.fields(item);
            let action = match (&old, &new) {
                (None, _) => ItemAction::Add,
                (_, None) => ItemAction::Remove,
                _ => ItemAction::Change,
            };
            let mut keys = changed_keys(old.unwrap_or_default(), new.unwrap_or_default());
            keys.retain(|change| secrets.iter().all(|secret| secret.key != change.key));
            keys.extend(secrets.iter().cloned());
            changes.push(ItemChange { item: item.to_string(), action, keys });
            warnings.extend(self.replaced_key(original, item));
            warnings.extend(self.new_certificates(original, item));
            warnings.extend(self.partner_warnings(item));
            warnings.extend(self.provider_warning(item));
            warnings.extend(self.kept_at_reset(original, item));
            warnings.extend(self.changed_access(item).unwrap_or_default());
            warnings.extend(self.dropped_roles(original, item).unwrap_or_default());
        }
        // A changed account can lose a value that its unchanged route uses.
        let own = match only {
            Some(account) => {
                super::set_up::own_routes(&self.state, account).into_iter().map(|(_, item)| item).collect()
            }
            None => stored::own_routes(&self.state),
        };
        for item in own {
            let owner = Item::new(Section::Accounts, item.owner.as_deref().unwrap_or_default());
            if (self.changed.contains_key(&item) || self.changed.contains_key(&owner))
                && let Ok((Some(account), kind)) = item.route_key()
                && let Some(row) = self.state.routes.route_in_use(Some(&account), &kind)
            {
                warnings.extend(self.route_warnings(&item, None, &row.route.steps, &[account]));
            }
        }
        // A new account can lack a value for a shared route that stays as it is.
        for (kind, row) in self.state.routes.shared_routes().iter() {
            let accounts: Vec<_> = match only {
                Some(account) if routes::shared_routes_of(&self.state, account).any(|(own, _)| own == kind) => {
                    vec![account.clone()]
                }
                Some(_) => continue,
                None => routes::accounts_of_route(&self.state, row).cloned().collect(),
            };
            warnings.extend(self.route_warnings(&Item::of_route(None, kind), Some(kind), &row.route.steps, &accounts));
        }
        let accounts = self.state.partners.accounts().values().map(|row| &row.name);
        let accounts = accounts.filter(|name| only.is_none_or(|only| only == *name));
        warnings.extend(
            accounts
                .filter_map(|name| flotilla_routes::lost_memory_warning(original, &self.state, name))
                .take(PARTNERS_NAMED),
        );
        self.report.changes = changes;
        self.report.warnings.extend(warnings);
    }

    /// Names the partners' own keys that stay although the account's list lacks them, or that the list cannot remove later.
    pub(super) fn name_partner_keys(&mut self, entries: &[Entry]) {
        for Entry { item, fields, .. } in
            entries.iter().filter(|entry| matches!(entry.item.section, Section::Accounts | Section::Logins))
        {
            let (Ok(name), listed) = (item.name.parse::<AccountName>(), fields.get("ssh_keys")) else { continue };
            let text = listed.map(Value::to_string).unwrap_or_default();
            let own = self.state.partners.ssh_keys_of(&name).filter(|key| key.is_partners_own());
            let (in_file, others): (Vec<&SshKey>, Vec<&SshKey>) = own.partition(|key| text.contains(&key.public));
            self.report.warnings.extend(in_file.iter().map(|SshKey { fingerprint, .. }| {
                format!("{item}.ssh_keys: {fingerprint} is the partner's own key, so deleting it from the file does not remove it")
            }));
            if !others.is_empty() && (listed.is_some() || self.request.prune) {
                self.report.kept.push(format!("{item}.ssh_keys"));
            }
        }
    }

    /// Names the credentials that outlast a replaced password, and the directory or provider that it replaces.
    fn kept_at_reset(&self, original: &State, item: &Item) -> Option<String> {
        let name = AccountName::parse(&item.name)
            .ok()
            .filter(|_| matches!(item.section, Section::Accounts | Section::Logins))?;
        let old = &original.partners.login_row(&name)?.password;
        let new = self.state.partners.login_row(&name)?.password.hash()?;
        if old.directory_person().is_none() && old.hash()? == new {
            return None;
        }
        let owner = LoginName::Partner(name);
        let kept = kept_in_words(&kept_credentials(&self.state, &owner));
        let remarks: Vec<_> = detached_from_source(original, &self.state, &owner).into_iter().chain(kept).collect();
        (!remarks.is_empty()).then(|| format!("{item}.password: {}", remarks.join("; ")))
    }

    /// Nobody can compare two armoured keys by eye.
    fn replaced_key(&self, original: &State, item: &Item) -> Option<String> {
        if item.section != Section::Services(Integration::PGP_KEY) {
            return None;
        }
        let name: IntegrationName = item.name.parse().ok()?;
        let detail = |state: &State| flotilla_integrations::detail(state, &name, state.integrations.get(&name)?);
        let old = detail(original)?;
        let new = detail(&self.state)?;
        (old != new).then(|| format!("{item}: the {old} is replaced by the {new}"))
    }

    fn new_certificates(&self, original: &State, item: &Item) -> Vec<String> {
        let name = IntegrationName::parse(&item.name).ok().filter(|_| item.section == Section::As2Partners);
        let of = |state: &State| {
            let row = name.as_ref().and_then(|name| state.integrations.get(name));
            row.map(flotilla_integrations::as2_certificates).unwrap_or_default()
        };
        let old = of(original);
        let new = of(&self.state).into_iter().filter(|certificate| !old.contains(certificate));
        new.map(|certificate| format!("{item}: confirm the new certificate {}", certificate.in_words())).collect()
    }

    /// The users of a provider who gain or lose access as soon as its mappings are stored.
    fn changed_access(&self, item: &Item) -> Option<Vec<String>> {
        let name = IntegrationName::parse(&item.name).ok().filter(|_| item.section == Section::SignOn)?;
        let settings = flotilla_oidc::settings_of(self.state.integrations.get(&name)?)?;
        if !self.admin.parts().sign_ons.as_ref()?.has_scim(&self.state, &name) {
            return None;
        }
        let changes = flotilla_scim::Provisioner::new(&name, &settings).pending_changes(&self.state);
        let mut warnings: Vec<_> =
            changes.iter().take(PARTNERS_NAMED).map(|change| format!("{item}: {change}")).collect();
        let more = changes.len() - warnings.len();
        warnings.extend((more > 0).then(|| format!("{item}: there are {more} more such changes")));
        Some(warnings)
    }

    fn dropped_roles(&self, original: &State, item: &Item) -> Option<Vec<String>> {
        let name = IntegrationName::parse(&item.name).ok().filter(|_| item.section == Section::SignOn)?;
        let warnings = crate::resources::mappings::dropped_roles(original, &name, self.state.integrations.get(&name)?);
        Some(warnings.iter().map(|warning| format!("{item}: {warning}")).collect())
    }

    fn provider_warning(&self, item: &Item) -> Option<String> {
        let name = IntegrationName::parse(&item.name).ok().filter(|_| item.section == Section::SignOn)?;
        let warning = crate::resources::providers::warning(&self.state, self.state.integrations.get(&name)?)?;
        Some(format!("{item}: {warning}"))
    }

    fn partner_warnings(&self, item: &Item) -> Vec<String> {
        let name = IntegrationName::parse(&item.name).ok().filter(|_| item.section == Section::As2Partners);
        let row = name.and_then(|name| self.state.integrations.get(&name));
        row.into_iter().flat_map(flotilla_integrations::warnings).map(|warning| format!("{item}: {warning}")).collect()
    }

    fn route_warnings(
        &self,
        item: &Item,
        shared: Option<&KindPattern>,
        steps: &[Step],
        accounts: &[AccountName],
    ) -> Vec<String> {
        let reach = reach(&self.state, shared, steps, accounts);
        let lacking =
            reach.lacking.iter().map(|one| format!("{item}: runs will fail for {}: {}", one.account, one.problem));
        let hidden = reach.hidden.iter().map(|one| format!("{item}: {} does not use it: {}", one.account, one.problem));
        let mut warnings: Vec<_> = lacking.chain(hidden).take(PARTNERS_NAMED).collect();
        let more = reach.lacking.len() + reach.hidden.len() - warnings.len();
        warnings.extend((more > 0).then(|| format!("{item}: there are such warnings for {more} more accounts")));
        if !self.changed.contains_key(item) {
            return warnings;
        }
        warnings.extend(reach.warnings.iter().map(|warning| format!("{item}: {warning}")));
        warnings.extend(accounts.is_empty().then(|| format!("{item}: it applies to no account")));
        if matches!(item.section, Section::Schedules | Section::SharedSchedules) {
            let deletes = total_deletions(&self.state, shared, steps, accounts).filter(|deletes| deletes.files > 0);
            warnings.extend(deletes.map(|deletes| format!("{item}: a run would now delete {} files", deletes.files)));
        }
        warnings
    }
}
