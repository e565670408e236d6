//! Keeps accounts and administrators in line with a provider's users and groups, by the commands that a directory uses.

use flotilla_ldap::{Person, Refusal, normal_dn};
use flotilla_model::approvals::is_permitted_to_provider;
use flotilla_model::{Command, Password, Provisioned, ProvisionedKey, ProvisionedUser, Provisioning, State};
use flotilla_replicated_log::{ProposalError, ReplicatedLog};
use futures::{StreamExt, stream};
use serde_json::Value;

use crate::persons::own_person;
use crate::rows::{commit, with_user};
use crate::{Provisioner, ScimError, TRIES};

/// Commands that are proposed together share a log entry.
const USERS_AT_A_TIME: usize = 64;
pub(crate) const DEACTIVATED: &str = "the provider has deactivated this person";

pub(crate) fn person_of(state: &State, id: u64, row: &Provisioned, user: &ProvisionedUser) -> Person {
    let tables = state.integrations.provisioning();
    let attributes: Value = serde_json::from_str(&row.attributes).unwrap_or_default();
    let groups = tables.groups_of(id).filter_map(|group| tables.get(group));
    Person {
        dn: String::new(),
        id: user.person.clone(),
        name: attributes["userName"].as_str().unwrap_or(&row.name).to_owned(),
        groups: groups.flat_map(|group| names_of(tables, group)).cloned().collect(),
        public_keys: Vec::new(),
        refusal: (!user.is_active).then_some(DEACTIVATED),
    }
}

/// The names by which a mapping finds a group. The tokens of Entra ID name it by its object id, which is its `externalId`. A group's
/// owner can choose its name, so a name that passes for an id does not count.
pub(crate) fn names_of<'a>(
    tables: &Provisioning,
    group: &'a Provisioned,
) -> impl Iterator<Item = &'a String> + use<'a> {
    let is_guid = group.name.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let mut owners = tables.find(&group.provider, ProvisionedKey::ExternalId(group.name.clone()));
    let is_id = (is_guid && group.external_id.is_some()) || owners.any(|(_, owner)| owner.user.is_none());
    group.external_id.iter().chain((!is_id).then_some(&group.name))
}

