//! The part of the state that a draft sees, and the commands that need nothing else. Transfers and logins leave this part unchanged.

use std::collections::BTreeSet;

use crate::parameter_names::{AUDIT_RETENTION, AUDIT_WHEN_FULL, CLUSTER_MODE, FORMATS, ISOLATED, MAX_AUDIT_RECORDS};
use crate::routes::SharedRouteChange;
use crate::{
    ChangeSharedRoutes, ChangeSshAccess, Command, ConfigurationItem, ExpectationOwner, FileItem, Integration, Invite,
    LaneName, ParameterChanges, PutAccount, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup,
    RemoveAccount, RemoveExpectation, RemoveIntegration, RemoveLogin, RemovePartnerGroup, SetParameters, State,
};

/// The parameters whose change reads or writes other subjects.
const FAR_REACHING: [&str; 6] = [AUDIT_RETENTION, AUDIT_WHEN_FULL, MAX_AUDIT_RECORDS, CLUSTER_MODE, FORMATS, ISOLATED];
/// The far-reaching parameters that affect only the audit log, and so no other item of a file.
const OF_AUDIT_LOG: [&str; 3] = [AUDIT_RETENTION, AUDIT_WHEN_FULL, MAX_AUDIT_RECORDS];

/// An otherwise empty state. [`are_same`] must compare everything that this copies, or the nodes diverge.
pub(super) fn copy_of(state: &State, clock_ms: u64) -> State {
    let mut copy = State { limits: state.limits, ..State::default() };
    copy.header.cluster.id = state.header.cluster.id;
    copy.header.clock_ms = clock_ms;
    copy.administrators.copy_draft_inputs(&state.administrators);
    copy.approvals.copy_draft_inputs(&state.approvals);
    copy_changeable(&mut copy, state);
    copy
}

pub(super) fn copy_changeable(state: &mut State, from: &State) {
    state.header.last_version = from.header.last_version;
    state.parameters = from.parameters.clone();
    state.configuration.manual_changes = from.configuration.manual_changes.clone();
    state.partners.copy_draft_inputs(&from.partners);
    state.integrations.copy_draft_inputs(&from.integrations);
    state.routes.copy_draft_inputs(&from.routes);
    state.expectations.copy_draft_inputs(&from.expectations);
}

pub(super) fn are_same(state: &State, copy: &State) -> bool {
    state.limits == copy.limits
        && state.header.cluster.id == copy.header.cluster.id
        && state.header.last_version == copy.header.last_version
        && state.configuration.manual_changes.has_rows_of(&copy.configuration.manual_changes)
        && state.administrators.has_draft_inputs(&copy.administrators)
        && state.approvals.has_draft_inputs(&copy.approvals)
        && state.parameters.has_draft_inputs(&copy.parameters)
        && state.partners.has_draft_inputs(&copy.partners)
        && state.integrations.has_draft_inputs(&copy.integrations)
        && state.routes.has_draft_inputs(&copy.routes)
        && state.expectations.has_draft_inputs(&copy.expectations)
}

/// Whether a command of a batch reads only the inputs, apart from its [follow-ups](super::FollowUpEffect) and its [lane](lane_of).
pub(super) fn can_apply(state: &State, command: &Command) -> bool {
    match command {
        Command::Parameters(SetParameters { changes, .. }) => {
            changes.iter().all(|change| change.node.is_none() && !FAR_REACHING.contains(&change.name.as_str()))
        }
        Command::Integrations(PutIntegration { name, integration, .. }) => {
            let is_same_system = |old: &Integration| old.kind == integration.kind && old.urls == integration.urls;
            integration.kind != Integration::TRACKING
                && integration.scim_holders.is_none()
                && state.integrations.get(name).is_none_or(is_same_system)
        }
        // The administrators of a removed directory are disabled, and a draft cannot change them.
        Command::Integrations(RemoveIntegration { name, .. }) => {
            let mut people = state.administrators.values().filter_map(|row| row.password.directory_person());
            state.integrations.get(name).is_some_and(Integration::is_of_partners)
                && people.all(|person| person.directory != *name)
        }
        // A directory's user is checked against SCIM's records and the waiting files.
        Command::Partners(PutAccount(put)) => {
            let old = state.partners.login_row(&put.name).map(|row| &row.password);
            let new = put.password.as_ref();
            new.is_none() || old.into_iter().chain(new).all(|password| password.directory_person().is_none())
        }
        // A batch changes no second factor, and only saves or removes shared routes.
        Command::Partners(ChangeSshAccess { .. } | PutPartnerGroup(_) | RemovePartnerGroup { .. })
        | Command::Routes(PutKindRoute { .. } | ChangeSharedRoutes { .. })
        | Command::Expectations(PutExpectation { .. } | RemoveExpectation { .. }) => true,
        _ => false,
    }
}

