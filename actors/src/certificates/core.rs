//! Decides when to publish, renew and report certificates, and when to warn of their expiry. Pure: no clock, no I/O.
//!
//! - **Caller:** the shell calls [`CertificatesCore::decide`] at each tick, and whenever the log or the certificate store has changed
//!   ([`CertificatesCore::on_store_changed`]).
//! - **Output:** effects. Each effect is a job. The shell passes its result to the matching method (`on_published`, `on_renewed`,
//!   `on_authority_renewed`, `on_inspected` or `on_reported`) and then calls `decide` again. Only warnings have no result.
//! - **Work in progress:** the core tracks it in `Jobs`: one job of each kind at a time, with a pause after a failure. The shell only holds
//!   the futures, each with a timeout. A restart cancels them, and the new core reads the store and the log again.

use std::collections::BTreeMap;

use flotilla_model::{Command, NodeId, SessionId, State};

use super::attempts::{Attempts, PUBLISH, Pauses, after_renewal_ms, settling_ms};
use super::desired_state::DesiredStateReader;
use super::expiry::{IssuedWarnings, MonitoredCertificate, ValidityPeriod, Warning};
use super::report::commands;
use super::shared_renewal::{RenewalRole, turn};
use super::status::CertificatesStatus;
use crate::acme::renews_in_time;
use crate::ports::{CredentialReport, Now, PortError, StoredCertificate, StoredCredentials, Trust};

/// The store is read periodically, because an operator may have changed it by hand.
const INSPECT_EVERY_MS: u64 = 60_000;
/// TLS checks expiry in whole seconds.
const END_MARGIN_MS: u64 = 1_000;
/// The name under which this node's CA is listed among the certificates. It cannot clash with an alias, since aliases contain no spaces.
const AUTHORITY: &str = "internal CA";

/// The identity of this node and process.
#[derive(Debug, Clone, Copy)]
pub struct CertificatesConfig {
    pub node: NodeId,
    pub session: SessionId,
}

/// An action that the core asks the shell to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Publish the credentials.
    Publish(Trust),
    /// Issue a new certificate for this alias.
    RenewCertificate(String),
    /// Adopt the certificate with this alias from a node that has renewed it.
    AdoptCertificate(String, NodeId),
    /// Create a new CA.
    RenewAuthority,
    /// Read the contents of the store.
    Inspect(Trust),
    /// Report the contents of the store to the log.
    Report(Vec<Command>),
    /// Log an expiry warning and publish these events.
    Warn(Warning, Vec<Command>),
}

/// The jobs in progress. Each kind runs independently: slow key generation or a log without a quorum must not delay a revocation.
#[derive(Debug, Default)]
struct Jobs {
    publishing: Option<Trust>,
    /// The name of the certificate or CA that is being renewed, and its lifetime in milliseconds.
    renewing: Option<(String, u64)>,
    is_inspecting: bool,
    is_reporting: bool,
}

/// The decision logic. It runs one job of each kind at a time.
#[derive(Debug)]
pub struct CertificatesCore {
    config: CertificatesConfig,
    reader: DesiredStateReader,
    wanted: Option<Trust>,
    in_force: Option<Trust>,
    stored: Option<StoredCredentials>,
    /// This node's CA as listed in the log, and when it was first seen there.
    authority_listed: Option<(String, u64)>,
    /// Forces a publication with unchanged settings, because the store has changed.
    must_publish: bool,
    /// The cluster certificate, once it has expired.
    ended: Option<String>,
    must_inspect: bool,
    jobs: Jobs,
    publishing: Attempts,
    /// Renewal attempts by alias, including the CA. They are tracked separately so that one failing renewal does not block the others.
    renewals: BTreeMap<String, Attempts>,
    store: Attempts,
    reports: Attempts,
    inspected_ms: u64,
    told: IssuedWarnings,
    is_clock_wrong: bool,
    status: CertificatesStatus,
}

impl CertificatesCore {
    pub fn new(config: CertificatesConfig) -> Self {
        Self {
            config,
            reader: DesiredStateReader::default(),
            wanted: None,
            in_force: None,
            stored: None,
            authority_listed: None,
            must_publish: false,
            ended: None,
            must_inspect: true,
            jobs: Jobs::default(),
            publishing: Attempts::default(),
            renewals: BTreeMap::new(),
            store: Attempts::default(),
            reports: Attempts::default(),
            inspected_ms: 0,
            told: IssuedWarnings::default(),
            is_clock_wrong: false,
            status: CertificatesStatus::default(),
        }
    }

