//! Orders against Pebble, Let's Encrypt's strict test CA, running on loopback.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::sync::Arc;

use base64::Engine;
use flotilla_acme::{
    ChallengeKind, ChallengeResponse, ExternalAccount, HttpAnswers, Issued, OrderRequest, OrderStorage, StorageError,
    http_client, order,
};
use flotilla_pki::{CertificateInfo, LocalCertificate, answer_acme_challenges, read_certificates};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use rustls::ServerConfig;
use tokio_rustls::TlsAcceptor;
use zeroize::Zeroizing;

use crate::pebble_server::{EXTERNAL_KEY, EXTERNAL_KEY_ID, Options, Pebble};

/// The accounts and challenge responses that a cluster would store in its log.
#[derive(Default)]
struct Kept {
    accounts: Mutex<Vec<String>>,
    answers: Mutex<Vec<ChallengeResponse>>,
}

impl OrderStorage for Kept {
    fn keep_account(&self, account: Zeroizing<String>) -> BoxFuture<'_, Result<(), StorageError>> {
        Box::pin(async move {
            self.accounts.lock().push(account.to_string());
            Ok(())
        })
    }

    fn publish(&self, answers: Vec<ChallengeResponse>) -> BoxFuture<'_, Result<(), StorageError>> {
        Box::pin(async move {
            *self.answers.lock() = answers;
            Ok(())
        })
    }
}

/// Builds a client that trusts Pebble, as if its CA were in the system trust store.
fn client(pebble: &Pebble) -> reqwest::Client {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(read_certificates(&std::fs::read(pebble.certificate_file()).unwrap()).unwrap());
    http_client(roots).unwrap()
}

fn request<'a>(pebble: &'a Pebble, names: &'a [String], challenge: ChallengeKind) -> OrderRequest<'a> {
    OrderRequest {
        directory_url: &pebble.directory_url,
        contacts: &[],
        names,
        challenge,
        profile: None,
        account: None,
        external_account: None,
    }
}

fn check(issued: &Issued, names: &[String]) -> CertificateInfo {
    let local =
        LocalCertificate::from_pem("site".parse().unwrap(), issued.chain_pem.as_bytes(), issued.key_pem.as_bytes());
    let local = local.unwrap();
    assert!(local.has_its_key() && local.chain.len() > 1);
    assert_eq!(read_certificates(issued.chain_pem.as_bytes()).unwrap(), local.chain);
    let info = local.info().unwrap();
    // A CA may reorder the names.
    assert_eq!(info.names.iter().collect::<BTreeSet<_>>(), names.iter().collect());
    info
}

/// Answers HTTP-01 as a node does.
fn answer_http(pebble: &Pebble, kept: &Arc<Kept>) -> HttpAnswers {
    let kept = Arc::clone(kept);
    let listener = TcpListener::bind(("127.0.0.1", pebble.http_port)).unwrap();
    HttpAnswers::start(listener, move |token| {
        let answers = kept.answers.lock();
        answers.iter().find(|answer| answer.token == token).map(|answer| answer.key_authorization.clone())
    })
    .unwrap()
}

/// Answers TLS-ALPN-01 on a port that also has a regular certificate, like the partner port.
async fn answer_tls(pebble: &Pebble, kept: &Arc<Kept>) {
    let kept = Arc::clone(kept);
    let usual = rcgen::generate_simple_self_signed(["usual.example".to_owned()]).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(usual.signing_key.serialize_der().into());
    let builder = ServerConfig::builder_with_provider(flotilla_pki::crypto_provider());
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let mut config = builder.with_single_cert(vec![usual.cert.der().clone()], key).unwrap();
    answer_acme_challenges(&mut config, move |name| {
        let answers = kept.answers.lock();
        let answer = answers.iter().find(|answer| answer.name == name)?;
        digest(&SHA256, answer.key_authorization.as_bytes()).as_ref().try_into().ok()
    });
    config.alpn_protocols.insert(0, b"http/1.1".to_vec());
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", pebble.tls_port)).await.unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            // The CA reports a failed handshake, so the error is ignored here.
            let _ = acceptor.accept(stream).await;
        }
    });
}

#[tokio::test]
async fn a_certificate_can_be_ordered_with_each_challenge_type() {
    let pebble = Pebble::start(Options::default()).await.unwrap();
    let kept = Arc::new(Kept::default());
    let http_client = client(&pebble);
    let http = answer_http(&pebble, &kept);
    answer_tls(&pebble, &kept).await;
    let names = ["a.example.test", "b.example.test"].map(str::to_owned);
    for challenge in [ChallengeKind::Http01, ChallengeKind::TlsAlpn01] {
        let issued = order(&http_client, &request(&pebble, &names, challenge), &*kept).await.unwrap();
        check(&issued, &names);
    }
    // For an IP address, the CA sends the reverse DNS name as the server name.
    let address = ["127.0.0.1".to_owned()];
    let issued = order(&http_client, &request(&pebble, &address, ChallengeKind::TlsAlpn01), &*kept).await.unwrap();
    check(&issued, &address);
    assert_eq!(kept.accounts.lock().len(), 3, "each order made an account, as none was given");
    http.stop().await;
}

#[tokio::test]
async fn an_account_is_reused_until_the_ca_no_longer_has_it() {
    let pebble = Pebble::start(Options::default()).await.unwrap();
    let http_client = client(&pebble);
    let kept = Arc::new(Kept::default());
    let _http = answer_http(&pebble, &kept);
    let names = ["a.example.test".to_owned()];
    let request = request(&pebble, &names, ChallengeKind::Http01);
    order(&http_client, &request, &*kept).await.unwrap();
    let account = kept.accounts.lock()[0].clone();
    let again = OrderRequest { account: Some(&account), ..request };
    order(&http_client, &again, &*kept).await.unwrap();
    assert_eq!(kept.accounts.lock().len(), 1);
    // Pebble keeps its database in memory, so a restart loses the account.
    pebble.restart().await.unwrap();
    order(&http_client, &again, &*kept).await.unwrap();
    assert_eq!(kept.accounts.lock().len(), 2);
}

#[tokio::test]
async fn failures_include_the_ca_error_message() {
    let pebble = Pebble::start(Options { external_account: true, ..Options::default() }).await.unwrap();
    let http_client = client(&pebble);
    let kept = Kept::default();
    let names = ["a.example.test".to_owned()];
    let bare = request(&pebble, &names, ChallengeKind::Http01);
    let reason = |failure: flotilla_acme::OrderFailure| failure.reason;
    let text = order(&http_client, &bare, &kept).await.map(drop).map_err(reason).unwrap_err();
    assert!(text.contains("externalAccountBinding"), "{text}");
    let key = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(EXTERNAL_KEY).unwrap();
    let external_account = Some(ExternalAccount { key_id: EXTERNAL_KEY_ID, key: &key });
    let bound = OrderRequest { external_account, ..bare };
    let text = order(&http_client, &bound, &kept).await.map(drop).map_err(reason).unwrap_err();
    assert!(text.starts_with("a.example.test: ") && text.contains("connection refused"), "{text}");
    let nowhere = OrderRequest { directory_url: "https://127.0.0.1:1/dir", ..bound };
    let text = order(&http_client, &nowhere, &kept).await.map(drop).map_err(reason).unwrap_err();
    assert!(text.contains("refused"), "{text}");
}
