//! Schedules and folder monitors against OpenSSH, nginx and an S3 server, while nodes are killed.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Page, ScheduleView};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::{moto::Moto, nginx::Nginx, sshd::Sshd};

use super::{node_key, object_keys, shell};
use crate::common::{DEADLINE, Scene};

const SITES: [&str; 3] = ["sftp", "dav", "s3"];

async fn add_sftp(scene: &Scene, sshd: &Sshd, more: &str) -> Result<()> {
    let server =
        format!("--server sftp://127.0.0.1:{} --secret-file {}/client", sshd.port, sshd.folder.path().display());
    scene
        .run(&format!("integration set site sftp {server} user=partner host_keys={} {more}", sshd.fingerprint))
        .await
        .map(drop)
}

async fn schedules(scene: &Scene) -> Result<Vec<ScheduleView>> {
    Ok(serde_json::from_value(scene.run("schedule list --account alice").await?)?)
}

/// Retries the deliveries that a killed node left with an unknown outcome. They have not reached the site.
async fn settle(scene: &Scene) -> Result<()> {
    scene.drained(0).await?;
    for event in scene.run("queue list --state outcome-unknown").await?["items"].as_array().context("no items")? {
        ensure!(event["kind"].to_string().contains("s3"), "the other sites can tell by the temporary name: {event}");
        scene.run(&format!("queue resolve {} --do-it-again --attempt {}", event["id"], event["attempt"])).await?;
    }
    ensure!(scene.drained(0).await?.queue.dead == 0, "{}", scene.run("queue list --state dead").await?);
    Ok(())
}

/// Each firing sends a file named after its time, and delivering the same name twice would fail. Monitors fetch all the files back.
#[tokio::test]
async fn each_of_200_firings_delivers_once_while_nodes_die() -> Result<()> {
    let commands = node_key("COMMANDS_DIR", std::path::Path::new("/bin"));
    let (mut scene, sshd, nginx, moto) =
        tokio::try_join!(Scene::automated(3, &commands), Sshd::start(""), Nginx::start(""), Moto::start())?;
    let authority = sshd.folder.path().join("nginx.pem");
    std::fs::write(&authority, nginx.certificate.pem())?;
    let dav = format!(
        "--server https://127.0.0.1:{} --server-ca {} user=partner --secret-stdin",
        nginx.port,
        authority.display()
    );
    scene.run_with_secret(&format!("integration set site dav {dav}"), Nginx::PASSWORD).await?;
    add_sftp(&scene, &sshd, "").await?;
    scene.add_bucket(&moto).await?;
    scene.partner("bob", &[]).await?;
    // A missing temporary file is uploaded again, without a question.
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    // A slow run must not be abandoned because it lost its workers.
    scene.run("param set EventQueue.poisonLimit 10").await?;
    scene.upload(0, "alice", "original", shell(&sshd.root, "seq 9000").await?).await?;
    let make = "--step command=sh --command-returns-files --command-argument -c --command-argument 'seq 9000 > $FLOTILLA_OUTPUT/f'";
    for site in SITES {
        assert_eq!(scene.run(&format!("integration test {site}")).await?.as_array().map(Vec::len), Some(3));
        scene
            .run(&format!(
                "schedule set bob {site} --every 2s --step 'fetch site={site} recursive names=*.bin stable_for=0s'"
            ))
            .await?;
        for name in (0..3).map(|number| format!("{site}{number}")) {
            let send = format!("--step 'send site={site} folder={name} name={{date:%s}}.bin' --step delete");
            scene.run(&format!("schedule set alice {name} --every 2s --missed all {make} {send}")).await?;
        }
    }
    for (round, wanted) in [60, 95, 130, 165, 200].into_iter().enumerate() {
        let reached = async || {
            let page: Page<ScheduleView> = scene.resource(0, "schedules?account=alice").await?;
            Ok((page.items.iter().map(|row| row.runs_total).sum::<u64>() >= wanted).then_some(()))
        };
        wait_until("more runs have finished", DEADLINE * 2, reached).await?;
        scene.crash((scene.primary_as_seen_by(0).await? + round % 2) % 3).await?;
    }
    for row in schedules(&scene).await? {
        scene.run(&format!("schedule pause alice {}", row.name)).await?;
    }
    for verb in ["pause", "run"] {
        for site in SITES {
            scene.run(&format!("schedule {verb} bob {site}")).await?;
        }
        settle(&scene).await?;
    }
    // A run that had an unknown outcome is in the transfer log too.
    let original = scene.transfers(0, "alice").await?.into_iter().find(|transfer| transfer.path == "original");
    let mut seconds = BTreeMap::<_, Vec<u64>>::new();
    let original = original.context("the upload is not listed")?;
    for transfer in scene.transfers(0, "bob").await? {
        assert_eq!(transfer.sha256, original.sha256, "{}", transfer.path);
        let (name, second) = transfer.path.trim_end_matches(".bin").split_once('/').context("no folder")?;
        seconds.entry(name.to_owned()).or_default().push(second.parse().with_context(|| transfer.path.clone())?);
    }
    for row in schedules(&scene).await? {
        let mut found = seconds.remove(&row.name).context("nothing has arrived")?;
        found.sort_unstable();
        assert_eq!(found, (0..row.runs_total).map(|run| found[0] + 2 * run).collect::<Vec<_>>(), "{}", row.name);
    }
    assert_eq!(scene.paths("alice").await?, ["original"], "nothing half done remains");
    assert_eq!(shell(&sshd.root, &format!("find . {} -name '*.part'", nginx.root.display())).await?, b"");
    assert!(object_keys(&scene, &moto).await?.iter().all(|key| key.ends_with(".bin")));
    scene.converged().await
}

