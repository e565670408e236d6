//! The partner page, tested as a person uses it: in a browser, against three real nodes.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use crate::browser::Browser;
use crate::common::{DEADLINE, PASSWORD, Scene};

const NEW_PASSWORD: &str = "another long password";
const INTERRUPTED_BYTES: usize = 3 << 20;

pub(crate) fn page(scene: &Scene, index: usize, path: &str) -> String {
    format!("{}/{path}", scene.cluster.nodes[index].transfer_url())
}

async fn log_in(browser: &Browser, password: &str) -> Result<()> {
    browser.fill("[name=name]", "alice").await?;
    browser.fill("[name=password]", password).await?;
    browser.click("main button").await
}

/// A browser that is logged in at a node.
pub(crate) async fn at(scene: &Scene, index: usize) -> Result<Browser> {
    let browser = Browser::start().await?;
    browser.open(&page(scene, index, "")).await?;
    browser.arrives_at("/web/login").await?;
    log_in(&browser, PASSWORD).await?;
    browser.arrives_at("/web/files/").await?;
    Ok(browser)
}

fn file(folder: &Path, name: &str, length: usize) -> Result<(std::path::PathBuf, Vec<u8>)> {
    let bytes: Vec<u8> = (0..length).map(|at| (at / 5 + at % 253) as u8).collect();
    let path = folder.join(name);
    std::fs::write(&path, &bytes)?;
    Ok((path, bytes))
}

#[tokio::test]
async fn a_partner_manages_files_in_the_browser() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let folder = tempfile::tempdir()?;
    let (path, bytes) = file(folder.path(), "report ä <b>.csv", 200_000)?;
    let browser = at(&scene, 0).await?;
    browser.picture("partner-empty").await?;
    browser.click("#options summary").await?;
    browser.fill("[name=into]", "in/march").await?;
    browser.choose_file("[name=file]", &path).await?;
    browser.reads(".uploads .done .state", "Sent").await?;
    browser.reads("#files", "in/").await?;
    let (status, stored) = scene.get(1, "alice", "in/march/report%20%C3%A4%20%3Cb%3E.csv").await?;
    ensure!(status == StatusCode::OK && stored == bytes, "{status}, {} bytes", stored.len());

    // The session is valid on every node.
    browser.open(&page(&scene, 2, "web/files/in/march/")).await?;
    browser.reads("#files", "report ä <b>.csv").await?;
    let downloads = tempfile::tempdir()?;
    browser.downloads_to(downloads.path()).await?;
    browser.click("#files .name a").await?;
    // The browser may adapt the file name to its operating system.
    let fetched = wait_until("the file is fetched", DEADLINE, async || {
        let mut found = std::fs::read_dir(downloads.path())?.filter_map(Result::ok).map(|entry| entry.path());
        Ok(found.find(|path| path.extension().is_some_and(|kind| kind == "csv")))
    })
    .await?;
    ensure!(std::fs::read(fetched)? == bytes, "other bytes were fetched");

    browser.click(".actions summary").await?;
    browser.picture("partner-folder").await?;
    browser.fill("[name=to]", "in/march/report.csv").await?;
    browser.click(".actions form[action$=rename] button").await?;
    browser.reads("[role=status]", "renamed").await?;
    browser.click(".actions summary").await?;
    browser.click(".actions button.danger").await?;
    let question = browser.confirm().await?;
    ensure!(question == "Delete report.csv?", "{question}");
    browser.reads("[role=status]", "deleted").await?;
    browser.arrives_at("/web/files/in/march/").await?;
    browser.close().await
}

#[tokio::test]
async fn a_file_dropped_on_the_page_is_uploaded() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let bytes: Vec<u8> = (0..20_000).map(|at| (at / 5 + at % 253) as u8).collect();
    let browser = at(&scene, 0).await?;
    browser.click("#options summary").await?;
    browser.fill("[name=into]", "in").await?;
    browser.drop_file("#send .hint", "dropped ä.bin", &bytes).await?;
    browser.reads(".uploads .done .name", "in/dropped ä.bin").await?;
    browser.reads(".uploads .done .state", "Sent").await?;
    ensure!(!browser.has("#send.over").await?, "the page looks as if a file were still over it");
    browser.picture("partner-dropped").await?;
    for index in [1, 2] {
        let (status, stored) = scene.get(index, "alice", "in/dropped%20%C3%A4.bin").await?;
        ensure!(status == StatusCode::OK && stored == bytes, "node {}: {status}, {} bytes", index + 1, stored.len());
    }
    browser.close().await
}