    /// Records whether this node's clock disagrees with most other nodes' clocks, or is far from the cluster's time.
    pub fn on_clock(&mut self, is_wrong: bool) {
        self.is_clock_wrong = is_wrong;
    }

    /// Handles an outside change to the store: a certificate was imported, or the CA was renewed.
    pub fn on_store_changed(&mut self) {
        self.must_publish = true;
        self.must_inspect = true;
        self.publishing = Attempts::default();
        self.store = Attempts::default();
    }

    /// Handles the result of a publication.
    pub fn on_published(&mut self, answer: Result<CredentialReport, PortError>, now: Now) {
        let Some(trust) = self.jobs.publishing.take() else { return };
        // The trusted CAs determine which issuers are known, so the store must be read again.
        self.must_inspect = true;
        match answer {
            Ok(report) => {
                self.publishing.succeeded(0, now);
                self.status.published += 1;
                self.status.last_failure = None;
                self.status.authorities = trust.authorities.len();
                self.status.revoked = trust.revoked.len();
                self.status.certificate = Some(report);
                self.in_force = Some(trust);
            }
            Err(error) => {
                self.must_publish = true;
                self.publishing.failed(PUBLISH, now);
                // New settings do not inherit the back-off of the previous settings.
                if self.wanted.as_ref() != Some(&trust) {
                    self.publishing = Attempts::default();
                }
                self.status.publish_failures += 1;
                self.status.last_failure = Some(error.to_string());
            }
        }
    }

    /// Handles the result of a certificate renewal.
    pub fn on_renewed(&mut self, answer: Result<(), PortError>, now: Now) {
        if self.on_renewal(answer, now) {
            self.status.renewed += 1;
        }
    }

    /// Handles the result of a CA renewal.
    pub fn on_authority_renewed(&mut self, answer: Result<(), PortError>, now: Now) {
        if self.on_renewal(answer, now) {
            self.status.authorities_renewed += 1;
        }
    }

    fn on_renewal(&mut self, answer: Result<(), PortError>, now: Now) -> bool {
        let Some((name, life_ms)) = self.jobs.renewing.take() else { return false };
        let attempts = self.renewals.entry(name).or_default();
        match answer {
            Ok(()) => {
                attempts.succeeded(after_renewal_ms(life_ms), now);
                self.status.last_renewal_failure = None;
                self.on_store_changed();
                true
            }
            Err(error) => {
                attempts.failed(Pauses::of_renewals(life_ms), now);
                self.status.renewal_failures += 1;
                self.status.last_renewal_failure = Some(error.to_string());
                false
            }
        }
    }

    /// Handles the result of reading the credential store.
    pub fn on_inspected(&mut self, answer: Result<StoredCredentials, PortError>, now: Now) {
        self.jobs.is_inspecting = false;
        match answer {
            Ok(stored) => {
                self.store.succeeded(0, now);
                let is_there = |name: &String| {
                    *name == AUTHORITY
                        || stored.certificates.iter().any(|certificate| certificate.record.alias == *name)
                };
                self.renewals.retain(|name, _| is_there(name));
                self.status.stored = stored.certificates.len();
                self.status.last_store_failure = None;
                self.stored = Some(stored);
            }
            Err(error) => {
                self.must_inspect = true;
                self.store.failed(PUBLISH, now);
                self.status.last_store_failure = Some(error.to_string());
            }
        }
    }

    /// Handles the result of a report to the log.
    pub fn on_reported(&mut self, answer: Result<(), PortError>, now: Now) {
        self.jobs.is_reporting = false;
        match answer {
            Ok(()) => {
                self.reports.succeeded(0, now);
                self.status.last_report_failure = None;
            }
            Err(error) => {
                self.reports.failed(PUBLISH, now);
                self.status.last_report_failure = Some(error.to_string());
            }
        }
    }

    /// Compares the desired state with the actual state. Called after every change, and periodically.
    pub fn decide(&mut self, state: &State, now: Now) -> Vec<Effect> {
        self.follow(state, now);
        let mut effects = Vec::new();
        effects.extend(self.publish(now));
        effects.extend(self.inspect(now));
        effects.extend(self.renew(state, now));
        effects.extend(self.report(state, now));
        self.warn(state, now, &mut effects);
        self.status.is_current = self.wanted.is_some() && self.in_force == self.wanted && !self.must_publish;
        effects
    }

