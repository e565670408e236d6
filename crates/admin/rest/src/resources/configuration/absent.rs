//! The items that the cluster has and the file lacks. They are named, or removed if the caller asks for it.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_config::parameters::stricter_value;
use flotilla_model::{
    AccountName, ChangeSharedRoutes, Command, KindPattern, PutKindRoute, PutPartnerGroup, RemoveAccount,
    RemoveExpectation, RemoveIntegration, RemovePartnerGroup, SharedRouteChange, Step, StoredSetting,
};

use super::errors::FileError;
use super::item::{Item, Section};
use super::partners::put_group;
use super::plan::{Planner, in_words};
use super::reader::Entry;
use super::stored;
use crate::error::ApiError;
use crate::resources::typed_name;
use crate::server::now_ms;

impl Planner<'_> {
    pub(super) fn absent_items(&mut self, entries: &[Entry]) {
        let present: BTreeSet<&Item> = entries.iter().map(|entry| &entry.item).collect();
        let mut absent = stored::items(&self.state);
        absent.retain(|item| !present.contains(item));
        // A file that does not mention a protection of new clusters must not switch it off.
        absent.retain(|item| item.section != Section::Parameters || stricter_value(&item.name).is_none());
        // Many files have no such section, and the removal of a provider would lock its administrators out.
        let providers = absent.extract_if(.., |item| item.section == Section::SignOn);
        self.report.kept.extend(providers.map(|item| item.to_string()));
        if !self.request.prune {
            return self.report.kept.extend(absent.iter().map(ToString::to_string));
        }
        // After an error, the copy still has references that the file was meant to remove.
        if !self.errors.is_empty() {
            return;
        }
        let is_counted = |item: &&Item| {
            matches!(item.section, Section::Services(_) | Section::Groups | Section::Accounts | Section::As2Partners)
        };
        let count = absent.iter().filter(is_counted).count();
        let limit = Command::BATCH_REMOVALS_MAX;
        if count > limit {
            let message = format!(
                "{count} accounts, groups and integrations would be removed, but the limit is {limit}: remove them in several steps"
            );
            return self.errors.push(FileError::general(message));
        }
        let needed = self.needed_by(entries);
        // An account cannot be removed while a group shares its folder, nor the group while it has accounts.
        for item in absent.iter().filter(|item| item.section == Section::Groups) {
            let put =
                typed_name(&item.name).map(|name| put_group(name, vec![StoredSetting::SharedFolders(Vec::new())]));
            let result = put.and_then(|put| self.put(item, Command::Partners(PutPartnerGroup(put)), Vec::new()));
            self.note_refusal(item, result);
        }
        for item in absent.iter().rev() {
            let result = match needed.get(item) {
                Some(user) => Err(ApiError::invalid("", format!("{user} needs it"))),
                None => self.remove(item),
            };
            self.note_refusal(item, result);
        }
    }

    /// Plans the removals of `route import --prune`.
    pub(super) fn remove_named_items(&mut self) -> Result<(), ApiError> {
        let request = self.request;
        let removes = !request.without_routes.is_empty() || !request.without_integrations.is_empty();
        if removes && !request.dry_run && !request.by_hand {
            return Err(ApiError::invalid("without_routes", "this needs dry_run or by_hand"));
        }
        for (account, kinds) in &request.without_routes {
            let account: AccountName = typed_name(account)?;
            for kind in kinds {
                let kind =
                    KindPattern::parse(kind).map_err(|error| ApiError::invalid("without_routes", error.to_string()))?;
                self.remove(&Item::of_route(Some(&account), &kind))?;
            }
        }
        for name in &request.without_integrations {
            let typed: flotilla_model::IntegrationName = typed_name(name)?;
            let section = self.state.integrations.get(&typed).and_then(|row| Section::of_kind(&row.kind));
            let Some(section @ Section::Services(_)) = section else {
                return Err(ApiError::invalid("without_integrations", format!("a file cannot remove {name}")));
            };
            self.remove(&Item::new(section, name))?;
        }
        Ok(())
    }

    fn note_refusal(&mut self, item: &Item, result: Result<(), ApiError>) {
        if let Err(error) = result {
            let message = format!("it is not in the file, but cannot be removed: {}", in_words(error));
            self.errors.push(FileError { place: None, key: item.to_string(), message });
        }
    }

    /// The accounts and groups whose removal would silently change or break an item of the file, each with one such item.
    fn needed_by<'e>(&self, entries: &'e [Entry]) -> BTreeMap<Item, &'e Item> {
        let mut needed = BTreeMap::new();
        for Entry { item, fields, .. } in entries.iter().filter(|entry| entry.item.section > Section::Accounts) {
            if item.section == Section::As2Partners {
                let account = fields.get("account").and_then(serde_json::Value::as_str);
                needed.extend(account.map(|account| (Item::new(Section::Accounts, account), item)));
                continue;
            }
            let owners = if item.section == Section::GroupExpectations { Section::Groups } else { Section::Accounts };
            needed.extend(item.owner.iter().map(|owner| (Item::new(owners, owner), item)));
            if item.section >= Section::Expectations || item.section == Section::Logins {
                continue;
            }
            let key = item.route_key().ok();
            let Some(row) = key.and_then(|(account, kind)| self.state.routes.route_in_use(account.as_ref(), &kind))
            else {
                continue;
            };
            let mut accounts: Vec<String> = row.accounts.iter().map(ToString::to_string).collect();
            accounts.extend(row.route.steps.iter().filter_map(Step::target_account).map(|name| name.to_string()));
            needed.extend(accounts.iter().map(|name| (Item::new(Section::Accounts, name), item)));
        }
        needed
    }

    pub(super) fn remove(&mut self, item: &Item) -> Result<(), ApiError> {
        let expected_version = None;
        let command = match item.section {
            Section::Parameters => return self.set_parameter(item, None),
            Section::Services(_) | Section::SignOn | Section::As2Partners => {
                Command::Integrations(RemoveIntegration { name: typed_name(&item.name)?, expected_version })
            }
            Section::Groups => {
                Command::Partners(RemovePartnerGroup { name: typed_name(&item.name)?, expected_version })
            }
            Section::Accounts => Command::Partners(RemoveAccount { name: typed_name(&item.name)? }),
            Section::Logins => Command::Partners(flotilla_model::RemoveLogin {
                account: typed_name(item.owner.as_deref().unwrap_or_default())?,
                name: typed_name(&item.name)?,
            }),
            Section::Expectations | Section::GroupExpectations => {
                Command::Expectations(RemoveExpectation { key: item.expectation_key()?, expected_version })
            }
            Section::Routes | Section::Schedules | Section::SharedRoutes | Section::SharedSchedules => {
                match item.route_key()? {
                    (Some(account), kind) => Command::Routes(PutKindRoute {
                        account,
                        kind,
                        steps: Vec::new(),
                        lane: None,
                        priority: None,
                        expected_version,
                    }),
                    (None, kind) => {
                        let change = SharedRouteChange::Remove { kind, expected_version };
                        Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() })
                    }
                }
            }
        };
        self.put(item, command, Vec::new())
    }
}
