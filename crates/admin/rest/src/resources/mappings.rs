//! Mappings from the groups of a directory or provider to local groups and roles.

use std::collections::BTreeSet;

use flotilla_config::{DirectorySettings, PartnerMapping, RoleMapping, SignOnSettings};
use flotilla_ldap::normal_dn;
use flotilla_model::{Administrator, AdministratorRole, GroupName, Integration, IntegrationName, State, approvals};

use super::integrations::{DIRECTORY, settings_of};
use crate::error::ApiError;

pub(super) fn check(state: &State, partners: &[PartnerMapping], roles: &[RoleMapping]) -> Result<(), ApiError> {
    let known = [AdministratorRole::Administrator, AdministratorRole::Operator, AdministratorRole::Auditor];
    for mapping in roles {
        if !known.iter().any(|role| role.name() == mapping.role) {
            let detail = format!("the role {:?} cannot be assigned here", mapping.role);
            return Err(ApiError::invalid("roles", detail).remedy("use administrator, operator or auditor"));
        }
    }
    let sources = partners.iter().map(|mapping| ("partners", &mapping.members_of));
    for (field, source) in sources.chain(roles.iter().map(|mapping| ("roles", &mapping.members_of))) {
        if source.trim().is_empty() || ["=>", "->", "→"].iter().any(|arrow| source.contains(arrow)) {
            let error = ApiError::invalid(field, format!("{source:?} is not the name of a single group"));
            return Err(error.remedy("give each mapping separately, with one =>"));
        }
    }
    if let Some(group) = missing_group(state, partners) {
        let error = ApiError::invalid("partners", format!("there is no group {group:?}"));
        return Err(error.remedy("create it first with 'flotilla group set'"));
    }
    if partners.is_empty() && roles.is_empty() {
        let error = ApiError::invalid("partners", "nobody would be able to log in");
        return Err(error.remedy("name a group whose members are partners or administrators"));
    }
    Ok(())
}

fn missing_group<'a>(state: &State, partners: &'a [PartnerMapping]) -> Option<&'a str> {
    let exists = |group: &str| GroupName::parse(group).is_ok_and(|group| state.partners.groups().contains(&group));
    partners.iter().filter_map(|mapping| mapping.group.as_deref()).find(|group| !exists(group))
}

fn partners_of(row: &Integration) -> Vec<PartnerMapping> {
    let partners = match row.kind.as_str() {
        DIRECTORY => serde_json::from_str(&row.settings).map(|settings: DirectorySettings| settings.partners),
        flotilla_oidc::KIND => serde_json::from_str(&row.settings).map(|settings: SignOnSettings| settings.partners),
        _ => return Vec::new(),
    };
    partners.unwrap_or_default()
}

/// Earlier releases could store mappings to groups that do not exist.
pub(super) fn problem(state: &State, row: &Integration) -> Option<String> {
    let partners = partners_of(row);
    let group = missing_group(state, &partners)?;
    Some(format!("there is no group {group:?}, so the partners who are mapped to it cannot log in"))
}

fn roles_of(row: &Integration) -> Vec<RoleMapping> {
    let view = settings_of(row);
    view.directory.map(|settings| settings.roles).or(view.sign_on.map(|settings| settings.roles)).unwrap_or_default()
}

/// The warnings for the groups that `new` no longer maps, while somebody has their role. A mistyped group cannot be told from an intended
/// withdrawal, and the tokens of a person who has lost a role must not return.
pub(super) fn dropped_roles(before: &State, name: &IntegrationName, new: &Integration) -> Vec<String> {
    let mut dropped = before.integrations.get(name).map(roles_of).unwrap_or_default();
    let kept = roles_of(new);
    dropped.retain(|old| kept.iter().all(|one| normal_dn(&one.members_of) != normal_dn(&old.members_of)));
    let is_own = |row: &&Administrator| row.password.directory_person().is_some_and(|person| person.directory == *name);
    let mut warnings = Vec::new();
    for RoleMapping { members_of, role } in dropped {
        let holders =
            before.administrators.values().filter(is_own).filter(|row| row.enabled && row.role.name() == role);
        let holders = holders.map(|row| row.name.to_string()).collect();
        warnings.extend(crate::doctor::listed(holders).map(|holders| {
            format!(
                "{members_of:?} no longer gives the role {role}, which {holders} may lose; the API tokens that end with \
                 a role do not return, so check the names of the groups now"
            )
        }));
    }
    warnings
}

/// Like [`dropped_roles`], for the approver of a request.
pub(super) fn dropped_by_request(state: &State, id: u64) -> Option<Vec<String>> {
    let people = state.administrators.values().filter_map(|row| row.password.directory_person());
    let sources: BTreeSet<_> = people.map(|person| &person.directory).collect();
    if sources.is_empty() {
        return None;
    }
    let after = approvals::state_after_request(state, id).ok()?;
    let dropped = |name: &IntegrationName| Some(dropped_roles(state, name, after.integrations.get(name)?));
    Some(sources.into_iter().filter_map(dropped).flatten().collect())
}
