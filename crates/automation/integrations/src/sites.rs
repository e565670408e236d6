//! Connects to sites: a slot from the pool, then its idle connection or a new login.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{Integration, IntegrationName};
use flotilla_settings::{Service, SiteHabits};
use flotilla_sites::{Session, SiteError, Slot};

use crate::site_logins::{Login, LoginTurns, is_held_back, trouble};
use crate::site_pools::{LONG_WAIT, SWEEP_EVERY};
use crate::site_uses::uses_of_site;
use crate::{ServiceError, Services, SiteAvailability};

/// Other nodes may still have idle connections for this long after a recorded login.
const CONNECTED_MS: u64 = 16 * 60_000;

/// Why there is no connection to a site.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// No login was tried.
    #[error("{0}")]
    HeldBack(String),
    /// The step should free its worker and try again later.
    #[error("waiting for a free connection to {0} (`max_connections`)")]
    Busy(String),
    #[error(transparent)]
    Site(#[from] SiteError),
}

/// The reason for a connection.
#[derive(Clone, Copy, PartialEq)]
pub enum LoginPurpose {
    /// Reuses an idle connection if there is one.
    Step,
    /// A step that must see the site as a new login shows it.
    StepWithNewLogin,
    /// Finds out whether the site is down, with a new login and a request.
    Probe,
    /// Always logs in. An operator may try a site that is held back.
    Operator,
}

/// Whether the error tells something about the site, and not only about one file or folder.
fn is_of_site(error: &SiteError) -> bool {
    error.concerns_site() || matches!(error, SiteError::Interrupted(_))
}

impl Services {
    /// Returns a connection from the pool. After a new login, records for the cluster whether the site has accepted it.
    pub async fn connect(&self, name: &str, caller: LoginPurpose) -> Result<Session, ConnectError> {
        let may_be_locked_out = caller != LoginPurpose::Operator && self.may_have_connections_elsewhere(name);
        match self.connect_once(name, caller).await {
            // The server may allow only one session. The failure is now in the log, so the other nodes close their idle connections.
            Err(ConnectError::Site(SiteError::Unreachable(_))) if may_be_locked_out => {
                tokio::time::sleep(2 * SWEEP_EVERY).await;
                Box::pin(self.connect_once(name, caller)).await
            }
            connected => connected,
        }
    }

    fn may_have_connections_elsewhere(&self, name: &str) -> bool {
        let state = self.log.view().state;
        let row = IntegrationName::parse(name).ok().and_then(|name| state.integrations.site_states().get(&name));
        state.members.len() > 1
            && row.is_some_and(|row| row.failure.is_none() && row.answered_ms + CONNECTED_MS > now_ms())
    }

    /// The number of failures in the site's outage, if steps wait for its end.
    fn awaited_failures(&self, name: &str) -> Option<u64> {
        let state = self.log.view().state;
        let name = IntegrationName::parse(name).ok()?;
        let outage = state.integrations.site_states().get(&name)?.open_outage()?;
        SiteAvailability::of(&state, &name, now_ms()).has_retry_time().then_some(outage.failures)
    }

    async fn connect_once(&self, name: &str, caller: LoginPurpose) -> Result<Session, ConnectError> {
        let failures = self.awaited_failures(name);
        // Waiting for a slot can take a long time, so read the settings and claim the login turn afterwards.
        let asked_ms = now_ms();
        let mut slot = self.slot(name, caller).await?;
        let (key, row) = self.row(Integration::SITE, name)?;
        let site = self.site(name)?;
        site.overlap_unpooled_logins(!self.log.view().state.parameters.asks_when_in_doubt());
        if caller == LoginPurpose::Step && site.check_idle_connection(&mut slot).await {
            self.check_not_held_back(&key)?;
            return Ok(site.connect_in(slot).await?);
        }
        // The steps that have queued behind a failed login join the site's line, instead of each trying a login of its own.
        let is_step = matches!(caller, LoginPurpose::Step | LoginPurpose::StepWithNewLogin);
        if is_step && self.awaited_failures(name).is_some_and(|now| Some(now) != failures) {
            return Err(ConnectError::Busy(name.to_owned()));
        }
        slot.close_connection();
        let login = self.begin_login(key, &row, caller, LoginTurns::of(&site), asked_ms).await?;
        let session = match site.connect_in(slot).await {
            Ok(session) if caller == LoginPurpose::Probe => match session.probe().await {
                // Any answer about the folder shows that the server works.
                Err(error) if is_of_site(&error) => Err(error),
                _ => Ok(session),
            },
            Ok(session) if login.has_turn => session.check_login().await.map(|()| session),
            session => session,
        };
        // An HTTP client that did not need a login turn has not sent anything yet.
        if login.has_turn || session.is_err() || caller == LoginPurpose::Probe {
            login.end_with(session.as_ref().err(), session.is_err()).await;
        }
        // The secret may have been corrected during the wait for a turn.
        if is_step && self.site_version(name) != Some(row.version) {
            return Err(ConnectError::Busy(name.to_owned()));
        }
        Ok(session?)
    }

