//! Finds the partners that a change affects: through a list of accounts, a group, or their use of an integration.

use std::collections::BTreeSet;

use super::AffectedPartners;
use crate::expectations::ExpectationOwner;
use crate::mention::Mention;
use crate::names::{AccountName, GroupName, IntegrationName};
use crate::partners::AccountSettings;
use crate::routes::{Route, SharedRoute, Step};
use crate::state::State;

/// The accounts and groups that a subject belongs to.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Owners {
    pub(super) accounts: BTreeSet<AccountName>,
    pub(super) groups: BTreeSet<GroupName>,
}

impl Owners {
    pub(super) fn account(name: &AccountName) -> Self {
        Self::accounts([name.clone()])
    }

    /// The account, and the owners of the shared folders that contain these paths.
    pub(super) fn of_paths(state: &State, account: &AccountName, paths: &[&crate::FilePath]) -> Self {
        let paths = paths.iter().filter(|_| state.formats().has(crate::Feature::StaffPermits));
        Self::accounts(paths.map(|path| state.owner_of(account, path.as_str())).chain([account.clone()]))
    }

    pub(super) fn of_login(state: &State, login: &AccountName) -> Self {
        Self::account(state.partners.account_of(login))
    }

    pub(super) fn accounts(names: impl IntoIterator<Item = AccountName>) -> Self {
        Self { accounts: names.into_iter().collect(), ..Self::default() }
    }

    pub(super) fn group(name: &GroupName) -> Self {
        Self { groups: BTreeSet::from([name.clone()]), ..Self::default() }
    }

    pub(super) fn of_expectation(owner: &ExpectationOwner) -> Self {
        match owner {
            ExpectationOwner::Account(name) => Self::account(name),
            ExpectationOwner::Group(name) => Self::group(name),
        }
    }

    pub(super) fn of_shared_route(row: &SharedRoute) -> Self {
        Self { accounts: row.accounts.keys().cloned().collect(), groups: row.groups.keys().cloned().collect() }
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.accounts.extend(other.accounts.iter().cloned());
        self.groups.extend(other.groups.iter().cloned());
    }

    /// The names that only one of the two has.
    pub(super) fn differing_from(&self, other: &Self) -> Self {
        Self { accounts: &self.accounts ^ &other.accounts, groups: &self.groups ^ &other.groups }
    }
}

/// The latest count of groups' members, with the digest of the accounts' settings. Many commands of a batch affect the same groups.
#[derive(Default)]
pub(super) struct PartnerIndex {
    latest: Option<(u64, Owners, AffectedPartners)>,
}

impl PartnerIndex {
    pub(super) fn partners(&mut self, state: &State, owners: &Owners) -> AffectedPartners {
        if owners.groups.is_empty() {
            return partners_of(state, owners);
        }
        let digest = state.partners.accounts().settings_digest();
        self.latest.take_if(|(built_from, counted, _)| *built_from != digest || *counted != *owners);
        self.latest.get_or_insert_with(|| (digest, owners.clone(), partners_of(state, owners))).2.clone()
    }
}

fn partners_of(state: &State, owners: &Owners) -> AffectedPartners {
    let members = owners.groups.iter().flat_map(|group| state.partners.accounts_in(group));
    let mut all: BTreeSet<&AccountName> = owners.accounts.iter().chain(members).collect();
    let count = all.len();
    all.retain(|name| count <= AffectedPartners::NAMED_MAX || owners.accounts.contains(*name));
    AffectedPartners {
        count: count as u64,
        accounts: all.iter().map(ToString::to_string).collect(),
        groups: owners.groups.iter().map(ToString::to_string).collect(),
    }
}

/// The accounts and groups whose settings, routes or expectations name the integration.
pub(super) fn owners_using(state: &State, name: &IntegrationName) -> Owners {
    let mention = Mention::integration(name.as_str());
    let mut users = Owners::default();
    for account in state.partners.accounts().mentioning(mention) {
        if named_by_settings(AccountSettings::own(&account.settings)).contains(name.as_str()) {
            users.accounts.insert(account.name.clone());
        }
    }
    for (group, row) in state.partners.groups_mentioning(mention) {
        if named_by_settings(state.settings_of_group(row)).contains(name.as_str()) {
            users.groups.insert(group.clone());
        }
    }
    let routes = state.routes.mentioning(mention).filter(|(.., route)| named_by_route(route).contains(name.as_str()));
    for (account, kind, _) in routes {
        if let Some(account) = account {
            users.accounts.insert(account.clone());
        } else if let Some(row) = kind.and_then(|kind| state.routes.shared_routes().get(kind)) {
            users.add(&Owners::of_shared_route(row));
        }
    }
    for (key, row) in state.expectations.mentioning(mention) {
        let mut names = row.rule.calendar.iter().chain(row.mail.as_ref().map(|mail| &mail.server));
        if names.any(|other| other.as_str() == name.as_str()) {
            users.add(&Owners::of_expectation(&key.owner));
        }
    }
    users
}

/// A step can name an integration through a variable of the partner.
fn named_by_settings(settings: AccountSettings<'_>) -> BTreeSet<String> {
    let names = [settings.site(), settings.pgp_key(), settings.hold_until_scanned(), settings.password_from()];
    let values = settings.variables().iter().filter_map(|entry| Some(entry.split_once('=')?.1.to_owned()));
    names.into_iter().flatten().map(ToString::to_string).chain(values).collect()
}

fn named_by_route(route: &Route) -> BTreeSet<String> {
    let references = route.steps.iter().flat_map(Step::references);
    references.filter(|reference| reference.kind.is_some()).map(|reference| reference.name).collect()
}
