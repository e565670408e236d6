//! Tests of the TLS configurations with in-memory handshakes.

use flotilla_pki::{
    Credentials, CredentialsHandle, Fingerprint, PeerSide, RevokedSerials, Store, crypto_provider, https_client_config,
    https_server_config, mesh_client_config, mesh_server_config, own_node_client_config, pinned_client_config,
};
use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, ClientConfig, Error, ProtocolVersion};

use crate::common::*;

fn mesh_pair(client: &CredentialsHandle, server: &CredentialsHandle) -> Result<Ends, Refusals> {
    handshake(mesh_client_config(client).unwrap(), mesh_server_config(server).unwrap(), "mesh.invalid")
}

fn server_refuses(result: Result<Ends, Refusals>) -> Error {
    result.err().and_then(|refusals| refusals.1).expect("the server refuses")
}

#[test]
fn nodes_that_trust_each_other_use_tls_1_3_and_identify_each_other() {
    let first_ca = authority("first");
    let second_ca = authority("second");
    let first = handle(local(&first_ca, 1), &[&first_ca, &second_ca]);
    let second = handle(local(&second_ca, 2), &[&first_ca, &second_ca]);
    let (client, server) = mesh_pair(&first, &second).unwrap();
    assert_eq!(client.protocol_version(), Some(ProtocolVersion::TLSv1_3));
    assert_eq!(flotilla_pki::tls_algorithms(&server), "TLSv1.3 TLS13_AES_256_GCM_SHA384 X25519MLKEM768");
    let seen = |chain: Option<&[_]>, side| second.current().examine_peer(chain.unwrap(), side, UnixTime::now());
    assert_eq!(seen(server.peer_certificates(), PeerSide::Client).unwrap().node_id, Some(1));
    assert_eq!(seen(client.peer_certificates(), PeerSide::Server).unwrap().node_id, Some(2));
}

#[test]
fn both_sides_refuse_a_foreign_authority() {
    let ours = authority("ours");
    let foreign = authority("foreign");
    let member = handle(local(&ours, 1), &[&ours]);
    let stranger = handle(local(&foreign, 2), &[&ours, &foreign]);
    let refused = server_refuses(mesh_pair(&stranger, &member));
    assert!(matches!(refused, Error::InvalidCertificate(CertificateError::UnknownIssuer)), "{refused}");
    let (client, _) = *mesh_pair(&member, &stranger).unwrap_err();
    assert!(matches!(client, Some(Error::InvalidCertificate(CertificateError::UnknownIssuer))), "{client:?}");
}

#[test]
fn clients_without_a_certificate_or_with_older_tls_are_refused() {
    let ca = authority("ca");
    let member = handle(local(&ca, 1), &[&ca]);
    let mut roots = rustls::RootCertStore::empty();
    roots.add(ca.certificate().clone()).unwrap();
    let config = |versions: &[&'static rustls::SupportedProtocolVersion]| {
        let mut config = ClientConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(versions)
            .unwrap()
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        config.alpn_protocols = vec![b"flotilla-mesh".to_vec()];
        config
    };
    let server = || mesh_server_config(&member).unwrap();
    let refused = server_refuses(handshake(config(&[&rustls::version::TLS13]), server(), "localhost"));
    assert_eq!(refused, Error::NoCertificatesPresented);
    let refused = server_refuses(handshake(config(&[&rustls::version::TLS12]), server(), "localhost"));
    assert!(matches!(refused, Error::PeerIncompatible(_)), "{refused}");
}

#[test]
fn a_revocation_applies_to_the_next_handshake_and_to_connected_peers() {
    let ca = authority("ca");
    let first = handle(local(&ca, 1), &[&ca]);
    let second = handle(local(&ca, 2), &[&ca]);
    let (_, server) = mesh_pair(&first, &second).unwrap();
    let mut next = second.current().parts().clone();
    next.revoked = RevokedSerials::from_iter([first.current().info().serial.clone()]);
    let generation = second.subscribe();
    second.publish(Credentials::new(next).unwrap());
    assert!(generation.has_changed().unwrap());
    let (client, refused) = *mesh_pair(&first, &second).unwrap_err();
    assert_eq!(refused, Some(Error::InvalidCertificate(CertificateError::Revoked)));
    assert_eq!(client, Some(Error::AlertReceived(AlertDescription::CertificateRevoked)), "the peer is told why");
    let connected = server.peer_certificates().unwrap();
    assert!(second.current().examine_peer(connected, PeerSide::Client, UnixTime::now()).is_err());
}