    /// Records whether a site is down. One that is held back counts as down, and is not contacted.
    pub async fn check_site(&self, name: &str) {
        let refusal = self.connect(name, LoginPurpose::Probe).await.err();
        if let Some(ConnectError::HeldBack(reason)) = refusal {
            self.note_outage(Integration::SITE, name, Some(&reason)).await;
        }
    }

    /// Records that a site or an AS2 partner is down, or with `None` that it answers.
    pub async fn note_outage(&self, kind: &'static str, name: &str, reason: Option<&str>) {
        if let Ok((name, row)) = self.row(kind, name) {
            Login::new(self, name, row.version).note_outage(reason).await;
        }
    }

    /// Whether a rejected login keeps steps from logging in.
    pub fn is_held_back(&self, name: &IntegrationName) -> bool {
        self.check_not_held_back(name).is_err()
    }

    /// The rest of the pause that a server of the site has asked this node for.
    pub fn asked_pause(&self, name: &str) -> Option<Duration> {
        self.site(name).ok()?.asked_pause()
    }

    /// Like [`Self::asked_pause`], if the site has no other server.
    pub fn blocking_pause(&self, name: &str) -> Option<Duration> {
        self.site(name).ok()?.blocking_pause()
    }

    /// Logs in at one of a site's addresses, checks the folders that routes use, and logs out again.
    pub(crate) async fn test_site(&self, name: &str, url: &str) -> Result<String, ConnectError> {
        let asked_ms = now_ms();
        let slot = self.slot(name, LoginPurpose::Operator).await?;
        let (key, row) = self.row(Integration::SITE, name)?;
        let site = self.site(name)?;
        let login = self.begin_login(key, &row, LoginPurpose::Operator, LoginTurns::of(&site), asked_ms).await?;
        let uses = uses_of_site(&self.log.view().state, name);
        let tested = site.test_for_uses(slot, url, &uses).await;
        // One address that fails is no outage while another may work.
        let is_down = row.urls.len() == 1 && tested.as_ref().is_err_and(SiteError::concerns_site);
        login.end_with(tested.as_ref().err(), is_down).await;
        Ok(tested??)
    }

    /// Like [`Self::test_site`], through one Edge. A rejected login does not hold the site back, since other Edges still work.
    pub(crate) async fn test_site_through(&self, name: &str, url: &str, edge: &str) -> Result<String, ConnectError> {
        let slot = self.slot(name, LoginPurpose::Operator).await?;
        let site = self.site_through(name, edge)?;
        Ok(site.test_in(slot, url).await?)
    }

    async fn slot(&self, name: &str, caller: LoginPurpose) -> Result<Slot, ConnectError> {
        let (key, _) = self.row(Integration::SITE, name)?;
        let site = self.site(name)?;
        let pool = self.pool_of(&key, &site);
        if caller == LoginPurpose::Operator {
            let slot = pool.slot_within(site.timeout().max(LONG_WAIT)).await;
            return Ok(slot.ok_or_else(SiteError::no_free_connection)?);
        }
        self.check_not_held_back(&key)?;
        self.slot_for_step(&pool).await.ok_or_else(|| ConnectError::Busy(name.to_owned()))
    }

    fn check_not_held_back(&self, name: &IntegrationName) -> Result<(), ConnectError> {
        let state = self.log.view().state;
        let reason = state
            .integrations
            .site_states()
            .get(name)
            .filter(|row| is_held_back(row))
            .and_then(|row| trouble(name, row));
        reason.map_or(Ok(()), |reason| Err(ConnectError::HeldBack(reason)))
    }

    /// The version of the site's present settings.
    pub fn site_version(&self, name: &str) -> Option<u64> {
        self.row(Integration::SITE, name).ok().map(|(_, row)| row.version)
    }

    /// Records the result of a request to a site, unless it concerns only one file or folder, or a former `version` of the settings.
    pub async fn note_site(&self, name: &str, version: u64, error: Option<&SiteError>) {
        let is_news = error.is_none_or(is_of_site);
        if is_news && let Ok(name) = IntegrationName::parse(name) {
            Login::new(self, name, version).end(error).await;
        }
    }

    /// Sends a probe file to a site's folder, and returns the server's behaviour and the settings that should change.
    pub async fn probe_site(&self, name: &str, folder: &str) -> Result<SiteHabits, ConnectError> {
        let session = self.connect(name, LoginPurpose::Operator).await?;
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
}
