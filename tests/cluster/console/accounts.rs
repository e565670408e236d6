//! A partner's sessions and uploads: viewing and ending them on the account's page.

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use reqwest::{Method, StatusCode};

use super::{at, console};
use crate::browser::Browser;
use crate::common::{DEADLINE, Scene};
use crate::{partner, uploads};

const HALF: usize = 200_000;

#[tokio::test]
async fn a_partners_session_and_upload_can_be_viewed_and_ended() -> Result<()> {
    let scene = Scene::with_administrator(3, "administrator").await?;
    scene.partner("alice", &[]).await?;
    scene.converged().await?;
    let browser = at(&scene, 0, "accounts").await?;
    browser.click("main tbody td:first-child a").await?;
    browser.arrives_at("/console/accounts/alice").await?;
    browser.click(".tabs a[href$=activity]").await?;
    browser.reads("#sessions .empty", "Nobody is logged in").await?;
    browser.reads("#uploads .empty", "There are no unfinished uploads").await?;

    let alice = partner::at(&scene, 1).await?;
    let upload = uploads::begin(&scene, 2, 2 * HALF).await?;
    let half = uploads::part(&scene, 2, &upload, 0).body(vec![7; HALF]).send().await?;
    ensure!(half.status() == StatusCode::NO_CONTENT, "{}", half.text().await?);
    scene.converged().await?;
    browser.open(&console(&scene, 0, "accounts/alice/activity")).await?;
    browser.reads("#sessions tbody", "HeadlessChrome").await?;
    browser.reads("#uploads tbody", "in/large.bin").await?;
    let row = browser.text_of("#uploads tbody").await?;
    ensure!(row.contains("200 kB 400 kB "), "{row}");
    is_for_everybody(&browser, &console(&scene, 0, "accounts/alice/activity")).await?;

    browser.click("#uploads form button").await?;
    let question = browser.confirm().await?;
    ensure!(
        question.contains("The 200 kB received so far will be deleted") && question.contains("cannot be undone"),
        "{question}"
    );
    browser.reads("[role=status]", "The upload was cancelled").await?;
    browser.reads("#uploads .empty", "There are no unfinished uploads").await?;
    for index in 0..3 {
        let answer = uploads::ask(&scene, index, Method::HEAD, &upload).send().await?;
        ensure!(answer.status() == StatusCode::NOT_FOUND, "node {} says {}", index + 1, answer.status());
    }

    // Ending the upload leaves the partner logged in. Ending the session does not.
    alice.open(&partner::page(&scene, 2, "web/files/")).await?;
    alice.arrives_at("/web/files/").await?;
    browser.click("#sessions form button").await?;
    let question = browser.confirm().await?;
    ensure!(question.contains("will have to log in again"), "{question}");
    browser.reads("[role=status]", "The session was ended").await?;
    browser.reads("#sessions .empty", "Nobody is logged in").await?;
    wait_until("the partner is redirected to the login", DEADLINE, async || {
        alice.open(&partner::page(&scene, 2, "web/files/")).await?;
        Ok((alice.path().await? == "/web/login").then_some(()))
    })
    .await?;
    alice.close().await?;
    browser.close().await
}

/// Checks accessibility with rows in both tables, which [`super::every_page_is_accessible_in_light_and_dark_mode`] does not cover.
async fn is_for_everybody(browser: &Browser, url: &str) -> Result<()> {
    for scheme in ["dark", "light"] {
        browser.looks(false, scheme).await?;
        // Reload, because the buttons' colours are briefly in transition on a page that is already open.
        browser.open(url).await?;
        let barriers = browser.barriers().await?;
        ensure!(barriers.is_empty(), "{scheme}: {barriers:#?}");
        browser.picture(&format!("account-{scheme}")).await?;
    }
    Ok(())
}
