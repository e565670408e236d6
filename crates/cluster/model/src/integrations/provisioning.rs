//! The users and groups that sign-on providers have sent by SCIM. They give no access by themselves: accounts and administrators are
//! derived from them, as from the entries of a directory.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::indexed_table::{IndexedRow, IndexedTable};
use crate::outcome::check_version;
use crate::{
    AccountName, AdministratorRole, Feature, IntegrationName, ManagedByScim, NoSuchIntegration, Outcome, Password,
    Rejection, State,
};

/// A user or a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provisioned {
    pub provider: IntegrationName,
    /// The `userName` in lower case, or the `displayName` in the form in which mappings compare it.
    pub name: String,
    pub external_id: Option<String>,
    /// JSON with everything that the provider reads back, except the members. This crate does not read it.
    pub attributes: String,
    /// `None` for a group.
    pub user: Option<ProvisionedUser>,
    pub version: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProvisionedUser {
    /// The [id](crate::DirectoryPerson::id) in the user's account and administrator.
    pub person: String,
    /// The id by which the provider names the user at a login, once it is known.
    pub subject: Option<String>,
    pub is_active: bool,
    /// The row of a deleted user stays as long as the account, so that a namesake does not get the files.
    pub is_deleted: bool,
    /// The user is or was a member of a mapped group. From then on, the groups that arrive with a login do not count.
    pub has_managed_groups: bool,
    /// The role that the groups of the latest login to the console give. A SCIM token cannot change those groups.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub confirmed_role: Option<AdministratorRole>,
    /// The user was deactivated, and no login has shown since that the same person is back.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub was_deactivated: bool,
}

impl ProvisionedUser {
    /// Whether a field is set that release 0.10 does not have.
    pub(crate) fn has_added_fields(&self) -> bool {
        self.confirmed_role.is_some() || self.was_deactivated
    }
}

impl Hash for ProvisionedUser {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { person, subject, is_active, is_deleted, has_managed_groups, confirmed_role, was_deactivated } = self;
        (person, subject, is_active, is_deleted, has_managed_groups).hash(hasher);
        if self.has_added_fields() {
            (confirmed_role, was_deactivated).hash(hasher);
        }
    }
}

/// A way to find a provider's rows. A deleted user has no name, and is not among the users.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProvisionedKey {
    Users,
    DeletedUsers,
    Groups,
    UserName(String),
    GroupName(String),
    ExternalId(String),
    Person(String),
    Subject(String),
}

impl IndexedRow for Provisioned {
    type Term = (IntegrationName, ProvisionedKey);

    fn terms(&self) -> impl Iterator<Item = Self::Term> {
        use ProvisionedKey as Key;
        let mut keys = match &self.user {
            None => vec![Key::Groups, Key::GroupName(self.name.clone())],
            Some(user) if user.is_deleted => vec![Key::DeletedUsers],
            Some(_) => vec![Key::Users, Key::UserName(self.name.clone())],
        };
        keys.extend(self.external_id.clone().map(Key::ExternalId));
        if let Some(user) = &self.user {
            keys.push(Key::Person(user.person.clone()));
            keys.extend(user.subject.clone().map(Key::Subject));
        }
        keys.into_iter().map(|key| (self.provider.clone(), key))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct GroupMember(u64);

impl IndexedRow for GroupMember {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.0)
    }
}

#[derive(Clone, Default)]
pub struct Provisioning {
    pub(super) rows: IndexedTable<u64, Provisioned>,
    /// By group and user. A change of one member does not rewrite a large group.
    pub(super) members: IndexedTable<(u64, u64), GroupMember>,
}

impl Provisioning {
    /// The users and groups of all providers together.
    pub const ROWS_MAX: usize = 50_000;
    pub const MEMBERSHIPS_MAX: usize = 200_000;

    pub fn get(&self, id: u64) -> Option<&Provisioned> {
        self.rows.get(&id)
    }

