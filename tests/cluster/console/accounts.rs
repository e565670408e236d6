//! The accessibility of a partner's sessions and uploads on the account's page.

use anyhow::{Result, ensure};
use reqwest::StatusCode;

use super::automation::look;
use super::{console, log_in};
use crate::common::{ADAS_PASSWORD, Scene};
use crate::{partner, uploads};

const HALF: usize = 200_000;

/// Sends the first half of an upload of `alice`, and returns the upload's address.
pub(super) async fn upload_half(scene: &Scene, index: usize) -> Result<String> {
    let upload = uploads::begin(scene, index, 2 * HALF).await?;
    let half = uploads::part(scene, index, &upload, 0).body(vec![7; HALF]).send().await?;
    ensure!(half.status() == StatusCode::NO_CONTENT, "{}", half.text().await?);
    Ok(upload)
}

#[tokio::test]
async fn the_tables_of_sessions_and_uploads_are_accessible() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    scene.partner("alice", &[]).await?;
    upload_half(&scene, 0).await?;
    let browser = partner::at(&scene, 0).await?;
    browser.open(&console(&scene, 0, "accounts/alice/activity")).await?;
    log_in(&browser, ADAS_PASSWORD).await?;
    browser.reads("#sessions tbody", "HeadlessChrome").await?;
    browser.reads("#uploads tbody", "in/large.bin").await?;
    for scheme in ["dark", "light"] {
        browser.looks(false, scheme).await?;
        look(&browser, &format!("account-{scheme}")).await?;
    }
    browser.close().await
}
