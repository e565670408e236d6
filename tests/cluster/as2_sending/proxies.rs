//! A partner's own proxy, and the proxy variables of the environment, which AS2 ignores.

use anyhow::{Context, Result, ensure};
use flotilla_test_servers::tinyproxy::Tinyproxy;
use reqwest::{StatusCode, Url};
use serde_json::json;

use super::endpoint::ScriptedPartner;
use super::receipts::{FAILED, FILE, OK, positive};
use super::{RECIPIENT, SENDER, as2_url, confirmed, play_alice, play_bob, reaches};
use crate::as2_client::{ALICE, BOB, Draft, add_partner, post};
use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};

/// Starts a node whose environment names a proxy that refuses everything.
async fn with_proxy_variables() -> Result<(Scene, Receiver)> {
    let proxy = Receiver::start(0, Behaviour::Answer("403 Forbidden"))?;
    let address = proxy.url.strip_suffix("/hook").context("no address")?;
    let values =
        [("HTTP_PROXY", address), ("HTTPS_PROXY", address), ("ALL_PROXY", address), ("NO_PROXY", "none.invalid")];
    let scene = Scene::start_with(1, &values.map(|(name, value)| (name.to_owned(), value.to_owned()))).await?;
    Ok((scene, proxy))
}

fn port_of(url: &str) -> Result<u16> {
    Url::parse(url)?.port().context("no port")
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_and_tests_use_only_the_partners_own_proxy() -> Result<()> {
    let (scene, of_environment) = with_proxy_variables().await?;
    // The cluster is its own partner, over HTTPS.
    let url = as2_url(&scene, 0);
    play_bob(&scene, &scene, json!({})).await?;
    play_alice(&scene, &url, &scene, json!({})).await?;
    scene.run(&format!("integration test {BOB}")).await?;
    confirmed(&scene, 0, scene.upload(0, SENDER, "direct.edi", FILE.to_vec()).await?).await?;
    assert_eq!(of_environment.requests(), Vec::<String>::new());

    let proxy = Tinyproxy::start_with(port_of(&url)?, "BasicAuth gate hush").await?;
    let settings = format!("proxy=http://127.0.0.1:{} proxy_user=gate --secret-part proxy_password=-", proxy.port);
    let change = format!("integration change {BOB} {settings}");
    scene.run_with_secret(&change, "wrong\n").await?;
    let rejection = format!("the proxy 127.0.0.1:{} rejected the login", proxy.port);
    let refusal = scene.refusal(&format!("integration test {BOB}")).await?;
    ensure!(refusal.contains(&rejection), "{refusal}");
    let transfer = scene.upload(0, SENDER, "proxied.edi", FILE.to_vec()).await?;
    let view = reaches(&scene, 0, transfer, FAILED, &rejection).await?;
    assert_eq!(view.steps.len(), 1, "a rejected login was repeated");

    scene.run_with_secret(&change, "hush\n").await?;
    scene.run(&format!("integration test {BOB}")).await?;
    scene.run(&format!("queue retry {}", view.event.context("no event")?)).await?;
    confirmed(&scene, 0, transfer).await?;
    assert_eq!(scene.get(0, RECIPIENT, "proxied.edi").await?.1, FILE);
    assert_eq!(of_environment.requests(), Vec::<String>::new());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_refusal_of_a_proxy_names_it_and_leaves_no_doubt() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    let failing = Receiver::start(0, Behaviour::Answer("504 Gateway Timeout"))?;
    let address = format!("127.0.0.1:{}", port_of(&failing.url)?);
    let settings = json!({"proxy": format!("http://{address}"), "ask_before_repeating": true});
    play_alice(&scene, &bob.url, &scene, settings).await?;
    scene.run("param set EventQueue.retryDelayInterval 3600").await?;
    let transfer = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;
    let target = format!("127.0.0.1:{}", port_of(&bob.url)?);
    let cause = format!("the proxy {address} opened no tunnel to {target}: it returned \"HTTP/1.1 504");
    let view = reaches(&scene, 0, transfer, "In progress", &cause).await?;
    ensure!(view.steps[0].detail.contains("was not delivered"), "{:?}", view.steps);
    ensure!(failing.requests()[0].starts_with(&format!("CONNECT {target} ")), "the proxy got the message");

    let proxy = Tinyproxy::start(port_of(&bob.url)?).await?;
    scene.run(&format!("integration change {BOB} proxy=http://127.0.0.1:{}", proxy.port)).await?;
    let transfer = scene.upload(0, SENDER, "next.edi", FILE.to_vec()).await?;
    let posted = bob.request().await?;
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    confirmed(&scene, 0, transfer).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn asynchronous_receipts_use_only_the_partners_own_proxy() -> Result<()> {
    let (scene, of_environment) = with_proxy_variables().await?;
    let alice = Receiver::start(0, Behaviour::Answer(OK))?;
    scene.partner(RECIPIENT, &[]).await?;
    add_partner(&scene, RECIPIENT, json!({"receipt_urls": [alice.url]})).await?;
    scene.run("param set EventQueue.retryDelayInterval 1").await?;
    let send = async |id| -> Result<()> {
        let message = Draft { receipt_url: Some(&alice.url), ..Draft::new(ALICE, id, "order.edi") }.seal(FILE)?;
        assert_eq!(post(&scene, 0, &message).await?.status(), StatusCode::OK);
        Ok(())
    };
    send("1").await?;
    alice.called(1).await?;

    let port = port_of(&alice.url)?;
    let refusing = Tinyproxy::start(port - 1).await?;
    let allowing = Tinyproxy::start(port).await?;
    scene.run(&format!("integration change {ALICE} proxy=http://127.0.0.1:{}", refusing.port)).await?;
    send("2").await?;
    scene.shows("queue list --lane as2-receipts", &format!("the proxy 127.0.0.1:{} opened no", refusing.port)).await?;
    scene.run(&format!("integration change {ALICE} proxy=http://127.0.0.1:{}", allowing.port)).await?;
    alice.called(2).await?;
    assert_eq!(of_environment.requests(), Vec::<String>::new());
    Ok(())
}
