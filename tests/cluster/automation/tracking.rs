//! The feed reaches PostgreSQL, rsyslog, a CloudEvents receiver and a stream, while nodes and the database fail.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::postgres::{PASSWORD, Postgres};
use flotilla_test_servers::rsyslog::Rsyslog;

use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

fn positions(texts: &[String]) -> BTreeSet<u64> {
    texts
        .iter()
        .flat_map(|text| text.split(r#""id":""#).skip(1))
        .filter_map(|rest| rest.split_once('"')?.0.parse().ok())
        .collect()
}

#[tokio::test]
async fn readers_miss_nothing_while_nodes_and_the_database_fail() -> Result<()> {
    let (mut scene, mut postgres, syslog) =
        tokio::try_join!(Scene::automated(3, &[]), Postgres::start(), Rsyslog::start("anon"))?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    let authorities = tempfile::NamedTempFile::new()?;
    scene.run("route set alice --step checksum").await?;
    scene.process("before", "only the back-fill has this one").await?;
    let set = format!("integration set tracking --server-ca {}", authorities.path().display());
    std::fs::write(&authorities, &postgres.authority_pem)?;
    scene.run_with_secret(&format!("{set} db --server {} --secret-stdin", postgres.url), PASSWORD).await?;
    std::fs::write(&authorities, &syslog.authority_pem)?;
    scene.run(&format!("{set} siem --server {}", syslog.url)).await?;
    scene.run(&format!("integration set tracking monitor --server {}", receiver.url)).await?;
    scene.run("integration test db").await?;
    scene.shows("integration show db", "entries to send: 0").await?;
    scene.run("param set Tracking.keptEntries 1").await?;
    scene.run("param set Tracking.maxEntries 100").await?;
    let first = scene.run("tracking list").await?["last_position"].as_u64().context("no position")?;
    for round in 0..4 {
        for number in 0..15 {
            scene.upload(number % 3, "alice", &format!("{round}-{number}"), vec![1]).await?;
        }
        match round {
            0 => {
                let end = "select pg_terminate_backend(pid) from pg_stat_activity where usename = 'flotilla'";
                let ended = async || Ok(postgres.sql(end).await?.contains('t').then_some(()));
                wait_until("a session of the primary is ended", DEADLINE, ended).await?;
            }
            1 => postgres.stop(),
            2 => postgres.restart().await?,
            _ => drop(scene.get(0, "alice", "before").await?),
        }
        scene.crash(scene.primary_as_seen_by(0).await?).await?;
        scene.settled().await?;
    }
    scene.drained(0).await?;
    let last = scene.run("tracking list").await?["last_position"].as_u64().context("no position")?;
    let counts = format!(
        "select (select count(*) from flotilla_transfers where state = 'Processed'), (select count(*) from flotilla_steps), \
         (select count(*) from flotilla_events where position between {first} and {last}), (select count(*) from flotilla_gaps)"
    );
    wait_until("all readers have everything", DEADLINE, async || {
        let found = postgres.sql(&counts).await?;
        ensure!(found.trim() == format!("61|61|{}|0", last - first + 1), "{found}");
        let all: BTreeSet<u64> = (first..=last).collect();
        Ok((positions(&syslog.messages()).is_superset(&all) && positions(&receiver.requests()).is_superset(&all))
            .then_some(()))
    })
    .await?;
    let oldest_in_state = async || Ok((scene.run("tracking list").await?["events"][0]["id"] != "1").then_some(()));
    wait_until("the first entries are only in a segment", DEADLINE, oldest_in_state).await?;
    let page = scene.run(&format!("tracking list --after 0 --limit {last}")).await?;
    let ids = page["events"].as_array().context("no events")?.iter().map(|event| event["id"].as_str()?.parse().ok());
    assert_eq!(ids.collect::<Option<Vec<u64>>>(), Some((1..=last).collect()));
    // A database that has missed everything, as after a long outage.
    postgres.sql("update flotilla_position set position = 0; delete from flotilla_events").await?;
    let counts =
        format!("select count(*), (select count(*) from flotilla_gaps) from flotilla_events where position <= {last}");
    let has_all = async || Ok((postgres.sql(&counts).await?.trim() == format!("{last}|0")).then_some(()));
    wait_until("the database has caught up from the history", DEADLINE, has_all).await?;
    scene.converged().await
}

#[tokio::test]
async fn a_stream_resumes_after_the_last_event() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let node = &scene.cluster.nodes[0];
    let seen = scene.run("tracking list").await?["position"].as_u64().context("no position")?;
    let request =
        scene.cluster.client().get(format!("{}/api/v2.0/tracking/stream", node.admin_url())).timeout(DEADLINE);
    let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
    let mut stream = request.bearer_auth(token.trim()).header("last-event-id", seen - 1).send().await?;
    scene.process("a.txt", "a").await?;
    let mut text = String::new();
    while !text.contains("transfer.processed") {
        text += &String::from_utf8_lossy(&stream.chunk().await?.context("the stream has ended")?);
    }
    assert!(text.starts_with(&format!("id: {seen}\n")) && text.contains("transfer.received"), "{text}");
    Ok(())
}
