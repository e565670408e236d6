//! Releases the events that wait for sites, and publishes the beginning and the end of each outage.

use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_integrations::{OutageReport, outage_reports, plan_lines};
use flotilla_model::{Outcome, Publication, Rejection};

use super::{Automation, LOOK_EVERY};

const IDLE_PAUSE: Duration = Duration::from_millis(500);
/// The pause between two looks while a line advances.
const MOVING_PAUSE: Duration = Duration::from_millis(20);
/// The limit on commands in one log entry.
const COMMANDS_MAX: usize = 32;
/// The limit on reports in one look, so that a failure of all sites does not stop the lines.
const REPORTS_MAX: usize = 64;

fn refusal_in(answer: &Result<Outcome, Rejection>) -> Option<&Rejection> {
    match answer {
        Ok(Outcome::Published(publications)) => match publications.first() {
            Some(Publication::Refused(rejection)) => Some(rejection),
            _ => None,
        },
        other => other.as_ref().err(),
    }
}

impl Automation {
    pub(super) async fn watch_sites(self) {
        let mut pause = IDLE_PAUSE;
        let mut reported_at = Instant::now();
        loop {
            tokio::time::sleep(std::mem::replace(&mut pause, IDLE_PAUSE)).await;
            if !self.is_primary() || self.is_isolated() {
                continue;
            }
            if reported_at.elapsed() >= LOOK_EVERY {
                let reports: Vec<_> =
                    outage_reports(&self.log.view().state, self.node, now_ms()).take(REPORTS_MAX).collect();
                for report in reports {
                    self.publish_outage(report).await;
                }
                reported_at = Instant::now();
            }
            let plan = plan_lines(&self.log.view().state, self.node, now_ms());
            if plan.is_moving {
                pause = MOVING_PAUSE;
            }
            for commands in plan.commands.chunks(COMMANDS_MAX) {
                if let Err(error) = self.log.propose_as_primary(commands).await {
                    tracing::debug!(%error, "the events that wait for sites have not been released yet");
                    pause = IDLE_PAUSE;
                    break;
                }
            }
        }
    }

    async fn publish_outage(&self, OutageReport { site, text, commands }: OutageReport) {
        let Ok(applied) = self.log.propose_as_primary(&commands).await else { return };
        if let Some(text) = text {
            tracing::warn!(%site, "{text}");
        }
        for error in applied.answers.iter().filter_map(refusal_in) {
            tracing::warn!(%site, %error, "an event about the site's outage could not be published");
        }
    }
}