    fn follow(&mut self, state: &State, now: Now) {
        if let Some(trust) = self.reader.read(state, self.config.node, self.config.session)
            && self.wanted.as_ref() != Some(&trust)
        {
            self.status.wanted_alias = Some(trust.alias.clone());
            self.status.wanted_authorities = trust.authorities.len();
            self.wanted = Some(trust);
            self.publishing = Attempts::default();
        }
        let own = self.stored.as_ref().and_then(|stored| stored.authority.as_ref());
        let own = own.map(|own| own.authority.fingerprint.clone());
        let is_listed = |fingerprint: &String| state.trust.authorities().contains(fingerprint);
        self.authority_listed = match (own.filter(is_listed), self.authority_listed.take()) {
            (Some(own), Some((known, since_ms))) if own == known => Some((known, since_ms)),
            (Some(own), _) => Some((own, now.monotonic_ms)),
            (None, _) => None,
        };
    }

    fn publish(&mut self, now: Now) -> Option<Effect> {
        self.notice_end(now);
        let wanted = self.wanted.as_ref()?;
        let is_due = self.must_publish || self.in_force.as_ref() != Some(wanted);
        if !is_due || self.jobs.publishing.is_some() || !self.publishing.is_due(now) {
            return None;
        }
        self.must_publish = false;
        self.jobs.publishing = Some(wanted.clone());
        Some(Effect::Publish(wanted.clone()))
    }

    /// Triggers a publication when the cluster certificate has expired. If this node cannot renew it, the credential store activates
    /// another certificate. Otherwise the node would be cut off and could not be given a new one.
    fn notice_end(&mut self, now: Now) {
        let alias = self.wanted.as_ref().map(|wanted| &wanted.alias);
        let foreign = self.stored.iter().flat_map(|stored| &stored.certificates).filter(|one| !one.is_renewable);
        let ended =
            foreign.filter(|one| Some(&one.record.alias) == alias && now.unix_ms >= one.ends_ms + END_MARGIN_MS);
        let ended = ended.map(|one| one.record.fingerprint.clone()).next();
        if ended.is_some() && ended != self.ended {
            self.must_publish = true;
            self.publishing = Attempts::default();
        }
        self.ended = ended;
    }

    fn inspect(&mut self, now: Now) -> Option<Effect> {
        let wanted = self.wanted.as_ref()?;
        let is_due = self.must_inspect || now.monotonic_ms >= self.inspected_ms + INSPECT_EVERY_MS;
        // A concurrent renewal or publication changes the result, so the store is read again afterwards.
        if !is_due || self.jobs.is_inspecting || self.jobs.publishing.is_some() || !self.store.is_due(now) {
            return None;
        }
        self.must_inspect = false;
        self.inspected_ms = now.monotonic_ms;
        self.jobs.is_inspecting = true;
        Some(Effect::Inspect(wanted.clone()))
    }

