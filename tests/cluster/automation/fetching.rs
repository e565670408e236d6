//! Fetching from and sending to difficult sites: wrong passwords, unreadable files, markers, and the probe.

use anyhow::{Context, Result};
use flotilla_api::{EventView, Page};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::sshd::Sshd;
use serde_json::{Value, json};

use super::shell;
use crate::common::{DEADLINE, Scene};

async fn set_site(scene: &Scene, sshd: &Sshd, password: &str) -> Result<Value> {
    let server = format!("--server sftp://127.0.0.1:{} user={} host_keys={}", sshd.port, Sshd::USER, sshd.fingerprint);
    scene.run_with_secret(&format!("integration set site bank {server} --secret-stdin"), password).await
}

async fn events(scene: &Scene, state: &str) -> Result<Vec<Value>> {
    let page = scene.run(&format!("queue list --state {state}")).await?;
    page["items"].as_array().cloned().context("no items")
}

/// Runs the schedule `job` once, and returns its row.
async fn run_job(scene: &Scene) -> Result<String> {
    scene.run("schedule run alice job").await?;
    scene.drained(0).await?;
    Ok(scene.run("schedule show alice job").await?.to_string())
}

#[tokio::test]
async fn a_wrong_password_is_tried_only_once_and_a_new_one_resumes_the_run() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(3, &[]), Sshd::start("AuthenticationMethods password"))?;
    set_site(&scene, &sshd, "the-old-password").await?;
    scene.run("route set alice --step 'send site=bank'").await?;
    let upload = |number: usize| {
        let scene = &scene;
        async move { scene.upload(number % 3, "alice", &format!("{number}.csv"), b"1".to_vec()).await }
    };
    futures::future::try_join_all((0..9).map(upload)).await?;
    let count = |page: &Page<EventView>, state: &str| page.items.iter().filter(|event| event.state == state).count();
    let is_settled = |page: &Page<EventView>| count(page, "dead") + count(page, "waiting") == 9;
    let settled = scene.wait_for("no delivery is running", 0, "queue list", is_settled).await?;
    assert_eq!(count(&settled, "dead"), 1, "each rejected login is a dead letter");
    for node in 0..3 {
        let is_held = |site: &Value| site["failure"].to_string().contains("bank is held back until");
        scene.wait_for("every node shows the site's state", node, "integration show bank", is_held).await?;
    }
    let diagnosis = scene.run("doctor").await?.to_string();
    assert_eq!(diagnosis.matches("bank is held back until").count(), 1, "{diagnosis}");
    let tested = scene.refusal("integration test bank").await?;
    assert!(tested.contains("3 of 3 logins failed"), "{tested}");

    set_site(&scene, &sshd, Sshd::PASSWORD).await?;
    scene.run("queue retry --all --state dead --yes").await?;
    let arrived = async || Ok((shell(&sshd.root, "ls | wc -l").await? == b"9\n").then_some(()));
    wait_until("all files are delivered", DEADLINE, arrived).await?;
    // The files are on the site before the workers report their success.
    scene
        .wait_for("the failure is cleared", 0, "integration show bank", |site: &Value| site["failure"].is_null())
        .await?;
    Ok(())
}

#[tokio::test]
async fn unfetchable_files_fail_one_run_and_do_not_block_other_files() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    set_site(&scene, &sshd, Sshd::PASSWORD).await?;
    let files =
        r"echo 1 > good; echo 2 > $'m\xfchle'; ln -s good link; echo 3 > 'a\b'; ln -s none dangling; mkdir -m 0 closed";
    shell(&sshd.root, &format!("{files}; echo 4 > private; chmod 0 private; echo 5 > coming.tmp")).await?;
    scene.run("schedule set alice job --every 1m --paused --step 'fetch site=bank recursive stable_for=0s'").await?;
    run_job(&scene).await?;
    assert_eq!(scene.paths("alice").await?, ["good", "link", "mühle"]);
    let dead = events(&scene, "dead").await?;
    let reason = dead[0]["reason"].as_str().context("no reason")?;
    for name in [r#""a\\b""#, "\"dangling\"", "\"closed\"", "\"private\"", "\"coming.tmp\" (a temporary name)"] {
        assert!(reason.contains(name), "{name}: {reason}");
    }
    shell(&sshd.root, "echo 6 > later").await?;
    let second = run_job(&scene).await?;
    assert!(second.contains("fetched later") && second.contains("as in the failed event"), "{second}");
    assert_eq!(events(&scene, "dead").await?.len(), 1);
    shell(&sshd.root, "chmod 700 closed").await.map(drop)
}