    pub fn find<'a>(
        &'a self,
        provider: &IntegrationName,
        key: ProvisionedKey,
    ) -> impl Iterator<Item = (u64, &'a Provisioned)> + use<'a> {
        self.rows.with((provider.clone(), key)).map(|(id, row)| (*id, row))
    }

    pub fn members_of(&self, group: u64) -> impl Iterator<Item = u64> {
        self.members.range((group, 0)..=(group, u64::MAX)).map(|(_, member)| member.0)
    }

    pub fn is_member(&self, group: u64, user: u64) -> bool {
        self.members.contains(&(group, user))
    }

    pub fn groups_of(&self, user: u64) -> impl Iterator<Item = u64> {
        self.members.with(user).map(|((group, _), _)| *group)
    }

    /// Changes with every user, group and member.
    pub fn digest(&self) -> u64 {
        self.rows.digest()
    }

    pub fn has_room(&self, id: u64, added_members: usize) -> bool {
        (self.rows.contains(&id) || self.rows.len() < Self::ROWS_MAX)
            && self.members.len() + added_members <= Self::MEMBERSHIPS_MAX
    }

    /// Whether another row has the same name, person or subject. Groups are mapped by their names, so those are unique too.
    pub fn has_twin(&self, id: u64, row: &Provisioned) -> bool {
        use ProvisionedKey::{GroupName, Person, Subject, UserName};
        let mut unique =
            row.terms().filter(|(_, key)| matches!(key, UserName(_) | GroupName(_) | Person(_) | Subject(_)));
        unique.any(|term| self.rows.with(term).any(|(other, _)| *other != id))
    }

    pub fn is_user_of(&self, provider: &IntegrationName, id: u64) -> bool {
        self.get(id)
            .is_some_and(|row| row.provider == *provider && row.user.as_ref().is_some_and(|user| !user.is_deleted))
    }

    /// Refuses to make the account or administrator of a user local, because no deactivation would reach it any more.
    pub(crate) fn check_stays(&self, name: &AccountName, old: &Password, new: &Password) -> Result<(), Rejection> {
        let Some(person) = old.directory_person().filter(|_| new.directory_person().is_none()) else { return Ok(()) };
        match self.find(&person.directory, ProvisionedKey::Person(person.id.clone())).next() {
            Some(_) => Err(ManagedByScim { name: name.clone(), provider: person.directory.clone() }.into()),
            None => Ok(()),
        }
    }

    fn remove(&mut self, id: u64) {
        let keys: Vec<_> =
            self.members_of(id).map(|user| (id, user)).chain(self.groups_of(id).map(|group| (group, id))).collect();
        for key in keys {
            self.members.remove(&key);
        }
        self.rows.remove(&id);
    }

    pub(super) fn forget(&mut self, provider: &IntegrationName) {
        let kinds = [ProvisionedKey::Groups, ProvisionedKey::Users, ProvisionedKey::DeletedUsers];
        let ids: Vec<_> = kinds.into_iter().flat_map(|kind| self.find(provider, kind)).map(|(id, _)| id).collect();
        ids.into_iter().for_each(|id| self.remove(id));
    }
}

/// The proposer checks the same conditions and words their refusals, so a rejection only tells it to look again.
pub(super) fn provision(
    state: &mut State,
    id: u64,
    expected_version: u64,
    row: Option<&Provisioned>,
    added: &[u64],
    removed: &[u64],
) -> Result<Outcome, Rejection> {
    let tables = &state.integrations.provisioning;
    check_version(Some(expected_version), tables.get(id).map_or(0, |row| row.version))?;
    let Some(row) = row else {
        state.integrations.provisioning.remove(id);
        return Ok(Outcome::Done);
    };
    if !state.integrations.contains(&row.provider) {
        return Err(NoSuchIntegration { name: row.provider.clone() }.into());
    }
    let are_users = added.iter().all(|user| tables.is_user_of(&row.provider, *user));
    if !are_users || !tables.has_room(id, added.len()) || tables.has_twin(id, row) {
        return Err(Rejection::ConditionFailed);
    }
    if let Some(administrator) = untied_administrator(state, id, row) {
        state.administrators.end_login_sessions(&administrator);
    }
    let version = state.next_version();
    let tables = &mut state.integrations.provisioning;
    if row.user.as_ref().is_some_and(|user| user.is_deleted) {
        tables.remove(id);
    }
    tables.rows.insert(id, Provisioned { version, ..row.clone() });
    for other in removed {
        tables.members.remove(&if row.user.is_some() { (*other, id) } else { (id, *other) });
    }
    added.iter().for_each(|user| tables.members.insert((id, *user), GroupMember(*user)));
    Ok(Outcome::Version(version))
}

/// The administrator of a user who loses the tie to a login. The next login may be another person's, and must not confirm earlier sessions.
fn untied_administrator(state: &State, id: u64, new: &Provisioned) -> Option<AccountName> {
    let former = state.integrations.provisioning.get(id)?.user.as_ref()?;
    let is_untied = former.subject.is_some() && former.subject != new.user.as_ref()?.subject;
    if !is_untied || !state.formats().has(Feature::StaffPermits) {
        return None;
    }
    let is_own = |password: &Password| {
        password.directory_person().is_some_and(|person| person.directory == new.provider && person.id == former.person)
    };
    state.administrators.values().find(|row| is_own(&row.password)).map(|row| row.name.clone())
}
