//! Tests of routes on a copy: the steps really run, and nothing changes.

use anyhow::{Context, Result};
use flotilla_test_servers::sshd::Sshd;
use serde_json::{Value, json};

use super::{node_key, shell};
use crate::common::Scene;

fn outcomes(test: &Value) -> Result<String> {
    let steps = test["steps"].as_array().context("no steps")?;
    Ok(steps.iter().filter_map(|step| step["outcome"].as_str()).collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn a_test_decrypts_and_unpacks_through_any_node_and_changes_nothing() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(3, &[]), Sshd::start(""))?;
    let folder = tempfile::tempdir()?;
    let server = format!("--server sftp://127.0.0.1:{} user={} host_keys={}", sshd.port, Sshd::USER, sshd.fingerprint);
    let set_site = format!("integration set site bank {server} --secret-stdin");
    scene.run_with_secret(&set_site, Sshd::PASSWORD).await?;
    scene.run("pgp generate ours --user-id 'Bank <bank@example.org>'").await?;
    scene.run("account set alice --site bank").await?;
    scene.run("route set alice --step 'encrypt to=ours deletes_original'").await?;
    // The archive is too large to travel in the log, so one of the three nodes has no copy.
    let zip = shell(folder.path(), "seq 100000 > a.csv; echo two > b.csv; zip -q x.zip a.csv b.csv; cat x.zip").await?;
    assert_eq!(scene.process("x.zip", zip).await?, "");
    let steps = "--step 'decrypt keys=ours' --step decompress --step 'rename name=PAY-{counter:3}.csv' \
                 --step 'send site={partner.site} folder=in' --step log=sent --step 'afterwards folder=done'";
    scene.run(&format!("route set alice {steps}")).await?;
    let transfers = scene.run("transfers list").await?;

    for node in 0..3 {
        let test = scene.cluster.command(node, &["route", "test", "alice", "--file", "x.zip.pgp"]).await?;
        assert_eq!(outcomes(&test)?, "ran ran ran logged-in not-run simulated", "{test}");
        let names =
            json!([{"path": "in/PAY-001.csv", "size_bytes": 588_895}, {"path": "in/PAY-002.csv", "size_bytes": 4}]);
        assert_eq!(test["steps"][3]["files"]["items"], names, "no test advances the counter");
        assert_eq!(
            (&test["stays"]["total"], &test["stays"]["items"][0]["path"]),
            (&json!(1), &json!("done/x.zip.pgp"))
        );
        assert_eq!(test["removed"]["items"][0]["path"], "x.zip.pgp");
    }
    assert_eq!(scene.paths("alice").await?, ["x.zip.pgp"]);
    assert_eq!(scene.run("transfers list").await?, transfers);
    assert_eq!(shell(&sshd.root, "find . -mindepth 1 | wc -l").await?, b"0\n");
    scene.shows("audit list", "file.received with the file x.zip.pgp").await?;

    scene.run_with_secret(&set_site, "a-wrong-password").await?;
    assert!(scene.refusal("route test alice --file x.zip.pgp").await?.contains("failed at step 4 (send)"));
    assert!(scene.refusal("route test alice --file x.zip.pgp").await?.contains("bank is held back"));
    scene.converged().await
}

#[tokio::test]
async fn a_test_takes_samples_and_schedules_and_says_why_it_ends() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let folder = tempfile::tempdir()?;
    scene.partner("bob", &[]).await?;
    shell(folder.path(), "printf 'a€' > a.txt; head -c 131073 /dev/zero > large").await?;
    let sample =
        |name: &str, steps: &str| format!("route test alice --sample {}/{name} {steps}", folder.path().display());

    let test = scene.run(&sample("a.txt", "--step compress --step publish=bob:in --step delete")).await?;
    assert_eq!(outcomes(&test)?, "ran simulated simulated");
    let stays = &test["stays"]["items"];
    assert_eq!([&stays[0]["path"], &stays[1]["account"], &stays[1]["path"]], ["a.txt", "bob", "in/a.txt.zip"]);
    assert!(scene.paths("alice").await?.is_empty() && scene.paths("bob").await?.is_empty());

    let failure = scene.refusal(&sample("a.txt", "--step 'convert from=UTF-8 to=ISO-8859-1'")).await?;
    assert!(failure.contains("column 2") && !failure.contains('€') && !failure.contains("20AC"), "{failure}");
    let stop = scene.refusal(&sample("a.txt", "--step 'wait-for names=a.ok'")).await?;
    assert!(stop.contains("incomplete") && stop.contains("waiting for a.ok"), "{stop}");
    assert!(scene.refusal(&sample("large", "--step checksum")).await?.contains("larger than 131072 bytes"));

    assert_eq!(scene.process("old/b.txt", "b").await?, "");
    scene.run("schedule set alice purge --every 1h --paused --step 'select folder=old' --step delete").await?;
    let test = scene.run("route test alice --schedule purge").await?;
    assert_eq!(test["removed"]["items"], json!([{"path": "old/b.txt", "size_bytes": 1}]));
    assert_eq!(scene.paths("alice").await?, ["old/b.txt"]);
    Ok(())
}

#[tokio::test]
async fn a_test_names_what_would_fail_at_the_site_or_on_the_node() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let script =
        "mkdir site; echo old > site/a.txt; echo new > a.txt; printf '#!/bin/sh\\ntouch ran' > run.sh; chmod +x run.sh";
    shell(folder.path(), script).await?;
    let keys = [node_key("COMMANDS_DIR", folder.path()), node_key("SITES_DIR", folder.path())].concat();
    let scene = Scene::automated(1, &keys).await?;
    let path = folder.path().display();
    scene.run(&format!("integration set site bank --server file://{path}/site")).await?;
    scene.run("route set alice --name first --step checksum").await?;
    let test = |steps: &str| format!("route test alice --sample {path}/a.txt {steps}");

    let steps = "--step 'fetch site=bank deletes stable_for=0s' --step command=run.sh --step 'send site=bank replaces' \
                 --step on-failure --step 'send site={partner.site}'";
    let passed = scene.run(&test(steps)).await?;
    assert_eq!(outcomes(&passed)?, "logged-in not-run logged-in skipped skipped");
    for remark in ["no value for {partner.site}", "takes the route first."] {
        assert!(passed["remarks"].to_string().contains(remark), "{remark}: {passed}");
    }
    for (step, reason) in [
        ("'send site=bank'", "bank already has a.txt"),
        ("command=gone.sh", "is missing on this node"),
        ("command=a.txt", "make it executable"),
        ("'fetch site=bank folder=gone'", "does not exist on the site"),
    ] {
        let failure = scene.refusal(&test(&format!("--step {step}"))).await?;
        assert!(failure.contains(reason), "{failure}");
    }
    scene.shows("site test bank", "not tested: whether the site accepts a file").await?;
    scene.run("schedule set alice poll --every 1h --paused --step 'fetch site=bank folder=gone'").await?;
    scene.refusal("site test bank").await?;
    assert_eq!(shell(folder.path(), "cat site/*; ls").await?, b"old\na.txt\nrun.sh\nsite\n");
    assert!(scene.paths("alice").await?.is_empty());
    Ok(())
}
