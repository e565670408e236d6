//! Tests of the feed's readers against PostgreSQL, rsyslog and scripted receivers.

#![allow(clippy::unwrap_used)]

mod database;
mod feed;
mod history;
mod receivers;

use std::time::{Duration, Instant};

use flotilla_tracking::{Feed, Tracker};
use rustls::pki_types::{CertificateDer, pem::PemObject};

fn tracker(urls: &[&str], secret: &str, authority_pem: &str) -> Tracker {
    let urls: Vec<_> = urls.iter().map(|url| url.to_string()).collect();
    Tracker::new("test".into(), &urls, Default::default(), secret.to_owned().into(), tls(authority_pem)).unwrap()
}

async fn drain(tracker: &Tracker, mut position: u64, feed: &dyn Feed) {
    while position < feed.last_position() {
        position = tracker.advance(position, feed).await.unwrap();
    }
}

async fn wait_until(what: &str, condition: impl AsyncFn() -> bool) {
    let started = Instant::now();
    let mut polls = tokio::time::interval(Duration::from_millis(20));
    while !condition().await {
        assert!(started.elapsed() < Duration::from_secs(60), "timed out waiting until {what}");
        polls.tick().await;
    }
}

fn tls(authority_pem: &str) -> rustls::ClientConfig {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(authority_pem.as_bytes()).flatten());
    rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_root_certificates(roots)
        .with_no_client_auth()
}
