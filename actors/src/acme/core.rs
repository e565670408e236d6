//! Decides when to order certificates and which to install in this node's store. Pure: no clock, no I/O.

use std::collections::BTreeMap;

use flotilla_model::{AcmeCertificate, AcmeIssue, NodeId, SessionId, State};

use super::status::AcmeStatus;
use crate::ports::{Now, OrderRefusal, PortError};

const MINUTE_MS: u64 = 60_000;
/// The pauses after the first failure, the second, and so on. The first pauses are short, for the benefit of an operator who is setting up
/// ACME, but the series stays below the Let's Encrypt limit of five failures per hour and name.
const PAUSES_MS: [u64; 6] =
    [MINUTE_MS, 5 * MINUTE_MS, 15 * MINUTE_MS, 60 * MINUTE_MS, 180 * MINUTE_MS, 720 * MINUTE_MS];
/// No CA's rate limit lasts longer than this. A retry time further in the future must have been recorded with a wrong clock.
const PAUSE_MAX_MS: u64 = 7 * 24 * 60 * MINUTE_MS;
/// The pause after a failure that could not be recorded in the log.
const UNTOLD_PAUSE_MS: u64 = 5 * MINUTE_MS;
/// The pause after a failed installation. An operator has to repair a store that cannot be written.
const INSTALL_PAUSE_MS: u64 = 10_000;

/// The identity of this node and process.
#[derive(Debug, Clone, Copy)]
pub struct AcmeConfig {
    pub node: NodeId,
    pub session: SessionId,
}

/// An action that the core asks the shell to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Order the certificate, record any failure in the log, and return the result to the core.
    Order {
        alias: String,
        /// The requested settings, with the current certificate if there is one.
        wanted: Box<AcmeCertificate>,
    },
    /// Install the certificate in the store and return the result to the core.
    Install { alias: String, issue: Box<AcmeIssue> },
}

#[derive(Debug)]
pub struct AcmeCore {
    config: AcmeConfig,
    is_announced: bool,
    is_clock_wrong: bool,
    /// Monotonic time.
    no_order_before_ms: u64,
    /// When this process last placed an order, by alias. This keeps a clock that is months ahead from causing repeated orders.
    ordered_ms: BTreeMap<String, u64>,
    is_installing: bool,
    no_install_before_ms: u64,
    /// The fingerprints of the installed certificates, by alias. The log reflects them a little later.
    installed: BTreeMap<String, String>,
    status: AcmeStatus,
}

impl AcmeCore {
    pub fn new(config: AcmeConfig) -> Self {
        Self {
            config,
            is_announced: false,
            is_clock_wrong: false,
            no_order_before_ms: 0,
            ordered_ms: BTreeMap::new(),
            is_installing: false,
            no_install_before_ms: 0,
            installed: BTreeMap::new(),
            status: AcmeStatus::default(),
        }
    }

    /// Records whether this node's clock disagrees with most other nodes' clocks.
    pub fn on_clock(&mut self, is_wrong: bool) {
        self.is_clock_wrong = is_wrong;
    }

    /// Compares the desired state with the actual state. At most one order and one installation run at a time.
    pub fn decide(&mut self, state: &State, is_primary: bool, now: Now) -> Vec<Effect> {
        // A stale view may contain an older certificate than the store does.
        let member = state.members.get(&self.config.node);
        self.is_announced |= member.is_some_and(|member| member.session == Some(self.config.session));
        if !self.is_announced || state.trust.acme_certificates().is_empty() {
            return Vec::new();
        }
        let order = if is_primary && !state.is_isolated() && !state.members.is_handed_over() {
            self.order(state, now)
        } else {
            None
        };
        order.into_iter().chain(self.install(state, now)).collect()
    }

    fn order(&mut self, state: &State, now: Now) -> Option<Effect> {
        if self.status.ordering.is_some() || self.is_clock_wrong || now.monotonic_ms < self.no_order_before_ms {
            return None;
        }
        let is_due = |(alias, row): &(&String, &AcmeCertificate)| is_due(row, now, self.ordered_ms.get(*alias));
        let (alias, row) = state.trust.acme_certificates().iter().find(is_due)?;
        self.status.ordering = Some(alias.clone());
        Some(Effect::Order { alias: alias.clone(), wanted: Box::new(row.clone()) })
    }

