//! The dates within integrations. Reading an OpenPGP key verifies its signatures, and there may be thousands, so each version of a row is
//! read once.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_clock::to_ms;
use flotilla_model::{AccountName, Integration, IntegrationName, State};
use flotilla_openpgp::PublicKey;
use flotilla_pki::{CertificateInfo, SecretSet, parse_chain_pem};
use flotilla_settings::Service;
use flotilla_timetable::Holidays;
use parking_lot::Mutex;

use super::{Expiry, ExpiryHolder, ExpiryKind};
use crate::as2_certificates::as2_certificates_of;
use crate::{SecretParts, Services};

/// Each integration's dates, after the version of its row.
type DatesOfRows = BTreeMap<IntegrationName, (u64, Vec<Expiry>)>;

/// The dates of all integrations, with the digest of the table that they were read from.
#[derive(Default)]
pub struct ExpiryDates(Mutex<(u64, Arc<DatesOfRows>)>);

pub(super) fn of_certificate(kind: ExpiryKind, holder: &ExpiryHolder, name: &str, info: &CertificateInfo) -> Expiry {
    let item = Expiry::new(kind, holder.clone(), name, [info.not_before_ms, info.not_after_ms]);
    Expiry { fingerprint: info.fingerprint.to_string(), detail: info.subject.clone(), ..item }
}

pub(super) fn certificates_in(pem: &str) -> Vec<CertificateInfo> {
    let all = parse_chain_pem(pem.as_bytes()).unwrap_or_default();
    all.iter().filter_map(|der| CertificateInfo::read(der).ok()).collect()
}

fn dates_of(name: &IntegrationName, row: &Integration, secrets: &SecretSet) -> Vec<Expiry> {
    let holder = ExpiryHolder::Integration { name: name.clone(), kind: row.kind.clone() };
    let new = |kind, period| Expiry::new(kind, holder.clone(), name.as_str(), period);
    let of = |kind, info: &CertificateInfo| of_certificate(kind, &holder, name.as_str(), info);
    let mut all: Vec<_> =
        certificates_in(&row.authorities_pem).iter().map(|ca| of(ExpiryKind::Authority, ca)).collect();
    let identity = SecretParts::open(secrets, name, row).and_then(|parts| parts.client_identity().ok()?);
    all.extend(identity.map(|identity| of(ExpiryKind::ClientCertificate, &identity.info)));
    match Service::of(row) {
        Some(Service::PgpKey(settings)) => {
            let key = PublicKey::parse(settings.public_key.as_bytes()).ok().filter(|key| !key.is_revoked());
            all.extend(key.and_then(|key| {
                let item = new(ExpiryKind::PgpKey, [0, key.expires_ms()?]);
                Some(Expiry { fingerprint: key.fingerprint(), detail: key.user(), ..item })
            }));
        }
        Some(Service::Calendar(settings)) => {
            let end_ms = Holidays::parse(&settings.holidays).ok().and_then(|holidays| holidays.end_ms());
            let detail = "it lists no holiday of a later year".to_owned();
            all.extend(end_ms.map(|end_ms| Expiry { detail, ..new(ExpiryKind::Calendar, [0, end_ms]) }));
        }
        Some(Service::Site(_)) if row.urls.iter().any(|url| url.to_ascii_lowercase().starts_with("azure:")) => {
            let secret =
                SecretParts::open(secrets, name, row).unwrap_or_default().text(flotilla_settings::SecretPart::Password);
            all.extend(
                flotilla_sites::signature_expiry_ms(&secret)
                    .map(|end_ms| new(ExpiryKind::AccessSignature, [0, end_ms])),
            );
        }
        Some(Service::As2Partner(partner)) if partner.accept_expired => {}
        Some(service) => {
            let account = if let Service::As2Partner(partner) = &service { partner.account.as_str() } else { "" };
            all.extend(as2_certificates_of(&service).into_iter().map(|certificate| {
                let item = new(ExpiryKind::As2Certificate, [certificate.not_before, certificate.not_after].map(to_ms));
                let accounts = AccountName::parse(account).into_iter().collect();
                Expiry { fingerprint: certificate.fingerprint, detail: certificate.subject, accounts, ..item }
            }));
        }
        None => {}
    }
    all
}

