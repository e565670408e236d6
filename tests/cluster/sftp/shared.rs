//! Shared folders, and limits on connections, bandwidth and passwords, from the partner's side.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_clock::machine_ms;
use flotilla_local_cluster::wait_until;
use reqwest::{Method, StatusCode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use totp_rs::Totp;

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::browser::Browser;
use crate::common::{DEADLINE, PASSWORD};

#[tokio::test]
async fn partners_in_a_group_share_a_folder() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    let command = async |arguments: &[&str]| workdir.scene.cluster.command(0, arguments).await;
    for partner in ["ann", "eve"] {
        workdir.scene.partner(partner, &["checksum"]).await?;
    }
    command(&["group", "set", "dealers", "--share", "prices=ann/out/prices=upload-only"]).await?;
    command(&["account", "set", ACCOUNT, "--group", "dealers"]).await?;
    workdir.file("today", 300_000)?;
    workdir.sftp(0, "put today prices/today\nput today own\n").await?;
    // The owner has the file on every node and over every protocol. Other accounts do not.
    let (status, bytes) = workdir.scene.get(1, "ann", "out/prices/today").await?;
    assert_eq!((status, bytes), (StatusCode::OK, std::fs::read(workdir.path("today"))?));
    assert_eq!(workdir.scene.get(2, "eve", "prices/today").await?.0, StatusCode::NOT_FOUND);
    let listing = workdir.sftp(2, "ls -1\nls -1 prices\n").await?;
    let names: Vec<_> = listing.lines().filter(|line| !line.starts_with("sftp>")).map(str::trim).collect();
    assert_eq!(names, ["own", "prices", "prices/today"]);
    for refused in ["get prices/today back", "rm prices/today", "rename prices mine", "rmdir prices"] {
        assert!(!workdir.sftp_with(0, &[], &format!("{refused}\n")).await?.is_success, "{refused}");
    }
    let shown = command(&["account", "show", ACCOUNT]).await?;
    assert_eq!(shown["in_force"]["shared_folders"][0]["account"], "ann");
    assert_eq!(shown["used_files"], 1);
    // The transfer log shows the sender, and the sender's route has run.
    let sent = workdir.transfers_of("prices/today").await?;
    assert_eq!(sent.len(), 1);
    let refused = command(&["account", "remove", "ann"]).await.unwrap_err().to_string();
    assert!(refused.contains("has files") || refused.contains("shares the folder"), "{refused}");

    // Move a file from the account's own folder to the shared one.
    let url = |path: &str| workdir.scene.file_url(1, path);
    let request = workdir.scene.cluster.client().request(Method::from_bytes(b"MOVE")?, url("own"));
    let request = request.header("destination", url("prices/own")).basic_auth(ACCOUNT, Some(PASSWORD));
    assert_eq!(request.send().await?.status(), StatusCode::CREATED);
    assert_eq!(workdir.scene.get(2, "ann", "out/prices/own").await?.0, StatusCode::OK);
    Ok(())
}