#[tokio::test]
async fn folder_uploads_replace_nothing_without_confirmation() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    let dir = tempfile::tempdir()?;
    let year = dir.path().join("2026");
    for (month, text) in [("january", "1"), ("february", "2")] {
        std::fs::create_dir_all(year.join(month))?;
        std::fs::write(year.join(month).join("report.csv"), text)?;
    }
    let browser = at(&scene, 0).await?;
    browser.choose_file("#tree input", &year).await?;
    browser.reads("#files", "2026/").await?;
    for (month, text) in [("january", "1"), ("february", "2")] {
        let (_, stored) = scene.get(0, "alice", &format!("2026/{month}/report.csv")).await?;
        ensure!(stored == text.as_bytes(), "{month}");
    }
    let again = dir.path().join("report.csv");
    std::fs::write(&again, "3")?;
    browser.click("#options summary").await?;
    browser.fill("[name=into]", "2026/january").await?;
    browser.choose_file("[name=file]", &again).await?;
    browser.reads(".uploads", "There is already a file with this name").await?;
    browser.picture("partner-equal-names").await?;
    browser.click(".uploads button[aria-label^='Keep both']").await?;
    browser.reads(".uploads", "Sent as 2026/january/report (2).csv").await?;
    let (_, kept) = scene.get(0, "alice", "2026/january/report.csv").await?;
    let (_, new) = scene.get(0, "alice", "2026/january/report%20(2).csv").await?;
    ensure!(kept == b"1" && new == b"3", "one has replaced the other");
    // The list refreshes shortly after a file has arrived, unless something in it is selected.
    wait_until("the folder is chosen", DEADLINE, async || {
        let is_chosen = browser.has("#files :checked").await?;
        if !is_chosen {
            browser.click("#files [name=name]").await?;
        }
        Ok(is_chosen.then_some(()))
    })
    .await?;
    browser.picture("partner-chosen").await?;
    let downloads = tempfile::tempdir()?;
    browser.downloads_to(downloads.path()).await?;
    browser.click("#chosen button").await?;
    wait_until("the archive is there", DEADLINE, async || {
        Ok(std::fs::read(downloads.path().join("2026.zip")).is_ok_and(|bytes| bytes.starts_with(b"PK")).then_some(()))
    })
    .await?;
    browser.close().await
}

#[tokio::test]
async fn an_interrupted_upload_resumes_after_leaving_the_page() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let folder = tempfile::tempdir()?;
    let (path, bytes) = file(folder.path(), "large.bin", INTERRUPTED_BYTES)?;
    let browser = at(&scene, 0).await?;
    browser.sends(Some(400 << 10)).await?;
    browser.choose_file("[name=file]", &path).await?;
    wait_until("a third of the file is sent", DEADLINE, async || {
        let shown = browser.run("return document.querySelector('.uploads progress').value").await?;
        Ok((shown.as_f64().unwrap_or(0.0) > INTERRUPTED_BYTES as f64 / 3.0).then_some(()))
    })
    .await?;
    browser.picture("partner-sending").await?;
    browser.click(".uploads button").await?;
    browser.reads(".uploads .state", "Paused").await?;
    wait_until("the received bytes are kept", DEADLINE, async || {
        let kept = "flotilla_gateway_upload_parts_interrupted_total 1";
        Ok(scene.metrics(0).await?.contains(kept).then_some(()))
    })
    .await?;
    ensure!(scene.get(1, "alice", "large.bin").await?.0 == StatusCode::NOT_FOUND, "half a file has appeared");
    browser.sends(None).await?;
    browser.open(&page(&scene, 0, "web/files/")).await?;
    browser.reads(".uploads .state", "Interrupted").await?;
    browser.picture("partner-interrupted").await?;
    browser.choose_file("[name=file]", &path).await?;
    browser.reads(".uploads .done .state", "resumed at").await?;
    let state = browser.text_of(".uploads .done .state").await?;
    browser.picture("partner-resumed").await?;
    let from = state.split("resumed at ").nth(1).context("nothing is said of where it resumed")?;
    ensure!(!from.starts_with("0 "), "{state}");
    let (status, stored) = scene.get(2, "alice", "large.bin").await?;
    ensure!(status == StatusCode::OK && stored == bytes, "{status}, {} bytes", stored.len());
    browser.close().await
}

#[tokio::test]
async fn the_old_password_is_rejected_after_a_password_change() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let browser = at(&scene, 0).await?;
    browser.click(".who a[href='/web/password']").await?;
    browser.arrives_at("/web/password").await?;
    for (old, reads) in [("not the old one", "old password is wrong"), (PASSWORD, "")] {
        browser.fill("[name=old]", old).await?;
        browser.fill("[name=password]", NEW_PASSWORD).await?;
        browser.fill("[name=again]", NEW_PASSWORD).await?;
        if reads.is_empty() {
            browser.picture("partner-password").await?;
        }
        browser.click("main button").await?;
        if !reads.is_empty() {
            browser.reads("[role=alert]", reads).await?;
        }
    }
    browser.arrives_at("/web/login").await?;
    browser.reads("[role=status]", "The password was changed").await?;
    log_in(&browser, PASSWORD).await?;
    browser.reads("[role=alert]", "The name or the password is wrong").await?;
    browser.picture("partner-login-refused").await?;
    log_in(&browser, NEW_PASSWORD).await?;
    browser.arrives_at("/web/files/").await?;
    browser.click(".who button").await?;
    browser.reads("[role=status]", "You have logged out").await?;
    browser.close().await
}

