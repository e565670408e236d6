//! Routes with an `afterwards` step, on real nodes.

use anyhow::{Context, Result};
use flotilla_api::FileList;
use reqwest::StatusCode;

use super::{node_key, shell};
use crate::common::{PASSWORD, Scene};

#[tokio::test]
async fn unpacked_files_stay_hidden_through_a_failure_and_a_crash() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let place = folder.path().display();
    std::os::unix::fs::symlink("/bin/sh", folder.path().join("sh"))?;
    let mut scene = Scene::automated(3, &node_key("COMMANDS_DIR", folder.path())).await?;
    scene.partner("bob", &[]).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    // The archive fits into the quota, but its contents do not.
    scene.run("account set alice --quota-bytes 300kB").await?;
    let zip = shell(folder.path(), "seq 100000 > a.csv; echo two > b.csv; zip -q x.zip a.csv b.csv; cat x.zip").await?;
    let steps = "--step decompress --step 'rename name=PAY-{name}' --step checksum --step command=sh --step publish=bob:in \
                 --step 'afterwards original=delete' --step on-failure --step 'copy account=bob folder=failed'";
    let program = format!("--command-argument -c --command-argument 'cat >> {place}/seen; test -e {place}/open'");
    scene.run(&format!("route set alice {steps} {program}")).await?;
    scene.shows("route dry-run alice --file x.zip", "deletes the original x.zip; discards the work area").await?;

    assert!(scene.process("x.zip", zip).await?.starts_with("command: "));
    assert_eq!(scene.paths("alice").await?, ["x.zip"]);
    assert_eq!(scene.paths("bob").await?, ["failed/PAY-a.csv", "failed/PAY-b.csv"]);
    assert_eq!(scene.get(0, "alice", "PAY-a.csv").await?.0, StatusCode::NOT_FOUND);
    let listing =
        format!("curl -sSkl -u alice:{PASSWORD} sftp://{}/ | grep -v '^[.]'", scene.cluster.nodes[0].sftp_address());
    assert_eq!(shell(folder.path(), &listing).await?, b"x.zip\n");

    scene.crash(0).await?;
    shell(folder.path(), "rm seen; touch open").await?;
    scene.run("queue retry --all --yes").await?;
    scene.shows("transfers list", "deleted the original x.zip; discarded the work area").await?;
    shell(folder.path(), "cat a.csv b.csv | cmp - seen").await?;
    assert!(scene.paths("alice").await?.is_empty());
    assert_eq!(scene.get(1, "bob", "in/PAY-b.csv").await?.1, b"two\n");
    scene.converged().await
}

#[tokio::test]
async fn kept_files_expire_and_no_step_loses_the_only_copy() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let folder = tempfile::tempdir()?;
    assert!(scene.refusal("route set alice --step 'afterwards for=3m'").await?.contains("minutes or as months"));
    for (name, steps) in [
        ("a", "--step 'copy folder=in' --step delete"),
        ("b", "--step publish=alice:in --step delete"),
        ("c", "--step publish=alice:in --step 'afterwards original=delete'"),
    ] {
        scene.run(&format!("route set alice {steps}")).await?;
        assert_eq!(scene.process(&format!("in/{name}"), name).await?, "");
        scene.shows("transfers list", &format!("left in/{name}, which")).await?;
    }
    assert_eq!(scene.paths("alice").await?, ["in/a", "in/b", "in/c"]);

    scene.run("route set alice --step decompress --step 'afterwards results=keep max_size=1kB'").await?;
    let packed = shell(folder.path(), "seq 1000 | gzip").await?;
    assert!(scene.process("large.gz", packed).await?.contains("larger than the work area of 1000 bytes"));

    let set = "schedule set alice pack --every 1h --paused --step 'select folder=in' --step 'compress name=all.zip'";
    assert!(scene.refusal(&format!("{set} --step 'afterwards results=keep'")).await?.contains("finds them again"));
    // The second `select` finds nothing, which must not skip the last step.
    let ending = "--step 'copy folder=out' --step 'select folder=none' --step 'afterwards folder=sent for=2s'";
    scene.run(&format!("{set} {ending}")).await?;
    scene.run("schedule run alice pack").await?;
    scene.shows("schedule show alice pack", "moved the original in/a, in/b, in/c to /sent").await?;
    let have_expired = |list: &FileList| {
        let mut paths: Vec<_> = list.items.iter().map(|file| file.path.as_str()).collect();
        paths.sort_unstable();
        paths == ["large.gz", "out/all.zip"]
    };
    scene.wait_for("the kept files have expired", 0, "files list --account alice", have_expired).await?;
    let steps = "--step 'select folder={partner.dir}' --step 'afterwards folder=out'";
    scene.run(&format!("schedule set alice again --every 1h --paused {steps}")).await?;
    scene.run("account set alice --variable dir=out").await?;
    scene.run("schedule run alice again").await?;
    scene.shows("schedule show alice again", "select: with the values of the account alice").await?;
    let activity = scene.shows("activity list", "expiry set by event").await?;
    let rows = activity["items"].as_array().context("no items")?;
    assert_eq!(rows.iter().filter(|row| row["kind"] == "delete").count(), 3);
    Ok(())
}
