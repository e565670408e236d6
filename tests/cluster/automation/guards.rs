//! Guards, while equal payments arrive through two nodes and the primary dies.

use anyhow::Result;
use flotilla_local_cluster::wait_until;

use crate::common::{DEADLINE, Scene};

const PAYMENTS: u8 = 6;

#[tokio::test]
async fn of_two_equal_payments_exactly_one_passes_although_the_primary_dies() -> Result<()> {
    let mut scene = Scene::automated(3, &[]).await?;
    scene.partner("host", &[]).await?;
    scene
        .run("route set alice --step 'guard same=contents sequence={part:2} series={part:3}' --step publish=host")
        .await?;
    let primary = scene.primary_as_seen_by(0).await?;
    for number in 1..=PAYMENTS {
        let one = format!("PAY_{number}_a");
        let other = format!("PAY_{number}_b");
        tokio::try_join!(
            scene.upload(primary, "alice", &one, vec![number]),
            scene.upload((primary + 1) % 3, "alice", &other, vec![number]),
        )?;
    }
    scene.crash(primary).await?;
    let (passed, held) = wait_until("a verdict on every file", DEADLINE, async || {
        let passed = scene.paths("host").await?;
        let held = scene.run("transfer list --state held").await?;
        let held = held["items"].as_array().cloned().unwrap_or_default();
        Ok((passed.len() + held.len() == 2 * usize::from(PAYMENTS)).then_some((passed, held)))
    })
    .await?;
    let numbers: Vec<_> = passed.iter().filter_map(|path| path.split('_').nth(1)?.parse::<u8>().ok()).collect();
    assert_eq!(numbers, Vec::from_iter(1..=PAYMENTS), "{held:?}");
    let names_original = |row: &serde_json::Value| row.to_string().contains("has the same contents as PAY_");
    assert!(held.iter().all(names_original), "{held:?}");
    assert!(scene.metrics(0).await?.contains("flotilla_guard_remembered_files 12"));

    // The partner restarts one of its sequences.
    scene.upload(0, "alice", "OLD_1_a", vec![100]).await?;
    scene.shows("transfer list --state held", "OLD_1_a repeats the number 1 of PAY_1_a").await?;
    assert!(scene.refusal("guard set --account alice --next 2").await?.contains("no sequence or size"));
    scene.run("guard set --account alice --series a --next 2").await?;
    scene.shows("guard show --account alice", "\"next_number\":2").await?;
    assert_eq!(scene.process("NEW_2_a", vec![101]).await?, "");
    scene.shows("guard list", "\"files\":14").await?;

    // A whole file follows its truncated beginning.
    scene.run("route set alice --step 'guard same=contents' --step publish=host").await?;
    assert_eq!(scene.process("cut", vec![7, 8]).await?, "");
    scene.upload(0, "alice", "again/cut", vec![7, 8, 9]).await?;
    scene.shows("transfer list --state held", "cut repeats or continues transfer").await?;

    // A short truncated copy follows the whole file under another name.
    assert_eq!(scene.process("wages", b"470001;125.00\n470002;80.45\n".to_vec()).await?, "");
    scene.upload(0, "alice", "short", b"470001;125.00\n47".to_vec()).await?;
    scene.shows("transfer list --state held", "short begins like transfer").await?;

    // Files that differ only after their last prefix are no twins, in either order.
    for end in ["22", "333", "1"] {
        assert_eq!(scene.process(end, format!("{}{end}", "x".repeat(700)).into_bytes()).await?, "");
    }

    // Only the contents reveal a copy without a complete line, in either order.
    scene.upload(0, "alice", "stub", b"470001;125.00".to_vec()).await?;
    scene.shows("transfer list --state held", "stub begins like transfer").await?;
    assert_eq!(scene.process("start", b"470003;9.00".to_vec()).await?, "");
    scene.upload(0, "alice", "rent", b"470003;9.00\n470004;1.00\n".to_vec()).await?;
    scene.shows("transfer list --state held", "rent begins like transfer").await.map(drop)
}

#[tokio::test]
async fn an_archive_that_a_guard_has_compared_unopened_is_not_unpacked_for_a_delivery() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.partner("host", &[]).await?;
    let steps = "--step 'guard same=contents' --step decompress --step publish=host";
    let refusal = scene.refusal(&format!("route set alice {steps}")).await?;
    assert!(refusal.contains("add a guard directly after decompress"), "{refusal}");

    scene.run("route set alice --step 'guard same=contents'").await?;
    let steps = "--step 'select names=*.gz' --step decompress --step publish=host";
    scene.run(&format!("schedule set alice pay --every 1h --paused {steps}")).await?;
    let folder = tempfile::tempdir()?;
    let archive = super::shell(folder.path(), "echo 10.00 | gzip").await?;
    scene.upload(0, "alice", "pay.gz", archive).await?;
    scene.shows("guard list", "\"files\":1").await?;
    scene.run("schedule run alice pay").await?;
    scene.shows("queue list", "a guard has compared pay.gz only before decompress").await?;
    let steps = "--step 'guard same=contents' --step decompress --step publish=host";
    let refusal = scene.refusal(&format!("queue retry --all --yes {steps}")).await?;
    assert!(refusal.contains("add a guard directly after decompress"), "{refusal}");
    assert!(scene.paths("host").await?.is_empty());
    Ok(())
}

#[tokio::test]
async fn a_guard_after_wait_for_compares_the_payments_and_not_their_triggers() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.partner("host", &[]).await?;
    let steps = "--step 'when names=*.xml' --step 'read from=xml values=id=Id' --step 'wait-for names={stem}.ok include' \
        --step 'guard same=contents id={value.id}' --step publish=host --step delete";
    scene.run(&format!("route set alice {steps}")).await?;
    for (name, id) in [("monday", 1), ("tuesday", 2), ("again", 1)] {
        scene.upload(0, "alice", &format!("{name}.ok"), b"ok".to_vec()).await?;
        let payment = format!("<Pay><Id>{id}</Id><Note>{name}</Note></Pay>");
        let transfer = scene.upload(0, "alice", &format!("{name}.xml"), payment.into_bytes()).await?;
        let state = if name == "again" { "Held" } else { "Processed" };
        scene
            .wait_for(state, 0, &format!("transfer show {transfer}"), |row: &serde_json::Value| row["state"] == state)
            .await?;
    }
    assert_eq!(scene.paths("host").await?, ["monday.ok", "monday.xml", "tuesday.ok", "tuesday.xml"]);

    for (name, id, state) in [("wednesday", 3, "Processed"), ("thursday", 4, "Held")] {
        scene.upload(0, "alice", &format!("{name}.ok"), b"A;100".to_vec()).await?;
        let payment = format!("<Pay><Id>{id}</Id></Pay>");
        let transfer = scene.upload(0, "alice", &format!("{name}.xml"), payment.into_bytes()).await?;
        scene
            .wait_for(state, 0, &format!("transfer show {transfer}"), |row: &serde_json::Value| row["state"] == state)
            .await?;
    }
    Ok(())
}
