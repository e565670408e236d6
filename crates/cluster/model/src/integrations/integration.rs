//! External services that the cluster uses, such as a user directory or a site.

use serde::{Deserialize, Serialize};

use super::Integrations;
use super::outages::{OutageNews, note_outage, restart_site};
use super::site_state::{LoginTurn, SiteFailure, SiteNews, SiteState};
use crate::approvals::ScimHolders;
use crate::ids::{NodeId, Sha256};
use crate::indexed_table::IndexedRow;
use crate::mention::Mention;
use crate::named::is_default;
use crate::names::IntegrationName;
use crate::outcome::{Outcome, Rejection, check_version};
use crate::sealed::Sealed;
use crate::state::State;
use crate::text::shortened_to;
use crate::{IntegrationInUse, IntegrationTooLong, NoSuchIntegration, TooManyIntegrations, configuration, legacy};

/// The maximum size of an integration's settings, including addresses and CAs.
pub(crate) const INTEGRATION_MAX_BYTES: usize = 64 << 10;
/// The maximum number of integrations that every node monitors continuously.
pub(crate) const INTEGRATIONS_MAX: usize = 50;
/// The maximum number of sites, keys, calendars, and AS2 partners and identities. A company may have several per partner.
pub(crate) const OF_PARTNERS_MAX: usize = 10_000;

const REASON_BYTES_MAX: usize = 1024;

/// The settings that all nodes use to connect to a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Integration {
    /// The kind of service, such as `directory`.
    pub kind: String,
    /// The service's addresses, in the order they are tried.
    #[serde(default, skip_serializing_if = "is_default")]
    pub urls: Vec<String>,
    /// CAs for the service's certificates in PEM format, in addition to those that the nodes already trust.
    #[serde(default, skip_serializing_if = "is_default")]
    pub authorities_pem: String,
    /// A password, encrypted under a key derived from the cluster secret.
    #[serde(default, skip_serializing_if = "is_default")]
    pub secret: Option<Sealed>,
    /// JSON whose schema depends on the kind. This crate reads only a site's [location](crate::gate::SiteLocation).
    pub settings: String,
    /// The people behind a provider's SCIM token. A command can only report a new token here.
    #[serde(default, skip_serializing_if = "is_default", with = "crate::named::only")]
    pub scim_holders: Option<Box<ScimHolders>>,
    /// The hashes of the keys that may sign the next SAML metadata from `urls`. `PutIntegration` cannot set them.
    #[serde(default, skip_serializing_if = "is_default", with = "crate::named::only")]
    pub metadata_signers: Option<Box<[Sha256]>>,
    /// Incremented by every change.
    pub version: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IntegrationTerm {
    Kind(String),
    Mention(Mention),
}

impl IndexedRow for Integration {
    type Term = IntegrationTerm;

    fn terms(&self) -> impl Iterator<Item = IntegrationTerm> {
        self.mentions().into_iter().map(IntegrationTerm::Mention).chain([IntegrationTerm::Kind(self.kind.clone())])
    }
}

impl Integration {
    pub const EDGE: &str = "edge";
    pub const SIGN_ON: &str = "sign-on";
    pub const SITE: &str = "site";
    pub const SCANNER: &str = "scanner";
    pub const MAIL: &str = "mail";
    pub const TRACKING: &str = "tracking";
    pub const STORE: &str = "store";
    pub const PGP_KEY: &str = "pgp-key";
    pub const CALENDAR: &str = "calendar";
    pub const AS2_PARTNER: &str = "as2-partner";
    pub const AS2_IDENTITY: &str = "as2-identity";
    /// The kinds that routes and the tracking feed work with.
    pub const SERVICES: [&str; 9] = [
        Self::SITE,
        Self::SCANNER,
        Self::MAIL,
        Self::TRACKING,
        Self::STORE,
        Self::PGP_KEY,
        Self::CALENDAR,
        Self::AS2_PARTNER,
        Self::AS2_IDENTITY,
    ];

