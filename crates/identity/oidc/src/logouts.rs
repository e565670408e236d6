//! Logouts at an OpenID provider, and those that it reports.

use flotilla_ldap::Side;
use flotilla_model::{
    Command, DirectoryPerson, EndLoginSession, EndPartnerSession, IntegrationName, Password, Rejection, State,
};
use flotilla_replicated_log::ProposalError;
use flotilla_scim::Provisioner;

use crate::token::text;
use crate::{Departure, ProviderError, SignOnError, SignOns, logout_hint};

const BACK_CHANNEL: &str = "http://schemas.openid.net/event/backchannel-logout";

impl SignOns {
    async fn propose(&self, command: Command) -> Result<(), SignOnError> {
        match self.log.propose(command).await {
            Ok(_) | Err(ProposalError::Rejected(Rejection::VersionConflict { .. })) => Ok(()),
            Err(error) => {
                tracing::warn!(%error, "a logout reported by a provider was not recorded");
                Err(SignOnError::NotRecorded)
            }
        }
    }

    /// The redirect to the provider's own logout, for a user who logs out here. `cookies` are that request's `Cookie` headers.
    pub async fn logout(&self, side: Side, person: &DirectoryPerson, cookies: &[&str]) -> Option<Departure> {
        let provider = self.open_id(&person.directory).ok()?;
        let url = provider.metadata().await.ok()?.end_session_endpoint?;
        let hint = logout_hint::read(cookies, person, &self.secrets.current());
        let pairs = [("client_id", Some(&provider.settings.client_id)), ("id_token_hint", hint.as_ref())];
        let query = serde_urlencoded::to_string(pairs).ok()?;
        let location = format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' });
        Some(Departure { location, form: Vec::new(), cookies: logout_hint::cleared(side) })
    }

    /// Handles a logout that the provider reports (OpenID Connect Back-Channel Logout). Ends all of the user's sessions on all nodes.
    pub async fn logged_out(&self, name: &IntegrationName, token: &str) -> Result<(), SignOnError> {
        let provider = self.open_id(name)?;
        let claims = provider.open(token).await?;
        let is_logout = claims.get("events").is_some_and(|events| events.get(BACK_CHANNEL).is_some());
        let subject = text(&claims, "sub").filter(|_| is_logout && !claims.contains_key("nonce"));
        let subject =
            subject.ok_or_else(|| ProviderError::Answer("the token does not identify a session to end".to_owned()))?;
        // The session may have just been opened through another node.
        let state = self.log.latest().await.map_err(|_| SignOnError::NotRecorded)?.state;
        let person = Provisioner::new(name, &provider.settings).person_id(&state, subject);
        let name = name.clone();
        let searching = tokio::task::spawn_blocking(move || ends_of(&state, &name, &person));
        for command in searching.await.map_err(|_| SignOnError::NotRecorded)? {
            self.propose(command).await?;
        }
        Ok(())
    }
}

/// Commands that end all sessions of a person. The search reads all sessions, so it needs a blocking thread.
fn ends_of(state: &State, provider: &IntegrationName, subject: &str) -> Vec<Command> {
    let is_theirs = |password: &Password| {
        password.directory_person().is_some_and(|person| person.directory == *provider && person.id == subject)
    };
    let is_administrator = |name| state.administrators.get(name).is_some_and(|row| is_theirs(&row.password));
    let is_partner = |name| state.partners.accounts().get(name).is_some_and(|row| is_theirs(&row.password));
    let own = state.administrators.login_sessions().iter().filter(|(_, row)| is_administrator(&row.administrator));
    let of_partners = state.partners.sessions().iter().filter(|(_, row)| is_partner(&row.account));
    let ends = own.map(|(id, _)| Command::Administrators(EndLoginSession { id: *id }));
    ends.chain(of_partners.map(|(id, _)| Command::Partners(EndPartnerSession { id: *id }))).collect()
}
