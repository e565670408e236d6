//! Tests of a node's trust in servers outside the cluster, with in-memory handshakes.

use flotilla_pki::{
    Authority, Credentials, CredentialsHandle, ReceiverAuthorities, ReceiverTrust, https_server_config, parse_chain_pem,
};
use rustls::{CertificateError, Error};

use crate::common::*;

/// A receiver whose certificate this CA has signed.
fn receiver(company: &Authority) -> CredentialsHandle {
    handle(local(company, 1), &[company])
}

fn call(trust: &ReceiverTrust, own: &ReceiverAuthorities, receiver: &CredentialsHandle, name: &str) -> Option<Error> {
    let result = handshake(trust.client_config(own).unwrap(), https_server_config(receiver).unwrap(), name);
    result.err().map(|refusals| refusals.0.expect("the client refuses"))
}

fn is_unknown(refusal: &Option<Error>) -> bool {
    matches!(refusal, Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)))
}

#[test]
fn a_cluster_ca_is_trusted_from_its_import_until_its_removal() {
    let ours = authority("ours");
    let company = authority("company");
    let member = handle(local(&ours, 1), &[&ours]);
    let trust = ReceiverTrust::new(member.clone());
    let none = ReceiverAuthorities::default();
    let receiver = receiver(&company);
    let refusal = call(&trust, &none, &receiver, "localhost");
    assert!(is_unknown(&refusal), "{refusal:?}");
    member.publish(Credentials::new(parts(local(&ours, 1), &[&ours, &company])).unwrap());
    assert_eq!(call(&trust, &none, &receiver, "localhost"), None);
    let refusal = call(&trust, &none, &receiver, "other.example.org");
    assert!(refusal.as_ref().is_some_and(|error| error.to_string().contains("not valid for name")), "{refusal:?}");
    member.publish(Credentials::new(parts(local(&ours, 1), &[&ours])).unwrap());
    assert!(is_unknown(&call(&trust, &none, &receiver, "localhost")));
}

#[test]
fn a_step_can_trust_a_custom_ca_or_the_receiver_certificate() {
    let ours = authority("ours");
    let company = authority("company");
    let trust = ReceiverTrust::new(handle(local(&ours, 1), &[&ours]));
    let certificate = local(&company, 1);
    let receiver = handle(certificate.clone(), &[&company]);
    for accepted in [company.certificate(), &certificate.chain[0]] {
        let own = ReceiverAuthorities::parse(accepted).unwrap();
        assert_eq!(call(&trust, &own, &receiver, "localhost"), None);
        assert!(call(&trust, &own, &receiver, "other.example.org").is_some(), "the name is compared all the same");
    }
    let other = ReceiverAuthorities::parse(authority("other").certificate()).unwrap();
    assert!(is_unknown(&call(&trust, &other, &receiver, "localhost")));
}

#[test]
fn pem_blocks_other_than_certificates_are_ignored() {
    let pem = ReceiverAuthorities::parse(authority("company").certificate()).unwrap().to_pem();
    let key = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
    for text in [format!("{key}{pem}"), format!("\u{feff}{pem}"), pem.replace('\n', "\r\n")] {
        assert_eq!(ReceiverAuthorities::parse(text.as_bytes()).unwrap().to_pem(), pem);
    }
    assert_eq!(parse_chain_pem(pem.as_bytes()).unwrap().len(), 1);
    for wrong in ["", key, "nonsense", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
        assert!(ReceiverAuthorities::parse(wrong.as_bytes()).is_err(), "{wrong:?}");
    }
}