    pub(crate) fn is_of_partners(&self) -> bool {
        [Self::SITE, Self::PGP_KEY, Self::CALENDAR, Self::AS2_PARTNER, Self::AS2_IDENTITY].contains(&self.kind.as_str())
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let urls: usize = self.urls.iter().map(String::len).sum();
        self.kind.len() + urls + self.authorities_pem.len() + self.settings.len()
    }
}

impl Integrations {
    pub(crate) fn set_scim_holders(&mut self, name: &IntegrationName, holders: ScimHolders) {
        self.rows.update(name, |row| row.scim_holders = Some(Box::new(holders)));
    }

    pub(super) fn note_metadata_signers(
        &mut self,
        name: &IntegrationName,
        version: u64,
        former: &[Sha256],
        signers: &[Sha256],
    ) -> Result<Outcome, Rejection> {
        let row = self.rows.get(name).filter(|row| row.version == version).ok_or(Rejection::ConditionFailed)?;
        if row.metadata_signers.as_deref().unwrap_or_default() != former {
            return Err(Rejection::ConditionFailed);
        }
        self.rows.update(name, |row| row.metadata_signers = Some(signers.into()));
        Ok(Outcome::Done)
    }

    pub(super) fn seal_integration(
        &mut self,
        name: &IntegrationName,
        former: &Sealed,
        secret: &Sealed,
    ) -> Result<Outcome, Rejection> {
        let no_such = || Rejection::Integrations(NoSuchIntegration { name: name.clone() });
        self.rows.get(name).filter(|row| row.secret.as_ref() == Some(former)).ok_or_else(no_such)?;
        self.rows.update(name, |row| row.secret = Some(secret.clone()));
        Ok(Outcome::Done)
    }
}

pub(super) fn put_integration(
    state: &mut State,
    name: &IntegrationName,
    integration: &Integration,
    expected_version: Option<u64>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let former = state.integrations.rows.get(name);
    check_version(expected_version, former.map_or(0, |row| row.version))?;
    if integration.text_bytes() > INTEGRATION_MAX_BYTES {
        return Err(IntegrationTooLong { limit: INTEGRATION_MAX_BYTES as u64 }.into());
    }
    let metadata_signers =
        former.filter(|row| row.urls == integration.urls).and_then(|row| row.metadata_signers.clone());
    let limit = if integration.is_of_partners() { OF_PARTNERS_MAX } else { INTEGRATIONS_MAX };
    let similar =
        || state.integrations.rows.values().filter(|row| row.is_of_partners() == integration.is_of_partners());
    if former.is_none() && state.integrations.rows.len() >= limit && similar().count() >= limit {
        return Err(TooManyIntegrations { limit: limit as u64 }.into());
    }
    if former.is_some_and(|former| {
        former.kind != integration.kind || (former.kind == Integration::SITE && former.urls != integration.urls)
    }) {
        check_retirable(state, name)?;
        retire_integration(state, name);
    }
    if integration.kind == Integration::TRACKING {
        state.tracking.add_feed_reader(name);
    }
    state.advance_clock(now_ms);
    let version = state.next_version();
    let scim_holders = ScimHolders::after(state, name, integration);
    crate::configuration::FollowUpEffect::RestartIntegration(name.clone()).request(state);
    state
        .integrations
        .rows
        .insert(name.clone(), Integration { version, scim_holders, metadata_signers, ..integration.clone() });
    Ok(Outcome::Version(version))
}

/// Forgets the logins that were made with the former settings.
pub(crate) fn restart_integration(state: &mut State, name: &IntegrationName) {
    restart_site(state, name);
    state.integrations.login_turns.remove(name);
}

