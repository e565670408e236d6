//! Sessions and lock-outs, which apply on every node.

use anyhow::Result;
use flotilla_local_cluster::wait_until;

use super::{anonymous, console, logged_in};
use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, Scene};

#[tokio::test]
async fn a_login_returns_to_the_requested_page_and_is_valid_on_every_node() -> Result<()> {
    let mut scene = Scene::with_administrator(3, "administrator").await?;
    let ada = anonymous(&scene, 0)?;
    let login = ada.open("audit?who=local").await;
    login.is_at("/console/login");
    let refused = login.log_in(ADA, "a wrong password").await;
    refused.reads("[role=alert]", "wrong");
    let audit = refused.log_in(ADA, ADAS_PASSWORD).await;
    audit.is_at("/console/audit");
    audit.reads("main", "added the administrator ada");
    scene.converged().await?;

    // The session belongs to the cluster: it stays valid on another node after the issuing node dies.
    scene.cluster.nodes[0].kill()?;
    wait_until("another node is the primary", DEADLINE, async || {
        Ok((scene.primary_as_seen_by(1).await? != 0).then_some(()))
    })
    .await?;
    let page = ada.open(&console(&scene, 1, "parameters")).await;
    page.reads("main h1", "Configuration");
    page.form("Log out").submit().await.is_at("/console/login");
    ada.open(&console(&scene, 2, "cluster")).await.is_at("/console/login");
    Ok(())
}

#[tokio::test]
async fn failed_logins_lock_a_name_until_an_administrator_unlocks_it() -> Result<()> {
    let scene = Scene::with_administrator(2, "operator").await?;
    scene.run("param set Access.maxLoginFailures 3").await?;
    let is_locked = async || {
        let row: serde_json::Value = scene.resource(0, "administrators/ada").await?;
        anyhow::Ok(row["locked_until"].is_string())
    };
    let ada = anonymous(&scene, 0)?;
    let login = ada.open("cluster").await;
    for _ in 0..3 {
        login.log_in(ADA, "a wrong password").await.reads("[role=alert]", "wrong");
    }
    wait_until("the name is locked", DEADLINE, async || Ok(is_locked().await?.then_some(()))).await?;
    scene.converged().await?;
    // The lock applies on every node, even with the right password.
    let refused = ada.open(&console(&scene, 1, "cluster")).await.log_in(ADA, ADAS_PASSWORD).await;
    refused.reads("[role=alert]", "locked out for a few minutes");

    scene.cluster.command(1, &["admin", "unlock", ADA]).await?;
    wait_until("the name is unlocked", DEADLINE, async || Ok((!is_locked().await?).then_some(()))).await?;
    login.log_in(ADA, ADAS_PASSWORD).await.is_at("/console/cluster");
    Ok(())
}

#[tokio::test]
async fn a_disabled_administrator_loses_access_on_another_node() -> Result<()> {
    let scene = Scene::with_administrator(2, "operator").await?;
    let ada = logged_in(&scene, 1).await?;
    scene.run("admin disable ada").await?;
    scene.converged().await?;
    let refused = ada.open("queue").await.log_in(ADA, ADAS_PASSWORD).await;
    refused.reads("[role=alert]", "wrong");
    scene.run("admin enable ada").await?;
    scene.converged().await?;
    refused.log_in(ADA, ADAS_PASSWORD).await.is_at("/console/queue");
    Ok(())
}
