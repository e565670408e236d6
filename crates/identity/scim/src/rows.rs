//! Converts between SCIM's documents and the rows of the state.

use std::collections::BTreeSet;

use flotilla_clock::now_ms;
use flotilla_ldap::{local_name, normal_dn};
use flotilla_model::{
    Command, Feature, Provision, Provisioned, ProvisionedKey, ProvisionedUser, Provisioning, Rejection, State,
};
use flotilla_replicated_log::{ProposalError, ReplicatedLog};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::member_changes::MemberChanges;
use crate::members::member_list;
use crate::schema::{ENTERPRISE, ResourceKind};
use crate::withdrawal::LenientRequest;
use crate::{Provisioner, ScimError, is_reusable_id};

pub(crate) const ATTRIBUTES_BYTES_MAX: usize = 8 << 10;
const LEAVERS_TOKEN: &str = "a former administrator has set this token, so it can only withdraw access: set a new one";

/// A command, and the users whose access it may change.
pub(crate) struct RowChange {
    pub(crate) id: u64,
    pub(crate) command: Command,
    pub(crate) users: Vec<u64>,
}

pub(crate) fn parse_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok().filter(|id| format!("{id:016x}") == text)
}

/// Returns `None` for a deleted user.
pub(crate) fn kind_of(row: &Provisioned) -> Option<ResourceKind> {
    row.user.as_ref().map_or(Some(ResourceKind::Group), |user| (!user.is_deleted).then_some(ResourceKind::User))
}

/// A group's document lists its nested groups, but only the given users.
pub(crate) fn document(tables: &Provisioning, id: u64, row: &Provisioned, base: &str, users: &[u64]) -> Value {
    let kind = kind_of(row).unwrap_or(ResourceKind::User);
    let mut document: Value = serde_json::from_str(&row.attributes).unwrap_or_default();
    document["schemas"] =
        [kind.urn()].into_iter().chain(document.get(ENTERPRISE).map(|_| ENTERPRISE.to_owned())).collect();
    document["id"] = format!("{id:016x}").into();
    document["meta"]["resourceType"] = kind.name().into();
    document["meta"]["location"] = format!("{base}/{}s/{id:016x}", kind.name()).into();
    if kind == ResourceKind::Group {
        document["members"] = member_list(tables, users, &document, base);
    }
    document
}

/// The stored form of attributes that have just changed. Release 0.10 would not keep the time up to date.
fn stamped(state: &State, mut attributes: Value) -> String {
    if state.formats().has(Feature::OutsideServers)
        && let Ok(now) = Timestamp::from_millisecond(now_ms().cast_signed())
    {
        attributes["meta"] = json!({"lastModified": now.to_string()});
    }
    attributes.to_string()
}

/// Replaces the part of a row that the provider does not see. `None` removes the row.
pub(crate) fn with_user(id: u64, row: &Provisioned, user: Option<ProvisionedUser>) -> Command {
    let expected_version = row.version;
    let row = user.map(|user| Box::new(Provisioned { user: Some(user), ..row.clone() }));
    Provision { id, row, expected_version, added_members: Vec::new(), removed_members: Vec::new() }.into()
}

/// Returns `false` if another request was faster, so that the caller has to look again.
pub(crate) async fn commit(log: &dyn ReplicatedLog, command: Command) -> Result<bool, ProposalError> {
    match log.propose(command).await {
        Err(ProposalError::Rejected(Rejection::VersionConflict { .. } | Rejection::ConditionFailed)) => Ok(false),
        other => other.map(|_| true),
    }
}

pub(crate) fn deletion(tables: &Provisioning, id: u64, row: &Provisioned) -> RowChange {
    let user = row.user.clone().map(|user| ProvisionedUser { is_active: false, is_deleted: true, ..user });
    let users = if user.is_some() { vec![id] } else { tables.members_of(id).collect() };
    RowChange { id, command: with_user(id, &Provisioned { attributes: "{}".to_owned(), ..row.clone() }, user), users }
}

/// The part of a refused document that takes access away. A fault elsewhere in a request must not keep a leaver in.
pub(crate) fn withdrawal(state: &State, id: u64, request: &LenientRequest<'_>) -> Option<RowChange> {
    let tables = state.integrations.provisioning();
    let mut row = tables.get(id)?.clone();
    let mut attributes: Value = serde_json::from_str(&row.attributes).ok()?;
    let removed_members = request.leavers(tables, &row.provider, id);
    let users = match &mut row.user {
        Some(user) if request.deactivates() => {
            attributes["active"] = false.into();
            user.is_active = false;
            vec![id]
        }
        None if !removed_members.is_empty() => removed_members.clone(),
        _ => return None,
    };
    row.attributes = stamped(state, attributes);
    let command = Provision {
        id,
        expected_version: row.version,
        row: Some(Box::new(row)),
        added_members: Vec::new(),
        removed_members,
    };
    Some(RowChange { id, command: command.into(), users })
}

/// Whether a deactivated user's row now describes another person, who must get none of its groups.
fn passes_to_namesake(former: &Provisioned, row: &Provisioned) -> bool {
    let has_left = former.user.as_ref().is_some_and(|user| !user.is_active || user.was_deactivated);
    has_left && former.external_id.is_some() && former.external_id != row.external_id
}

