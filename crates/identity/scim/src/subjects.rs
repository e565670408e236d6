//! Ids that are names or mail addresses. A provider may spell such an id in another case, or give it to another person.

use std::sync::Arc;

use flotilla_ldap::{Person, Refusal};
use flotilla_model::{AccountName, DirectoryPerson, IntegrationName, ProvisionedKey, State};

use crate::Provisioner;

/// The length of a GUID without its dashes.
const GENERATED_BYTES_MIN: usize = 32;
const OTHER_CASE: &str = "the NameID differs only in case from a known one: log in with the first spelling, or let the provider send an object id";
const SEARCH_FAILED: &str = "the NameID could not be compared with the known ones: try again";

/// Whether `id` would also fit the next person who is called `name`. Entra ID's default `externalId` is the part before the `@`.
pub fn is_reusable_id(id: &str, name: &str) -> bool {
    let name = name.to_lowercase();
    let is_name = name.split('@').next() == Some(id.to_lowercase().as_str());
    id.contains(['@', '\\']) || (is_name && id.len() < GENERATED_BYTES_MIN)
}

/// A provider's accounts and administrators, each with whether it is enabled.
fn people<'s>(state: &'s State, provider: &IntegrationName) -> Vec<(&'s AccountName, &'s DirectoryPerson, bool)> {
    let accounts = state.partners.accounts().values().map(|row| (&row.name, &row.password, row.enabled));
    let administrators = state.administrators.values().map(|row| (&row.name, &row.password, row.enabled));
    accounts
        .chain(administrators)
        .filter_map(|(name, password, is_enabled)| Some((name, password.directory_person()?, is_enabled)))
        .filter(|(_, person, _)| person.directory == *provider)
        .collect()
}

/// No index ignores the case of ids, so this search reads all users and accounts, and needs a blocking thread.
fn known_spelling(state: &State, provider: &IntegrationName, name_id: &str) -> Result<String, Refusal> {
    let users = state.integrations.provisioning().find(provider, ProvisionedKey::Users);
    let subjects = users.filter_map(|(_, row)| row.user.as_ref()?.subject.as_ref());
    let ids = subjects.chain(people(state, provider).into_iter().map(|(_, person, _)| &person.id));
    let mut similar = ids.filter(|id| id.eq_ignore_ascii_case(name_id));
    match similar.next() {
        None => Ok(name_id.to_owned()),
        Some(id) if id.contains('@') && similar.all(|other| other == id) => Ok(id.clone()),
        Some(_) => Err(Refusal::ShutOut(OTHER_CASE)),
    }
}

impl Provisioner<'_> {
    /// The spelling under which a `NameID` is known. Only a mail address is the same in any case. Another name is refused, because a
    /// second spelling would get round a lock-out.
    pub async fn known_name_id(&self, state: &Arc<State>, login: &Person) -> Result<String, Refusal> {
        let is_known =
            self.has_login(state, &login.id) || self.user(state, ProvisionedKey::Subject(login.id.clone())).is_some();
        if is_known || !is_reusable_id(&login.id, &login.name) {
            return Ok(login.id.clone());
        }
        let state = Arc::clone(state);
        let provider = self.source.name.clone();
        let id = login.id.clone();
        let searching = tokio::task::spawn_blocking(move || known_spelling(&state, &provider, &id));
        searching.await.unwrap_or(Err(Refusal::ShutOut(SEARCH_FAILED)))
    }

    /// Whether the provider's id claim keeps a namesake out.
    fn is_bound(&self, state: &State, person: &str) -> bool {
        self.id_claim.is_some_and(|claim| {
            claim == "NameID" || self.vouched_logins(state, person).iter().any(|login| login.bound_id(claim).is_some())
        })
    }

    /// The enabled people whose account or role a namesake would get, unless SCIM reports their leaving.
    pub fn with_reusable_ids(&self, state: &State) -> Vec<String> {
        people(state, self.source.name)
            .into_iter()
            .filter(|(name, person, is_enabled)| *is_enabled && is_reusable_id(&person.id, name.as_str()))
            .filter(|(_, person, _)| !self.is_bound(state, &person.id))
            .map(|(name, ..)| name.to_string())
            .collect()
    }

    /// The users who were activated again, and whom no login has shown to be the same person.
    pub fn unconfirmed_returns(&self, state: &State) -> Vec<String> {
        let users = state.integrations.provisioning().find(self.source.name, ProvisionedKey::Users);
        users
            .filter(|(_, row)| row.user.as_ref().is_some_and(|user| user.is_active && user.was_deactivated))
            .map(|(_, row)| row.name.clone())
            .collect()
    }
}
