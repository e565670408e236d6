//! CloudEvents over HTTPS and syslog.

use std::net::SocketAddr;
use std::sync::Arc;

use flotilla_config::TrackingSettings;
use flotilla_tracking::{Tracker, check_tracker, cloud_event};
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use crate::feed::TestFeed;
use crate::{drain, tls, tracker, wait_until};
use flotilla_test_servers::rsyslog::Rsyslog;

struct ScriptedReceiver {
    listener: TcpListener,
    acceptor: TlsAcceptor,
    address: SocketAddr,
    pem: String,
}

impl ScriptedReceiver {
    async fn start() -> Self {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".into()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let config = rustls::ServerConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
            .with_safe_default_protocol_versions()
            .expect("ring has both versions")
            .with_no_client_auth();
        let acceptor = Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key).unwrap()).into();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        Self { address: listener.local_addr().unwrap(), listener, acceptor, pem: identity.cert.pem() }
    }

    async fn accept(&self) -> TlsStream<TcpStream> {
        self.acceptor.accept(self.listener.accept().await.unwrap().0).await.unwrap()
    }

    /// Responds to one request, and returns the ids of its events.
    async fn answer(&self, status: u16) -> Value {
        let mut stream = self.accept().await;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap().into());
        }
        assert!(head.contains("Bearer token") && head.contains("application/cloudevents-batch+json"), "{head}");
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let mut body = vec![0; length.parse().unwrap()];
        stream.read_exact(&mut body).await.unwrap();
        let answer = format!("HTTP/1.1 {status} X\r\nlocation: /\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        stream.write_all(answer.as_bytes()).await.unwrap();
        serde_json::from_slice::<Vec<Value>>(&body).unwrap().iter().map(|event| event["id"].clone()).collect()
    }
}

#[tokio::test]
async fn batches_are_filtered_retried_and_split() {
    let receiver = ScriptedReceiver::start().await;
    let mut feed = TestFeed::with_files(2);
    feed.dropped = 4;
    let urls = [format!("https://{}/events?key=hunter2", receiver.address)];
    let settings = TrackingSettings { types: vec!["transfer.*".into()], timeout: None };
    let tracker = Tracker::new("test".into(), &urls, settings, "token".to_owned().into(), tls(&receiver.pem)).unwrap();
    for status in [307, 401, 429, 503] {
        let (result, ids) = tokio::join!(tracker.advance(1, &feed), receiver.answer(status));
        assert!(result.unwrap_err().to_string().contains(&format!("HTTP {status}")));
        assert_eq!(ids, json!(["gap-2-4", "6", "7", "8"]));
    }
    let answers = async { [receiver.answer(413).await, receiver.answer(200).await, receiver.answer(202).await] };
    let (result, ids) = tokio::join!(tracker.advance(1, &feed), answers);
    assert_eq!(json!([result.unwrap(), ids[1], ids[2]]), json!([9, ["gap-2-4", "6"], ["7", "8"]]));
    let (result, ids) = tokio::join!(tracker.test(&urls[0]), receiver.answer(204));
    assert_eq!((result.is_ok(), ids), (true, json!([])));
    tokio::spawn(async move {
        assert_eq!(tracker.advance(8, &feed).await.unwrap(), 9);
        let (result, ()) = tokio::join!(tracker.test(&urls[0]), async { drop(receiver.accept().await) });
        assert!(!result.unwrap_err().to_string().contains("hunter2"));
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn an_audit_row_that_is_too_large_does_not_stop_the_feed() {
    let receiver = ScriptedReceiver::start().await;
    let feed = TestFeed::with_files(0);
    let urls = [format!("https://{}/events", receiver.address)];
    let settings = TrackingSettings { types: vec!["audit".into()], timeout: None };
    let tracker = Tracker::new("test".into(), &urls, settings, "token".to_owned().into(), tls(&receiver.pem)).unwrap();
    let answers = async { [receiver.answer(413).await, receiver.answer(200).await] };
    let (result, ids) = tokio::join!(tracker.advance(0, &feed), answers);
    assert_eq!(json!([result.unwrap(), ids]), json!([1, [["1"], ["1"]]]));
}

#[tokio::test]
async fn a_server_that_reads_nothing_does_not_advance_the_position() {
    let receiver = ScriptedReceiver::start().await;
    let feed = TestFeed::with_files(1);
    for scheme in ["syslog+tls", "https"] {
        let settings = TrackingSettings { types: vec![], timeout: "2s".parse().ok() };
        let urls = [format!("{scheme}://{}", receiver.address)];
        let tracker = Tracker::new("test".into(), &urls, settings, Default::default(), tls(&receiver.pem)).unwrap();
        tokio::join!(tracker.advance(0, &feed), receiver.accept()).0.unwrap_err();
        tokio::join!(tracker.advance(0, &feed), async { receiver.accept().await.shutdown().await }).0.unwrap_err();
    }
}

#[tokio::test]
async fn rsyslog_receives_every_event_across_a_restart() {
    let mut server = Rsyslog::start("anon").await.unwrap();
    let mut feed = TestFeed::with_files(150);
    tracker(&[&server.url], "", "").test(&server.url).await.unwrap_err();
    let tracker = tracker(&[&server.url], "", &server.authority_pem);
    tracker.test(&server.url).await.unwrap();
    drain(&tracker, 0, &feed).await;
    wait_until("all messages are stored", async || server.messages().len() == 601).await;
    server.stop();
    feed.add_files(1);
    tracker.advance(601, &feed).await.unwrap_err();
    server.restart().await.unwrap();
    drain(&tracker, 601, &feed).await;
    wait_until("the new messages are stored", async || server.messages().len() == 605).await;
    let messages = server.messages();
    assert!(messages[1].starts_with("local0.info test flotilla transfer.received {"), "{}", messages[1]);
    for (message, (position, entry)) in messages.iter().zip((1..).zip(&feed.entries)) {
        let event: Value = serde_json::from_str(&message[message.find('{').unwrap()..]).unwrap();
        assert_eq!(event, cloud_event("test", position, entry));
    }
}

#[tokio::test]
async fn a_refusal_after_the_handshake_is_noticed() {
    let server = Rsyslog::start("x509/certvalid").await.unwrap();
    tracker(&[&server.url], "", &server.authority_pem).advance(0, &TestFeed::with_files(0)).await.unwrap_err();
}

#[test]
fn settings_are_checked() {
    for urls in [
        "",
        "postgres://a:hunter2@host/db",
        "postgres://a@host/db?password=hunter2",
        "postgres://host/db",
        "postgres://a@host/db?sslmode=prefer",
        "syslog://host",
        "https://host syslog+tls://host",
    ] {
        let urls: Vec<_> = urls.split_whitespace().map(String::from).collect();
        assert!(!check_tracker(&urls, &Default::default()).unwrap_err().1.contains("hunter2"));
    }
    let urls = ["http://host".into()];
    let settings = TrackingSettings { types: vec!["transfer.faild".into()], timeout: None };
    assert_eq!(check_tracker(&urls, &settings).unwrap_err().0, "types");
    assert!(Tracker::new("test".into(), &urls, Default::default(), "token".to_owned().into(), tls("")).is_err());
}
