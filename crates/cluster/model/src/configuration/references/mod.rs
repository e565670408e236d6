//! References by name to accounts, groups and integrations.
//!
//! A name can be given to another partner after a removal. A reference that outlived its item would then hand files to that partner, so an
//! item stays while anything names it.
//!
//! | file | subject |
//! |---|---|
//! | `users` | the settings that name an item |
//! | `mentions` | the terms by which the tables find these settings |
//! | `pending` | the events and requests that name an item |
//! | `later_accounts` | accounts that are newer than a route or request that names them |

mod later_accounts;
mod mentions;
mod pending;
mod users;

use serde_json::Value;

use crate::command::{Command, EncodedCommand};
use crate::expectations::{Expectation, ExpectationOwner};
use crate::integrations::Integration;
use crate::partners::{AccountSettings, StoredSetting};
use crate::routes::{ActionKind, NamingFields, SharedRouteChange, Step};
use crate::{
    ChangeEvents, ChangeSharedRoutes, ChangeSshAccess, EventAction, PutAccount, PutAdministrator, PutExpectation,
    PutIntegration, PutKindRoute, PutPartnerGroup, RemoveAccount, StageBatch,
};

pub(crate) use later_accounts::has_lost_references;
pub use later_accounts::{is_later_account, later_accounts_of};
pub use pending::{PendingUsers, pending_users};
pub use users::{
    Users, missing_accounts, routes_of_account, routes_to_any_account, senders_to, users_of_account, users_of_group,
    users_of_integration,
};

/// The start of every placeholder for a partner's value.
const PARTNER: &str = "{partner.";

/// The text before the calendar in a placeholder such as `{date-1wd(target)}`.
const BEFORE_CALENDAR: &str = "wd(";

/// The calendars that the placeholders of a text name.
fn calendars_in(text: &str) -> Vec<&str> {
    let mut calendars = Vec::new();
    let mut rest = text;
    while let Some((_, behind)) = rest.split_once('{') {
        if let Some(behind) = behind.strip_prefix('{') {
            rest = behind;
            continue;
        }
        let (placeholder, behind) = behind.split_once('}').unwrap_or_default();
        let offset = placeholder.strip_prefix("date").and_then(|rest| rest.strip_prefix(['+', '-']));
        let unit = offset.map(|offset| offset.trim_start_matches(|digit: char| digit.is_ascii_digit()));
        calendars.extend(unit.and_then(|unit| Some(unit.strip_prefix(BEFORE_CALENDAR)?.split_once(')')?.0)));
        rest = behind;
    }
    calendars
}

/// An account or an integration that a setting names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    pub field: &'static str,
    pub name: String,
    /// The kind of the integration; `None` for an account.
    pub kind: Option<&'static str>,
}

/// The settings of a kind of step or integration that name another item. `apply` reads this, so a new row needs a feature.
fn naming_fields(kind: &str) -> NamingFields {
    const EDGE: Option<&str> = Some(Integration::EDGE);
    match kind {
        "scan" => &[("scanner", Some(Integration::SCANNER))],
        Integration::STORE => &[("site", Some(Integration::SITE))],
        Integration::SITE => &[("edges", EDGE)],
        Integration::AS2_PARTNER => {
            &[("account", None), ("identities", Some(Integration::AS2_IDENTITY)), ("edges", EDGE)]
        }
        _ => ActionKind::named(kind).map(|kind| kind.facts().names).unwrap_or_default(),
    }
}

impl Reference {
    /// The references in the JSON settings of a kind of step or integration, including those that each partner supplies.
    pub fn all_in(kind: &str, settings: &Value) -> Vec<Self> {
        let of_field = |&(field, kind): &(&'static str, Option<&'static str>)| {
            let value = &settings[field];
            let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            names.iter().filter_map(Value::as_str).map(move |name| Self { field, name: name.to_owned(), kind })
        };
        // A `publish` step can find its receiver in a group, and then names no account.
        let is_name = |found: &Self| kind != "publish" || !(found.name.is_empty() || found.name.contains('{'));
        let mut all: Vec<_> = naming_fields(kind).iter().flat_map(of_field).filter(is_name).collect();
        let values = settings.as_object().into_iter().flat_map(|fields| fields.values());
        let texts = values.flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        let calendars = texts.filter_map(Value::as_str).flat_map(calendars_in);
        all.extend(calendars.map(|name| Self::to_integration("calendar", Integration::CALENDAR, &name)));
        all
    }

    /// The `NAME` of a reference that is written as `{partner.NAME}`.
    pub fn partner_value(&self) -> Option<&str> {
        self.name.strip_prefix(PARTNER)?.strip_suffix('}')
    }

    fn to_account(field: &'static str, name: &impl ToString) -> Self {
        Self { field, name: name.to_string(), kind: None }
    }

    fn to_integration(field: &'static str, kind: &'static str, name: &impl ToString) -> Self {
        Self { field, name: name.to_string(), kind: Some(kind) }
    }
}

impl Step {
    pub fn references(&self) -> Vec<Reference> {
        match self {
            Self::Publish { account, .. } => vec![Reference::to_account("account", account)],
            Self::Scan { scanner } => vec![Reference::to_integration("scanner", Integration::SCANNER, scanner)],
            Self::Action { kind, settings } if !kind.facts().names.is_empty() => {
                Reference::all_in(kind.name(), &serde_json::from_str(settings).unwrap_or_default())
            }
            Self::Action { settings, .. } | Self::When { settings, .. } if settings.contains(BEFORE_CALENDAR) => {
                Reference::all_in(self.kind(), &serde_json::from_str(settings).unwrap_or_default())
            }
            _ => Vec::new(),
        }
    }

