//! Each kind of failure appears everywhere that failures are reported, and disappears once an operator has resolved it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::postgres::{PASSWORD, Postgres};
use flotilla_test_servers::rsyslog::Rsyslog;
use serde_json::Value;
use tokio::net::TcpSocket;

use super::node_key;
use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

const FAILURE_TYPES: [&str; 3] = ["transfer.failed", "transfer.unknown", "transfer.quarantined"];

struct Places {
    scene: Scene,
    postgres: Postgres,
    syslog: Rsyslog,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The paths of the transfers whose last event is a failure.
fn failed_in(events: impl Iterator<Item = Value>) -> BTreeSet<String> {
    let of_transfers = events.filter(|event| text(&event["type"]).contains(".transfer."));
    let last: BTreeMap<_, _> = of_transfers.map(|event| (text(&event["data"]["path"]), text(&event["type"]))).collect();
    let is_failure = |kind: &str| FAILURE_TYPES.iter().any(|failure| kind.ends_with(failure));
    last.into_iter().filter(|(_, kind)| is_failure(kind)).map(|(path, _)| path).collect()
}

/// A port that refuses connections for as long as the socket lives.
fn closed_port() -> Result<(TcpSocket, u16)> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let port = socket.local_addr()?.port();
    Ok((socket, port))
}

impl Places {
    async fn start(site: &Path) -> Result<Self> {
        let environment = node_key("SITES_DIR", site);
        let (scene, postgres, syslog) =
            tokio::try_join!(Scene::automated(1, &environment), Postgres::start(), Rsyslog::start("anon"))?;
        let authorities = tempfile::NamedTempFile::new()?;
        let set = format!("integration set tracking --server-ca {}", authorities.path().display());
        std::fs::write(&authorities, &postgres.authority_pem)?;
        scene.run_with_secret(&format!("{set} db --server {} --secret-stdin", postgres.url), PASSWORD).await?;
        std::fs::write(&authorities, &syslog.authority_pem)?;
        scene.run(&format!("{set} siem --server {}", syslog.url)).await?;
        scene.run(&format!("integration set site bank --server file://{}", site.display())).await?;
        Ok(Self { scene, postgres, syslog })
    }

    async fn listed(&self, filter: &str) -> Result<BTreeSet<String>> {
        let page = self.scene.run(&format!("transfers list {filter}")).await?;
        Ok(page["items"].as_array().context("no items")?.iter().map(|row| text(&row["path"])).collect())
    }

    /// Waits until every report lists exactly these paths as failed.
    async fn agree_on(&self, paths: &[&str]) -> Result<()> {
        let scene = &self.scene;
        let expected = paths.iter().map(ToString::to_string).collect::<BTreeSet<_>>();
        let gauge = format!("flotilla_transfers_failed {}\n", paths.len());
        wait_until("all places agree on the failures", DEADLINE, async || {
            // The first two checks start no program.
            ensure!(scene.metrics(0).await?.contains(&gauge), "metrics");
            let messages = self.syslog.messages();
            let logged =
                failed_in(messages.iter().filter_map(|line| serde_json::from_str(&line[line.find('{')?..]).ok()));
            ensure!(logged == expected, "syslog: {logged:?}");
            let feed =
                scene.run("tracking list --limit 1000").await?["events"].as_array().cloned().context("no events")?;
            let rows = self.postgres.sql("select path from flotilla_failed_transfers").await?;
            for (place, found) in [
                ("list", self.listed("--state failed").await?),
                ("feed", failed_in(feed.into_iter())),
                ("database", rows.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()),
            ] {
                ensure!(found == expected, "{place}: {found:?}");
            }
            let count = paths.len();
            let statistics = scene.run("statistics").await?;
            ensure!(statistics["transfers"]["failed"] == count, "{statistics}");
            let daily = self.postgres.sql("select sum(failed) from flotilla_daily_volume").await?;
            ensure!(daily.trim() == count.to_string(), "daily volume: {daily}");
            Ok(Some(()))
        })
        .await
    }
}

