//! Tests against c-icap and ClamAV, and against scripted servers for responses that the real ones never send.

#![allow(clippy::unwrap_used)]

use flotilla_test_servers::clamav;

use bytes::Bytes;
use clamav::{ClamAv, VIRUS};
use flotilla_config::ScannerSettings;
use flotilla_scanner::Verdict::{Clean, Infected, NotScanned};
use flotilla_scanner::{ScanError, Scanner, Verdict, check_scanner};
use futures::{StreamExt, stream};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

macro_rules! assert_is {
    ($value:expr, $pattern:pat) => {
        let value = $value;
        assert!(matches!(value, $pattern), "{value:?}");
    };
}

fn scanner(urls: &[&str], max_size: &str, authority_pem: &str) -> Scanner {
    let settings = ScannerSettings {
        max_size: Some(max_size.parse().unwrap()),
        timeout: "30s".parse().ok(),
        ..Default::default()
    };
    Scanner::new(&urls.iter().map(|url| url.to_string()).collect::<Vec<_>>(), settings, tls(authority_pem)).unwrap()
}

fn scan(
    scanner: &Scanner,
    padding_bytes: usize,
    end: &'static str,
) -> impl Future<Output = Result<Verdict, ScanError>> + Send {
    let chunks = [vec![0; padding_bytes].into(), Bytes::new(), end.into()].map(Ok);
    scanner.scan("in/Größe \r\n.bin", (padding_bytes + end.len()) as u64, stream::iter(chunks).boxed())
}

/// Responds on one connection once it has received the bytes `after`, and keeps the connection open.
async fn scripted(after: &'static str, answer: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("icap://{}/scan", listener.local_addr().unwrap());
    tokio::spawn(async move {
        let mut stream = listener.accept().await.unwrap().0;
        let mut request = Vec::new();
        while !request.ends_with(after.as_bytes()) {
            request.push(stream.read_u8().await.unwrap());
        }
        let _ = stream.write_all(answer.as_bytes()).await;
        std::future::pending::<()>().await;
    });
    url
}

#[tokio::test]
async fn every_protocol_distinguishes_clean_from_infected() {
    let server = ClamAv::start("").await.unwrap();
    for url in [server.clamd_url(), server.icap_url("avscan"), server.icaps_url("avscan")] {
        let scanner = scanner(&[&url], "7MB", &server.authority_pem);
        for padding_bytes in [0, 3_000_000] {
            assert_is!(scan(&scanner, padding_bytes, "").await, Ok(Clean { .. }));
            assert_is!(scan(&scanner, padding_bytes, "a").await, Ok(Clean { .. }));
            assert_eq!(
                scan(&scanner, padding_bytes, VIRUS).await.unwrap(),
                Infected { threat: "Flotilla.Test.UNOFFICIAL".into() }
            );
        }
        assert_is!(scan(&scanner, 7_000_000, "a").await, Ok(NotScanned { .. }));
        for chunk in [Ok("a".into()), Ok("abc".into()), Err(std::io::Error::other("disk"))] {
            assert_is!(scanner.scan("a", 2, stream::iter([chunk]).boxed()).await, Err(ScanError::Contents(_)));
        }
        tokio::spawn(async move { scanner.probe().await.and(scanner.test(&url).await) }).await.unwrap().unwrap();
    }
    for (url, problem) in [(server.icaps_url("avscan"), "certificate"), (server.icap_url("typo"), "no such service")] {
        let error = scanner(&[&url], "1MB", "").probe().await.unwrap_err();
        assert!(error.to_string().contains(problem), "{error}");
    }
}

#[tokio::test]
async fn the_acceptance_test_rejects_scanners_that_skip_large_files() {
    let server = ClamAv::start("MaxFileSize 8M").await.unwrap();
    let cases = [
        (server.icap_url("virus_scan"), "4MB", "6MB"),
        (server.icap_url("avscan"), "8MB", "9MB"),
        (server.clamd_url(), "1kB", "9MB"),
    ];
    for (url, below, above) in cases {
        scanner(&[&url], below, "").test(&url).await.unwrap();
        let error = scanner(&[&url], above, "").test(&url).await.unwrap_err();
        assert!(error.to_string().contains("the test virus at the end"), "{url}: {error}");
    }
    let echo = server.icap_url("echo");
    assert_is!(scanner(&[&echo], "1MB", "").test(&echo).await, Err(ScanError::Unreliable(_)));
}

#[tokio::test]
async fn a_file_over_a_clamav_limit_counts_as_not_scanned() {
    let server = ClamAv::start("MaxFileSize 1M\nStreamMaxLength 3M\nAlertExceedsMax yes").await.unwrap();
    for url in [server.clamd_url(), server.icap_url("avscan")] {
        for padding_bytes in [2_000_000, 30_000_000] {
            assert_is!(scan(&scanner(&[&url], "1GB", ""), padding_bytes, VIRUS).await, Ok(NotScanned { .. }));
        }
    }
}

#[tokio::test]
async fn a_file_echoed_back_during_the_upload_causes_no_deadlock() {
    let server = ClamAv::start("").await.unwrap();
    for service in ["echo", "virus_scan"] {
        assert_is!(scan(&scanner(&[&server.icap_url(service)], "1GB", ""), 60_000_000, "").await, Ok(Clean { .. }));
    }
}

