//! Finds everything that would break, or reach another partner, if an item were removed.
//!
//! An account's own routes and expectations are removed with it, and it leaves the lists of shared routes and delegates. These do not count.

use std::collections::BTreeMap;
use std::fmt;

use super::{PARTNER, Reference, of_expectation, of_settings};
use crate::mention::Mention;
use crate::names::{AccountName, GroupName, IntegrationName, KindPattern};
use crate::queue::EventKind;
use crate::routes::{self, Route, RouteInUse, Step, routes_in_use};
use crate::state::State;

/// The number of users that a message names.
const NAMED_MAX: usize = 10;

/// The users of an item, each as a clause such as `the route pay of ann uses it`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Users {
    named: Vec<String>,
    others: usize,
}

impl Users {
    pub(super) fn add(&mut self, clause: impl FnOnce() -> String) {
        if self.named.len() < NAMED_MAX {
            self.named.push(clause());
        } else {
            self.others += 1;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.named.is_empty()
    }
}

impl fmt::Display for Users {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.named.join("; "))?;
        if self.others > 0 { write!(formatter, "; and {} more", self.others) } else { Ok(()) }
    }
}

fn names(steps: &[Step], name: &str, is_account: bool) -> bool {
    let is_meant = |found: &Reference| found.name == name && found.kind.is_none() == is_account;
    steps.iter().any(|step| step.may_name(name) && step.references().iter().any(is_meant))
}

impl Route {
    /// Names a route in a message, such as `the schedule nightly of ann`.
    pub fn title(account: Option<&AccountName>, kind: Option<&KindPattern>) -> String {
        let Some(account) = account else {
            return format!("the {}", kind.map(KindPattern::shared_in_words).unwrap_or_default());
        };
        let kind = kind.filter(|kind| kind.as_str() != EventKind::FILE_RECEIVED);
        match kind.map(|kind| (kind.schedule_name(), kind.route_name().unwrap_or(kind.as_str()))) {
            Some((Some(name), _)) => format!("the schedule {name} of {account}"),
            Some((None, name)) => format!("the route {name} of {account}"),
            None => format!("the route of {account}"),
        }
    }
}

impl routes::Routes {
    /// The routes that may name this integration. The caller checks each one.
    pub fn with_integration(&self, name: &str) -> impl Iterator<Item = RouteInUse<'_>> {
        self.mentioning(Mention::integration(name))
    }
}

/// The routes that may search all accounts for a receiver.
pub fn routes_to_any_account(state: &State) -> impl Iterator<Item = RouteInUse<'_>> {
    state.routes.mentioning(Mention::ANY_ACCOUNT)
}

/// The routes and schedules that apply to an account: its own, and the shared ones that they do not replace.
pub fn routes_of_account<'a>(state: &'a State, account: &'a AccountName) -> Vec<&'a Route> {
    let of_kinds = state.routes.kind_routes().range((account.clone(), KindPattern::lowest())..);
    let own = of_kinds.take_while(|((owner, _), _)| owner == account).map(|(_, route)| route);
    let is_replaced = |kind: &KindPattern| state.routes.route_in_use(Some(account), kind).is_some();
    let shared = routes::shared_routes_of(state, account).filter(|(kind, _)| !is_replaced(kind));
    let all = state.routes.file_routes().get(account).into_iter().chain(own).chain(shared.map(|(_, row)| &row.route));
    all.map(|route| &**route).collect()
}

/// The routes and AS2 partners that put files into an account of this name, whether or not it exists.
pub fn senders_to(state: &State, name: &AccountName) -> Users {
    let mention = Mention::account(name.as_str());
    let mut users = Users::default();
    for (owner, kind, route) in state.routes.mentioning(mention).filter(|(owner, ..)| *owner != Some(name)) {
        if names(&route.steps, name.as_str(), true) {
            users.add(|| format!("{} puts files into it", Route::title(owner, kind)));
        }
    }
    for (partner, row) in state.integrations.mentioning(mention).filter(|(_, row)| row.settings.contains(name.as_str()))
    {
        if row.references().iter().any(|found| found.kind.is_none() && found.name == name.as_str()) {
            users.add(|| format!("it receives the files of the AS2 partner {partner}"));
        }
    }
    users
}

pub fn users_of_account(state: &State, name: &AccountName) -> Users {
    let mention = Mention::account(name.as_str());
    let mut users = senders_to(state, name);
    for (owner, kind, route) in state.routes.mentioning(mention).filter(|(owner, ..)| *owner != Some(name)) {
        if route.lane.as_ref().is_some_and(|lane| lane.as_str() == name.as_str()) {
            users.add(|| format!("{} runs in its lane", Route::title(owner, kind)));
        }
    }
    for (group, row) in state.partners.groups_mentioning(mention) {
        for shared in state.settings_of_group(row).own_shared_folders().iter().filter(|one| one.owner == *name) {
            users.add(|| format!("the group {group} shares the folder {}", shared.folder));
        }
    }
    users
}