/// Whether a command that ends the draft can follow the other changes of its batch, with the same effect.
pub(super) fn can_postpone(state: &State, command: &Command) -> bool {
    changes_address(state, command) || changes_feed_reader(state, command) || lowers_audit_retention(state, command)
}

/// A new reader does not count, because it receives only the audit rows that follow its creation.
fn changes_feed_reader(state: &State, command: &Command) -> bool {
    let Command::Integrations(PutIntegration { name, integration, .. }) = command else { return false };
    let is_reader = |row: &Integration| row.kind == Integration::TRACKING;
    is_reader(integration) && state.integrations.get(name).is_some_and(is_reader)
}

/// Existing rows keep their former retention. Any other limit of the log decides the fate of the rows that the batch displaces.
fn lowers_audit_retention(state: &State, command: &Command) -> bool {
    let Command::Parameters(SetParameters { changes: ParameterChanges::One(change), .. }) = command else {
        return false;
    };
    let retention_s = change.value.as_deref().and_then(|text| text.parse::<u64>().ok());
    change.name == AUDIT_RETENTION && retention_s.is_some_and(|new_s| new_s < state.parameters.audit_retention_s())
}

/// Whether the command gives a site or an AS2 partner a new address.
fn changes_address(state: &State, command: &Command) -> bool {
    let Command::Integrations(PutIntegration { name, integration, .. }) = command else { return false };
    let old = state.integrations.get(name).filter(|old| old.is_site_or_as2_partner());
    old.is_some_and(|old| old.kind == integration.kind && old.urls != integration.urls)
}

pub(super) fn lane_of(command: &Command) -> Option<&LaneName> {
    match command {
        Command::Routes(PutKindRoute { lane, .. }) => lane.as_ref(),
        Command::Routes(ChangeSharedRoutes { change: SharedRouteChange::Put { route, .. }, .. }) => route.lane.as_ref(),
        _ => None,
    }
}

/// The items, apart from routes, that the undrafted rest of a batch changes. `None` unless the rest only has
/// [postponed](can_postpone) changes, limits of the audit log, removals and invitations.
pub(super) fn items_of_rest(state: &State, rest: &[Command]) -> Option<BTreeSet<ConfigurationItem>> {
    let mut items = BTreeSet::new();
    for command in rest {
        items.extend(command.configuration_items());
        let owner = match command {
            Command::Partners(RemoveAccount { name }) => {
                items.extend(state.logins_of(name).map(|login| ConfigurationItem::Account(login.row.name.clone())));
                ExpectationOwner::Account(name.clone())
            }
            Command::Partners(RemovePartnerGroup { name, .. }) => ExpectationOwner::Group(name.clone()),
            Command::Partners(RemoveLogin { .. }) | Command::Grants(Invite { .. }) => continue,
            Command::Integrations(RemoveIntegration { .. }) | Command::Parameters(_) if can_apply(state, command) => {
                continue;
            }
            Command::Parameters(SetParameters { changes: ParameterChanges::One(change), .. })
                if OF_AUDIT_LOG.contains(&change.name.as_str()) =>
            {
                continue;
            }
            _ if can_postpone(state, command) => continue,
            _ => return None,
        };
        let expectations = state.expectations.expectations_of(owner);
        items.extend(expectations.map(|(key, _)| ConfigurationItem::Expectation(key.clone())));
    }
    Some(items)
}

/// The pauses of lanes and schedules are not among the inputs.
pub(super) fn can_settle(item: &FileItem) -> bool {
    !matches!(item.item, ConfigurationItem::Route(..) | ConfigurationItem::Lane(_))
}