    fn renew(&mut self, state: &State, now: Now) -> Option<Effect> {
        let wanted = self.wanted.as_ref()?;
        let stored = self.stored.as_ref()?;
        // Only a fresh read of the store shows what is due.
        if self.jobs.renewing.is_some() || self.must_inspect || self.jobs.is_inspecting {
            return None;
        }
        // Peers would reject a certificate issued with a wrong clock.
        if self.is_clock_wrong {
            return None;
        }
        let may_try = |name: &str| self.renewals.get(name).is_none_or(|attempts| attempts.is_due(now));
        if let Some(own) = &stored.authority {
            let life = ValidityPeriod { from_ms: own.not_before_ms, to_ms: own.not_after_ms };
            // The CA is renewed first, because certificates need an issuer that remains valid. Other nodes already trust it, so a clock
            // that restarts at 1970 must not replace it. A CA that is not yet valid is replaced only if this process created it while its
            // clock was ahead.
            let may_be_early = self.renewals.contains_key(AUTHORITY);
            let is_due = now.unix_ms >= life.renewal_due_ms() || (may_be_early && life.is_renewal_due(now.unix_ms));
            if is_due && may_try(AUTHORITY) {
                self.jobs.renewing = Some((AUTHORITY.to_owned(), life.length_ms()));
                return Some(Effect::RenewAuthority);
            }
        }
        let is_due = |certificate: &&StoredCertificate| {
            let life = life_of(certificate);
            let is_revoked = wanted.revoked.contains(&certificate.record.serial);
            let is_trusted = self
                .authority_listed
                .as_ref()
                .is_some_and(|(_, since_ms)| now.monotonic_ms >= since_ms + settling_ms(life.length_ms()));
            let may_be = certificate.is_renewable && is_trusted && may_try(&certificate.record.alias);
            may_be && (is_revoked || life.is_renewal_due(now.unix_ms))
        };
        let turn_of = |certificate: &StoredCertificate| {
            // A node with a revoked cluster certificate is cut off, so it cannot wait for other nodes.
            if certificate.record.alias == wanted.alias && wanted.revoked.contains(&certificate.record.serial) {
                return RenewalRole::Issue;
            }
            let has_failed = self.renewals.get(&certificate.record.alias).is_some_and(|attempts| attempts.failures > 0);
            turn(state, self.config.node, certificate, now.unix_ms, has_failed)
        };
        // The cluster certificate comes first, then the certificates of other ports, then unused ones.
        let rank = |alias: &String| (*alias != wanted.alias, wanted.ports_of(alias).is_empty());
        let due = stored.certificates.iter().filter(is_due).map(|certificate| (certificate, turn_of(certificate)));
        let due = due.filter(|(_, turn)| *turn != RenewalRole::Wait);
        let (due, turn) = due.min_by_key(|(certificate, _)| rank(&certificate.record.alias))?;
        let alias = due.record.alias.clone();
        let life_ms = life_of(due).length_ms();
        self.jobs.renewing = Some((alias.clone(), life_ms));
        Some(match turn {
            RenewalRole::Adopt(from) => Effect::AdoptCertificate(alias, from),
            RenewalRole::Issue | RenewalRole::Wait => Effect::RenewCertificate(alias),
        })
    }

    fn report(&mut self, state: &State, now: Now) -> Option<Effect> {
        // The view may be stale until it shows this process, and the log would reject the session.
        self.wanted.as_ref()?;
        let commands = commands(state, self.config, self.stored.as_ref()?, now.unix_ms);
        self.status.is_reported = commands.is_empty();
        let is_stale = self.must_inspect || self.jobs.is_inspecting;
        if commands.is_empty() || is_stale || self.jobs.is_reporting || !self.reports.is_due(now) {
            return None;
        }
        self.jobs.is_reporting = true;
        Some(Effect::Report(commands))
    }

    fn warn(&mut self, state: &State, now: Now, effects: &mut Vec<Effect>) {
        let Some(stored) = &self.stored else { return };
        let of_certificate = |certificate: &StoredCertificate| MonitoredCertificate {
            name: certificate.record.alias.clone(),
            fingerprint: certificate.record.fingerprint.clone(),
            life: life_of(certificate),
            is_renewable: certificate.is_renewable,
            ports: self.wanted.as_ref().map(|wanted| wanted.ports_of(&certificate.record.alias)).unwrap_or_default(),
        };
        let mut endings: Vec<MonitoredCertificate> = stored.certificates.iter().map(of_certificate).collect();
        let alias = self.status.wanted_alias.as_ref();
        let in_force = stored.certificates.iter().find(|certificate| Some(&certificate.record.alias) == alias);
        let in_force = in_force.filter(|certificate| certificate.is_renewable);
        self.status.renewal_due_ms = in_force.map(|certificate| life_of(certificate).renewal_due_ms());
        self.status.authority_renewal_due_ms = None;
        if let Some(own) = &stored.authority {
            let life = ValidityPeriod { from_ms: own.not_before_ms, to_ms: own.not_after_ms };
            self.status.authority_renewal_due_ms = Some(life.renewal_due_ms());
            let name = AUTHORITY.to_owned();
            let fingerprint = own.authority.fingerprint.clone();
            endings.push(MonitoredCertificate { name, fingerprint, life, is_renewable: true, ports: Vec::new() });
        }
        endings.retain(|ending| !renews_in_time(state, &ending.name, now.unix_ms));
        let (holding, news) = self.told.look(&endings, now.unix_ms);
        self.status.warnings = holding;
        for warning in news {
            let events = warning.events(state, self.config.node, now.unix_ms);
            effects.push(Effect::Warn(warning, events));
        }
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &CertificatesStatus {
        &self.status
    }
}

fn life_of(certificate: &StoredCertificate) -> ValidityPeriod {
    ValidityPeriod { from_ms: certificate.record.not_before_ms, to_ms: certificate.ends_ms }
}