    /// How long to wait before contacting the CA again after it refused the order for `wanted`.
    pub fn pause_ms(wanted: &AcmeCertificate, refusal: &OrderRefusal) -> u64 {
        let failures = wanted.failure.as_ref().map_or(0, |failure| failure.count as usize);
        let pause_ms = PAUSES_MS[failures.min(PAUSES_MS.len() - 1)];
        pause_ms.max(refusal.retry_after_ms.unwrap_or(0)).min(PAUSE_MAX_MS)
    }

    /// Handles the end of an order. `is_told` is true if the outcome is recorded in the log.
    pub fn on_ordered(&mut self, has_certificate: bool, is_told: bool, now: Now) {
        let Some(alias) = self.status.ordering.take() else { return };
        if has_certificate {
            self.status.ordered += 1;
            self.ordered_ms.insert(alias, now.monotonic_ms);
        } else {
            self.status.order_failures += 1;
        }
        if !is_told {
            self.no_order_before_ms = now.monotonic_ms + UNTOLD_PAUSE_MS;
        }
    }

    fn install(&mut self, state: &State, now: Now) -> Option<Effect> {
        if self.is_installing || now.monotonic_ms < self.no_install_before_ms {
            return None;
        }
        let mut issues =
            state.trust.acme_certificates().iter().filter_map(|(alias, row)| Some((alias, row.issue.as_ref()?)));
        let is_missing = |(alias, issue): &(&String, &AcmeIssue)| {
            let reported = state.trust.certificates().get(&(self.config.node, (*alias).clone()));
            reported.is_none_or(|record| record.fingerprint != issue.fingerprint)
                && self.installed.get(*alias) != Some(&issue.fingerprint)
        };
        let (alias, issue) = issues.find(is_missing)?;
        self.is_installing = true;
        Some(Effect::Install { alias: alias.clone(), issue: Box::new(issue.clone()) })
    }

    /// Handles the result of an installation.
    pub fn on_installed(&mut self, alias: &str, fingerprint: &str, answer: Result<(), PortError>, now: Now) {
        self.is_installing = false;
        match answer {
            Ok(()) => {
                self.status.installed += 1;
                self.status.install_failures.remove(alias);
                self.installed.insert(alias.to_owned(), fingerprint.to_owned());
            }
            Err(error) => {
                self.status.install_failures.insert(alias.to_owned(), error.to_string());
                self.no_install_before_ms = now.monotonic_ms + INSTALL_PAUSE_MS;
            }
        }
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &AcmeStatus {
        &self.status
    }
}

/// Whether the cluster is on track to renew this certificate. If so, no expiry warning is needed.
pub(crate) fn renews_in_time(state: &State, alias: &str, now_ms: u64) -> bool {
    let row = state.trust.acme_certificates().get(&alias.to_owned()).filter(|row| row.failure.is_none());
    row.and_then(|row| row.issue.as_ref()).is_some_and(|issue| {
        let life_ms = issue.not_after_ms.saturating_sub(issue.not_before_ms);
        issue.not_after_ms.saturating_sub(now_ms) > life_ms / 6
    })
}

fn is_due(row: &AcmeCertificate, now: Now, ordered_ms: Option<&u64>) -> bool {
    let is_resting = row.failure.as_ref().is_some_and(|failure| {
        let left_ms = failure.next_ms.saturating_sub(now.unix_ms);
        (1..=PAUSE_MAX_MS).contains(&left_ms)
    });
    if is_resting {
        return false;
    }
    let Some(issue) = &row.issue else { return true };
    let is_another =
        issue.names != row.settings.names || issue.directory_url != row.settings.directory_url || row.is_renewal_asked;
    let life_ms = issue.not_after_ms.saturating_sub(issue.not_before_ms);
    // Renewing at two thirds of the lifetime leaves a third for resolving problems.
    let is_old = now.unix_ms >= issue.not_before_ms.saturating_add(life_ms / 3 * 2);
    let has_rested = ordered_ms.is_none_or(|ordered_ms| now.monotonic_ms >= ordered_ms + life_ms / 10);
    is_another || (is_old && has_rested)
}