impl ExpiryDates {
    /// Reads the integrations that have changed since the last call, and returns the dates of all. This blocks.
    pub(super) fn read(&self, state: &State, secrets: &SecretSet) -> Arc<DatesOfRows> {
        let (digest, known) = self.0.lock().clone();
        if digest == state.integrations.digest() {
            return known;
        }
        let of_row = |(name, row): (&IntegrationName, &Integration)| {
            let dates = known.get(name).filter(|(version, _)| *version == row.version).cloned();
            (name.clone(), dates.unwrap_or_else(|| (row.version, dates_of(name, row, secrets))))
        };
        let all: Arc<DatesOfRows> = Arc::new(state.integrations.iter().map(of_row).collect());
        *self.0.lock() = (state.integrations.digest(), Arc::clone(&all));
        all
    }
}

impl Services {
    /// The dates of one integration, which need not be the stored version.
    pub(crate) fn expiries_of(&self, name: &IntegrationName, row: &Integration) -> Vec<Expiry> {
        let known = self.expiry_dates.0.lock().1.get(name).filter(|(version, _)| *version == row.version).cloned();
        known.map_or_else(|| dates_of(name, row, &self.secrets.current()), |(_, dates)| dates)
    }

    /// The AS2 certificates that need a warning, the earliest first, as far as they have been read. Status requests are too frequent to read
    /// them. Each is reported until it is removed: the cluster cannot know whether the other side already uses its successor.
    pub fn expiring_as2_certificates(&self, now_ms: u64) -> Vec<Expiry> {
        let state = self.log.view().state;
        let known = Arc::clone(&self.expiry_dates.0.lock().1);
        let mut found = Vec::new();
        for (name, (version, dates)) in known.iter() {
            let near = dates.iter().filter(|one| one.kind == ExpiryKind::As2Certificate && one.is_near(now_ms));
            found.extend(
                near.filter(|_| state.integrations.get(name).is_some_and(|row| row.version == *version)).cloned(),
            );
        }
        found.sort();
        found
    }
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;
    use serde_json::{Value, json};

    use super::*;
    use crate::as2_certificates::tests::ALICE;

    fn dates(kind: &str, settings: &Value, authorities_pem: &str) -> Vec<Expiry> {
        let settings = json!({kind: settings}).to_string();
        let authorities_pem = authorities_pem.to_owned();
        let row = Integration { kind: kind.to_owned(), settings, authorities_pem, ..Integration::default() };
        dates_of(&IntegrationName::parse("shop").unwrap(), &row, &SecretSet::new(ClusterSecret::generate().unwrap()))
    }

    #[test]
    fn certificates_and_calendars_of_integrations_have_dates() {
        let kinds = |accept_expired: bool| {
            let settings = json!({"certificates": ALICE, "accept_expired": accept_expired});
            dates(Integration::AS2_PARTNER, &settings, ALICE).iter().map(|one| one.kind).collect::<Vec<_>>()
        };
        assert_eq!(kinds(false), [ExpiryKind::Authority, ExpiryKind::As2Certificate]);
        assert_eq!(kinds(true), [ExpiryKind::Authority]);
        assert_eq!(dates(Integration::CALENDAR, &json!({"holidays": ["12-25"]}), ""), []);
        let dated = dates(Integration::CALENDAR, &json!({"holidays": ["2027-03-26", "2026-04-03", "12-25"]}), "");
        assert_eq!(flotilla_clock::from_ms(dated[0].expires_ms).to_string(), "2028-01-01T00:00:00Z");
    }
}
