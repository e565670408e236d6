//! The holders of a provider's SCIM token can give a role to any login of that provider, including their own. An administrator whose role
//! rests on SCIM alone therefore counts as all of them.

use serde::{Deserialize, Serialize};

use super::keyholders::{Keyholders, traced};
use crate::author::Author;
use crate::grants::CredentialMaker;
use crate::named::is_default;
use crate::{Administrator, Feature, Integration, IntegrationName, ProvisionedKey, State};

/// The people who have set a SCIM token of a provider. A new token removes nobody, because the users and groups of the old one stay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScimHolders {
    by: Keyholders,
    set_ms: u64,
    /// The author of the latest token is not yet in `by`.
    #[serde(default, skip_serializing_if = "is_default")]
    has_new_token: bool,
    /// The author of the latest token, unless it was set on a node's host.
    #[serde(default, skip_serializing_if = "is_default")]
    maker: Option<CredentialMaker>,
}

impl Integration {
    /// The author of the provider's latest SCIM token, if that person is no longer an administrator.
    pub fn scim_leaver(&self, state: &State) -> Option<&str> {
        let maker = self.scim_holders.as_ref()?.maker.as_ref()?;
        maker.leavers(state, None).into_iter().next().map(|leaver| leaver.name.as_str())
    }
}

impl ScimHolders {
    /// The value for a command that sets a token. The state machine adds the command's author.
    pub fn of_new_token(state: &State) -> Option<Box<Self>> {
        state.formats().has(Feature::StaffPermits).then(|| Box::new(Self { has_new_token: true, ..Self::default() }))
    }

    /// The value to store when `new` replaces the integration.
    pub(crate) fn after(state: &State, name: &IntegrationName, new: &Integration) -> Option<Box<Self>> {
        let former = state.integrations.get(name).and_then(|row| row.scim_holders.clone());
        if !new.scim_holders.as_ref().is_some_and(|holders| holders.has_new_token) {
            return former;
        }
        let has_users = state.integrations.provisioning().find(name, ProvisionedKey::Users).next().is_some();
        let by = match former {
            Some(former) => former.current(state),
            // Earlier releases have not recorded the author of a token.
            None => Keyholders { has_unknown: has_users, ..Keyholders::default() },
        };
        Some(Box::new(Self { by, set_ms: state.header.clock_ms, has_new_token: true, maker: None }))
    }

    fn current(&self, state: &State) -> Keyholders {
        let mut holders = traced(state, self.by.clone(), "", self.set_ms);
        holders.has_unknown |= self.has_new_token;
        holders
    }
}

/// Records the author of the tokens that a command or a batch has just set.
pub(super) fn note_new_tokens(state: &mut State, by: Author<'_>, author: &Keyholders) {
    let providers = state.integrations.of_kind(Integration::SIGN_ON);
    let recorded = providers.filter_map(|(name, row)| Some((name.clone(), row.scim_holders.clone()?)));
    for (name, holders) in recorded.filter(|(_, holders)| holders.has_new_token).collect::<Vec<_>>() {
        let maker = CredentialMaker::of_author(state, by);
        let by = holders.by.clone().with(author.clone());
        state
            .integrations
            .set_scim_holders(&name, ScimHolders { by, set_ms: holders.set_ms, has_new_token: false, maker });
    }
}

/// The people who may have given an administrator their role by SCIM. `None` if the role does not rest on SCIM alone.
pub(super) fn behind(state: &State, row: &Administrator) -> Option<Keyholders> {
    let person = row.password.directory_person().filter(|_| state.formats().has(Feature::StaffPermits))?;
    let mut sent = state.integrations.provisioning().find(&person.directory, ProvisionedKey::Person(person.id.clone()));
    let user = sent.find_map(|(_, sent)| sent.user.as_ref())?;
    if !user.has_managed_groups || user.confirmed_role.is_some_and(|role| role.includes(row.role)) {
        return None;
    }
    let holders = state.integrations.get(&person.directory)?.scim_holders.as_ref();
    Some(holders.map_or_else(Keyholders::unknown, |holders| holders.current(state)))
}

/// One sentence for each provider that has or had a token.
pub(super) fn tokens_in_words(state: &State) -> Vec<String> {
    let in_words = |name: &IntegrationName, row: &Integration| {
        let holders = row.scim_holders.as_ref()?.current(state);
        let names =
            if holders.has_unknown { "anybody".to_owned() } else { Vec::from_iter(holders.names).join(" and ") };
        Some(format!(
            "a SCIM token of {name} may be held by {names}, so an administrator whose role comes only from SCIM counts as {names}"
        ))
    };
    state.integrations.of_kind(Integration::SIGN_ON).filter_map(|(name, row)| in_words(name, row)).collect()
}
