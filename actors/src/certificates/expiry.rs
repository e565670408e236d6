//! Decides when to renew an expiring certificate, and issues one warning per threshold. Pure.
//!
//! Events belong to accounts. To act on a warning, give an account a route (a webhook or a command) for the kind `certificate.expiring`.
//! Each such account receives the event once.

use std::collections::BTreeMap;

use flotilla_config::parameters::TlsPort;
use flotilla_model::reviews::WARNING_DAYS;
use flotilla_model::{Command, EventKey, KindName, NewEvent, NodeId, Payload, PublishEvents, State};
use serde::Serialize;

const DAY_MS: u64 = 86_400_000;

/// The validity period of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidityPeriod {
    pub from_ms: u64,
    pub to_ms: u64,
}

/// How close a certificate is to expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Expiry {
    /// The threshold that was crossed, in days before expiry: 30, 14, 7 or 1, or 0 at expiry.
    pub within_days: u64,
    /// Whole days left.
    pub days_left: u64,
    /// The certificate has expired, so handshakes fail.
    pub is_expired: bool,
}

impl ValidityPeriod {
    pub(super) fn length_ms(self) -> u64 {
        self.to_ms.saturating_sub(self.from_ms)
    }

    /// The time at which two thirds of the lifetime have passed. This leaves a third for resolving problems with the renewal.
    pub(super) fn renewal_due_ms(self) -> u64 {
        self.from_ms.saturating_add(self.length_ms() / 3 * 2)
    }

    /// Whether the certificate should be replaced. This includes a certificate that is not yet valid, which was issued while this node's
    /// clock was ahead.
    pub(super) fn is_renewal_due(self, now_ms: u64) -> bool {
        now_ms < self.from_ms || now_ms >= self.renewal_due_ms()
    }

    /// Whether five sixths of the lifetime have passed, that is, half of the renewal window.
    pub(super) fn is_late(self, now_ms: u64) -> bool {
        now_ms >= self.from_ms.saturating_add(self.length_ms() / 6 * 5)
    }

    /// The tightest threshold that has been crossed. Thresholds longer than the certificate's lifetime are ignored.
    pub(super) fn expiry(self, now_ms: u64) -> Option<Expiry> {
        let left_ms = self.to_ms.saturating_sub(now_ms);
        let is_passed = |days: &u64| left_ms <= days * DAY_MS && days * DAY_MS < self.length_ms().max(1);
        let within_days = WARNING_DAYS.into_iter().rev().find(is_passed)?;
        Some(Expiry { within_days, days_left: left_ms / DAY_MS, is_expired: left_ms == 0 })
    }
}

/// The kind of the expiry event.
pub const EXPIRING: &str = "certificate.expiring";

/// A warning about a certificate that is close to expiry or has expired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Warning {
    /// The certificate's alias, `internal CA`, or the kind and name of an AS2 partner or identity.
    pub name: String,
    /// SHA-256 in hexadecimal.
    pub fingerprint: String,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
    /// Whether this node renews the certificate automatically.
    pub is_renewable: bool,
    /// The ports that present the certificate: `cluster`, `administration`, `partners`.
    pub ports: Vec<&'static str>,
    pub expiry: Expiry,
}

/// A certificate or CA whose expiry is monitored.
pub struct MonitoredCertificate {
    pub name: String,
    pub fingerprint: String,
    pub life: ValidityPeriod,
    pub is_renewable: bool,
    pub ports: Vec<TlsPort>,
}

/// The warnings issued so far: the tightest threshold in days, by certificate fingerprint.
#[derive(Debug, Default)]
pub struct IssuedWarnings(BTreeMap<String, u64>);

impl IssuedWarnings {
    /// Returns all current warnings, and the new ones among them.
    pub fn look(&mut self, endings: &[MonitoredCertificate], now_ms: u64) -> (Vec<Warning>, Vec<Warning>) {
        // Forget certificates that are no longer in the store.
        self.0.retain(|fingerprint, _| endings.iter().any(|ending| ending.fingerprint == *fingerprint));
        let warning = |ending: &MonitoredCertificate| {
            let expiry = ending.life.expiry(now_ms)?;
            Some(Warning {
                name: ending.name.clone(),
                fingerprint: ending.fingerprint.clone(),
                not_after_ms: ending.life.to_ms,
                is_renewable: ending.is_renewable,
                ports: ending.ports.iter().map(|port| port.name()).collect(),
                expiry,
            })
        };
        let holding: Vec<Warning> = endings.iter().filter_map(warning).collect();
        let is_news = |warning: &&Warning| {
            // Setting the clock back must not repeat the warning for an earlier threshold.
            self.0.get(&warning.fingerprint).is_none_or(|told| *told > warning.expiry.within_days)
        };
        let news: Vec<Warning> = holding.iter().filter(is_news).cloned().collect();
        for warning in &news {
            self.0.insert(warning.fingerprint.clone(), warning.expiry.within_days);
        }
        (holding, news)
    }
}

impl Warning {
    /// Builds the expiry event for every account that has a route for it.
    pub fn events(&self, state: &State, node: NodeId, now_ms: u64) -> Vec<Command> {
        let (Ok(kind), Ok(payload)) =
            (KindName::parse(EXPIRING), serde_json::to_vec(&WarningEventData { node, warning: self }))
        else {
            return Vec::new();
        };
        // The key deduplicates the event across later checks and restarts of this node.
        let key = format!("{EXPIRING} {} {}", self.fingerprint, self.expiry.within_days);
        let event =
            NewEvent { idempotency_key: EventKey::parse(&key).ok(), ..NewEvent::new(kind, Payload::new(&payload)) };
        let wants = state.routes.kind_routes().iter().filter(|((_, kind), _)| kind.as_str() == EXPIRING);
        let publish = |((account, _), _): (&(_, _), &_)| {
            Command::Queue(PublishEvents {
                account: flotilla_model::AccountName::clone(account),
                node,
                events: vec![event.clone()],
                now_ms,
            })
        };
        wants.map(publish).collect()
    }
}

#[derive(Serialize)]
struct WarningEventData<'a> {
    node: NodeId,
    #[serde(flatten)]
    warning: &'a Warning,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn life(days: u64) -> ValidityPeriod {
        ValidityPeriod { from_ms: 1_000, to_ms: 1_000 + days * DAY_MS }
    }

    #[test]
    fn the_tightest_threshold_applies() {
        for (lifetime_days, age_ms, expected) in [
            (365, 0, None),
            (365, 335 * DAY_MS - 1, None),
            (365, 335 * DAY_MS, Some((30, 30, false))),
            (365, 335 * DAY_MS + 1, Some((30, 29, false))),
            (365, 351 * DAY_MS, Some((14, 14, false))),
            (365, 360 * DAY_MS, Some((7, 5, false))),
            (365, 365 * DAY_MS - 1, Some((1, 0, false))),
            (365, 365 * DAY_MS, Some((0, 0, true))),
            (365, 400 * DAY_MS, Some((0, 0, true))),
            (10, 0, None),
            (10, 3 * DAY_MS, Some((7, 7, false))),
            (1, 0, None),
            (1, DAY_MS, Some((0, 0, true))),
        ] {
            let told = life(lifetime_days).expiry(1_000 + age_ms);
            let told = told.map(|expiry| (expiry.within_days, expiry.days_left, expiry.is_expired));
            assert_eq!(told, expected, "{lifetime_days} days, {age_ms} ms old");
        }
    }

    #[test]
    fn renewal_is_due_at_two_thirds() {
        assert_eq!(life(90).renewal_due_ms(), 1_000 + 60 * DAY_MS);
    }
}
