//! The nodes deliver files to real servers, although their firewall lets them reach nothing but two Edges. One Edge freezes, the other
//! dies, and in the end none is left.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_pki::Fingerprint;
use flotilla_test_servers::{moto::Moto, nginx::Nginx, sshd::Sshd, vsftpd::Vsftpd};
use rustix::process::{Pid, Signal, kill_process};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::process::Command;

use super::as2::{AS2_ACCOUNT, AS2_PARTNER, add_as2_partner};
use super::firewall::{DMZ, INSIDE, Zones, all_connected, output};
use super::{ACCOUNT, Edge};
use crate::common::{DEADLINE, Scene};

/// This machine, on which the partner's servers run.
const PARTNER: u16 = 254;
/// Only the Edges can resolve this name.
const PARTNER_NAME: &str = "partner.test";
const SFTP_PORT: u16 = 2222;
const HTTPS_PORT: u16 = 4443;
const FILE_BYTES: usize = 3_000_000;
const SITES: [&str; 4] = ["sftp", "ftps", "dav", "s3"];

struct PartnerServers {
    sshd: Sshd,
    /// Accepts data connections only from the address of their control connection.
    vsftpd: Vsftpd,
    /// Serves WebDAV, and ends TLS for S3.
    nginx: Nginx,
    moto: Moto,
}

impl PartnerServers {
    async fn start(zones: &Zones) -> Result<Self> {
        let address = zones.address(PARTNER);
        let moto = Moto::start().await?;
        let sshd = Sshd::start(&format!("ListenAddress {address}:{SFTP_PORT}")).await?;
        let bucket =
            format!("auth_basic off; proxy_pass http://127.0.0.1:{}; proxy_set_header Host $http_host;", moto.port);
        let options = format!("listen {address}:{HTTPS_PORT} ssl; location /{} {{ {bucket} }}", Moto::BUCKET);
        let vsftpd = Vsftpd::start_at(&address, "require_ssl_reuse=YES\n").await?;
        Ok(Self { sshd, vsftpd, nginx: Nginx::start(&options).await?, moto })
    }

    async fn add_sites(&self, scene: &Scene) -> Result<()> {
        let https = format!("https://{PARTNER_NAME}:{HTTPS_PORT}");
        let pinned = Fingerprint::of(self.nginx.certificate.der());
        let sftp = format!("sftp://{PARTNER_NAME}:{SFTP_PORT} user={} host_keys={}", Sshd::USER, self.sshd.fingerprint);
        let certificate = CertificateDer::from_pem_file(self.vsftpd.folder.path().join("server.pem"))?;
        let port = self.vsftpd.port;
        let user = Vsftpd::USER;
        let pin = Fingerprint::of(&certificate);
        for (name, server, secret) in [
            ("sftp", sftp, Sshd::PASSWORD),
            ("ftps", format!("ftpes://{PARTNER_NAME}:{port} user={user} certificates={pin}"), Vsftpd::PASSWORD),
            ("dav", format!("{https} user={} certificates={pinned}", Nginx::USER), Nginx::PASSWORD),
            ("s3", format!("s3://{} user=key endpoint={https} certificates={pinned}", Moto::BUCKET), Moto::SECRET),
        ] {
            let line = format!("integration set site {name} --server {server} edges=edge0,edge1 --secret-stdin");
            scene.run_with_secret(&line, secret).await?;
        }
        let steps = SITES.map(|site| format!("--step 'send site={site}'"));
        scene.run(&format!("route set {ACCOUNT} {} --step 'send site={AS2_PARTNER}'", steps.join(" "))).await.map(drop)
    }

