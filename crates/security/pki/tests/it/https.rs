//! Tests which certificates are acceptable for HTTPS ports, and which work in browsers.

use std::time::Duration;

use flotilla_pki::{
    Authority, AuthorityParameters, Credentials, CredentialsError, HttpsChain, KeyAlgorithm, LocalCertificate,
    RevokedSerials,
};

use crate::common::*;

fn authority_with(algorithm: KeyAlgorithm) -> Authority {
    Authority::generate(&AuthorityParameters { common_name: "CA".to_owned(), lifetime: DAY, algorithm }).unwrap()
}

fn issue(authority: &Authority, algorithm: KeyAlgorithm, names: &[&str]) -> LocalCertificate {
    let mut parameters = issue_parameters(None);
    parameters.algorithm = algorithm;
    parameters.names = names.iter().map(|name| (*name).to_owned()).collect();
    authority.issue(alias(), &parameters).unwrap()
}

#[test]
fn ed25519_keys_and_signatures_are_not_suitable_for_browsers() {
    use KeyAlgorithm::{EcdsaP256, EcdsaP384, Ed25519, Rsa2048};
    for (authority, key, is_fit) in [
        (EcdsaP256, EcdsaP256, true),
        (Rsa2048, EcdsaP384, true),
        (EcdsaP256, Ed25519, false),
        (Ed25519, EcdsaP256, false),
    ] {
        let local = issue(&authority_with(authority), key, &["a.example"]);
        assert_eq!(HttpsChain(&local.chain).is_for_browsers(), is_fit, "{key} of {authority}");
    }
}

#[test]
fn host_name_matching_follows_the_rules_of_tls_clients() {
    let local = issue(&authority("a"), KeyAlgorithm::default(), &["*.example.org", "192.0.2.1", "2001:db8::1"]);
    let chain = HttpsChain(&local.chain);
    for (host, is_its) in [
        ("ft1.example.org", true),
        ("FT1.Example.org", true),
        ("example.org", false),
        ("a.b.example.org", false),
        ("192.0.2.1", true),
        ("192.0.2.2", false),
        ("[2001:db8::1]", true),
        ("", false),
    ] {
        assert_eq!(chain.is_for_host(host), is_its, "{host}");
    }
}

#[test]
fn a_port_presents_only_a_chain_that_clients_can_verify() {
    let ours = authority("ours");
    let public = authority("public");
    let good = local(&public, 1);
    assert!(Credentials::for_https(parts(good.clone(), &[&ours])).is_ok(), "whom clients trust is theirs to decide");
    let alone = LocalCertificate { chain: good.chain[..1].to_vec(), ..good.clone() };
    assert!(Credentials::for_https(parts(alone, &[&ours])).is_ok(), "clients may have its root");
    let forged = vec![good.chain[0].clone(), authority("public").certificate().clone()];
    let refused = Credentials::for_https(parts(LocalCertificate { chain: forged, ..good.clone() }, &[&ours]));
    assert!(matches!(refused, Err(CredentialsError::Chain { .. })), "the same name, another key");
    let mut revoked = parts(good.clone(), &[&ours]);
    revoked.revoked = RevokedSerials::from_iter([good.info().unwrap().serial]);
    assert!(matches!(Credentials::for_https(revoked), Err(CredentialsError::Untrusted { .. })));
    let mut short = issue_parameters(None);
    short.lifetime = Duration::from_secs(1);
    let ended = public.issue(alias(), &short).unwrap();
    let ends_ms = ended.info().unwrap().not_after_ms;
    assert!(!HttpsChain(&ended.chain).is_sound(ends_ms + 1_000));
}