pub(super) fn remove_integration(
    state: &mut State,
    name: &IntegrationName,
    expected_version: Option<u64>,
) -> Result<Outcome, Rejection> {
    let no_such = || Rejection::Integrations(NoSuchIntegration { name: name.clone() });
    let version = state.integrations.rows.get(name).ok_or_else(no_such)?.version;
    check_version(expected_version, version)?;
    if legacy::checks_references(state) {
        let users = configuration::users_of_integration(state, name);
        if !users.is_empty() {
            return Err(IntegrationInUse { name: name.clone(), by: users.to_string() }.into());
        }
    }
    check_retirable(state, name)?;
    state.integrations.rows.remove(name);
    configuration::FollowUpEffect::ForgetIntegration(name.clone()).request(state);
    Ok(Outcome::Done)
}

pub(crate) fn forget_integration(state: &mut State, name: &IntegrationName) {
    retire_integration(state, name);
    state.integrations.site_states.remove(name);
    state.integrations.login_turns.remove(name);
    state.integrations.site_slots.remove(name);
}

/// Refused while the integration has the only copy of a file.
pub(crate) fn check_retirable(state: &State, name: &IntegrationName) -> Result<(), Rejection> {
    let only = state.contents.objects_at(name.as_str()).only;
    if only > 0 {
        let by = format!("it has the only copy of {only} files");
        return Err(IntegrationInUse { name: name.clone(), by }.into());
    }
    Ok(())
}

fn retire_integration(state: &mut State, name: &IntegrationName) {
    state.contents.forget_objects_at(name);
    state.tracking.remove_feed_reader(name);
    state.integrations.provisioning.forget(name);
}

pub(super) fn note_site(
    state: &mut State,
    name: &IntegrationName,
    version: u64,
    node: NodeId,
    news: &SiteNews,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let is_current =
        state.integrations.get(name).is_some_and(|row| row.is_site_or_as2_partner() && row.version == version);
    // The events that wait for a removed site are released too.
    if !is_current && !matches!(news, SiteNews::Outage(OutageNews::Release { .. })) {
        return Ok(Outcome::Done);
    }
    if let SiteNews::Outage(news) = news {
        note_outage(state, name, news, now_ms);
        return Ok(Outcome::Done);
    }
    if let SiteNews::LoginAbandoned { requested_ms } = *news
        && state.integrations.login_turns.get(name) != Some(&LoginTurn { node, requested_ms })
    {
        return Ok(Outcome::Done);
    }
    let mut row = state.integrations.site_states.get(name).cloned().unwrap_or_default();
    if let SiteNews::LoginBegins { rejected_logins } = news
        && (row.turn_until_ms > state.header.clock_ms.max(now_ms) || *rejected_logins != row.rejected_logins)
    {
        return Err(Rejection::ConditionFailed);
    }
    state.advance_clock(now_ms);
    let at_ms = state.header.clock_ms;
    let failure =
        |reason: &str| Some(SiteFailure { node, at_ms, reason: shortened_to(reason.to_owned(), REASON_BYTES_MAX) });
    row.turn_until_ms = 0;
    state.integrations.login_turns.remove(name);
    match news {
        SiteNews::LoginBegins { .. } => {
            row.turn_until_ms = at_ms.saturating_add(SiteState::TURN_MS);
            state.integrations.login_turns.insert(name.clone(), LoginTurn { node, requested_ms: now_ms });
        }
        SiteNews::LoginAbandoned { .. } | SiteNews::Outage(_) => {}
        SiteNews::Answered => {
            row = SiteState { answered_ms: at_ms, ..row.without_logins() };
            row.end_outage(at_ms);
        }
        SiteNews::Failed { reason } => row.failure = failure(reason),
        SiteNews::LoginRejected { reason } => {
            row.failure = failure(reason);
            row.rejected_ms = at_ms;
            row.rejected_logins = row.rejected_logins.saturating_add(1);
        }
    }
    state.integrations.site_states.insert(name.clone(), row);
    Ok(Outcome::Done)
}
