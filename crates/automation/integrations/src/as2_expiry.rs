//! Finds the AS2 certificates that expire soon. Each one is reported until it is removed: the cluster cannot know whether the other side
//! already uses its successor.

use std::collections::HashMap;
use std::sync::Arc;

use flotilla_clock::{from_ms, to_ms};
use flotilla_model::{Integration, IntegrationName, State};
use flotilla_settings::{IntegrationProblem, Service};
use parking_lot::Mutex;

use crate::Services;
use crate::as2_certificates::as2_certificates_of;

const DAY_MS: u64 = 86_400_000;
/// Enough time to exchange a new certificate with a partner.
const WARNING_MS: u64 = 30 * DAY_MS;

/// The period of validity of one certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct As2Validity {
    pub integration: IntegrationName,
    pub kind: &'static str,
    /// SHA-256, in hexadecimal.
    pub fingerprint: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
}

impl As2Validity {
    /// Whole days; 0 on the last day and afterwards.
    pub fn days_left(&self, now_ms: u64) -> u64 {
        self.not_after_ms.saturating_sub(now_ms) / DAY_MS
    }

    pub fn problem(&self, now_ms: u64) -> IntegrationProblem {
        let verb = if self.not_after_ms < now_ms { "expired" } else { "expires" };
        let day = from_ms(self.not_after_ms).strftime("%Y-%m-%d");
        let problem = format!("the certificate {:.16} {verb} on {day}", self.fingerprint);
        IntegrationProblem {
            name: self.integration.to_string(),
            kind: self.kind.to_owned(),
            problem,
            is_intended: false,
        }
    }
}

fn validities_of(name: &IntegrationName, row: &Integration) -> Vec<As2Validity> {
    let service = match Service::of(row) {
        Some(Service::As2Partner(partner)) if partner.accept_expired => return Vec::new(),
        Some(service) => service,
        None => return Vec::new(),
    };
    let all = as2_certificates_of(&service).into_iter().map(|certificate| As2Validity {
        integration: name.clone(),
        kind: service.kind(),
        fingerprint: certificate.fingerprint,
        not_before_ms: to_ms(certificate.not_before),
        not_after_ms: to_ms(certificate.not_after),
    });
    all.collect()
}

/// Keyed by the version of the row, which no other row has.
type ValiditiesOfRows = HashMap<u64, Vec<As2Validity>>;

/// The dates of all certificates, with the digest of the table that they were read from. Status requests are too frequent to parse them.
#[derive(Default)]
pub(crate) struct As2Dates(Mutex<(u64, Arc<ValiditiesOfRows>)>);

impl As2Dates {
    fn current(&self) -> (u64, Arc<ValiditiesOfRows>) {
        self.0.lock().clone()
    }

    fn read(&self, state: &State) {
        let (digest, known) = self.current();
        if digest == state.integrations.digest() {
            return;
        }
        let mut all = ValiditiesOfRows::new();
        for (name, row) in state.integrations.iter() {
            if [Integration::AS2_PARTNER, Integration::AS2_IDENTITY].contains(&row.kind.as_str()) {
                all.insert(row.version, known.get(&row.version).cloned().unwrap_or_else(|| validities_of(name, row)));
            }
        }
        *self.0.lock() = (state.integrations.digest(), Arc::new(all));
    }
}

fn expiring(
    all: &ValiditiesOfRows,
    is_current: impl Fn(&IntegrationName, u64) -> bool,
    now_ms: u64,
) -> Vec<As2Validity> {
    let mut found = Vec::new();
    for (version, validities) in all {
        let is_near = |one: &&As2Validity| one.not_after_ms <= now_ms + WARNING_MS;
        found.extend(validities.iter().filter(is_near).filter(|one| is_current(&one.integration, *version)).cloned());
    }
    found.sort_by_key(|one| (one.not_after_ms, one.integration.clone()));
    found
}

impl Services {
    /// Reads the certificates that have changed since the last call. This blocks.
    pub fn read_as2_dates(&self) {
        self.as2_dates.read(&self.log.view().state);
    }

    /// The certificates that expire within 30 days or have expired, the earliest first, as far as [`Self::read_as2_dates`] has read them.
    pub fn expiring_as2_certificates(&self, now_ms: u64) -> Vec<As2Validity> {
        let state = self.log.view().state;
        let is_current = |name: &IntegrationName, version: u64| {
            state.integrations.get(name).is_some_and(|row| row.version == version)
        };
        expiring(&self.as2_dates.current().1, is_current, now_ms)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::as2_certificates::tests::ALICE;

    fn dates(accept_expired: bool) -> Vec<As2Validity> {
        let settings = json!({"as2-partner": {"certificates": ALICE, "accept_expired": accept_expired}}).to_string();
        let row = Integration { kind: Integration::AS2_PARTNER.to_owned(), settings, ..Integration::default() };
        validities_of(&IntegrationName::parse("shop").unwrap(), &row)
    }

    #[test]
    fn a_certificate_is_reported_from_thirty_days_before_its_end_until_it_is_removed() {
        let all = ValiditiesOfRows::from([(7, dates(false))]);
        let end_ms = all[&7][0].not_after_ms;
        for (now_ms, expected) in [
            (end_ms - WARNING_MS - 1, None),
            (end_ms - WARNING_MS, Some((30, false))),
            (end_ms, Some((0, false))),
            (end_ms + 400 * DAY_MS, Some((0, true))),
        ] {
            let found = expiring(&all, |_, version| version == 7, now_ms).pop();
            let found = found.map(|one| (one.days_left(now_ms), one.problem(now_ms).problem.contains("expired")));
            assert_eq!(found, expected, "{now_ms}");
        }
        assert!(expiring(&all, |_, version| version == 8, end_ms).is_empty());
        assert!(dates(true).is_empty());
    }
}