#[tokio::test]
async fn a_partner_can_add_and_remove_an_ssh_key() -> Result<()> {
    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
    let scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    let browser = at(&scene, 0).await?;
    browser.click(".who a[href='/web/keys']").await?;
    browser.arrives_at("/web/keys").await?;
    for (text, element, reads) in
        [("ssh-ed25519 AAAA", "[role=alert]", "This is not an SSH public key"), (KEY, "td", "<b>laptop")]
    {
        browser.fill("[name=public_keys]", text).await?;
        browser.fill("[name=label]", "<b>laptop").await?;
        browser.click("form.stack button").await?;
        browser.reads(element, reads).await?;
    }
    let known = || async { scene.cluster.command(0, &["account", "key", "list", "alice"]).await };
    assert_eq!(known().await?[0]["public_key"], KEY);
    browser.click("td button").await?;
    assert!(browser.confirm().await?.starts_with("Remove the key <b>laptop?"));
    browser.reads("[role=status]", "removed").await?;
    assert_eq!(known().await?.as_array().map(Vec::len), Some(0));
    browser.close().await
}

/// A partner who sends archives that go to another account, and collects statements.
async fn with_folders() -> Result<Scene> {
    let scene = Scene::start(1).await?;
    scene.partner("ledger", &[]).await?;
    scene.partner("alice", &[]).await?;
    scene
        .upload(
            0,
            "alice",
            "out/a rather long name of a file, as they come from elsewhere (2026-01-31).pdf",
            vec![1; 9],
        )
        .await?;
    let folders =
        ["--folder", "in=send; title=Payment files; names=*.zip", "--folder", "out=collect; title=Statements"];
    for command in [
        &[&["account", "set", "alice", "--rights", "/=list"][..], &folders].concat()[..],
        &["route", "set", "alice", "--step", "decompress", "--step", "publish=ledger"],
        &["expect", "add", "alice", "payments", "--folder", "in", "--by", "14:00"],
        &["param", "set", "PartnerPage.colour", "#123a32"],
        &["param", "set", "PartnerPage.contact", "files@bank.example"],
    ] {
        scene.cluster.command(0, command).await?;
    }
    Ok(scene)
}

#[tokio::test]
async fn a_phone_shows_what_became_of_a_file_and_the_pages_are_accessible() -> Result<()> {
    let scene = with_folders().await?;
    let dir = tempfile::tempdir()?;
    let browser = at(&scene, 0).await?;
    browser.looks(true, "light").await?;
    // `1` in gzip's format, and a ZIP file that ends early.
    let good = b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x33\x04\0\xb7\xef\xdc\x83\x01\0\0\0";
    for (name, contents, state) in
        [("good.zip", &good[..], "Delivered"), ("cut.zip", &b"PK\x03\x04 cut"[..], "Not accepted")]
    {
        std::fs::write(dir.path().join(name), contents)?;
        browser.choose_file(".quick [name=file]", &dir.path().join(name)).await?;
        browser.reads("#sent li .badge", state).await?;
    }
    browser.reads("#sent .why", "damaged or incomplete").await?;
    browser.reads("#sent .badge.new", "1 new").await?;
    browser.reads("#due", "Payment files").await?;
    ensure!(browser.has("#due .due time").await? && !browser.text().await?.contains("ledger"));
    browser.picture("partner-phone").await?;
    browser.click(".languages summary").await?;
    browser.click(".languages a[lang=de]").await?;
    browser.reads("#sent li .badge", "Nicht angenommen").await?;
    for (is_narrow, scheme) in [(false, "light"), (true, "dark")] {
        browser.looks(is_narrow, scheme).await?;
        for (path, name) in [
            ("web/login", "login"),
            ("web/files/", "top"),
            ("web/files/out/", "files"),
            ("web/receipts/transfers", "receipts"),
            ("web/receipts/transfers/2", "receipt"),
            ("web/password", "password"),
            ("web/keys", "keys"),
            ("web/files/nowhere/", "problem"),
        ] {
            browser.open(&page(&scene, 0, path)).await?;
            browser.unfold().await?;
            let barriers = browser.barriers().await?;
            ensure!(barriers.is_empty(), "{path}, {scheme}: {barriers:#?}");
            ensure!(!browser.scrolls_sideways().await?, "{path} scrolls sideways");
            browser.picture(&format!("partner-{name}-{scheme}")).await?;
        }
    }
    browser.close().await
}
