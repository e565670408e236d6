//! Logins to sites. Nodes take turns to log in. After a rejected login, the site is held back and no node logs in.

use std::sync::Arc;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{Command, Integration, IntegrationName, NoteSite, OutageNews, Rejection, SiteNews, SiteState};
use flotilla_replicated_log::ProposalError;
use flotilla_sites::{Site, SiteError};

use crate::availability::{OutageSettings, time_in_words};
use crate::{ConnectError, LoginPurpose, Services};

/// For this long after a success, [`LoginTurns`] decides whether a login waits for a turn.
const TRUSTED_MS: u64 = 10_000;
/// The longest wait for a turn after a success. Servers delay a rejection by up to about 3 s, and a login that hangs must not stop others.
const TRUSTED_WAIT_MS: u64 = 5000;
/// An unchanged failure is recorded again after this time.
const REPEAT_MS: u64 = 60_000;
/// A test runs on all nodes at the same time, so a login rejected within this interval counts for the other nodes too.
const SAME_TEST_MS: u64 = 3000;
/// The longest wait for a turn in which to record a rejection.
const REJECTION_WAIT_MS: u64 = 2000;
const TURN_POLL: Duration = Duration::from_millis(20);
/// The end of a turn is reported again after a failure, since steps are often interrupted because the node has lost its majority.
const REPORT_ATTEMPTS: u32 = 10;
const REPORT_PAUSE: Duration = Duration::from_secs(1);

/// The logins that wait for a turn.
#[derive(Clone, Copy)]
pub(crate) enum LoginTurns {
    /// A password can expire directly after a success. Logins then wait for up to [`TRUSTED_WAIT_MS`].
    AlsoAfterSuccess,
    /// The site has no password, or gets it in every request or step, so that turns would limit its throughput.
    UntilSuccess,
}

impl LoginTurns {
    pub(crate) fn of(site: &Site) -> Self {
        if site.has_login_turns() { Self::AlsoAfterSuccess } else { Self::UntilSuccess }
    }

    /// Whether a login that has waited since `began_ms` needs no turn. A success does not expire during the wait.
    fn trusts_success(self, row: &SiteState, began_ms: u64, now_ms: u64) -> bool {
        row.failure.is_none()
            && row.answered_ms + TRUSTED_MS > began_ms
            && (matches!(self, Self::UntilSuccess) || now_ms >= began_ms + TRUSTED_WAIT_MS)
    }
}

pub(crate) fn is_held_back(row: &SiteState) -> bool {
    row.held_until_ms().is_some_and(|until_ms| until_ms > now_ms())
}

/// A human-readable description of a site's last failure.
pub(crate) fn trouble(name: &IntegrationName, row: &SiteState) -> Option<String> {
    let failure = row.failure.as_ref()?;
    let time = time_in_words;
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
    pub has_turn: bool,
    /// Set from the request for a turn until the login's result is reported, also while it is unknown whether the turn was granted.
    turn_requested_ms: Option<u64>,
}

impl Services {
    /// `asked_ms` is the time at which the caller began to wait for a slot.
    pub(crate) async fn begin_login(
        &self,
        name: IntegrationName,
        site: &Integration,
        caller: LoginPurpose,
        turns: LoginTurns,
        asked_ms: u64,
    ) -> Result<Login<'_>, ConnectError> {
        let mut login = Login::new(self, name, site.version);
        let began_ms = now_ms();
        loop {
            // The caller has the former settings, whose secret may be the one that was just corrected.
            let Some(row) = login.row() else {
                return Err(match caller {
                    LoginPurpose::Operator => {
                        ConnectError::HeldBack("not tried, because the site has just changed: test it again".to_owned())
                    }
                    _ => ConnectError::Busy(login.name.to_string()),
                });
            };
            let is_held = match caller {
                LoginPurpose::Step | LoginPurpose::StepWithNewLogin | LoginPurpose::Probe => is_held_back(&row),
                LoginPurpose::Operator => row.rejected_logins > 0 && row.rejected_ms + SAME_TEST_MS >= asked_ms,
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
            let is_trusted = turns.trusts_success(&row, began_ms, now_ms());
            // If the site is down, each waiting login would otherwise time out, one after another.
            let is_down =
                row.rejected_logins == 0 && row.failure.as_ref().is_some_and(|failure| failure.at_ms >= began_ms);
            if is_trusted || is_down || (site.secret.is_none() && row.rejected_logins == 0) {
                break;
            }
            if login.request_turn(&row).await {
                break;
            }
            tokio::time::sleep(TURN_POLL).await;
        }
        Ok(login)
    }
}

impl Drop for Login<'_> {
    /// An interrupted login gives its turn back, so that other logins need not wait for the turn's timeout.
    fn drop(&mut self) {
        let (Some(requested_ms), Ok(runtime)) = (self.turn_requested_ms, tokio::runtime::Handle::try_current()) else {
            return;
        };
        let log = Arc::clone(&self.services.log);
        let command = self.command(SiteNews::LoginAbandoned { requested_ms }, now_ms());
        runtime.spawn(async move {
            for _ in 0..REPORT_ATTEMPTS {
                if log.propose_many(std::slice::from_ref(&command)).await.is_ok() {
                    return;
                }
                tokio::time::sleep(REPORT_PAUSE).await;
            }
        });
    }
}

impl<'a> Login<'a> {
    pub(crate) fn new(services: &'a Services, name: IntegrationName, version: u64) -> Self {
        Self { services, name, version, has_turn: false, turn_requested_ms: None }
    }