    async fn receive(&self, scene: &Scene, name: &str, content: &[u8]) -> Result<()> {
        let transfer = scene.upload(0, ACCOUNT, name, content.to_vec()).await?;
        let failure = scene.ended(0, transfer).await?.failure;
        ensure!(failure.is_none(), "{name}: {failure:?}");
        for root in [&self.sshd.root, &self.vsftpd.root, &self.nginx.root] {
            ensure!(std::fs::read(root.join(name))? == content, "{name} differs in {root:?}");
        }
        ensure!(scene.get(0, AS2_ACCOUNT, name).await?.1 == content, "{name} differs at the AS2 partner");
        let keys = crate::automation::object_keys(scene, &self.moto).await?;
        ensure!(keys.iter().any(|key| key == name), "{name} is not among {keys:?}");
        Ok(())
    }
}

/// Lets each node open connections only to the nodes and to the Edges' port for nodes, and counts its attempts to reach the partner.
async fn close_the_way_out(zones: &Zones) -> Result<()> {
    let nodes = INSIDE.map(|host| zones.address(host));
    let edges = DMZ.map(|host| zones.address(host));
    let rules = [
        "oifname lo accept".to_owned(),
        "tcp flags & (syn | ack) != syn accept".to_owned(),
        format!("ip daddr {{ {} }} accept", nodes.join(", ")),
        format!("ip daddr {{ {} }} tcp dport 44432 accept", edges.join(", ")),
        format!("ip daddr {} meta l4proto tcp counter", zones.address(PARTNER)),
        "drop".to_owned(),
    ];
    let chain = "add table inet way_out; add chain inet way_out output { type filter hook output priority 0; }";
    let rules = rules.map(|rule| format!("; add rule inet way_out output {rule}")).concat();
    for host in INSIDE {
        output(zones.on(host, "nft").arg(format!("{chain}{rules}"))).await?;
    }
    Ok(())
}

async fn has_dialled_the_partner(zones: &Zones, host: u16) -> Result<bool> {
    Ok(!output(&mut zones.on(host, "nft list table inet way_out")).await?.contains("counter packets 0 "))
}

/// Replaces `/etc/hosts` in the private mount namespace that `ip netns exec` has given the Edge.
async fn teach_name(zones: &Zones, edge: &Edge) -> Result<()> {
    let hosts = edge.folder.path().join("hosts");
    let process = edge.process.id().to_string();
    let is_private = std::fs::read_link(format!("/proc/{process}/ns/mnt"))? != std::fs::read_link("/proc/self/ns/mnt")?;
    ensure!(is_private, "the Edge shares the mounts of this machine");
    std::fs::write(&hosts, format!("{} {PARTNER_NAME}\n", zones.address(PARTNER)))?;
    let mut mount = Command::new("nsenter");
    output(mount.args(["--mount", "--target", &process, "mount", "--bind"]).arg(hosts).arg("/etc/hosts"))
        .await
        .map(drop)
}

fn signal(edge: &Edge, signal: Signal) -> Result<()> {
    Ok(kill_process(Pid::from_raw(edge.process.id().try_into()?).context("no process")?, signal)?)
}

async fn has_connected(scene: &Scene, edge: &str) -> Result<()> {
    let series = format!("flotilla_edge_outgoing_connections_total{{edge=\"{edge}\",result=\"connected\"}} ");
    wait_until(&series, DEADLINE, async || {
        let metrics = scene.metrics(0).await?;
        Ok(metrics.lines().filter_map(|line| line.strip_prefix(&series)).any(|count| count != "0").then_some(()))
    })
    .await
}

async fn unsafe_settings_are_refused(scene: &Scene) -> Result<()> {
    for (line, reason) in [
        ("integration change sftp edges=edge0,dav", "there is no Edge"),
        ("integration change sftp edges=edge0,edge0", "listed twice"),
        ("integration change sftp proxy=http://127.0.0.1:1", "either Edges or a proxy"),
        ("integration change s3 endpoint=http://127.0.0.1:1", "must not see plain text"),
        ("integration change retailer skip_encryption=true", "must not see plain text"),
        ("integration remove edge1", "is reached through it"),
    ] {
        let refusal = scene.refusal(line).await?;
        ensure!(refusal.contains(reason), "{line}: {refusal}");
    }
    Ok(())
}