#[tokio::test]
async fn each_kind_of_failure_is_reported_everywhere_until_it_is_resolved() -> Result<()> {
    let site = tempfile::tempdir()?;
    let places = Places::start(site.path()).await?;
    let (_socket, port) = closed_port()?;
    let scene = &places.scene;
    let refusing = Receiver::start(0, Behaviour::Answer("404 Not Found"))?;
    let silent = Receiver::start(0, Behaviour::HangUp)?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    // Uploads: a dead letter, two unknown outcomes, and a file that ends up in quarantine because it was never scanned.
    scene.partner("dead", &[&format!("webhook={}", refusing.url)]).await?;
    scene.partner("unclear", &[&format!("webhook={}", silent.url)]).await?;
    scene.partner("held", &[]).await?;
    scene.run(&format!("integration set scanner av --server clamd://127.0.0.1:{port}")).await?;
    scene.run("account set held --hold-until-scanned av").await?;
    for (account, path) in [("dead", "refused"), ("unclear", "lost1"), ("unclear", "lost2"), ("held", "unscanned")] {
        scene.upload(0, account, path, vec![1]).await?;
    }
    scene.shows("queue list --account held", "waiting for av").await?;
    scene.run("queue cancel --all --account held --yes").await?;
    // Schedules: a `send` that fails at the second of three files, and a `fetch` that finds nothing.
    for path in ["out/1", "out/2", "out/3"] {
        scene.upload(0, "alice", path, path.into()).await?;
    }
    std::fs::create_dir_all(site.path().join("PAY-2.xml"))?;
    std::fs::create_dir(site.path().join("in"))?;
    let pay = "schedule set alice pay --every 1h --paused --step 'select folder=out' --step";
    scene.run(&format!("{pay} 'send site=bank name=PAY-{{name}}.xml'")).await?;
    scene
        .run("schedule set alice get --every 1h --paused --step 'fetch site=bank folder=in required stable_for=0s'")
        .await?;
    scene.run("schedule run alice pay").await?;
    scene.run("schedule run alice get").await?;
    let of_schedules = ["out/2", "out/3", "(schedule get)"];
    places.agree_on(&[&["refused", "lost1", "lost2", "unscanned"][..], &of_schedules].concat()).await?;
    assert!(scene.refusal("transfers resubmit 8").await?.contains("has no file"));

    // Correct the routes, resolve both unknown outcomes with one decision, and release the quarantined file.
    scene.run("route set dead --step checksum").await?;
    scene.run(&format!("{pay} 'send site=bank name=FIXED-{{name}}.xml'")).await?;
    std::fs::write(site.path().join("in/statement"), "1")?;
    assert_eq!(scene.run("queue retry --all --current-route --yes").await?["changed"], 3);
    places.agree_on(&["lost1", "lost2", "unscanned"]).await?;
    assert_eq!(scene.run("queue resolve --all --happened --yes").await?["changed"], 2);
    places.agree_on(&["unscanned"]).await?;
    assert_eq!(silent.requests().len(), 2);
    scene.run(&format!("quarantine release {}", scene.run("quarantine list").await?[0]["id"])).await?;
    scene.run("route set held --step checksum").await?;
    scene.run("transfers resubmit 4").await?;
    places.agree_on(&[]).await?;

    assert!(!site.path().join("FIXED-1.xml").exists(), "the first payment was sent twice");
    for (name, path) in [("pay-1.xml", "out/1"), ("FIXED-3", "out/3")] {
        assert_eq!(places.listed(&format!("--contains {name}")).await?, BTreeSet::from([path.to_owned()]));
    }
    let sent = "select string_agg(path || '>' || delivered_as, ' ' order by path) from flotilla_deliveries where fetched_by = 'bank'";
    assert_eq!(places.postgres.sql(sent).await?.trim(), "out/1>PAY-1.xml out/2>FIXED-2.xml out/3>FIXED-3.xml");

    places.postgres.sql("delete from flotilla_events where type = 'org.flotilla.transfer.sent'").await?;
    places.postgres.sql("insert into flotilla_gaps select cluster, 1, 1 from flotilla_position").await?;
    let kind = "select distinct kind from flotilla_deliveries where path = 'out/1'";
    assert_eq!(places.postgres.sql(kind).await?.trim(), "unknown");
    Ok(())
}

#[tokio::test]
async fn failures_stay_visible_while_the_mail_server_is_down() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let (_socket, port) = closed_port()?;
    scene.run("param set EventQueue.retryDelayInterval 3600").await?;
    scene.run(&format!("integration set mail relay --server smtp://127.0.0.1:{port} from=files@example.org")).await?;
    scene
        .run("route set alice --step decompress --step on-failure --step 'notify mail=relay to=ops@example.org'")
        .await?;
    scene.upload(0, "alice", "no.zip", vec![1]).await?;
    let waiting = scene.shows("queue list --state waiting", "the steps for failures failed too: notify").await?;
    assert!(text(&waiting["items"][0]["reason"]).starts_with("decompress: "), "{waiting}");
    assert_eq!(scene.run("transfers list --state failed").await?["items"][0]["failure"], waiting["items"][0]["reason"]);
    Ok(())
}
