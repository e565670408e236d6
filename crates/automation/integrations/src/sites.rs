//! Logins to sites. Nodes take turns until a login succeeds. After a rejected login, the site is held back and no node logs in.

use std::time::Duration;

use flotilla_api::{Service, SiteHabits, from_ms};
use flotilla_clock::now_ms;
use flotilla_model::{Command, Feature, Integration, IntegrationName, Rejection, SiteNews, SiteState};
use flotilla_replicated_log::ProposalError;
use flotilla_sites::{Session, SiteError};

use crate::{ServiceError, Services};

/// For this long after a success, nodes may log in without taking turns.
const TRUSTED_MS: u64 = 10_000;
/// An unchanged failure is recorded again after this time.
const REPEAT_MS: u64 = 60_000;
/// A test runs on all nodes at the same time, so a login rejected within this interval counts for the other nodes too.
const SAME_TEST_MS: u64 = 3000;
const TURN_POLL: Duration = Duration::from_millis(20);

/// Why there is no connection to a site.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// No login was tried.
    #[error("{0}")]
    HeldBack(String),
    #[error(transparent)]
    Site(#[from] SiteError),
}

/// The reason for a login.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum LoginPurpose {
    Step,
    /// An operator may try a site that is held back.
    Operator,
}

/// A human-readable description of a site's last failure.
pub(crate) fn trouble(name: &IntegrationName, row: &SiteState) -> Option<String> {
    let (failure, time) =
        (row.failure.as_ref()?, |time_ms| from_ms(time_ms).strftime("%Y-%m-%d %H:%M UTC").to_string());
    Some(match row.held_until_ms().filter(|until_ms| *until_ms > now_ms()) {
        Some(until_ms) => format!(
            "{name} is held back until {}, so that the partner does not lock the account: {}. Change the site's secret, or run 'flotilla integration test {name}'",
            time(until_ms),
            failure.reason
        ),
        None => format!("{} (node {}, {})", failure.reason, failure.node, time(failure.at_ms)),
    })
}

/// A login made for one step or test, and the version of the settings that it uses.
pub(crate) struct Login<'a> {
    services: &'a Services,
    name: IntegrationName,
    version: u64,
    has_turn: bool,
}

impl Services {
    /// Connects for a step, and records for the cluster whether the site has accepted the login.
    pub async fn connect(&self, name: &str) -> Result<Session, ConnectError> {
        self.connect_as(name, LoginPurpose::Step).await
    }

    async fn connect_as(&self, name: &str, caller: LoginPurpose) -> Result<Session, ConnectError> {
        let (row, site) = (self.row(Integration::SITE, name)?, self.site(name)?);
        // Waiting for a connection slot can take a long time, so claim the login turn afterwards.
        let slot = site.slot().await?;
        let login = self.begin_login(row.0, &row.1, caller).await?;
        let session = match site.connect_in(slot).await {
            Ok(session) if login.has_turn => session.check_login().await.map(|()| session),
            session => session,
        };
        // An HTTP client that did not need a login turn has not sent anything yet.
        if login.has_turn || session.is_err() {
            login.end(session.as_ref().err()).await;
        }
        Ok(session?)
    }

    /// Records the result of a request to a site, unless the result concerns only one file or folder.
    pub async fn note_site(&self, name: &str, error: Option<&SiteError>) {
        let is_news = error.is_none_or(|error| error.concerns_site() || matches!(error, SiteError::Interrupted(_)));
        if is_news && let Ok((name, row)) = self.row(Integration::SITE, name) {
            Login { services: self, name, version: row.version, has_turn: false }.end(error).await;
        }
    }

    /// Sends a probe file to a site's folder, and returns the server's behaviour and the settings that should change.
    pub async fn probe_site(&self, name: &str, folder: &str) -> Result<SiteHabits, ConnectError> {
        let session = self.connect_as(name, LoginPurpose::Operator).await?;
        let habits = session.learn_habits(folder, &format!("flotilla-probe-{}.txt", now_ms())).await?;
        let Some(Service::Site(now)) = Service::of(&self.row(Integration::SITE, name)?.1) else {
            return Err(SiteError::Invalid("the settings of the site cannot be read".into()).into());
        };
        let settings = [
            ("skip_checksum", now.skip_checksum, habits.skip_checksum),
            ("skip_temporary_name", now.skip_temporary_name, habits.skip_temporary_name),
            ("read_back", now.read_back, habits.read_back),
            ("skip_size", now.skip_size, habits.skip_size),
            ("ignore_times", now.ignore_times, habits.ignore_times),
        ];
        // The operator may know more than one probe shows, so never suggest turning a setting off.
        let missing = settings.iter().filter(|(_, is_set, fits)| *fits && !is_set);
        let unneeded = settings.iter().filter(|(_, is_set, fits)| *is_set && !fits);
        let mut observations = habits.observations;
        observations
            .extend(unneeded.map(|(name, ..)| format!("`{name}` is set, but the probe shows no reason for it")));
        Ok(SiteHabits { observations, settings: missing.map(|(name, ..)| format!("{name}=true")).collect() })
    }