async fn an_edge_that_the_partner_does_not_admit_is_reported(zones: &Zones, scene: &Scene) -> Result<()> {
    let chain = "add table inet partner; add chain inet partner output { type filter hook output priority 0; }";
    let rule = format!("add rule inet partner output ip daddr {} meta l4proto tcp reject", zones.address(PARTNER));
    output(zones.on(DMZ[0], "nft").arg(format!("{chain}; {rule}"))).await?;
    for name in ["ftps", AS2_PARTNER] {
        let refusal = scene.refusal(&format!("integration test {name}")).await?;
        ensure!(refusal.contains("through edge0: "), "{name}: {refusal}");
    }
    // A slow Edge may lose the race to the next one, and is then not asked to connect.
    wait_until("the Edge has a warning", DEADLINE, async || {
        scene.refusal("integration test ftps").await?;
        Ok(scene.run("edge list").await?.to_string().contains("but another Edge could").then_some(()))
    })
    .await?;
    output(&mut zones.on(DMZ[0], "nft delete table inet partner")).await.map(drop)
}

#[tokio::test]
async fn sites_are_reached_through_the_edge_that_works_and_never_directly() -> Result<()> {
    let zones = Zones::new(FILE_BYTES)?;
    let (scene, servers) = tokio::try_join!(Scene::start_in(&zones.network, 3), PartnerServers::start(&zones))?;
    scene.partner(ACCOUNT, &[]).await?;
    close_the_way_out(&zones).await?;
    let mut edges = [zones.start_edge(&scene, 0).await?, zones.start_edge(&scene, 1).await?];
    for edge in &edges {
        teach_name(&zones, edge).await?;
    }
    let _as2_server = add_as2_partner(&scene, &zones.address(PARTNER), PARTNER_NAME).await?;
    servers.add_sites(&scene).await?;
    unsafe_settings_are_refused(&scene).await?;

    signal(&edges[0], Signal::STOP)?;
    servers.receive(&scene, "frozen", &zones.content).await?;
    has_connected(&scene, "edge1").await?;

    signal(&edges[0], Signal::CONT)?;
    all_connected(&scene, 0).await?;
    an_edge_that_the_partner_does_not_admit_is_reported(&zones, &scene).await?;
    edges[1].kill();
    servers.receive(&scene, "killed", &zones.content).await?;
    has_connected(&scene, "edge0").await?;

    // The nodes could dial this address themselves, since it needs no name lookup.
    let by_address = format!("--server https://{}:{HTTPS_PORT}", zones.address(PARTNER));
    scene.run(&format!("integration change dav {by_address}")).await?;
    let refusal = scene.refusal("integration test dav").await?;
    assert!(refusal.contains("1 of 5 logins failed") && refusal.contains("through edge1: "), "{refusal}");
    edges[0].kill();
    for site in SITES {
        wait_until("the failure names both Edges", DEADLINE, async || {
            let refusal = scene.refusal(&format!("integration test {site}")).await?;
            ensure!(
                ["no Edge can connect", "edge0: ", "edge1: "].iter().all(|part| refusal.contains(part)),
                "{refusal}"
            );
            Ok(Some(()))
        })
        .await?;
    }
    for host in INSIDE {
        assert!(!has_dialled_the_partner(&zones, host).await?, "node {host} has dialled the partner");
    }
    let direct = format!("curl -sSk --connect-timeout 0.3 https://{}:{HTTPS_PORT}/", zones.address(PARTNER));
    assert!(output(&mut zones.on(INSIDE[0], &direct)).await.is_err(), "the firewall is open");
    assert!(has_dialled_the_partner(&zones, INSIDE[0]).await?, "the firewall counts nothing");
    Ok(())
}