/// The group's own expectations are removed with it.
pub fn users_of_group(state: &State, name: &GroupName) -> Users {
    let mention = Mention::group(name.as_str());
    let mut users = Users::default();
    for (kind, _) in state.routes.shared_routes().iter().filter(|(_, row)| row.groups.contains_key(name)) {
        users.add(|| format!("the {} applies to the group {name}", kind.shared_in_words()));
    }
    for (owner, kind, route) in state.routes.mentioning(mention) {
        if route.steps.iter().any(|step| step.receiver_group().as_ref() == Some(name)) {
            users.add(|| format!("{} finds its receivers in it", Route::title(owner, kind)));
        }
    }
    for (integration, _) in state.integrations.mentioning(mention).filter(|(_, row)| row.maps_to(name.as_str())) {
        users.add(|| format!("the integration {integration} puts partners into it"));
    }
    for account in state.partners.accounts_in(name) {
        users.add(|| format!("the account {account} is in it"));
    }
    users
}

pub fn users_of_integration(state: &State, name: &IntegrationName) -> Users {
    let mention = Mention::integration(name.as_str());
    let mut users = Users::default();
    let text = name.as_str();
    let is_meant = |found: &Reference| found.kind.is_some() && found.name == text;
    for (owner, kind, _) in state.routes.mentioning(mention).filter(|(.., route)| names(&route.steps, text, false)) {
        users.add(|| format!("{} uses it", Route::title(owner, kind)));
    }
    for (group, row) in state.partners.groups_mentioning(mention) {
        if of_settings(&row.settings).iter().any(is_meant) {
            users.add(|| format!("uploads of the group {group} are held until it has scanned them"));
        }
    }
    for account in state.partners.accounts().mentioning(mention) {
        let own = crate::AccountSettings::own(&account.settings);
        let owner = &account.name;
        if [own.site(), own.pgp_key()].contains(&Some(name)) {
            users.add(|| format!("it is the site or key of the account {owner}"));
        } else if own.hold_until_scanned() == Some(name) {
            users.add(|| format!("uploads of {owner} are held until it has scanned them"));
        } else if names_through_value(state, account, text) {
            users.add(|| format!("a route uses it through a variable of the account {owner}"));
        }
    }
    let learns_there = |row: &&crate::Account| crate::AccountSettings::own(&row.settings).password_from() == Some(name);
    for row in state.partners.accounts().mentioning(mention).filter(learns_there) {
        users.add(|| format!("the account {} takes its password from it", row.name));
    }
    if crate::grants::is_mail_server(state, name) {
        users.add(|| format!("the parameter {} names it", crate::parameter_names::MAIL_SERVER));
    }
    for (key, _) in
        state.expectations.mentioning(mention).filter(|(_, row)| of_expectation(row).any(|one| is_meant(&one)))
    {
        users.add(|| format!("the expectation {key} uses it"));
    }
    for (other, row) in state.integrations.mentioning(mention).filter(|(_, row)| row.settings.contains(text)) {
        match row.references().into_iter().find(is_meant).map(|found| found.field) {
            Some("identities") => users.add(|| format!("it is an identity of the AS2 partner {other}")),
            Some("edges") => users.add(|| format!("{other} is reached through it")),
            Some(_) => users.add(|| format!("the {} {other} uses it", row.kind)),
            None => {}
        }
    }
    users
}

/// Whether a step of the account's routes has `{partner.NAME}` in place of an integration, and the account's value is this name.
fn names_through_value(state: &State, account: &crate::Account, integration: &str) -> bool {
    let own = crate::AccountSettings::own(&account.settings);
    let values = own.variables().iter().filter_map(|entry| entry.split_once('='));
    let values = values.chain(own.contact().map(|contact| ("contact", contact)));
    let mut placeholders =
        values.filter(|(_, value)| *value == integration).map(|(name, _)| format!("{PARTNER}{name}}}"));
    placeholders.any(|placeholder| {
        let of_kinds = state.routes.kind_routes().range((account.name.clone(), KindPattern::lowest())..);
        let of_kinds = of_kinds.take_while(|((owner, _), _)| *owner == account.name).map(|(_, route)| route);
        let shared = routes::shared_routes_of(state, &account.name).map(|(_, row)| &row.route);
        of_kinds
            .chain(state.routes.file_routes().get(&account.name))
            .chain(shared)
            .any(|route| names(&route.steps, &placeholder, false))
    })
}

/// The accounts that routes and AS2 partners name, but that do not exist. Earlier releases allowed their removal.
pub fn missing_accounts(state: &State) -> BTreeMap<AccountName, Users> {
    let mut missing = BTreeMap::<AccountName, Users>::new();
    for (owner, kind, route) in routes_in_use(state) {
        for name in
            route.steps.iter().filter_map(Step::target_account).filter(|name| !state.partners.accounts().contains(name))
        {
            missing.entry(name).or_default().add(|| format!("{} puts files into it", Route::title(owner, kind)));
        }
    }
    for (partner, row) in state.integrations.of_kind(crate::Integration::AS2_PARTNER) {
        let named = row.references().into_iter().filter(|found| found.kind.is_none());
        for name in named.filter_map(|found| AccountName::parse(&found.name).ok()) {
            if !state.partners.accounts().contains(&name) {
                missing.entry(name).or_default().add(|| format!("it receives the files of the AS2 partner {partner}"));
            }
        }
    }
    missing
}
