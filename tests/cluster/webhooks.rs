//! Webhooks against real receivers: how responses are interpreted, which certificates a node trusts, and proxies.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Diagnosis, EventView, Finding, FindingLevel, LogLineView, Page, ServerLog, TransferView};
use flotilla_local_cluster::wait_until;
use flotilla_pki::{
    Authority, AuthorityParameters, Credentials, CredentialsHandle, CredentialsParts, IssueParameters, KeyAlgorithm,
    RevokedSerials, TrustStore, https_server_config,
};
use jiff::Timestamp;

use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

const OK: Behaviour = Behaviour::Answer("204 No Content");
const DAY: Duration = Duration::from_secs(86_400);

impl Scene {
    /// Waits until a transfer's event is in this state.
    async fn event_is(&self, transfer: u64, state: &str) -> Result<EventView> {
        let what = format!("the event of transfer {transfer} is {state}");
        let line = format!("queue list --state {state}");
        let is_meant = |event: &EventView| event.transfer.is_some_and(|id| id.0 == transfer);
        let page = self.wait_for(&what, 0, &line, |page: &Page<EventView>| page.items.iter().any(is_meant)).await?;
        page.items.into_iter().find(is_meant).context("no such event")
    }

    async fn processed(&self, transfer: u64) -> Result<TransferView> {
        let row = self.ended(0, transfer).await?;
        ensure!(row.state == "Processed", "{row:?}");
        Ok(row)
    }

    /// Waits until the log has at least `count` lines about the event at level WARN, and returns them.
    async fn warnings(&self, event: u64, count: usize) -> Result<Vec<LogLineView>> {
        wait_until(&format!("{count} warnings of event {event}"), DEADLINE, async || {
            let arguments = ["log", "--level", "warn", "--contains", &format!("event={event}")];
            let log: ServerLog = serde_json::from_value(self.cluster.command(0, &arguments).await?)?;
            Ok((log.items.len() >= count).then_some(log.items))
        })
        .await
    }

    /// The failed checks that `flotilla doctor` reports; these tests use them to find broken integrations.
    async fn diagnosed(&self) -> Result<Vec<Finding>> {
        let config = self.cluster.nodes[0].config_file().display().to_string();
        let output = std::process::Command::new(crate::common::binary())
            .args(["doctor", "--json", "--config", &config])
            .output()?;
        let found: Diagnosis = serde_json::from_slice(&output.stdout)?;
        Ok(found.items.into_iter().filter(|item| item.level == FindingLevel::Failed).collect())
    }
}

fn header<'a>(request: &'a str, name: &str) -> Option<&'a str> {
    let lines = request.lines().take_while(|line| !line.is_empty()).filter_map(|line| line.split_once(": "));
    lines.into_iter().find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

#[tokio::test]
async fn a_step_is_repeated_only_after_a_clear_refusal() -> Result<()> {
    let scene = Scene::start(1).await?;
    let receiver = Receiver::start(0, OK)?;
    scene.partner("alice", &[&format!("webhook={}", receiver.url)]).await?;
    for (number, status) in [
        "500 Internal Server Error",
        "502 Bad Gateway",
        "503 Service Unavailable",
        "504 Gateway Timeout",
        "520 ",
        "524 ",
        "408 Request Timeout",
        "409 Conflict",
        "303 See Other",
    ]
    .into_iter()
    .enumerate()
    {
        receiver.behave(Behaviour::Answer(status));
        let transfer = scene.upload(0, "alice", &format!("{status}.txt"), b"hello".to_vec()).await?;
        let event = scene.event_is(transfer, "outcome-unknown").await?;
        let reason = event.reason.unwrap_or_default();
        ensure!(reason.contains(&format!("answered {}", status.trim())), "{reason}");
        assert_eq!(receiver.requests().len(), number + 1, "{status}: it was repeated");
        let request = receiver.requests().pop().context("no request")?;
        let key = header(&request, "idempotency-key").context("no key")?;
        assert_eq!(scene.transfer(0, transfer).await?.ask_about[0].value, key.trim_matches('"'));
    }

    let calls = receiver.requests().len();
    receiver.behave(Behaviour::Answer("429 Too Many Requests"));
    let transfer = scene.upload(0, "alice", "later.txt", b"hello".to_vec()).await?;
    scene.event_is(transfer, "waiting").await?;
    assert_eq!(receiver.requests().len(), calls + 1);

    // If the receiver honours the idempotency key, the webhook is retried after any of these responses.
    let set = ["route", "set", "alice", "--step", &format!("webhook={}", receiver.url), "--webhook-idempotent"];
    scene.cluster.command(0, &set).await?;
    receiver.behave(Behaviour::Answer("503 Service Unavailable"));
    let transfer = scene.upload(0, "alice", "idempotent.txt", b"hello".to_vec()).await?;
    scene.event_is(transfer, "waiting").await?;
    Ok(())
}