#[test]
fn an_existing_configuration_uses_newly_published_credentials() {
    let ca = authority("ca");
    let first = handle(local(&ca, 1), &[&ca]);
    let second = handle(local(&ca, 2), &[&ca]);
    let client_config = mesh_client_config(&first).unwrap();
    let server_config = mesh_server_config(&second).unwrap();
    let shown = || {
        let (client, server) = handshake(client_config.clone(), server_config.clone(), "x").unwrap();
        (client.peer_certificates().unwrap()[0].clone(), server.peer_certificates().unwrap()[0].clone())
    };
    let before = shown();
    first.publish(Credentials::new(parts(local(&ca, 1), &[&ca])).unwrap());
    second.publish(Credentials::new(parts(local(&ca, 2), &[&ca])).unwrap());
    let after = shown();
    assert_eq!(after.0, second.current().parts().local.chain[0]);
    assert_eq!(after.1, first.current().parts().local.chain[0]);
    assert!(before.0 != after.0 && before.1 != after.1);
}

#[test]
fn https_between_members_checks_the_host_name() {
    let ca = authority("ca");
    let member = handle(local(&ca, 1), &[&ca]);
    let server = || https_server_config(&member).unwrap();
    let client = || https_client_config(&member).unwrap();
    assert!(handshake(client(), server(), "localhost").is_ok());
    assert!(handshake(client(), server(), "127.0.0.1").is_ok());
    let (refused, _) = *handshake(client(), server(), "elsewhere.example").unwrap_err();
    assert!(
        matches!(refused, Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. }))),
        "{refused:?}"
    );
}

#[test]
fn a_pinned_client_trusts_only_the_pinned_authority() {
    let ca = authority("ca");
    let other = authority("other");
    let member = handle(local(&ca, 1), &[&ca, &other]);
    let server = || https_server_config(&member).unwrap();
    assert!(handshake(pinned_client_config(ca.fingerprint()).unwrap(), server(), "10.1.2.3").is_ok());
    // A company CA's reply often omits the CA certificate.
    let mut bare = local(&ca, 1);
    bare.chain.truncate(1);
    let bare = https_server_config(&handle(bare, &[&ca, &other])).unwrap();
    assert!(handshake(pinned_client_config(ca.fingerprint()).unwrap(), bare, "10.1.2.3").is_ok());
    let (refused, _) = *handshake(pinned_client_config(other.fingerprint()).unwrap(), server(), "x").unwrap_err();
    assert!(refused.is_some());
    // The right CA in the chain is not enough: the certificate must be signed by it.
    let mut forged = local(&other, 1);
    forged.chain = vec![forged.chain[0].clone(), ca.certificate().clone(), other.certificate().clone()];
    let forger = handle(forged, &[&other]);
    let (refused, _) =
        *handshake(pinned_client_config(ca.fingerprint()).unwrap(), https_server_config(&forger).unwrap(), "x")
            .unwrap_err();
    assert!(refused.is_some());
}

#[test]
fn a_pinned_certificate_is_trusted_regardless_of_its_issuer() {
    let ca = authority("ca");
    let public = authority("public");
    let port = CredentialsHandle::new(Credentials::for_https(parts(local(&public, 1), &[&ca])).unwrap());
    let server = || https_server_config(&port).unwrap();
    let pin = Fingerprint::of(&port.current().parts().local.chain[0]);
    assert!(handshake(pinned_client_config(pin).unwrap(), server(), "10.1.2.3").is_ok());
    let another = Fingerprint::of(&local(&public, 1).chain[0]);
    assert!(handshake(pinned_client_config(another).unwrap(), server(), "10.1.2.3").is_err());
}

#[test]
fn the_command_line_trusts_its_own_node_by_its_public_key() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path()).unwrap();
    let ca = authority("ca");
    let public = authority("public");
    // A client that calls `ft1.example.org` recognises neither the certificate's issuer nor its names.
    let port = CredentialsHandle::new(Credentials::for_https(parts(local(&public, 1), &[&ca])).unwrap());
    let client = own_node_client_config(&store, &trust(&[&ca])).unwrap();
    let reaches = |name: &str| handshake(client.clone(), https_server_config(&port).unwrap(), name).is_ok();
    assert!(!reaches("ft1.example.org"), "the node has not told what it shows");
    let shown = port.current().parts().local.chain[0].clone();
    store.save_shown([&shown]).unwrap();
    assert!(reaches("ft1.example.org"), "it is read at each handshake");
    // Before it switches certificates, the node records both.
    let next = Credentials::for_https(parts(local(&public, 2), &[&ca])).unwrap();
    store.save_shown([&next.parts().local.chain[0], &shown]).unwrap();
    assert!(reaches("ft1.example.org"));
    port.publish(next);
    assert!(reaches("ft1.example.org"));
    store.save_shown([&shown]).unwrap();
    assert!(!reaches("ft1.example.org"), "the key of another one");
    // The fallback: a matching name, and a CA that the folder trusts.
    port.publish(Credentials::new(parts(local(&ca, 1), &[&ca])).unwrap());
    assert!(reaches("localhost") && !reaches("ft1.example.org"));
}
