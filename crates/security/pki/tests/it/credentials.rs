//! Checks that unusable credentials cannot be created.

use std::time::{Duration, SystemTime};

use flotilla_pki::{
    Authority, AuthorityError, AuthorityParameters, CertificateError, CertificateInfo, Credentials, CredentialsError,
    CredentialsHandle, KeyAlgorithm, PeerCertificateError, RevokedSerials, TrustStore, mesh_client_config,
    mesh_server_config,
};
use rustls::pki_types::UnixTime;

use crate::common::*;

fn later(duration: Duration) -> UnixTime {
    UnixTime::since_unix_epoch(
        flotilla_clock::machine_time().duration_since(SystemTime::UNIX_EPOCH).unwrap() + duration,
    )
}

#[test]
fn every_key_type_yields_working_credentials() {
    for algorithm in KeyAlgorithm::ALL {
        let parameters = AuthorityParameters { common_name: "CA".to_owned(), lifetime: DAY, algorithm };
        let authority = Authority::generate(&parameters).unwrap();
        let mut request = issue_parameters(Some(3));
        request.algorithm = algorithm;
        let local = authority.issue(alias(), &request).unwrap();
        let credentials = Credentials::new(parts(local, &[&authority])).unwrap();
        assert_eq!(credentials.info().node_id, Some(3));
        assert_eq!(credentials.info().names, ["localhost", "127.0.0.1"]);
        assert_eq!(credentials.info().issuer, "CN=CA");
        assert_eq!(credentials.info().key, algorithm.to_string());
        assert_eq!(credentials.info().usages, ["server", "client"]);
        // Both sides sign during a handshake, using this key's scheme.
        let member = CredentialsHandle::new(credentials);
        let ends = handshake(mesh_client_config(&member).unwrap(), mesh_server_config(&member).unwrap(), "localhost");
        assert!(ends.is_ok(), "{algorithm}");
    }
}

#[test]
fn a_key_that_belongs_to_another_certificate_is_refused() {
    let authority = authority("a");
    let mut local = local(&authority, 1);
    local.key = crate::common::local(&authority, 1).key;
    assert!(matches!(Credentials::new(parts(local, &[&authority])), Err(CredentialsError::KeyMismatch { .. })));
}

#[test]
fn a_certificate_from_an_untrusted_authority_is_refused() {
    let ours = authority("ours");
    let foreign = authority("foreign");
    let refused = Credentials::new(parts(local(&foreign, 1), &[&ours])).unwrap_err();
    assert!(matches!(refused, CredentialsError::Untrusted { .. }), "{refused}");
    let refused = Credentials::new(parts(local(&foreign, 1), &[])).unwrap_err();
    assert!(matches!(refused, CredentialsError::NoTrust { .. }), "{refused}");
}

#[test]
fn an_expired_or_not_yet_valid_certificate_is_refused() {
    let authority = authority("a");
    let parts = parts(local(&authority, 1), &[&authority]);
    assert!(Credentials::new_at(parts.clone(), later(364 * DAY)).is_ok());
    assert!(Credentials::new_at(parts.clone(), later(366 * DAY)).is_err());
    assert!(Credentials::new_at(parts, UnixTime::since_unix_epoch(Duration::ZERO)).is_err());
}

#[test]
fn a_revoked_certificate_is_refused() {
    let authority = authority("a");
    let mut parts = parts(local(&authority, 1), &[&authority]);
    parts.revoked = RevokedSerials::from_iter([parts.local.info().unwrap().serial]);
    let refused = Credentials::new(parts).unwrap_err();
    assert!(
        matches!(refused, CredentialsError::Untrusted { source: PeerCertificateError::Revoked { .. }, .. }),
        "{refused}"
    );
}