/// Names and ids count, because they choose a group's mapping and a user's login.
fn may_give_access(tables: &Provisioning, id: u64, row: &Provisioned, added_members: &[u64]) -> bool {
    let Some(former) = tables.get(id).filter(|former| kind_of(former).is_some()) else { return true };
    let users = former.user.as_ref().zip(row.user.as_ref());
    (&former.name, &former.external_id) != (&row.name, &row.external_id)
        || users.is_some_and(|(old, new)| new.is_active && (!old.is_active || old.person != new.person))
        || !added_members.is_empty()
}

fn stored_attributes(state: &State, document: &Value, nested_groups: BTreeSet<u64>) -> Result<String, ScimError> {
    if document.to_string().len() > ATTRIBUTES_BYTES_MAX {
        return Err(ScimError::value(format!("the attributes have more than {ATTRIBUTES_BYTES_MAX} bytes")));
    }
    let mut document = document.clone();
    if !nested_groups.is_empty() {
        let group = &document["displayName"];
        tracing::warn!(%group, "a SCIM group contains groups, whose members get no access from it");
        document["members"] = nested_groups.into_iter().collect();
    }
    Ok(stamped(state, document))
}

fn no_room() -> ScimError {
    let limit = format!(
        "at most {} users and groups with {} memberships can be stored: assign fewer to this application",
        Provisioning::ROWS_MAX,
        Provisioning::MEMBERSHIPS_MAX
    );
    ScimError::bad("tooMany", limit)
}

impl Provisioner<'_> {
    /// Stores a normalised document. Without an id, it is a new one.
    pub(crate) fn storing(
        &self,
        state: &State,
        kind: ResourceKind,
        id: Option<u64>,
        mut document: Value,
        members: &MemberChanges<'_>,
    ) -> Result<RowChange, ScimError> {
        let tables = state.integrations.provisioning();
        let provider = self.source.name;
        let attribute = kind.name_attribute();
        let groups = self.sent_groups(tables, document.as_object_mut().and_then(|fields| fields.remove("members")))?;
        let name = document[attribute].as_str().filter(|name| local_name(name).is_some());
        let name =
            name.ok_or_else(|| ScimError::value(format!("{attribute} is required: one line of up to 512 bytes")))?;
        let external_id = document["externalId"].as_str().filter(|id| !id.is_empty()).map(str::to_owned);
        let attributes = stored_attributes(state, &document, groups)?;
        let returned = || {
            let mut same = tables.find(provider, ProvisionedKey::ExternalId(external_id.clone()?));
            same.find(|(_, row)| kind == ResourceKind::User && kind_of(row).is_none()).map(|(id, _)| id)
        };
        let is_new = id.is_none();
        let id = id.or_else(returned).unwrap_or_else(rand::random);
        let former = tables.get(id);
        let mut row = Provisioned {
            provider: provider.clone(),
            name: if kind == ResourceKind::Group { normal_dn(name) } else { name.to_lowercase() },
            external_id,
            attributes,
            user: None,
            version: 0,
        };
        if kind == ResourceKind::User {
            let user = self.noting_absence(state, former, self.user_for(state, id, name, &row)?);
            // A request that omits `active` does not bring a leaver back.
            let is_active = document["active"].as_bool().unwrap_or(is_new || user.is_active);
            row.user = Some(ProvisionedUser { is_active, is_deleted: false, ..user });
        }
        let added_members = members.joiners();
        let leaver = state.integrations.get(provider).and_then(|row| row.scim_leaver(state));
        if leaver.is_some() && may_give_access(tables, id, &row, &added_members) {
            return Err(ScimError::bad("mutability", LEAVERS_TOKEN));
        }
        if tables.has_twin(id, &row) {
            return Err(ScimError::taken(format!("the {attribute} {name} is in use")));
        }
        let mut removed_members = members.leavers();
        if former.is_some_and(|former| passes_to_namesake(former, &row)) {
            removed_members.extend(tables.groups_of(id));
        }
        if !tables.has_room(id, added_members.len()) {
            return Err(no_room());
        }
        let is_renamed =
            former.is_some_and(|former| (&former.name, &former.external_id) != (&row.name, &row.external_id));
        let users = match kind {
            ResourceKind::User => vec![id],
            ResourceKind::Group if is_renamed => tables.members_of(id).chain(added_members.iter().copied()).collect(),
            ResourceKind::Group => [removed_members.as_slice(), &added_members].concat(),
        };
        let row = Some(Box::new(row));
        let expected_version = former.map_or(0, |row| row.version);
        Ok(RowChange {
            id,
            command: Provision { id, row, expected_version, added_members, removed_members }.into(),
            users,
        })
    }

    /// Keeps the trace of a deactivation that has taken access away, because an activation may be meant for a newcomer.
    fn noting_absence(&self, state: &State, former: Option<&Provisioned>, user: ProvisionedUser) -> ProvisionedUser {
        let has_left = former.and_then(|row| row.user.as_ref()).is_some_and(|former| !former.is_active);
        if has_left
            && state.formats().has(Feature::StaffPermits)
            && (user.has_managed_groups || self.has_login(state, &user.person))
        {
            // A deleted user returns only with the same `externalId`, which shows the same person unless it is a name.
            let is_name = |row: &Provisioned| row.external_id.as_ref().is_some_and(|id| is_reusable_id(id, &row.name));
            let was_deactivated = !user.is_deleted || former.is_some_and(is_name);
            return ProvisionedUser { was_deactivated, confirmed_role: None, ..user };
        }
        user
    }
}
