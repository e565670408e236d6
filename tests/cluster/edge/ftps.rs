//! A partner uses FTPS through an Edge whose ports are bound to one address. Neither can open a connection to a node.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use tokio::process::Command;

use super::ACCOUNT;
use super::firewall::{DMZ, INSIDE, OUTSIDE, PUBLIC, Zones, output};
use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::ftps::announcing;

const FILE_BYTES: usize = 700_000;
/// Each round has two sessions. One node has only eight ready connections, so the sessions reach several nodes.
const ROUNDS: usize = 6;

fn curl(zones: &Zones, options: &str) -> Command {
    zones.on(OUTSIDE, &format!("curl -sSk --max-time 20 -u {ACCOUNT}:{PASSWORD} {options}"))
}

async fn failure(command: &mut Command) -> Result<String> {
    Ok(output(command).await.err().with_context(|| format!("{command:?} has succeeded"))?.to_string())
}

/// Uploads and downloads with EPSV, with PASV, and with implicit TLS.
async fn transfer(zones: &Zones) -> Result<()> {
    let public = zones.address(PUBLIC);
    std::fs::write(zones.folder.path().join("file"), &zones.content)?;
    let ways = [("ftp", "--epsv"), ("ftp", "--disable-epsv --no-ftp-skip-pasv-ip"), ("ftps", "--epsv")];
    for (round, (scheme, options)) in ways.into_iter().cycle().take(ROUNDS).enumerate() {
        let options = format!("--ssl-reqd {options} {scheme}://{public}/file{round}");
        output(curl(zones, &format!("-T file {options}")).arg(announcing(FILE_BYTES as u64))).await?;
        output(&mut curl(zones, &format!("-o back{round} {options}"))).await?;
        ensure!(std::fs::read(zones.folder.path().join(format!("back{round}")))? == zones.content, "{options}");
    }
    Ok(())
}

#[tokio::test]
async fn control_and_data_connections_pass_an_edge_to_the_same_node() -> Result<()> {
    let zones = Zones::new(FILE_BYTES)?;
    let implicit = [("FLOTILLA_FTPS__IMPLICIT_LISTEN".to_owned(), "0.0.0.0:9990".to_owned())];
    let scene = Scene::start_in_with(&zones.network, 3, &implicit).await?;
    scene.partner(ACCOUNT, &[]).await?;
    zones.close_inside(&scene).await?;
    let _edge = zones.start_edge(&scene, 0).await?;
    zones.public_address("add", DMZ[0]).await?;
    let public = zones.address(PUBLIC);
    let set = format!("edge set edge0 --port 21=ftps --port 990=ftps-implicit --listen-address {public}");
    assert!(scene.refusal(&set).await?.contains("ports for data connections"));
    // There are fewer ports than transfers, so each port must be released after use.
    scene.run(&format!("{set} --passive-ports 50000-50002")).await?;
    let list = format!("--ssl-reqd ftp://{public}/");
    wait_until("the Edge relays FTPS", DEADLINE, async || output(&mut curl(&zones, &list)).await.map(Some)).await?;

    transfer(&zones).await?;
    let mut serving = 0;
    for index in 0..INSIDE.len() {
        serving += usize::from(!scene.metrics(index).await?.contains("flotilla_ftps_connections_accepted_total 0"));
    }
    assert!(serving > 1, "one node has served all sessions");
    scene
        .shows(&format!("activity list --account {ACCOUNT} --kind login"), &format!("\"{}", zones.address(OUTSIDE)))
        .await?;

    let elsewhere = failure(&mut curl(&zones, &format!("--ssl-reqd ftp://{}/", zones.address(DMZ[0])))).await?;
    assert!(elsewhere.contains("curl: (7)"), "the port is open on another address: {elsewhere}");
    let plain = failure(&mut curl(&zones, &format!("ftp://{public}/"))).await?;
    assert!(plain.contains("530"), "{plain}");
    scene.shows(&format!("activity list --account {ACCOUNT}"), "an Edge does not relay plain FTP").await?;
    Ok(())
}