    /// `None` if the settings have changed in the meantime.
    fn row(&self) -> Option<SiteState> {
        let state = self.services.log.view().state;
        let is_current = state.integrations.get(&self.name).is_some_and(|row| row.version == self.version);
        let row = || state.integrations.site_states().get(&self.name).cloned().unwrap_or_default();
        is_current.then(row)
    }

    fn command(&self, news: SiteNews, now_ms: u64) -> Command {
        Command::Integrations(NoteSite {
            name: self.name.clone(),
            version: self.version,
            node: self.services.node,
            news,
            now_ms,
        })
    }

    /// Returns `false` if another login came first.
    async fn request_turn(&mut self, row: &SiteState) -> bool {
        if row.turn_until_ms > now_ms() {
            return false;
        }
        let requested_ms = *self.turn_requested_ms.insert(now_ms());
        let news = SiteNews::LoginBegins { rejected_logins: row.rejected_logins };
        let taken = self.services.log.propose(self.command(news, requested_ms)).await;
        if matches!(taken, Err(ProposalError::Rejected(Rejection::ConditionFailed))) {
            self.turn_requested_ms = None;
            return false;
        }
        self.has_turn = taken.is_ok();
        true
    }

    /// Lets only one of several concurrent rejections count, because each lengthens the site's pause.
    async fn take_turn_for_rejection(&mut self) {
        let deadline_ms = now_ms() + REJECTION_WAIT_MS;
        while let Some(row) = self.row().filter(|row| row.rejected_logins == 0) {
            if self.request_turn(&row).await || now_ms() >= deadline_ms {
                return;
            }
            tokio::time::sleep(TURN_POLL).await;
        }
    }

    /// Records the result of a request.
    pub(crate) async fn end(self, error: Option<&SiteError>) {
        self.end_with(error, error.is_some_and(SiteError::concerns_site)).await;
    }

    /// `is_down` tells whether the error would stop every file.
    pub(crate) async fn end_with(mut self, error: Option<&SiteError>, is_down: bool) {
        if !self.has_turn && matches!(error, Some(SiteError::LoginRejected(_))) {
            self.take_turn_for_rejection().await;
        }
        let Some(row) = self.row() else { return };
        self.services.note(self.name.as_str(), &error.map_or(Ok(()), Err));
        let is_known = |reason: &str| {
            row.failure.as_ref().is_some_and(|failure| failure.reason == reason && failure.at_ms + REPEAT_MS > now_ms())
        };
        let has_failed = row.failure.is_some() || row.open_outage().is_some();
        let news = match error {
            // Concurrent logins count as one.
            Some(SiteError::LoginRejected(_)) if !self.has_turn && row.rejected_logins > 0 => None,
            Some(SiteError::LoginRejected(reason)) => Some(SiteNews::LoginRejected { reason: reason.clone() }),
            Some(error) if self.has_turn || !is_known(&error.to_string()) => {
                Some(SiteNews::Failed { reason: error.to_string() })
            }
            // An open connection does not prove that the next login will succeed.
            None if self.has_turn || (has_failed && row.rejected_logins == 0) => Some(SiteNews::Answered),
            _ => None,
        };
        if news.is_some() {
            self.turn_requested_ms = None;
        }
        let is_unanswered = error.is_some_and(SiteError::is_unanswered_login);
        let is_excused = is_unanswered && news.is_some() && row.excuses_unanswered_login();
        // A concurrent login that broke off too is part of the same, possibly excused, failure.
        let may_pass = is_excused || (is_unanswered && news.is_none());
        let excuse = is_excused.then_some(SiteNews::Outage(OutageNews::LoginUnanswered));
        let down = error.filter(|_| is_down);
        let down = down.and_then(|error| self.news_of_outage(&error.to_string(), !error.is_retryable() && !may_pass));
        self.record(news.into_iter().chain(excuse).chain(down).collect()).await;
    }

    /// Records that the site is down, or with `None` that it answers, without touching the record of logins.
    pub(crate) async fn note_outage(self, reason: Option<&str>) {
        let news = match reason {
            Some(reason) => self.news_of_outage(reason, false),
            None => self.row().is_some_and(|row| row.open_outage().is_some()).then_some(SiteNews::Answered),
        };
        self.record(news.into_iter().collect()).await;
    }

    /// With `retry_for`, each failure is recorded, because it is what makes its step wait. The line keeps such failures rare.
    fn news_of_outage(&self, reason: &str, is_refusal: bool) -> Option<SiteNews> {
        let state = self.services.log.view().state;
        let is_known = self
            .row()?
            .open_outage()
            .is_some_and(|outage| outage.failed_ms + REPEAT_MS > now_ms() && (!is_refusal || outage.refusal.is_some()));
        let is_news = !is_known || OutageSettings::of(state.integrations.get(&self.name)?).retry_for.is_some();
        let reason = reason.to_owned();
        let news = if is_refusal { OutageNews::Refused { reason } } else { OutageNews::Down { reason } };
        is_news.then_some(SiteNews::Outage(news))
    }

    async fn record(&self, news: Vec<SiteNews>) {
        if news.is_empty() {
            return;
        }
        let commands: Vec<_> = news.into_iter().map(|news| self.command(news, now_ms())).collect();
        // In a task of its own, so that a rejected login is recorded even if the step is interrupted now.
        let log = Arc::clone(&self.services.log);
        if let Ok(Err(error)) = tokio::spawn(async move { log.propose_many(&commands).await }).await {
            tracing::warn!(site = %self.name, %error, "cannot record the state of a site");
        }
    }
}

#[cfg(test)]
mod tests;
