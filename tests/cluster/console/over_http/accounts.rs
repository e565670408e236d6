//! A partner's sessions and uploads: viewing and ending them on the account's page.

use anyhow::Result;
use flotilla_test_admin_server::user::USER_AGENT;
use reqwest::{Method, StatusCode};

use super::{anonymous, logged_in};
use crate::common::{PASSWORD, Scene};
use crate::console::accounts::upload_half;
use crate::{partner, uploads};

#[tokio::test]
async fn a_partners_session_and_upload_can_be_viewed_and_ended() -> Result<()> {
    let scene = Scene::with_administrator(2, "administrator").await?;
    scene.partner("alice", &[]).await?;
    scene.converged().await?;
    let account = logged_in(&scene, 0).await?.open("accounts").await.follow("alice").await;
    account.is_at("/console/accounts/alice");
    let page = account.part("main").follow("Activity").await;
    page.reads("#sessions .empty", "Nobody is logged in");
    page.reads("#uploads .empty", "There are no unfinished uploads");

    let alice = anonymous(&scene, 1)?;
    let files = partner::page(&scene, 1, "web/files/");
    let login = alice.open(&partner::page(&scene, 0, "web/login")).await.form("Log in");
    login.fill("Login name", "alice").fill("Password", PASSWORD).submit().await.is_at("/web/files/");
    let upload = upload_half(&scene, 1).await?;
    scene.converged().await?;
    let page = account.part("main").follow("Activity").await;
    page.reads("#sessions tbody", USER_AGENT);
    page.reads("#uploads tbody", "in/large.bin 200 kB 400 kB ");

    let question = "The 200 kB received so far will be deleted. This cannot be undone.";
    let page = page.form("Cancel upload").confirm(question).await;
    page.reads("[role=status]", "The upload was cancelled");
    page.reads("#uploads .empty", "There are no unfinished uploads");
    scene.converged().await?;
    for index in 0..2 {
        let answer = uploads::ask(&scene, index, Method::HEAD, &upload).send().await?;
        assert_eq!(answer.status(), StatusCode::NOT_FOUND, "node {}", index + 1);
    }

    // Ending the upload leaves the partner logged in. Ending the session does not.
    alice.open(&files).await.is_at("/web/files/");
    let page = page.form("End").confirm("will have to log in again").await;
    page.reads("[role=status]", "The session was ended");
    page.reads("#sessions .empty", "Nobody is logged in");
    scene.converged().await?;
    alice.open(&files).await.is_at("/web/login");
    Ok(())
}
