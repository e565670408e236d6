//! Managing an Edge from the internal network: ports, networks, limits and keys.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use super::{ACCOUNT, Edge, reports};
use crate::common::{DEADLINE, Scene};

/// Runs `flotilla edge VERB NAME …`. The settings are in effect on return, because this also tests the Edge, which sends them to it.
pub(super) async fn change(scene: &Scene, arguments: &[&str]) -> Result<()> {
    scene.cluster.command(0, &[&["edge"], arguments].concat()).await?;
    scene.cluster.command(0, &["integration", "test", arguments[1]]).await.map(drop)
}

/// Connects from 127.0.0.`host`. Fails unless an SSH server responds.
async fn ssh(port: u16, host: u8) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(([127, 0, 0, host], 0).into())?;
    let mut stream = socket.connect(([127, 0, 0, 1], port).into()).await?;
    ensure!(timeout(DEADLINE, stream.read_u8()).await?? == b'S', "no SSH server answers");
    Ok(stream)
}

#[tokio::test]
async fn an_edge_is_configured_from_the_command_line() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner(ACCOUNT, &[]).await?;
    let mut edge = Edge::start(&scene, "edge1").await?;
    let port = edge.sftp;
    let mut banned = ssh(port, 10).await?;
    let _bystander = ssh(port, 11).await?;
    change(&scene, &["ban", "edge1", "127.0.0.10"]).await?;
    timeout(DEADLINE / 4, banned.read_to_end(&mut Vec::new())).await.context("the connection stays open")??;
    change(&scene, &["set", "edge1", "--allow", "127.0.0.8/29"]).await?;
    assert!(ssh(port, 10).await.is_err() && ssh(port, 16).await.is_err());
    reports(&scene, 0, r#"flotilla_edge_connections_total{edge="edge1",result="forbidden"} 2"#).await?;
    reports(&scene, 0, r#"flotilla_edge_connections_open{edge="edge1"} 1"#).await?;

    change(&scene, &["set", "edge1", "--connections=2", "--connections-per-address=1"]).await?;
    assert!(ssh(port, 11).await.is_err());
    let _second = ssh(port, 12).await?;
    assert!(ssh(port, 13).await.is_err());
    reports(&scene, 0, r#"flotilla_edge_connections_total{edge="edge1",result="over_limit"} 2"#).await?;

    edge.restart()?;
    edge.serves().await?;
    assert!(ssh(port, 10).await.is_err(), "a restart has lifted the ban");
    change(&scene, &["unban", "edge1", "127.0.0.10"]).await?;
    change(&scene, &["set", "edge1", "--allow-all", "--connections=9", "--connections-per-address=9"]).await?;
    ssh(port, 10).await?;
    ssh(port, 16).await?;

    change(&scene, &["set", "edge1", &format!("--port={port}=https")]).await?;
    let former = std::mem::replace(&mut edge.https, port);
    edge.serves().await?;
    assert!(TcpStream::connect(("127.0.0.1", former)).await.is_err());

    let code = format!("-{}", "A".repeat(62));
    for (wrong, reason) in [
        (&["ban", "edge1", "127.0.0.0/33"][..], "neither an IP address"),
        (&["unban", "edge1", "127.0.0.10"][..], "is not banned"),
        (&["set", "edge1", "--connections=0"][..], "refuses every partner"),
        (&["set", "edge1", "--renew-every=1s"][..], "that often"),
        (&["add", "edge2", &format!("127.0.0.1:{former}"), &code][..], "not a code"),
    ] {
        let error = change(&scene, wrong).await.err().context(reason)?.to_string();
        assert!(error.contains(reason), "{error}");
    }
    the_doctor_has_a_remedy_for_a_missing_name(&scene).await
}

async fn the_doctor_has_a_remedy_for_a_missing_name(scene: &Scene) -> Result<()> {
    scene.run("param set Gateway.publicUrl https://edge.example.test").await?;
    let refusal = scene.refusal("edge test edge1").await?;
    assert!(refusal.contains("does not cover edge.example.test"), "{refusal}");
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let output = crate::common::flotilla(&["doctor", "--json", "--config", &config])?;
    let found: flotilla_api::Diagnosis = serde_json::from_slice(&output.stdout)?;
    let finding = found.items.into_iter().find(|item| item.detail.contains("does not cover"));
    for command in finding.and_then(|item| item.remedy).context("no remedy")?.split("; ") {
        scene.run(command.trim_start_matches("flotilla ")).await?;
    }
    scene.run("edge test edge1").await.map(drop)
}

#[tokio::test]
async fn the_console_bans_an_address() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    scene.partner(ACCOUNT, &[]).await?;
    let edge = Edge::start(&scene, "edge1").await?;
    let browser = crate::console::at(&scene, 0, "integrations/edge1").await?;
    assert_eq!(browser.barriers().await?, Vec::<String>::new());
    browser.fill("[name=banned]", "127.0.0.10\n2001:db8::/32").await?;
    browser.fill("[name=connections_per_address_max]", "77").await?;
    browser.click("#settings button.primary").await?;
    wait_until("the address is banned", DEADLINE, async || Ok(ssh(edge.sftp, 10).await.err())).await?;
    edge.curl(&[])?;
    let shown = scene.cluster.command(0, &["integration", "show", "edge1"]).await?;
    assert_eq!(shown["edge"]["connections_per_address_max"], 77);
    browser.picture("edge").await?;
    browser.close().await
}

#[tokio::test]
async fn keys_are_renewed_while_partners_are_served() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner(ACCOUNT, &[]).await?;
    let mut edge = Edge::start(&scene, "edge1").await?;
    scene.cluster.nodes[2].kill()?;
    scene.cluster.command(0, &["edge", "set", "edge1", "--renew-every=10s"]).await?;
    let key = edge.folder.path().join("key.pem");
    for _ in 0..2 {
        let former = std::fs::read(&key)?;
        wait_until("the Edge has a new key", DEADLINE, async || {
            edge.curl(&[]).expect("a partner was refused");
            Ok((std::fs::read(&key)? != former).then_some(()))
        })
        .await?;
    }
    // The third node has missed both renewals.
    edge.restart()?;
    scene.cluster.start_node(2)?;
    reports(&scene, 2, r#"flotilla_integration_up{integration="edge1"} 1"#).await?;
    edge.serves().await
}
