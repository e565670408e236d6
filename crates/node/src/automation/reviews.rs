//! Keeps the list of what expires for the metrics. The primary also sends the reminders, and disables unused logins. The state machine
//! checks each of these commands again, so a second primary does no harm.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_actors::certificates::{IssuedWarnings, MonitoredCertificate, ValidityPeriod};
use flotilla_clock::now_ms;
use flotilla_integrations::{Expiry, ExpiryHolder, reminder_commands, renewal_commands};
use flotilla_model::reviews::UnusedRule;
use flotilla_model::{Command, ContinueUseRecords, DisableUnusedLogin, State};
use tokio::task::{JoinError, spawn_blocking};

use super::{Automation, LOOK_EVERY};

/// A review walks all accounts. It happens sooner after a change of the parameters or the integrations.
const REVIEW_EVERY: Duration = Duration::from_secs(60);
/// The commands in one entry of the log. Each may describe a change, or queue a mail.
const COMMANDS_MAX: usize = 20;

fn monitored(item: Expiry) -> Option<MonitoredCertificate> {
    let ExpiryHolder::Integration { name, kind } = item.holder else { return None };
    Some(MonitoredCertificate {
        name: format!("{kind} {name}"),
        fingerprint: item.fingerprint,
        life: ValidityPeriod { from_ms: item.since_ms, to_ms: item.expires_ms },
        is_renewable: false,
        ports: Vec::new(),
    })
}

fn due_commands(state: &State, items: &[Expiry], now_ms: u64) -> Vec<Command> {
    let records = state.reviews.are_use_records_due(state.clock_ms()).then_some(ContinueUseRecords { now_ms });
    let unused = UnusedRule::of(state).overdue().into_iter().map(|login| DisableUnusedLogin { login });
    let mut commands: Vec<_> = records.into_iter().chain(unused).map(Command::Reviews).collect();
    // An isolated copy must not mail the partners of its original.
    if !state.is_isolated() {
        commands.extend(reminder_commands(state, items, now_ms));
        commands.extend(renewal_commands(state, items, now_ms));
    }
    commands
}

impl Automation {
    pub(super) async fn review(self) {
        let mut warnings = IssuedWarnings::default();
        let mut last = None::<((u64, bool), Instant)>;
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let state = self.log.view().state;
            let is_primary = self.is_primary();
            let occasion = (state.settings_digest(), is_primary);
            if last.is_some_and(|(former, at)| former == occasion && at.elapsed() < REVIEW_EVERY) {
                continue;
            }
            last = Some((occasion, Instant::now()));
            let services = Arc::clone(&self.services);
            let reviewing = spawn_blocking(move || {
                let items = services.expiries(&state, now_ms());
                services.keep_expiry_counts(&items, now_ms());
                if is_primary { due_commands(&state, &items, now_ms()) } else { Vec::new() }
            });
            let commands = match reviewing.await.map_err(JoinError::try_into_panic) {
                Ok(commands) => commands,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The node is stopping.
                Err(Err(_)) => return,
            };
            if is_primary && !self.is_isolated() {
                self.warn_of_as2_certificates(&mut warnings).await;
            }
            self.propose_reviews(&commands).await;
        }
    }

    /// The next review repeats whatever has failed.
    async fn propose_reviews(&self, commands: &[Command]) {
        let mut refusals = Vec::new();
        for part in commands.chunks(COMMANDS_MAX) {
            match self.log.propose_as_primary(part).await {
                Ok(applied) => refusals.extend(applied.answers.into_iter().filter_map(Result::err)),
                Err(error) => {
                    tracing::debug!(%error, "reminders and unused logins wait for the next review");
                    break;
                }
            }
        }
        refusals.retain(|rejection| *rejection != flotilla_model::Rejection::ConditionFailed);
        if let Some(reason) = refusals.first() {
            tracing::warn!(count = refusals.len(), %reason, "reminders of what expires could not be queued yet");
        }
    }

    /// Uses the thresholds and the event of the nodes' own certificates.
    async fn warn_of_as2_certificates(&self, issued: &mut IssuedWarnings) {
        let expiring = self.services.expiring_as2_certificates(now_ms());
        let (_, news) = issued.look(&expiring.into_iter().filter_map(monitored).collect::<Vec<_>>(), now_ms());
        for warning in news {
            tracing::warn!(
                name = warning.name,
                fingerprint = warning.fingerprint,
                days_left = warning.expiry.days_left,
                is_expired = warning.expiry.is_expired,
                "an AS2 certificate is about to expire or has expired"
            );
            let events = warning.events(&self.log.view().state, self.node, now_ms());
            // The status and the metrics carry the same information, and the next threshold triggers another event.
            if !events.is_empty()
                && let Err(error) = self.log.propose_as_primary(&events).await
            {
                tracing::warn!(%error, "the certificate expiry event could not be published");
            }
        }
    }
}
