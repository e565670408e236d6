//! Generations, commands, trigger files and `fetch`, from the command line through to an imitation of z/OS.

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{DataSetKind, HabitServer, ZosFault, ZosServer};
use futures::future::try_join_all;

use crate::common::{DEADLINE, Scene};

async fn start() -> Result<(Scene, ZosServer)> {
    let (scene, server) = tokio::try_join!(Scene::automated(1, &[]), ZosServer::start())?;
    let settings = format!("user={} certificates={} data_sets", HabitServer::USER, server.certificates()[0]);
    let line = format!("site add host --server {} {settings} 'before_send=SITE RECFM=FB' --secret-stdin", server.url());
    scene.run_with_secret(&line, HabitServer::PASSWORD).await?;
    Ok((scene, server))
}

#[tokio::test]
async fn a_generation_and_its_trigger_arrive_once_whatever_fails_between_them() -> Result<()> {
    let (scene, server) = start().await?;
    server.define_group("PROD.IN");
    server.define_group("PROD.GO");
    let step = r#"send site=host name="'PROD.IN(+1)'" as_text before="SITE LRECL={size}" after="SITE TRACKS"
        trigger="'PROD.GO(+1)'" trigger_lines="{size} BYTES" before_trigger="SITE LRECL=8""#;
    scene.run(&format!("route set alice --step {}", shlex::try_quote(step)?)).await?;
    server.arm("STOR 'PROD.IN", ZosFault::LostReply);
    server.arm("SITE TRACKS", ZosFault::Reply("200-TRACKS ignored\r\n200 SITE command was accepted"));
    server.arm("STOR 'PROD.GO", ZosFault::LostReply);
    let transfer = scene.upload(0, "alice", "pay.txt", b"a\nb\n".to_vec()).await?;

    let unknown = scene.shows("queue list --state outcome-unknown", "PROD.IN.G0001V00").await?.to_string();
    assert!(!unknown.contains("without their trigger"), "{unknown}");
    scene.run("queue resolve --all --happened --yes").await?;
    let dead = scene.shows("queue list --state dead", "TRACKS ignored").await?.to_string();
    assert!(dead.contains("without their trigger"), "{dead}");
    assert_eq!(server.data_sets().len(), 1);
    scene.run("queue retry --all --yes").await?;
    scene.shows("queue list --state outcome-unknown", "trigger file").await?;
    scene.answer_attempts("--happened").await?;
    let shown = scene.shows(&format!("transfer show {transfer}"), "then the trigger").await?.to_string();
    assert!(shown.contains("'PROD.IN.G0001V00'"), "{shown}");

    assert_eq!(scene.process("next.txt", "cd\n").await?, "");
    let stored: Vec<_> =
        server.data_sets().into_iter().map(|(name, one)| format!("{name}={}", one.bytes.escape_ascii())).collect();
    let expected =
        ["PROD.GO.G0001V00=4 BYTES ", "PROD.GO.G0002V00=3 BYTES ", "PROD.IN.G0001V00=a   b   ", "PROD.IN.G0002V00=cd "];
    assert_eq!(stored, expected);
    Ok(())
}

#[tokio::test]
async fn each_generation_is_followed_by_its_own_trigger_whatever_else_is_sent() -> Result<()> {
    let (scene, server) = start().await?;
    server.define_group("PROD.IN");
    server.define_group("PROD.GO");
    let send = shlex::try_quote(r#"send site=host name="'PROD.IN(+1)'" trigger="'PROD.GO(+1)'""#)?;
    scene.run(&format!("route set alice --step {send}")).await?;
    scene.run(&format!("schedule set alice job --every 1h --paused --step 'select repeats' --step {send}")).await?;
    try_join_all(["a", "b", "c"].map(|name| scene.upload(0, "alice", name, vec![1]))).await?;
    scene.drained(0).await?;
    scene.run("schedule run alice job").await?;
    wait_until("all files and triggers have arrived", DEADLINE, async || {
        Ok((server.data_sets().len() == 12).then_some(()))
    })
    .await?;
    assert_eq!(server.commands(&["STOR"]), ["STOR 'PROD.IN(+1)'", "STOR 'PROD.GO(+1)'"].repeat(6));

    scene.drained(0).await?;
    for cause in ["the schedule has run before", "was delivered before"] {
        scene.run(&format!("schedule set alice job --every 1h --paused --step select --step {send}")).await?;
        assert!(scene.refusal("schedule run alice job").await?.contains(cause));
        scene.run("schedule remove alice job").await?;
    }
    Ok(())
}

#[tokio::test]
async fn each_generation_is_fetched_once() -> Result<()> {
    let (scene, server) = start().await?;
    server.define_group("PROD.OUT");
    server.put("PROD.OUT.G0001V00", DataSetKind::Migrated, "one");
    let step = shlex::try_quote(r#"fetch site=host folder="'PROD.OUT'" as_text stable_for=0s"#)?;
    scene.run(&format!("schedule set alice job --every 1h --paused --step {step}")).await?;
    for number in [2, 3] {
        server.put(&format!("PROD.OUT.G000{number}V00"), DataSetKind::Sequential, "more");
        scene.run("schedule run alice job").await?;
        assert_eq!(scene.drained(0).await?.queue.dead, 0);
        assert_eq!(scene.paths("alice").await?.len(), number);
    }
    let transfers = scene.run("transfer list --account alice").await?;
    assert_eq!(transfers["items"].as_array().map(Vec::len), Some(3), "{transfers}");
    Ok(())
}