    /// A test that is much faster than parsing the settings. If it is false, no reference of the step contains `text`.
    fn may_name(&self, text: &str) -> bool {
        match self {
            Self::Publish { account, .. } => account.as_str().contains(text),
            Self::Scan { scanner } => scanner.as_str().contains(text),
            Self::Action { settings, .. } | Self::When { settings, .. } => settings.contains(text),
            _ => false,
        }
    }

    /// The account into which the step puts files, if it names one.
    pub fn target_account(&self) -> Option<crate::AccountName> {
        match self {
            Self::Publish { account, .. } => Some(account.clone()),
            Self::Action { kind, settings }
                if kind.facts().names.contains(&("account", None)) && settings.contains("\"account\"") =>
            {
                self.references().into_iter().find(|one| one.kind.is_none())?.name.parse().ok()
            }
            _ => None,
        }
    }
}

impl Integration {
    pub fn references(&self) -> Vec<Reference> {
        let settings: Value = serde_json::from_str(&self.settings).unwrap_or_default();
        Reference::all_in(&self.kind, &settings[self.kind.as_str()])
    }

    /// Whether a directory or a provider puts partners into the group.
    fn maps_to(&self, group: &str) -> bool {
        let names_it = |settings: Value| mapped_groups(&settings).any(|mapped| mapped == group);
        self.settings.contains(group) && serde_json::from_str::<Value>(&self.settings).is_ok_and(names_it)
    }
}

fn mapped_groups(settings: &Value) -> impl Iterator<Item = &str> {
    settings["partners"].as_array().into_iter().flatten().filter_map(|mapping| mapping["group"].as_str())
}

fn of_expectation(row: &Expectation) -> impl Iterator<Item = Reference> {
    let calendar =
        row.rule.calendar.iter().map(|name| Reference::to_integration("calendar", Integration::CALENDAR, name));
    calendar.chain(row.mail.iter().map(|mail| Reference::to_integration("mail", Integration::MAIL, &mail.server)))
}

fn of_settings(settings: &[StoredSetting]) -> Vec<Reference> {
    let own = AccountSettings::own(settings);
    let integrations = [
        ("site", Integration::SITE, own.site()),
        ("password_from", Integration::SITE, own.password_from()),
        ("pgp_key", Integration::PGP_KEY, own.pgp_key()),
        ("hold_until_scanned", Integration::SCANNER, own.hold_until_scanned()),
    ];
    let integrations =
        integrations.into_iter().filter_map(|(field, kind, name)| Some(Reference::to_integration(field, kind, name?)));
    let owners = own.own_shared_folders().iter().map(|folder| Reference::to_account("shared_folders", &folder.owner));
    integrations.chain(owners).collect()
}

impl Command {
    /// The items that a change of settings names, including the account that it changes.
    pub(crate) fn references(&self) -> Vec<Reference> {
        let of_steps = |steps: &[Step]| steps.iter().flat_map(Step::references).collect::<Vec<_>>();
        let (accounts, mut all) = match self {
            Self::Routes(PutKindRoute { account, steps, .. }) => (vec![account], of_steps(steps)),
            Self::Routes(ChangeSharedRoutes { change: SharedRouteChange::Put { route, accounts, .. }, .. }) => {
                (accounts.iter().collect(), of_steps(&route.steps))
            }
            Self::Queue(ChangeEvents { action: EventAction::Retry { steps: Some(steps) }, .. }) => {
                (Vec::new(), of_steps(steps))
            }
            Self::Partners(PutAccount(put)) => {
                (vec![put.login.as_ref().map_or(&put.name, |of| &of.account)], of_settings(&put.settings))
            }
            Self::Partners(crate::RemoveLogin { account, .. }) => (vec![account], Vec::new()),
            Self::Partners(PutPartnerGroup(put)) => (Vec::new(), of_settings(&put.settings)),
            Self::Integrations(PutIntegration { integration, .. }) => (Vec::new(), integration.references()),
            Self::Administrators(PutAdministrator { accounts: Some(accounts), .. }) => {
                (accounts.iter().collect(), Vec::new())
            }
            Self::Partners(ChangeSshAccess { account, .. } | RemoveAccount { name: account }) => {
                (vec![account], Vec::new())
            }
            Self::Expectations(PutExpectation { key, expectation, .. }) => match &key.owner {
                ExpectationOwner::Account(account) => (vec![account], of_expectation(expectation).collect()),
                ExpectationOwner::Group(_) => (Vec::new(), of_expectation(expectation).collect()),
            },
            Self::Configuration(StageBatch { commands, .. }) => (
                Vec::new(),
                commands.iter().filter_map(EncodedCommand::decode).flat_map(|one| one.references()).collect(),
            ),
            Self::IfVersion { command, .. } => {
                (Vec::new(), command.decode().map(|one| one.references()).unwrap_or_default())
            }
            _ => (Vec::new(), Vec::new()),
        };
        all.extend(accounts.into_iter().map(|account| Reference::to_account("name", account)));
        all
    }
}
