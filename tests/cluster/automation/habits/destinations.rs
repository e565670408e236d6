//! `send` with several destinations, of which some hang, refuse a file or lose their node.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::HeldPart;
use flotilla_test_servers::smtp::SmtpServer;

use crate::common::{DEADLINE, Scene};

#[tokio::test]
async fn hanging_sites_that_outnumber_the_workers_delay_no_other_destination() -> Result<()> {
    let mut scene = Scene::with_files(0).await?;
    scene.run("param set Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads 1").await?;
    scene.partner("bob", &[]).await?;
    let hanging = scene.sender("hanging", "timeout=5m", &[]).await?;
    let good = scene.sender("good", "", &[]).await?;
    hanging.hold(0, HeldPart::Answer);
    let send = "send sites=hanging,good accounts=bob folders=good=in,bob=new";
    scene.run(&format!("route set alice --step '{send}' --step delete")).await?;
    let transfer = scene.upload(0, "alice", "pay", vec![1]).await?;
    wait_until("only the hanging site lacks the file", DEADLINE, async || {
        let view = scene.transfer(0, transfer).await?;
        let states: Vec<_> = view.destinations.iter().map(|one| one.state.as_str()).collect();
        Ok((states == ["in-progress", "delivered", "delivered"]).then_some(()))
    })
    .await?;
    assert!(hanging.is_holding());
    assert_eq!((scene.paths("alice").await?, scene.paths("bob").await?), (vec!["pay".into()], vec!["new/pay".into()]));

    // The held request ends with its connection.
    scene.crash(0).await?;
    assert_eq!(scene.ended(0, transfer).await?.state, "Processed");
    assert_eq!(hanging.ledger().renamed, [b"box/pay"]);
    assert_eq!(good.ledger().renamed, [b"box/in/pay"]);
    assert_eq!((scene.paths("alice").await?.len(), scene.paths("bob").await?.len()), (0, 1));
    Ok(())
}

#[tokio::test]
async fn a_failed_destination_keeps_its_order_and_numbers_and_is_retried_alone() -> Result<()> {
    let scene = Scene::with_files(0).await?;
    let strict = scene.sender("strict", "in_order", &[]).await?;
    let good = scene.sender("good", "", &[]).await?;
    let steps = "--step 'send site=strict sites=good name=P{counter}' --step on-failure --step 'copy folder=failed'";
    scene.run(&format!("route set alice {steps}")).await?;
    strict.put("box/P1", "an earlier file");
    let first = scene.upload(0, "alice", "a", vec![1]).await?;
    for name in ["b", "c"] {
        scene.upload(0, "alice", name, vec![2]).await?;
    }
    wait_until("the good site has all files", DEADLINE, async || Ok((good.ledger().renamed.len() == 3).then_some(())))
        .await?;
    scene.shows("files list --account alice", "failed/a").await?;
    let view = scene.transfer(0, first).await?;
    assert!(view.failure.context("no failure")?.starts_with("delivery to strict: "));
    assert_eq!((view.destinations[0].state.as_str(), strict.ledger().renamed.len()), ("failed", 0));
    let tested = scene.run("route test alice --file a").await?.to_string();
    assert!(tested.contains("logged in to strict") && tested.contains("logged in to good"), "{tested}");

    strict.withdraw("box/P1");
    scene.run(&format!("queue retry {}", view.destinations[0].event.context("no event")?)).await?;
    assert_eq!(scene.drained(0).await?.queue.dead, 0);
    assert_eq!(strict.ledger().renamed, [b"box/P1", b"box/P2", b"box/P3"]);
    assert_eq!((good.ledger().renamed.len(), scene.transfer(0, first).await?.state.as_str()), (3, "Processed"));
    Ok(())
}

#[tokio::test]
async fn a_file_is_not_done_while_a_destination_beside_the_main_one_lacks_it() -> Result<()> {
    let (scene, smtp) = tokio::try_join!(Scene::with_files(0), SmtpServer::start())?;
    let side = scene.sender("side", "", &[]).await?;
    let _bank = scene.sender("bank", "", &[]).await?;
    // The file would wait for these schedules.
    for name in ["side", "bank"] {
        scene.run(&format!("schedule remove alice {name}")).await?;
    }
    scene
        .run(&format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url))
        .await?;
    let mail = "--step on-failure --step 'notify mail=relay to=ops@example.org'";
    scene.run(&format!("route set alice --step 'send sites=bank,side main=bank' {mail}")).await?;
    side.put("box/pay", "an earlier file");
    let transfer = scene.upload(0, "alice", "pay", vec![1]).await?;
    let mails = || smtp.mails().concat().replace("=\r\n", "").replace("=\n", "");
    wait_until("the failure is mailed", DEADLINE, async || {
        let is_open = scene.transfer(0, transfer).await?.shown_state() == "Processed, delivery failed";
        Ok((is_open && !mails().is_empty() && scene.status_of(0).await?.queue.dead == 1).then_some(()))
    })
    .await?;

    scene.run("queue discard --all --account alice --yes").await?;
    wait_until("the end is mailed", DEADLINE, async || {
        anyhow::ensure!(mails().contains("For the result at side"), "{}", mails());
        Ok(Some(()))
    })
    .await?;
    assert_eq!(scene.transfer(0, transfer).await?.shown_state(), "Processed");
    Ok(())
}