#[tokio::test]
async fn an_interrupted_delivery_continues_or_waits_for_an_operator() -> Result<()> {
    let (mut scene, sshd) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    let body: Vec<u8> = (0..3_000_000_u32).map(|at| (at % 251) as u8).collect();
    for (name, more, visible) in [("resumed", "", "*.part"), ("taken", "skip_temporary_name", "taken")] {
        add_sftp(&scene, &sshd, &format!("max_rate=100kB {more}")).await?;
        scene.run("route set alice --step 'send site=sftp'").await?;
        let transfer = scene.upload(0, "alice", name, body.clone()).await?;
        let begun = format!("find . -name '{visible}' -size +0 | grep .");
        wait_until("the delivery begins", DEADLINE, async || shell(&sshd.root, &begun).await.map(Some)).await?;
        // The attempt in progress keeps its settings.
        add_sftp(&scene, &sshd, more).await?;
        if name == "taken" {
            std::fs::remove_file(sshd.root.join(name))?;
        }
        scene.crash(0).await?;
        if name == "taken" {
            scene.shows("queue list --state outcome-unknown", "ask the partner").await?;
            assert!(!sshd.root.join(name).exists());
            scene.run(&format!("queue resolve {transfer} --do-it-again")).await?;
        }
        assert_eq!(scene.ended(0, transfer).await?.failure, None);
        assert!(std::fs::read(sshd.root.join(name))? == body);
    }
    assert_eq!(shell(&sshd.root, "ls -A").await?, b"resumed\ntaken\n");
    Ok(())
}

#[tokio::test]
async fn a_monitor_fetches_each_complete_file_once_while_nodes_die() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut scene = Scene::automated(3, &node_key("SITES_DIR", folder.path())).await?;
    scene.run("param set EventQueue.poisonLimit 10").await?;
    scene.run(&format!("integration set site drop --server file://{}", folder.path().display())).await?;
    scene.run("route set alice --step 'when metadata=source=drop' --step 'move folder=done'").await?;
    scene.run("schedule set alice watch --every 1s --step 'fetch site=drop deletes stable_for=3s'").await?;
    let script =
        "echo x > upload.part; until [ -e stop.tmp ]; do echo more >> growing; sleep 0.1; done; echo end >> growing";
    let mut writer = tokio::process::Command::new("sh")
        .args(["-c", script])
        .current_dir(folder.path())
        .kill_on_drop(true)
        .spawn()?;
    for round in 0..3 {
        shell(folder.path(), &format!("for n in $(seq 30); do echo $n > {round}-$n; done")).await?;
        let begun = async || Ok((!folder.path().join(format!("{round}-1")).exists()).then_some(()));
        wait_until("the monitor begins", DEADLINE, begun).await?;
        scene.crash(round).await?;
    }
    std::fs::write(folder.path().join("stop.tmp"), "")?;
    writer.wait().await?;
    wait_until("only temporary names are left", DEADLINE, async || {
        Ok((std::fs::read_dir(&folder)?.count() == 2).then_some(()))
    })
    .await?;
    scene.run("schedule remove alice watch").await?;
    scene.drained(0).await?;
    let paths = scene.paths("alice").await?;
    assert!(
        paths.len() == 91 && paths.iter().all(|path| path.starts_with("done/") && !path.contains('(')),
        "{paths:?}"
    );
    assert!(scene.get(0, "alice", "done/growing").await?.1.ends_with(b"end\n"));
    Ok(())
}