    pub(crate) async fn begin_login(
        &self,
        name: IntegrationName,
        site: &Integration,
        caller: LoginPurpose,
    ) -> Result<Login<'_>, ConnectError> {
        let (mut login, began_ms) = (Login { services: self, name, version: site.version, has_turn: false }, now_ms());
        while let Some(row) = login.row() {
            let is_held = match caller {
                LoginPurpose::Step => row.held_until_ms().is_some_and(|until_ms| until_ms > now_ms()),
                LoginPurpose::Operator => row.rejected_logins > 0 && row.rejected_ms + SAME_TEST_MS >= began_ms,
            };
            if is_held {
                return Err(ConnectError::HeldBack(match (caller, &row.failure) {
                    (LoginPurpose::Operator, Some(failure)) => format!(
                        "not tried, because a login was rejected a moment ago and the partner may lock the account: {}",
                        failure.reason
                    ),
                    _ => trouble(&login.name, &row).unwrap_or_default(),
                }));
            }
            let is_trusted = row.failure.is_none() && row.answered_ms + TRUSTED_MS > now_ms();
            // If the site is down, each waiting login would otherwise time out, one after another.
            let is_down = row.rejected_logins == 0 && row.failure.is_some_and(|failure| failure.at_ms >= began_ms);
            if is_trusted || is_down || (site.secret.is_none() && row.rejected_logins == 0) {
                break;
            }
            if row.turn_until_ms <= now_ms() {
                match login.propose(SiteNews::LoginBegins { rejected_logins: row.rejected_logins }).await {
                    Err(ProposalError::Rejected(Rejection::ConditionFailed)) => {}
                    taken => {
                        login.has_turn = taken.is_ok();
                        break;
                    }
                }
            }
            tokio::time::sleep(TURN_POLL).await;
        }
        Ok(login)
    }
}

impl Login<'_> {
    /// `None` during an upgrade, or if the settings have changed in the meantime.
    fn row(&self) -> Option<SiteState> {
        let state = self.services.log.view().state;
        let is_current = state.integrations.get(&self.name).is_some_and(|row| row.version == self.version);
        let row = || state.site_states.get(&self.name).cloned().unwrap_or_default();
        (is_current && state.formats().has(Feature::SiteStates)).then(row)
    }

    async fn propose(&self, news: SiteNews) -> Result<(), ProposalError> {
        let (name, version, node) = (self.name.clone(), self.version, self.services.node);
        self.services.log.propose(Command::NoteSite { name, version, node, news, now_ms: now_ms() }).await.map(drop)
    }

    pub(crate) async fn end(self, error: Option<&SiteError>) {
        self.services.note(self.name.as_str(), &error.map_or(Ok(()), Err));
        let Some(row) = self.row() else { return };
        let is_known = |reason: &str| {
            row.failure.as_ref().is_some_and(|failure| failure.reason == reason && failure.at_ms + REPEAT_MS > now_ms())
        };
        let news = match error {
            // Concurrent logins count as one.
            Some(SiteError::LoginRejected(_)) if !self.has_turn && row.rejected_logins > 0 => return,
            Some(SiteError::LoginRejected(reason)) => SiteNews::LoginRejected { reason: reason.clone() },
            Some(error) if self.has_turn || !is_known(&error.to_string()) => {
                SiteNews::Failed { reason: error.to_string() }
            }
            // An open connection does not prove that the next login will succeed.
            None if self.has_turn || (row.failure.is_some() && row.rejected_logins == 0) => SiteNews::Answered,
            _ => return,
        };
        if let Err(error) = self.propose(news).await {
            tracing::warn!(site = %self.name, %error, "cannot record the state of a site");
        }
    }
}