#[tokio::test]
async fn a_refusal_body_is_stored_as_text_and_logged() -> Result<()> {
    let scene = Scene::start(1).await?;
    let refusal: &[u8] =
        b"HTTP/1.1 422 Unprocessable Content\r\nconnection: close\r\n\r\n<b>no order\x1b[2J</b>\r\nfor it: ";
    // The body never ends, as with a hostile receiver.
    let endless: &'static [u8] = [refusal, "ü".repeat(600_000).as_bytes()].concat().leak();
    let receiver = Receiver::start(0, Behaviour::Say(endless))?;
    scene.partner("alice", &[&format!("webhook={}", receiver.url)]).await?;
    let transfer = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    let event = scene.event_is(transfer, "dead").await?;
    let row = scene.transfer(0, transfer).await?;
    for text in [event.reason.as_deref(), row.failure.as_deref(), row.steps.last().map(|run| run.detail.as_str())] {
        let text = text.context("no reason")?;
        ensure!(
            text.contains("answered 422 Unprocessable") && text.contains("<b>no order [2J</b> for it: üü"),
            "{text}"
        );
        ensure!(text.ends_with('ü') && text.len() < 1200, "{} bytes: {text}", text.len());
    }
    let lines = scene.warnings(event.id.0, 2).await?;
    for message in ["a step failed", "an event has failed and waits for an operator"] {
        let found: Vec<_> = lines.iter().filter(|line| line.message == message).collect();
        ensure!(found.len() == 1, "{message}: {lines:?}");
        for (name, value) in [("account", "alice"), ("step", "0"), ("attempt", "1"), ("reason", "no order")] {
            ensure!(found[0].fields.get(name).is_some_and(|found| found.contains(value)), "{name}: {found:?}");
        }
    }
    let request = receiver.requests().pop().context("no request")?;
    let agent = header(&request, "user-agent").context("no user agent")?;
    ensure!(agent.strip_prefix("flotilla/").is_some_and(|version| !version.is_empty()), "{agent}");
    let key = header(&request, "idempotency-key").context("no key")?;
    let bare = key.strip_prefix('"').and_then(|key| key.strip_suffix('"')).context("no quotes")?;
    ensure!(bare.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'), "{key}");
    Ok(())
}

#[tokio::test]
async fn a_receiver_can_set_the_retry_time() -> Result<()> {
    let scene = Scene::start(1).await?;
    let in_seconds = b"HTTP/1.1 429 Too Many Requests\r\nretry-after: 7200\r\ncontent-length: 0\r\n\r\n";
    let as_date = b"HTTP/1.1 429 Too Many Requests\r\ndate: Mon, 21 Dec 2026 10:00:00 GMT\r\n\
        retry-after: Mon, 21 Dec 2026 12:00:00 GMT\r\ncontent-length: 0\r\n\r\n";
    let never = b"HTTP/1.1 429 Too Many Requests\r\nretry-after: 99999999999999999999\r\ncontent-length: 0\r\n\r\n";
    let receiver = Receiver::start(0, OK)?;
    scene.partner("alice", &[&format!("webhook={}", receiver.url)]).await?;
    for (name, answer, hours) in [("a", &in_seconds[..], 2), ("b", &as_date[..], 2), ("c", &never[..], 24)] {
        receiver.behave(Behaviour::Say(answer));
        let transfer = scene.upload(0, "alice", name, b"hello".to_vec()).await?;
        let event = scene.event_is(transfer, "waiting").await?;
        let waits = event.state_at.duration_since(Timestamp::now()).as_secs();
        // Jitter adds up to a tenth, so that the retries do not all come at the same time.
        ensure!((hours * 3600 - 60..=hours * 3960).contains(&waits), "{name}: {waits} s");
    }
    Ok(())
}

fn authority(name: &str) -> Result<Authority> {
    let algorithm = KeyAlgorithm::default();
    Ok(Authority::generate(&AuthorityParameters { common_name: name.to_owned(), lifetime: 100 * DAY, algorithm })?)
}

/// TLS configuration of a receiver whose certificate is signed by the company's CA.
fn signed_by(authority: &Authority) -> Result<rustls::ServerConfig> {
    let parameters = IssueParameters {
        common_name: "erp".to_owned(),
        names: vec!["127.0.0.1".to_owned()],
        node_id: None,
        lifetime: 10 * DAY,
        algorithm: KeyAlgorithm::default(),
    };
    let local = authority.issue("erp".parse()?, &parameters)?;
    let mut trust = TrustStore::new();
    trust.add(authority.certificate().clone())?;
    let parts = CredentialsParts { local, trust, revoked: RevokedSerials::default() };
    Ok(https_server_config(&CredentialsHandle::new(Credentials::new(parts)?))?)
}

#[tokio::test]
async fn a_receiver_with_a_company_ca_certificate_is_trusted_without_a_restart() -> Result<()> {
    let scene = Scene::start(1).await?;
    let company = authority("Company CA")?;
    let other = authority("Other CA")?;
    let receivers = [&company, &other].map(|authority| Receiver::start_secure(OK, signed_by(authority)?));
    let [by_list, by_step] = receivers;
    let by_list = by_list?;
    let by_step = by_step?;
    let dir = tempfile::tempdir()?;
    let file = |name: &str, authority: &Authority| -> Result<String> {
        let file = dir.path().join(name);
        std::fs::write(&file, authority.certificate_pem())?;
        Ok(file.display().to_string())
    };

    scene.partner("alice", &[&format!("webhook={}", by_list.url)]).await?;
    let transfer = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    let event = scene.event_is(transfer, "waiting").await?;
    let reason = event.reason.unwrap_or_default();
    ensure!(reason.contains("UnknownIssuer") && reason.contains("flotilla ca import"), "{reason}");
    let found = scene.diagnosed().await?;
    ensure!(found.len() == 1 && found[0].detail.contains("its certificate is refused"), "{found:?}");
    ensure!(by_list.requests().is_empty(), "the doctor sends nothing");

    scene.cluster.command(0, &["ca", "import", &file("company.pem", &company)?]).await?;
    wait_until("the receiver is trusted", DEADLINE, async || Ok(scene.diagnosed().await?.is_empty().then_some(())))
        .await?;
    let transfer = scene.upload(0, "alice", "b.txt", b"hello".to_vec()).await?;
    scene.processed(transfer).await?;

    let hook = format!("webhook={}", by_step.url);
    let set = ["route", "set", "alice", "--step", &hook, "--webhook-ca", &file("other.pem", &other)?];
    scene.cluster.command(0, &set).await?;
    ensure!(scene.diagnosed().await?.is_empty(), "it is dialled with the trust of the step");
    let transfer = scene.upload(0, "alice", "c.txt", b"hello".to_vec()).await?;
    scene.processed(transfer).await?;
    ensure!((by_list.requests().len(), by_step.requests().len()) == (1, 1));

    let plain = ["route", "set", "alice", "--step", "webhook=http://127.0.0.1:9/", "--webhook-ca"];
    let refused = scene.cluster.command(0, &[&plain[..], &[&file("other.pem", &other)?]].concat()).await;
    ensure!(refused.unwrap_err().to_string().contains("https"), "plain HTTP has no certificate");
    Ok(())
}

#[tokio::test]
async fn missing_ca_certificates_affect_only_https() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let empty = dir.path().join("none.pem");
    std::fs::write(&empty, "")?;
    let folder = dir.path().join("none");
    std::fs::create_dir(&folder)?;
    let environment = [
        ("SSL_CERT_FILE", empty.display().to_string()),
        ("SSL_CERT_DIR", folder.display().to_string()),
        ("FLOTILLA_TELEMETRY__OTLP_ENDPOINT", "http://127.0.0.1:9".to_owned()),
    ];
    let scene = Scene::start_with(1, &environment.map(|(name, value)| (name.to_owned(), value))).await?;
    let plain = Receiver::start(0, OK)?;
    scene.partner("alice", &[&format!("webhook={}", plain.url)]).await?;
    let transfer = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    scene.processed(transfer).await?;

    let secure = Receiver::start_secure(OK, signed_by(&authority("Company CA")?)?)?;
    scene.partner("bob", &[&format!("webhook={}", secure.url)]).await?;
    let transfer = scene.upload(0, "bob", "b.txt", b"hello".to_vec()).await?;
    let reason = scene.event_is(transfer, "waiting").await?.reason.unwrap_or_default();
    ensure!(reason.contains("no CA certificates") && reason.contains("ca-certificates"), "{reason}");
    Ok(())
}