#[tokio::test]
async fn connection_and_bandwidth_limits_are_enforced_per_account() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let set = async |arguments: &[&str]| {
        workdir.scene.cluster.command(0, &[&["account", "set", ACCOUNT], arguments].concat()).await
    };
    workdir.file("large", 3_000_000)?;
    workdir.sftp(0, "put large large\n").await?;
    set(&["--sessions", "1", "--bandwidth", "1MB"]).await?;
    // While one connection stays open, a second one is refused with the reason.
    let mut staying = wait_until("a connection holds the only slot", DEADLINE, async || {
        let mut first = workdir.command("sftp", &[]).args(workdir.sftp_arguments(0, &[])).spawn()?;
        first.stdin.as_mut().context("no standard input")?.write_all(b"pwd\n").await?;
        // The client prints the command after its login, and nothing if it is refused.
        let printed = first.stdout.as_mut().context("no standard output")?.read(&mut [0]).await?;
        Ok((printed > 0).then_some(first))
    })
    .await?;
    let second = workdir.sftp_with(0, &[], "ls\n").await?;
    assert!(!second.is_success && second.text.contains("transfers on one node (1)"), "{}", second.text);
    assert_eq!(workdir.scene.get(0, ACCOUNT, "large").await?.0, StatusCode::SERVICE_UNAVAILABLE);
    drop(staying.stdin.take());
    staying.wait().await?;
    // Transfer 3 MB at 1 MB/s. The first tenth of a second is not throttled.
    for program in ["sftp", "https"] {
        let begun = Instant::now();
        if program == "sftp" {
            wait_until("the connection slot is free", DEADLINE, async || {
                Ok(workdir.sftp_with(0, &[], "get large back\n").await?.is_success.then_some(()))
            })
            .await?;
        } else {
            wait_until("the connection slot is free", DEADLINE, async || {
                Ok((workdir.scene.get(0, ACCOUNT, "large").await?.0 == StatusCode::OK).then_some(()))
            })
            .await?;
        }
        assert!(begun.elapsed() > Duration::from_millis(2500), "{program}: {:?}", begun.elapsed());
    }
    // If this limit stayed in force, the download would take 150 s and time out.
    set(&["--sessions", "0", "--bandwidth", "20000"]).await?;
    workdir.file("small", 10)?;
    workdir.sftp(0, "put small\nget small back\n").await?;
    set(&["--bandwidth", "0"]).await?;
    workdir.sftp(0, "get large back\n").await.map(drop)
}

#[tokio::test]
async fn a_password_alone_is_not_enough_for_https_when_a_code_is_required() -> Result<()> {
    let workdir = PartnerFolder::start(2).await?;
    workdir.scene.cluster.command(0, &["account", "set", ACCOUNT, "--code-for", "https"]).await?;
    assert_eq!(workdir.scene.get(0, ACCOUNT, "").await?.0, StatusCode::FORBIDDEN);
    let log_in = async |browser: &Browser, index: usize| -> Result<()> {
        let page = workdir.scene.cluster.nodes[index].transfer_url();
        browser.open(&format!("{page}/web/login?next=/web/keys")).await?;
        browser.fill("[name=name]", ACCOUNT).await?;
        browser.fill("[name=password]", PASSWORD).await?;
        browser.click("main button").await?;
        browser.find("[name=code]").await.map(drop)
    };
    // The first login sets up the authenticator.
    let browser = Browser::start().await?;
    log_in(&browser, 0).await?;
    browser.picture("partner-second-factor").await?;
    let uri = browser.find("a[href^=otpauth]").await?.attr("href").await?;
    let totp = Totp::from_url(&uri.context("no otpauth URI")?)?;
    let code_at = |steps: u64| totp.generate(machine_ms() / 1000 + steps * 30).to_string();
    browser.fill("[name=code]", "000000").await?;
    browser.click("main button").await?;
    browser.reads("[role=alert]", "wrong or was used before").await?;
    let first = code_at(0);
    browser.fill("[name=code]", &first).await?;
    browser.click("main button").await?;
    browser.reads(".recovery-codes", "-").await?;
    browser.picture("partner-recovery-codes").await?;
    browser.click("main a.primary").await?;
    browser.arrives_at("/web/keys").await?;

    // From now on the page asks for a code on every node, and accepts each code only once.
    let browser = Browser::start().await?;
    log_in(&browser, 1).await?;
    assert!(!browser.has("a[href^=otpauth]").await?);
    browser.fill("[name=code]", &first).await?;
    browser.click("main button").await?;
    browser.reads("[role=alert]", "wrong or was used before").await?;
    browser.fill("[name=code]", &code_at(1)).await?;
    browser.click("main button").await?;
    browser.arrives_at("/web/keys").await?;
    // Programs with a key are not affected, unless SFTP is configured to require a code too.
    let by_key = async || workdir.sftp_with(0, &["-o", "PreferredAuthentications=publickey"], "ls\n").await;
    assert!(by_key().await?.is_success);
    workdir.scene.cluster.command(0, &["account", "set", ACCOUNT, "--code-for", "https", "--code-for", "sftp"]).await?;
    assert!(!by_key().await?.is_success);
    Ok(())
}