impl Provisioner<'_> {
    pub(crate) fn user<'s>(
        &self,
        state: &'s State,
        key: ProvisionedKey,
    ) -> Option<(u64, &'s Provisioned, &'s ProvisionedUser)> {
        state
            .integrations
            .provisioning()
            .find(self.source.name, key)
            .find_map(|(id, row)| Some((id, row, row.user.as_ref()?)))
    }

    pub(crate) fn has_login(&self, state: &State, person: &str) -> bool {
        state.partners.accounts().of_person(self.source.name, person).is_some()
            || self.source.administrator_of(state, person).is_some()
    }

    /// The next commands for a user, and the reason why a mapped user gets no account or administrator.
    fn next_commands(&self, state: &State, id: u64) -> (Vec<Command>, Option<Refusal>) {
        let Some(row @ Provisioned { user: Some(user), .. }) = state.integrations.provisioning().get(id) else {
            return (Vec::new(), None);
        };
        let source = &self.source;
        let person = person_of(state, id, row, user);
        // The user has turned out to have an earlier account, so the one that SCIM has created is surplus.
        if user.person != own_person(id) {
            let surplus =
                [self.without_administrator(state, &own_person(id)), self.without_partner(state, &own_person(id))]
                    .concat();
            if !surplus.is_empty() {
                return (surplus, None);
            }
        }
        if user.is_deleted && !self.has_login(state, &person.id) {
            return (vec![with_user(id, row, None)], None);
        }
        if user.is_active && !user.has_managed_groups {
            let managed = || with_user(id, row, Some(ProvisionedUser { has_managed_groups: true, ..user.clone() }));
            return (Vec::from_iter(source.maps(&person).then(managed)), None);
        }
        let administrator = source.administrator(state, &person);
        let partner = source.partner(state, &person);
        let is_obstacle = |refusal: &&Refusal| !matches!(refusal, Refusal::ShutOut(_) | Refusal::NoGroup);
        let obstacle =
            [&administrator, &partner].into_iter().find_map(|side| side.as_ref().err().filter(is_obstacle)).cloned();
        let mut commands =
            administrator.map_or_else(|_| self.without_administrator(state, &person.id), |(_, commands)| commands);
        match partner {
            Ok((_, of_partner)) => commands.extend(of_partner),
            // A loss comes first, because a rejected command stops those after it.
            Err(_) => commands = [self.without_partner(state, &person.id), commands].concat(),
        }
        (commands, obstacle)
    }

    pub(crate) fn without_administrator(&self, state: &State, person: &str) -> Vec<Command> {
        self.source
            .administrator_of(state, person)
            .map(|row| self.source.without_administrator(state, row))
            .unwrap_or_default()
    }

    pub(crate) fn without_partner(&self, state: &State, person: &str) -> Vec<Command> {
        Vec::from_iter(
            state
                .partners
                .accounts()
                .of_person(self.source.name, person)
                .and_then(|row| self.source.without_partner(row)),
        )
    }

    /// Looks again after its own commands, which may have overtaken a deactivation through another node.
    async fn align_user(&self, log: &dyn ReplicatedLog, id: u64) -> Result<(), ScimError> {
        // Most users need no command, so a pass over all of them would never yield.
        tokio::task::coop::consume_budget().await;
        for _ in 0..TRIES {
            let (commands, _) = self.next_commands(&log.view().state, id);
            if commands.is_empty() {
                return Ok(());
            }
            for command in commands {
                // The name may have passed to somebody else since the commands were made.
                if !is_permitted_to_provider(&log.view().state, self.source.name, &command) {
                    break;
                }
                match commit(log, command).await {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(ProposalError::Rejected(rejection)) => {
                        return Err(ScimError::new(
                            409,
                            format!("the change is stored, but cannot take effect: {rejection}"),
                        ));
                    }
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Err(ScimError::busy())
    }

    /// One user's failure does not stop the others.
    pub(crate) async fn align(&self, log: &dyn ReplicatedLog, users: Vec<u64>) -> Result<(), ScimError> {
        let results = stream::iter(users).map(|id| self.align_user(log, id)).buffer_unordered(USERS_AT_A_TIME);
        results.collect::<Vec<_>>().await.into_iter().collect()
    }

    /// Completes requests whose node was lost, and applies changed mappings.
    pub async fn align_all(&self, log: &dyn ReplicatedLog) -> Result<(), ScimError> {
        self.align(log, self.all_users(&log.view().state)).await
    }

    fn all_users(&self, state: &State) -> Vec<u64> {
        let find = |kind| state.integrations.provisioning().find(self.source.name, kind);
        [ProvisionedKey::DeletedUsers, ProvisionedKey::Users].into_iter().flat_map(find).map(|(id, _)| id).collect()
    }

    /// The users whose access differs from what the provider has sent, each with the reason.
    pub fn unaligned(&self, state: &State) -> Vec<String> {
        let mut groups = state.integrations.provisioning().find(self.source.name, ProvisionedKey::Groups);
        let knows_all_members = groups.next().is_some() && self.missing_groups(state).is_empty();
        let describe = |id| {
            let row = state.integrations.provisioning().get(id)?;
            let (commands, obstacle) = self.next_commands(state, id);
            let is_waiting = commands.iter().any(|command| matches!(command, Command::Attributed { .. }));
            let is_outside = knows_all_members && self.has_access_by_login(state, row.user.as_ref()?);
            let reason = obstacle.map(|one| one.to_string());
            let reason = reason.or(is_waiting.then(|| "a change is not applied".to_owned()));
            let reason =
                reason.or(is_outside.then(|| "is in no mapped group, but has access from a login".to_owned()))?;
            Some(format!("{} ({reason})", row.name))
        };
        self.all_users(state).into_iter().filter_map(describe).collect()
    }

    /// The accounts and administrators that [`Self::align_all`] would disable, and then the roles that it would give, in words.
    pub fn pending_changes(&self, state: &State) -> Vec<String> {
        let mut losses = Vec::new();
        let mut roles = Vec::new();
        for (id, row) in state.integrations.provisioning().find(self.source.name, ProvisionedKey::Users) {
            let Some(user) = &row.user else { continue };
            let person = person_of(state, id, row, user);
            if !user.has_managed_groups && !self.source.maps(&person) {
                continue;
            }
            let account = state.partners.accounts().of_person(self.source.name, &person.id);
            if let Some(account) = account.filter(|row| row.enabled && !row.password.is_gone())
                && self.source.partner(state, &person).is_err()
            {
                losses.push(format!("the account {} will be disabled", account.name));
            }
            match (self.source.administrator(state, &person), self.source.role(&person)) {
                (Ok((name, commands)), Some(role)) if !commands.is_empty() => {
                    roles.push(format!("{name} will get the role {}", role.name()));
                }
                (Ok(_), _) => {}
                (Err(_), _) => {
                    let enabled = self.source.administrator_of(state, &person.id).filter(|row| row.enabled);
                    losses.extend(enabled.map(|row| format!("the administrator {} will be disabled", row.name)));
                }
            }
        }
        losses.sort();
        roles.sort();
        [losses, roles].concat()
    }

    /// Whether the groups of a login have given the user an account or administrator that still works.
    fn has_access_by_login(&self, state: &State, user: &ProvisionedUser) -> bool {
        let account = state.partners.accounts().of_person(self.source.name, &user.person);
        let administrator = self.source.administrator_of(state, &user.person);
        !user.has_managed_groups
            && (account.is_some_and(|row| row.enabled && !row.password.is_gone())
                || administrator.is_some_and(|row| row.enabled && !row.password.is_gone()))
    }

    /// The mapped groups that a provider has not sent, although it sends groups. It may have renamed them.
    pub fn missing_groups(&self, state: &State) -> Vec<String> {
        let has = |key| state.integrations.provisioning().find(self.source.name, key).next().is_some();
        let is_sent = |name: &String| {
            has(ProvisionedKey::GroupName(normal_dn(name))) || has(ProvisionedKey::ExternalId(name.clone()))
        };
        let mapped = self
            .source
            .partners
            .iter()
            .map(|one| &one.members_of)
            .chain(self.source.roles.iter().map(|one| &one.members_of));
        mapped.filter(|name| has(ProvisionedKey::Groups) && !is_sent(name)).cloned().collect()
    }

    /// The enabled accounts and administrators of this provider that belong to none of its users. No deactivation reaches them.
    pub fn uncovered(&self, state: &State) -> Vec<String> {
        let is_uncovered = |password: &Password| {
            let own =
                password.directory_person().filter(|person| person.directory == *self.source.name && !person.is_gone);
            own.is_some_and(|person| self.user(state, ProvisionedKey::Person(person.id.clone())).is_none())
        };
        let accounts = state.partners.accounts().values().filter(|row| row.enabled && is_uncovered(&row.password));
        let administrators = state.administrators.values().filter(|row| row.enabled && is_uncovered(&row.password));
        administrators
            .map(|row| format!("administrator {}", row.name))
            .chain(accounts.map(|row| row.name.to_string()))
            .collect()
    }
}