#[test]
fn an_authority_requires_a_matching_key_and_certificate() {
    let first = authority("first");
    let second = authority("second");
    let again = Authority::from_parts(first.certificate().clone(), first.key().clone()).unwrap();
    assert_eq!(again.fingerprint(), first.fingerprint());
    assert!(matches!(
        Authority::from_parts(first.certificate().clone(), second.key().clone()),
        Err(AuthorityError::KeyMismatch)
    ));
    let leaf = local(&first, 1);
    assert!(matches!(
        Authority::from_parts(leaf.chain[0].clone(), leaf.key),
        Err(AuthorityError::Certificate(CertificateError::NotAuthority { .. }))
    ));
}

#[test]
fn unusable_names_and_lifetimes_are_refused() {
    let authority = authority("a");
    let mut parameters = issue_parameters(None);
    parameters.names.push("höst".to_owned());
    assert!(matches!(authority.issue(alias(), &parameters), Err(AuthorityError::Name { .. })));
    for lifetime in [Duration::ZERO, Duration::MAX] {
        let mut parameters = issue_parameters(None);
        parameters.lifetime = lifetime;
        assert!(matches!(authority.issue(alias(), &parameters), Err(AuthorityError::Lifetime { .. })));
    }
}

#[test]
fn no_certificate_outlives_its_authority() {
    let parameters =
        AuthorityParameters { common_name: "CA".to_owned(), lifetime: DAY, algorithm: KeyAlgorithm::default() };
    let authority = Authority::generate(&parameters).unwrap();
    let ends = CertificateInfo::read(authority.certificate()).unwrap().not_after_ms;
    assert_eq!(local(&authority, 1).info().unwrap().not_after_ms, ends);
}

#[test]
fn a_node_with_a_revoked_certificate_still_updates_its_trusted_cas() {
    let authority = authority("a");
    let mut parts = parts(local(&authority, 1), &[&authority]);
    parts.revoked = RevokedSerials::from_iter([parts.local.info().unwrap().serial]);
    let serial = parts.local.info().unwrap().serial;
    assert!(Credentials::new(parts.clone()).is_err());
    assert!(Credentials::new_unproven(parts).unwrap().revoked().contains(&serial));
}

#[test]
fn renewed_certificates_get_new_serial_numbers() {
    let authority = authority("a");
    let serials: Vec<_> = (0..4).map(|_| local(&authority, 1).info().unwrap().serial).collect();
    for (index, serial) in serials.iter().enumerate() {
        assert_eq!(serial.as_str().len(), 32);
        assert!(!serials[index + 1..].contains(serial));
    }
}

#[test]
fn a_trust_store_accepts_only_authorities_and_ignores_duplicates() {
    let authority = authority("a");
    let mut trust = TrustStore::new();
    let fingerprint = trust.add(authority.certificate().clone()).unwrap();
    assert_eq!(trust.add_pem(authority.certificate_pem().as_bytes()).unwrap(), [fingerprint]);
    assert_eq!(trust.len(), 1);
    let leaf = local(&authority, 1);
    assert!(matches!(trust.add(leaf.chain[0].clone()), Err(CertificateError::NotAuthority { .. })));
    assert!(matches!(trust.add_pem(b"nothing"), Err(CertificateError::NoCertificate)));
    let mixed = format!("{}{}", crate::common::authority("b").certificate_pem(), leaf.chain_pem());
    assert!(trust.add_pem(mixed.as_bytes()).is_err());
    assert_eq!(trust.len(), 1, "a refused text adds nothing");
    assert!(trust.remove(fingerprint));
    assert!(!trust.remove(fingerprint));
    assert!(trust.is_empty());
}

proptest::proptest! {
    #[test]
    fn damaged_certificates_return_errors_instead_of_panicking(position in 0usize..2000, value: u8, cut in 0usize..2000) {
        static DER: std::sync::LazyLock<Vec<u8>> =
            std::sync::LazyLock::new(|| local(&authority("a"), 1).chain[0].to_vec());
        let mut damaged = DER.clone();
        let length = damaged.len();
        damaged[position % length] = value;
        damaged.truncate(length - cut % length);
        let _ = CertificateInfo::read(&damaged);
        let _ = TrustStore::new().add(damaged.into());
    }
}