#[tokio::test]
async fn webhooks_and_the_doctor_use_the_proxy_from_the_environment() -> Result<()> {
    // The proxy answers in place of the receiver, whose host name does not resolve.
    let proxy = Receiver::start(0, OK)?;
    let address = proxy.url.strip_suffix("/hook").context("no address")?.to_owned();
    let direct = Receiver::start(0, OK)?;
    let environment = [("HTTP_PROXY", address.clone()), ("NO_PROXY", "127.0.0.1".to_owned())];
    let scene = Scene::start_with(1, &environment.map(|(name, value)| (name.to_owned(), value))).await?;
    scene.partner("alice", &["webhook=http://erp.invalid/orders", &format!("webhook={}", direct.url)]).await?;
    let found = scene.diagnosed().await?;
    ensure!(found.is_empty() && proxy.requests().is_empty(), "{found:?}");
    let transfer = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    scene.processed(transfer).await?;
    let request = proxy.requests().pop().context("the proxy was left out")?;
    ensure!(request.starts_with("POST http://erp.invalid/orders "), "{request}");
    ensure!(direct.requests().len() == 1, "NO_PROXY is not heeded");

    scene.partner("bob", &["webhook=https://erp.invalid/orders"]).await?;
    let found = scene.diagnosed().await?;
    let names: Vec<_> = found.iter().map(|item| item.detail.as_str()).collect();
    ensure!(
        names.len() == 1 && names[0].starts_with("the name of the integration erp.invalid:443 does not"),
        "{names:?}"
    );
    Ok(())
}