#[tokio::test]
async fn a_dead_engine_is_an_error_and_the_next_server_takes_over() {
    let (mut first, second) = tokio::try_join!(ClamAv::start(""), ClamAv::start("")).unwrap();
    let urls = [&*first.icap_url("avscan"), &*second.clamd_url()];
    let alone = scanner(&urls[..1], "9MB", "");
    alone.probe().await.unwrap();
    first.stop_clamd();
    assert_is!(alone.probe().await, Err(ScanError::Server { .. }));
    assert_is!(
        scan(&scanner(&[&first.icap_url("virus_scan")], "9MB", ""), 4_000_000, "").await,
        Err(ScanError::Server { .. })
    );
    assert_is!(scan(&scanner(&urls, "9MB", ""), 500_000, VIRUS).await, Ok(Infected { .. }));
    // A large file cannot be resent within one call.
    let both = scanner(&urls, "9MB", "");
    assert_is!(scan(&both, 2_000_000, VIRUS).await, Err(ScanError::Server { .. }));
    assert_is!(scan(&both, 2_000_000, VIRUS).await, Ok(Infected { .. }));
    first.start_clamd().await.unwrap();
    alone.probe().await.unwrap();
}

#[tokio::test]
async fn unusual_responses_never_count_as_clean() {
    let early = scripted("RESPMOD", "ICAP/1.0 204 Unmodified\r\n\r\n".into()).await;
    assert_is!(scan(&scanner(&[&early], "1GB", ""), 60_000_000, "").await, Ok(NotScanned { .. }));
    let answered =
        async |answer| scan(&scanner(&[&scripted("\r\n0\r\n\r\n", answer).await], "1MB", ""), 0, "abc").await;
    let inner =
        |rest| format!("ICAP/1.0 200 OK\r\nEncapsulated: res-hdr=0, res-body=16\r\n\r\nHTTP/1.1 {rest}\r\n0\r\n\r\n");
    assert_is!(answered(inner("200\r\n\r\n3\r\nabc")).await, Ok(Clean { .. }));
    for rest in ["403\r\n\r\n3\r\nabc", "200\r\n\r\n3\r\nabd", "200\r\n\r\n2\r\nab", "200\r\n\r\nffffffffffffffff"] {
        assert_is!(answered(inner(rest)).await, Ok(Infected { .. }));
    }
    let folded = "ICAP/1.0 200 OK\r\nX-Violations-Found: 1\r\n\tfile\r\n\tWorm\r\n\t0\r\n\t0\r\n\r\n";
    assert_eq!(answered(folded.into()).await.unwrap(), Infected { threat: "Worm".into() });
    for answer in ["HTTP/1.1 204 OK\r\n\r\n".into(), "x".repeat(9000), "a: b\r\n".repeat(300)] {
        assert_is!(answered(answer).await, Err(ScanError::Server { .. }));
    }
    for padding_bytes in [1, 24_000_000] {
        let settings = ScannerSettings { timeout: "200ms".parse().ok(), ..Default::default() };
        let silent = Scanner::new(&[scripted("", String::new()).await], settings, tls("")).unwrap();
        assert!(scan(&silent, padding_bytes, "").await.unwrap_err().to_string().contains("no progress"));
    }
}

#[tokio::test]
async fn an_unopened_archive_counts_as_not_scanned_unless_a_threat_is_reported() {
    let deep = "Type=2; Resolution=0; Threat=Too deep;";
    for (infection, more, threat) in [
        (deep, "X-Virus-ID: Too deep", None),
        ("type = 2;resolution=2;threat=Container size violation", "X-Violations-Found: 1", None),
        ("Type=2; Threat=Time\n violation;", "X-Violations-Found: 1\n a\n Time violation - incomplete\n -9\n 0", None),
        ("Type=1; Resolution=0; Threat=Encrypted Archive;", "X-Virus-ID: Encrypted Archive", None),
        ("Type=1; Resolution=2; Threat=File policy violation File Size Blocked;", "X-Violations-Found: 0", None),
        ("Type=0; Resolution=2; Threat=Heuristics.Encrypted.Zip;", "ISTag: 1", None),
        ("Type=0; Resolution=2; Threat=Worm;", "ISTag: 1", Some("Worm")),
        ("Type=1; Resolution=2; Threat=Forbidden type;", "ISTag: 1", Some("Forbidden type")),
        ("Type=20; Threat=Worm", "ISTag: 1", Some("Worm")),
        (deep, "X-Virus-ID: Worm", Some("Worm")),
        (deep, "X-Infection-Found: Type=0; Threat=Worm", Some("Worm")),
        (deep, "X-Violations-Found: 2\n a.zip\n Too deep\n 0\n 0\n b.exe\n Worm\n 0\n 0", Some("Worm")),
        (deep, "X-Violations-Found: 2\n a.zip\n Too deep\n 0\n 0", Some("unnamed")),
    ] {
        let answer = format!("ICAP/1.0 200 OK\nX-Infection-Found: {infection}\n{more}\n\n").replace('\n', "\r\n");
        let verdict = scan(&scanner(&[&scripted("\r\n0\r\n\r\n", answer).await], "1MB", ""), 0, "abc").await.unwrap();
        match threat {
            Some(threat) => assert_eq!(verdict, Infected { threat: threat.into() }, "{infection} {more}"),
            None => assert!(matches!(verdict, NotScanned { .. }), "{infection} {more}: {verdict:?}"),
        }
    }
}

#[test]
fn addresses_are_checked() {
    let check = |url: &str| check_scanner(&[url.into()], &ScannerSettings::default());
    check("icaps://[::1]/scan?mode=simple").unwrap();
    for url in ["icap://a:hunter2@host/scan", "icap://host", "clamd://host/a", "clamd://", "http://host/a", "host"] {
        assert!(!check(url).unwrap_err().1.contains("hunter2"));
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
