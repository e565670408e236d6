//! The command, a schedule and the partner report the same files, and `openssl` verifies their reports.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::smtp::SmtpServer;
use serde_json::Value;

use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::receipts::{certificate, get, verified};

#[tokio::test]
async fn staff_schedules_and_partners_get_signed_reports_of_the_same_files() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner("ledger", &[]).await?;
    scene.partner("alice", &["publish=ledger:in"]).await?;
    let id = scene.upload(0, "alice", "order.csv", b"hello".to_vec()).await?;
    scene.ended(0, id).await?;
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("receipts.pem"), certificate(&scene, 0).await?)?;

    let out = dir.path().join("staff").display().to_string();
    let printed = scene.cluster.command(0, &["reconcile", "--since", "1h", "--signed", "--out", &out]).await?;
    assert_eq!(verified(dir.path(), "staff")?, printed);
    assert_eq!(printed["verdict"], "closed");
    assert_eq!(printed["total"]["delivered_once"]["count"], 1);
    assert_eq!(printed["destinations"][0]["destination"], "account:ledger");
    let mut forged = std::fs::read(&out)?;
    let position = forged.windows(6).position(|bytes| bytes == b"closed").context("no verdict")?;
    forged[position] = b'C';
    std::fs::write(dir.path().join("forged"), forged)?;
    assert!(verified(dir.path(), "forged").is_err());

    std::fs::write(dir.path().join("own"), get(&scene, 0, "alice", "reconciliation/signed?since=1h").await?)?;
    let own = verified(dir.path(), "own")?;
    assert!(own["total"] == printed["total"] && !own.to_string().contains("ledger"), "{own}");
    let url = format!("{}/receipts/reconciliation?account=alice", scene.cluster.nodes[0].transfer_url());
    let refusal: Value =
        scene.cluster.client().get(url).basic_auth("ledger", Some(PASSWORD)).send().await?.json().await?;
    assert_eq!(refusal["code"], "bad-query");

    scene.run("account add controlling --logins-only").await?;
    let login = ["account", "login", "add", "controlling", "clerk", "--kind", "program", "--password-stdin"];
    scene.cluster.command_with_input(0, &login, &format!("{PASSWORD}\n")).await?;
    let mut add = vec!["schedule", "add", "controlling", "close", "--cron", "0 0 1 1 *"];
    for step in ["reconcile format=signed audience=operators", "rename name=day.p7m", "afterwards results=keep"] {
        add.extend(["--step", step]);
    }
    scene.cluster.command(0, &add).await?;
    scene.cluster.command(0, &["schedule", "run", "controlling", "close"]).await?;
    let signed = wait_until("the schedule has written its report", DEADLINE, async || {
        let (status, contents) = scene.get(0, "clerk", "day.p7m").await?;
        Ok(status.is_success().then_some(contents))
    })
    .await?;
    std::fs::write(dir.path().join("scheduled"), signed)?;
    assert_eq!(verified(dir.path(), "scheduled")?["total"], printed["total"]);

    scene.partner("bob", &["hold reason=review"]).await?;
    scene.upload(0, "bob", "wages.csv", b"held".to_vec()).await?;
    let failure = scene.cluster.command(0, &["reconcile", "--since", "1h"]).await.err().context("the day is closed")?;
    assert!(format!("{failure:#}").contains("files were open"), "{failure:#}");
    Ok(())
}

#[tokio::test]
async fn the_evening_mail_has_the_verdict_and_the_report_and_reaches_no_partner() -> Result<()> {
    let (scene, smtp) = tokio::try_join!(Scene::start(1), SmtpServer::start())?;
    scene.run("account add ledger --logins-only").await?;
    scene.partner("bob", &["hold reason=review"]).await?;
    scene.upload(0, "bob", "wages.csv", b"held".to_vec()).await?;
    let relay = format!("integration set mail relay --server {} from=files@example.org without_tls", smtp.plain_url);
    scene.run(&relay).await?;
    let settings = "--cron '0 0 1 1 *' --step 'reconcile format=csv audience=operators' \
        --step 'notify mail=relay to=desk@mill.example,ops@example.org' --step 'afterwards results=keep'";
    let refusal = scene
        .run(&format!("schedule add --shared close --accounts ledger {settings}"))
        .await
        .err()
        .context("the schedule is shared")?;
    assert!(format!("{refusal:#}").contains("own schedule"), "{refusal:#}");

    scene.run(&format!("schedule add ledger close {settings}")).await?;
    scene.run("schedule run ledger close").await?;
    let mail = wait_until("the report is mailed", DEADLINE, async || Ok(smtp.mails().pop())).await?;
    // The last text is the beginning of the CSV in Base64.
    for text in ["To: ops@", "Subject: Reconciliation, open:", "still open: 1", "text/csv", "77u/c2luY2Us"] {
        assert!(mail.contains(text), "{text}: {mail}");
    }
    assert_eq!(smtp.mails().len(), 1);
    Ok(())
}

#[tokio::test]
async fn a_payment_is_open_until_its_receiver_has_passed_it_on_also_without_its_row() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.run("param set TransferLog.maxRecords 100").await?;
    for account in ["bank", "hub", "noise"] {
        scene.partner(account, &[]).await?;
    }
    scene.partner("alice", &["guard same=contents", "publish=hub:in", "delete"]).await?;
    scene
        .run("schedule add hub pay --every 1h --paused --step 'select folder=in' --step publish=bank --step delete")
        .await?;
    let id = scene.upload(0, "alice", "pay.xml", b"10.00".to_vec()).await?;
    scene.ended(0, id).await?;
    for number in 0..130 {
        scene.upload(0, "noise", &number.to_string(), vec![1]).await?;
    }
    let command = "reconcile --since 1h --account alice";
    assert!(scene.refusal(command).await?.contains("open"));

    scene.run("schedule run hub pay").await?;
    let report = wait_until("the day is closed", DEADLINE, async || Ok(scene.run(command).await.ok())).await?;
    assert_eq!(report["total"]["delivered_once"]["count"], 1, "{report}");
    assert_eq!(report["exceptions"], serde_json::json!([]));
    Ok(())
}
