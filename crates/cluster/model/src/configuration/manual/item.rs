//! The items of the configuration, and the commands that change them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::command::Command;
use crate::expectations::ExpectationKey;
use crate::ids::NodeId;
use crate::names::{AccountName, GroupName, IntegrationName, KindPattern, LaneName};
use crate::partners::SshAccessChange;
use crate::routes::SharedRouteChange;
use crate::state::State;
use crate::table::row_digest;
use crate::{
    ChangeSharedRoutes, ChangeSshAccess, PutAccount, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup,
    RemoveAccount, RemoveExpectation, RemoveIntegration, RemovePartnerGroup, SetLane, SetParameters,
};

/// Something that is changed as a whole. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ConfigurationItem {
    /// The cluster's value, or that of one node.
    Parameter(String, Option<NodeId>),
    Integration(IntegrationName),
    Group(GroupName),
    /// An account or a further login, with its SSH keys.
    Account(AccountName),
    /// A route or schedule. A shared one has no account.
    Route(Option<AccountName>, KindPattern),
    Expectation(ExpectationKey),
    Lane(LaneName),
}

impl fmt::Display for ConfigurationItem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Parameter(name, _) => write!(formatter, "the parameter {name}"),
            Self::Integration(name) => write!(formatter, "the integration {name}"),
            Self::Group(name) => write!(formatter, "the group {name}"),
            Self::Account(name) => write!(formatter, "the account {name}"),
            Self::Route(Some(account), kind) => write!(formatter, "the route {kind} of {account}"),
            Self::Route(None, kind) => write!(formatter, "the shared route {kind}"),
            Self::Expectation(key) => write!(formatter, "the expectation {key}"),
            Self::Lane(name) => write!(formatter, "the lane {name}"),
        }
    }
}

impl Command {
    /// The items that the command changes.
    pub fn configuration_items(&self) -> Vec<ConfigurationItem> {
        use ConfigurationItem as Item;
        let item = match self {
            Self::Parameters(SetParameters { changes, .. }) => {
                return changes.iter().map(|change| Item::Parameter(change.name.clone(), change.node)).collect();
            }
            Self::Integrations(PutIntegration { name, .. } | RemoveIntegration { name, .. }) => {
                Item::Integration(name.clone())
            }
            Self::Partners(PutPartnerGroup(PutPartnerGroup { name, .. }) | RemovePartnerGroup { name, .. }) => {
                Item::Group(name.clone())
            }
            Self::Partners(
                PutAccount(PutAccount { name, .. })
                | RemoveAccount { name }
                | crate::RemoveLogin { name, .. }
                | ChangeSshAccess {
                    account: name,
                    change: SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. },
                    ..
                },
            ) => Item::Account(name.clone()),
            Self::Routes(PutKindRoute { account, kind, .. }) => Item::Route(Some(account.clone()), kind.clone()),
            Self::Routes(ChangeSharedRoutes {
                change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
                ..
            }) => Item::Route(None, kind.clone()),
            Self::Expectations(PutExpectation { key, .. } | RemoveExpectation { key, .. }) => {
                Item::Expectation(key.clone())
            }
            Self::Queue(SetLane { lane, .. }) => Item::Lane(lane.clone()),
            _ => return Vec::new(),
        };
        vec![item]
    }
}

/// A number that changes with the item. Logins and transfers leave it unchanged.
pub(crate) fn digest_of_item(state: &State, item: &ConfigurationItem) -> u64 {
    use ConfigurationItem as Item;
    let version = match item {
        Item::Parameter(name, node) => state.parameters.get(&(name.clone(), *node)).map(|row| row.version),
        Item::Integration(name) => state.integrations.get(name).map(|row| row.version),
        Item::Group(name) => state.partners.groups().get(name).map(|row| row.version),
        Item::Account(name) => {
            let keys = state
                .partners
                .ssh_keys_of(name)
                .map(|key| (&key.fingerprint, &key.label, key.expires_ms, &key.networks));
            state.partners.login_row(name).map(|row| row_digest(&row.version, &keys.collect::<Vec<_>>()))
        }
        Item::Route(account, kind) => state.routes.route_in_use(account.as_ref(), kind).map(|row| row.route.version),
        Item::Expectation(key) => state.expectations.get(key).map(|row| row.version),
        Item::Lane(name) => state.queue.lane(name).map(|(_, lane)| lane.version()),
    };
    row_digest(item, &version)
}