#[tokio::test]
async fn files_are_fetched_after_their_markers_arrive_and_moved_with_them() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    set_site(&scene, &sshd, Sshd::PASSWORD).await?;
    let step = "fetch site=bank recursive stable_for=0s marker={stem}.ok move_to=done";
    scene.run(&format!("schedule set alice job --every 1m --paused --step '{step}'")).await?;
    shell(&sshd.root, "echo 1 > a.csv; echo 2 > a.xml; echo 3 > b.csv; touch a.ok").await?;
    let first = run_job(&scene).await?;
    assert!(first.contains(r#"\"b.csv\" (its marker is not there yet)"#), "{first}");
    assert_eq!(scene.paths("alice").await?, ["a.csv", "a.xml"]);
    assert_eq!(shell(&sshd.root, "find * -type f | sort | xargs").await?, b"b.csv done/a.csv done/a.ok done/a.xml\n");

    shell(&sshd.root, "echo 44 > a.csv; touch a.ok b.ok").await?;
    run_job(&scene).await?;
    assert_eq!(scene.transfers(0, "alice").await?.len(), 4);
    assert_eq!(shell(&sshd.root, "ls | xargs; cat done/a.csv*").await?, b"done\n1\n44\n", "no file is replaced");

    let leaving = "fetch site=bank stable_for=0s marker={stem}.ok";
    scene.run(&format!("schedule set alice job --every 1m --paused --step '{leaving}'")).await?;
    for (partner, transfers) in [
        ("echo 5 > c.csv; touch -d yesterday c.csv c.ok", 5),
        ("echo 6 > c.csv", 5),
        ("touch c.ok", 6),
        ("echo 8 > d.csv; touch -d yesterday d.ok", 6),
        ("rm d.csv", 6),
    ] {
        shell(&sshd.root, partner).await?;
        run_job(&scene).await?;
        assert_eq!(scene.transfers(0, "alice").await?.len(), transfers, "{partner}");
    }
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    shell(&sshd.root, "echo 77 > c.csv; touch -d yesterday c.ok").await?;
    run_job(&scene).await?;
    assert_eq!(scene.transfers(0, "alice").await?.len(), 7);
    assert!(events(&scene, "dead").await?.is_empty());
    Ok(())
}

#[tokio::test]
async fn the_settings_suggested_by_the_probe_work() -> Result<()> {
    let restricted = Sshd::start("ForceCommand internal-sftp -P read,rename,posix-rename,stat,lstat,fstat");
    let (scene, usual, restricted) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""), restricted)?;
    set_site(&scene, &usual, Sshd::PASSWORD).await?;
    assert_eq!(scene.run("integration test bank --probe --folder in").await?["settings"], json!([]));
    assert_eq!(shell(&usual.root, "find . -type f").await?, b"", "the probe file is deleted");

    set_site(&scene, &restricted, Sshd::PASSWORD).await?;
    let habits = scene.run("integration test bank --probe").await?;
    assert_eq!(habits["settings"], json!(["skip_checksum=true", "skip_temporary_name=true"]), "{habits}");
    scene.run("integration change bank skip_checksum=true skip_temporary_name=true").await?;
    scene.run("route set alice --step 'send site=bank folder=in'").await?;
    assert_eq!(scene.process("pay.csv", "100").await?, "");
    assert_eq!(shell(&restricted.root, "find . -type f; cat in/pay.csv").await?, b"./in/pay.csv\n100");
    Ok(())
}

#[tokio::test]
async fn a_file_that_the_partner_archives_or_renames_is_not_delivered_again() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    set_site(&scene, &sshd, Sshd::PASSWORD).await?;
    scene.partner("bob", &[]).await?;
    scene.run("route set alice --step 'copy account=bob name={transfer}'").await?;
    scene
        .run("schedule set alice job --every 1m --paused --step 'fetch site=bank recursive exclude=tmp stable_for=0s'")
        .await?;
    shell(
        &sshd.root,
        "mkdir a b tmp; echo 6 > w; echo 1 > a/x; cp -p a/x a/x2; echo 2 > b/y; echo 3 > z; echo 4 > pay; touch -d yesterday a/* b/y w z pay",
    )
    .await?;
    run_job(&scene).await?;

    for (partner, name) in [
        ("mv a a.done", "a.done/x"),
        ("mkdir c; cp b/y c; rm -r b", "c/y"),
        ("mv z z.1", "z.1"),
        ("cp w c; echo 7 > w", "c/w"),
    ] {
        shell(&sshd.root, partner).await?;
        let result = run_job(&scene).await?;
        assert!(result.contains(name) && result.contains("the delivery of this one is held"), "{result}");
    }

    let transfers = scene.transfers(0, "alice").await?;
    let mut held: Vec<_> = transfers.iter().filter(|row| row.state == "Held").map(|row| row.path.as_str()).collect();
    held.sort_unstable();
    assert_eq!(held, ["a.done/x", "a.done/x2", "c/w", "c/y", "z.1"]);

    shell(&sshd.root, "mkdir old; mv pay old; echo 5 > pay").await?;
    run_job(&scene).await?;
    assert!(events(&scene, "dead").await?[0]["reason"].to_string().contains("fetched from another folder"));
    assert!(!scene.paths("alice").await?.iter().any(|path| path == "old/pay"));
    Ok(())
}
