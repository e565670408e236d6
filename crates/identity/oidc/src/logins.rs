//! A login: the redirect to the provider, and the browser's return to any node.

use flotilla_clock::{later_machine_ms, now_ms};
use flotilla_config::SignOnSettings;
use flotilla_ldap::{AdmissionError, Side};
use flotilla_model::{AccountName, DirectoryPerson, IntegrationName};
use flotilla_saml::SamlResponse;
use flotilla_scim::{Provisioner, is_reusable_id};
use serde::Deserialize;

use crate::claims::{claim_names, person, stable_id};
use crate::login_cookie::{LoginCookie, draw};
use crate::provider::Provider;
use crate::sign_ons::ProviderClient;
use crate::token::Claims;
use crate::{ProviderError, SamlForm, SignOnError, SignOns, logout_hint, settings_of};

/// A redirect to one of the provider's pages.
#[derive(Debug)]
pub struct Departure {
    pub location: String,
    /// The fields that the browser has to post to `location`. Without any, it is redirected.
    pub form: Vec<(&'static str, String)>,
    /// The `Set-Cookie` values to send.
    pub cookies: Vec<String>,
}

/// A user who has been authenticated and redirected back by the provider.
#[derive(Debug)]
pub struct Arrival {
    pub name: AccountName,
    /// The time at which the provider wants the session to end.
    pub session_end_ms: Option<u64>,
    /// The page that the user originally requested.
    pub next: String,
    /// The `Set-Cookie` values that clear the login cookie and store the ID token for the logout.
    pub cookies: Vec<String>,
}

/// The provider's response, in the query of the redirect URL.
#[derive(Debug, Default, Deserialize)]
struct AuthorizationResponse {
    code: Option<String>,
    #[serde(default)]
    state: String,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// The provider's answer, as the browser brings it.
#[derive(Clone, Copy)]
pub enum Callback<'a> {
    /// The query of the redirect.
    OpenId(&'a str),
    Saml(&'a SamlForm),
}

impl SignOns {
    /// Redirects a browser to the provider, which later sends it back to `redirect_uri`.
    pub async fn begin(
        &self,
        side: Side,
        name: &IntegrationName,
        redirect_uri: String,
        next: &str,
    ) -> Result<Departure, SignOnError> {
        let provider = self.provider(name)?;
        let drawn =
            || draw().map_err(|_| SignOnError::Settings("the system's random number generator failed".to_owned()));
        let journey = LoginCookie {
            provider: name.clone(),
            is_of_partner: side == Side::Partners,
            state: drawn()?,
            // As the ID of a SAML request, it must not begin with a digit.
            nonce: format!("_{}", drawn()?),
            verifier: drawn()?,
            redirect_uri,
            next: next.to_owned(),
            begun_ms: now_ms(),
        };
        let returns_by_post = matches!(provider, ProviderClient::Saml(_));
        let cookie = journey.cookie(&self.secrets.current(), returns_by_post).ok_or(SignOnError::NoJourney)?;
        let (url, query) = match &provider {
            ProviderClient::Saml(provider) => {
                let (metadata, request) = provider.request(&journey).await?;
                let form = vec![("SAMLRequest", request), ("RelayState", journey.state.clone())];
                if metadata.needs_post {
                    return Ok(Departure { location: metadata.login_url, form, cookies: vec![cookie] });
                }
                (metadata.login_url, serde_urlencoded::to_string(form))
            }
            ProviderClient::OpenId(provider) => {
                let url = provider.metadata().await?.authorization_endpoint;
                let pairs = [
                    ("response_type", "code"),
                    ("client_id", &provider.settings.client_id),
                    ("redirect_uri", &journey.redirect_uri),
                    ("scope", provider.settings.scopes.as_deref().unwrap_or("openid profile email")),
                    ("state", &journey.state),
                    ("nonce", &journey.nonce),
                    ("code_challenge", &journey.challenge()),
                    ("code_challenge_method", "S256"),
                ];
                (url, serde_urlencoded::to_string(pairs))
            }
        };
        let query = query.map_err(|error| SignOnError::Settings(error.to_string()))?;
        let location = format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' });
        Ok(Departure { location, form: Vec::new(), cookies: vec![cookie] })
    }

    /// The browser's login, unless its time is over.
    fn begun_login(&self, cookies: &[&str]) -> Option<LoginCookie> {
        let login = LoginCookie::read(cookies.iter().copied(), &self.secrets.current(), now_ms())?;
        let now_ms = self.log.view().state.period_time_ms(login.begun_ms, now_ms(), later_machine_ms());
        (now_ms < login.expires_ms()).then_some(login)
    }

    /// The provider that has started a login by itself, as a tile on its dashboard does. Nothing ties such a response to this browser,
    /// so the caller answers it by beginning a normal login.
    pub async fn initiator(&self, side: Side, cookies: &[&str], form: &SamlForm) -> Option<IntegrationName> {
        let journey = self.begun_login(cookies);
        if journey.is_some_and(|journey| journey.state == form.relay_state) {
            return None;
        }
        let issuer = SamlResponse::decode(&form.response).ok()?.unsolicited_issuer()?;
        for name in self.offered(side) {
            if let Ok(ProviderClient::Saml(provider)) = self.provider(&name)
                && provider.metadata().await.is_ok_and(|metadata| metadata.entity_id == issuer)
            {
                return Some(name);
            }
        }
        None
    }

    /// Finishes a login when the browser returns. `cookies` are the request's `Cookie` headers.
    pub async fn finish(&self, side: Side, cookies: &[&str], callback: Callback<'_>) -> Result<Arrival, SignOnError> {
        let journey = self.begun_login(cookies);
        let journey =
            journey.filter(|one| one.is_of_partner == (side == Side::Partners)).ok_or(SignOnError::NoJourney)?;
        let (claims, token, session_end_ms) = match (self.provider(&journey.provider)?, callback) {
            (ProviderClient::OpenId(provider), Callback::OpenId(query)) => {
                redeem(&provider, &journey, query).await.map(|(claims, token)| (claims, Some(token), None))?
            }
            (ProviderClient::Saml(provider), Callback::Saml(form)) => {
                let (claims, session_end_ms) = provider.redeem(&journey, form).await?;
                (claims, None, session_end_ms)
            }
            _ => return Err(SignOnError::NoJourney),
        };
        let (name, id) = self.admit(side, &journey.provider, &claims).await?;
        let owner = DirectoryPerson { directory: journey.provider, id, is_gone: false };
        let hint = |token: String| {
            logout_hint::cookies(side, &owner, &token, &self.secrets.current()).unwrap_or_else(|| {
                tracing::warn!(%name, "the ID token is too large to keep for the logout: configure the provider to send fewer groups");
                logout_hint::cleared(side)
            })
        };
        let cookies = token.into_iter().flat_map(hint).chain([LoginCookie::cleared()]).collect();
        Ok(Arrival { name, session_end_ms, next: journey.next, cookies })
    }

    /// Returns the person's local name, and the id in their row.
    async fn admit(
        &self,
        side: Side,
        provider: &IntegrationName,
        claims: &Claims,
    ) -> Result<(AccountName, String), SignOnError> {
        let state = self.log.view().state;
        let settings: SignOnSettings =
            state.integrations.get(provider).and_then(settings_of).ok_or(SignOnError::Unknown)?;
        let mut person = person(&settings, claims)?;
        let provisioner = Provisioner::new(provider, &settings);
        if settings.saml {
            let known = provisioner.known_name_id(&state, &person).await;
            person.id = known.map_err(|refusal| SignOnError::NotAdmitted { name: person.name.clone(), refusal })?;
        }
        let has_scim = self.has_scim(&state, provider);
        let stable_id = stable_id(&settings, claims)?;
        let admitted = provisioner.sign_on(self.log.as_ref(), side, &person, stable_id, has_scim).await;
        let has_only_name_id = settings.saml && settings.id_claim.is_none();
        if has_only_name_id && admitted.is_ok() && !has_scim && is_reusable_id(&person.id, &person.name) {
            tracing::warn!(
                integration = %provider,
                subject = ?person.id,
                "the NameID is a name, so this login may be a namesake's: set --id-claim and Access.requireStableIds"
            );
        }
        tracing::info!(
            integration = %provider,
            person = ?person.name,
            subject = ?person.id,
            groups = person.groups_for_log(),
            claims = claim_names(claims),
            outcome = admitted.as_ref().map_or_else(ToString::to_string, |name| format!("admitted as {name}")),
            "a provider has identified a person"
        );
        match admitted {
            Ok(name) => Ok((name, provisioner.person_id(&self.log.view().state, &person.id))),
            Err(AdmissionError::NotRecorded) => Err(SignOnError::NotRecorded),
            Err(AdmissionError::Refused(refusal)) => Err(SignOnError::NotAdmitted { name: person.name, refusal }),
        }
    }
}

/// Returns the claims and the ID token.
async fn redeem(provider: &Provider, journey: &LoginCookie, query: &str) -> Result<(Claims, String), SignOnError> {
    let answer: AuthorizationResponse = serde_urlencoded::from_str(query).unwrap_or_default();
    if journey.state != answer.state {
        return Err(SignOnError::NoJourney);
    }
    if let Some(error) = answer.error {
        let reason = answer.error_description.map_or(error.clone(), |text| format!("{error}: {text}"));
        return Err(ProviderError::Refused(reason.chars().take(300).collect()).into());
    }
    // Check the issuer, so that another provider cannot pass on a code from this one (RFC 9207).
    if answer.iss.is_some_and(|issuer| issuer != provider.issuer()) {
        return Err(SignOnError::NoJourney);
    }
    let code = answer.code.ok_or(SignOnError::NoJourney)?;
    Ok(provider.redeem(&code, &journey.redirect_uri, &journey.verifier, &journey.nonce).await?)
}
