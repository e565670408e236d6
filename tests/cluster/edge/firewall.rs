//! Three network zones: outside, DMZ and inside. curl, sftp and a browser upload through two Edges to three nodes, and each Edge and node
//! is killed in turn.

use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{Namespaces, wait_until};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::{ACCOUNT, Edge, reports};
use crate::browser::Browser;
use crate::common::{DEADLINE, PASSWORD, Scene};

/// Numbers of the hosts.
pub(super) const INSIDE: [u16; 3] = [1, 2, 3];
pub(super) const DMZ: [u16; 2] = [4, 5];
pub(super) const OUTSIDE: u16 = 6;
/// The address that partners connect to. The test moves it between the Edges, as keepalived would.
pub(super) const PUBLIC: u16 = 100;
/// This machine, which drives the browser.
const DRIVER: u16 = 254;
/// An upload of this size takes a minute unless its bandwidth limit is lifted.
const FILE_BYTES: usize = 12 << 20;
const BYTES_PER_SECOND: u32 = 200 << 10;
const FIRST_PART_BYTES: usize = 1 << 20;

pub(super) struct Zones {
    pub(super) network: Arc<Namespaces>,
    pub(super) folder: TempDir,
    pub(super) content: Vec<u8>,
}

/// Uploads of one round.
struct SlowUploads {
    name: String,
    location: String,
    clients: [Child; 2],
}

pub(super) async fn output(command: &mut Command) -> Result<String> {
    let output = timeout(DEADLINE, command.output()).await.with_context(|| format!("{command:?} hangs"))??;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn header<'a>(answer: &'a str, name: &str) -> Result<&'a str> {
    let found = answer.lines().filter_map(|line| line.split_once(": ")).find(|(key, _)| key.eq_ignore_ascii_case(name));
    Ok(found.with_context(|| format!("no {name} in {answer}"))?.1)
}

impl Zones {
    pub(super) fn new(file_bytes: usize) -> Result<Self> {
        let content = (0..file_bytes).map(|at| (at / 7 + at % 251) as u8).collect();
        Ok(Self { network: Arc::new(Namespaces::make(OUTSIDE, false)?), folder: tempfile::tempdir()?, content })
    }

    /// Starts `edge0` or `edge1`, and waits until all nodes are connected to it.
    pub(super) async fn start_edge(&self, scene: &Scene, index: usize) -> Result<Edge> {
        let host = Some((Arc::clone(&self.network), DMZ[index]));
        let edge = Edge::start_on(host, scene, &format!("edge{index}"), [44432, 443, 22]).await?;
        all_connected(scene, index).await?;
        Ok(edge)
    }

    pub(super) fn address(&self, host: u16) -> String {
        self.network.address(host.into()).to_string()
    }

    /// A command to run on `host`. Arguments must not contain spaces.
    pub(super) fn on(&self, host: u16, line: &str) -> Command {
        let mut words = line.split(' ');
        let mut command = Command::from(self.network.command(host, Path::new(words.next().unwrap_or_default())));
        command.args(words).current_dir(self.folder.path()).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// Replaces a host's firewall with one that drops new connections from these hosts.
    ///
    /// The rules are stateless. Connection tracking pauses while no rule uses it, and misses the end of connections. `ct state new` would
    /// then admit a connection that reuses one of their ports.
    async fn shut_out(&self, host: u16, from: &[u16]) -> Result<()> {
        let mut rules =
            "add table inet firewall; add chain inet firewall input { type filter hook input priority 0; }; \
            flush chain inet firewall input"
                .to_owned();
        for source in from {
            let source = self.address(*source);
            rules += &format!("; add rule inet firewall input ip saddr {source} tcp flags & (syn | ack) == syn drop");
        }
        output(self.on(host, "nft").arg(rules)).await.map(drop)
    }

    /// The hosts of the nodes that have a connection to `host`.
    async fn nodes_connected_to(&self, host: u16) -> Result<Vec<u16>> {
        let sockets = output(&mut self.on(host, "ss --tcp --numeric state established")).await?;
        Ok(INSIDE.into_iter().filter(|node| sockets.contains(&format!(" {}:", self.address(*node)))).collect())
    }

    pub(super) async fn public_address(&self, verb: &str, host: u16) -> Result<()> {
        output(&mut self.on(host, &format!("ip address {verb} {}/32 dev eth0", self.address(PUBLIC)))).await?;
        output(&mut self.on(OUTSIDE, "ip neighbour flush dev eth0")).await.map(drop)
    }

    fn curl(&self, path: &str, options: &str) -> Command {
        let url = format!("https://{}{path}", self.address(PUBLIC));
        self.on(OUTSIDE, &format!("curl -sSfk -u {ACCOUNT}:{PASSWORD} -H Tus-Resumable:1.0.0 {options} {url}"))
    }

    async fn list(&self) -> Result<()> {
        output(&mut self.curl("/files/", "--max-time 20")).await.map(drop)
    }

    fn send_part(&self, location: &str, from: usize, to: usize) -> Result<Command> {
        std::fs::write(self.folder.path().join("part"), &self.content[from..to])?;
        let headers = format!("-H Content-Type:application/offset+octet-stream -H Upload-Offset:{from}");
        Ok(self.curl(location, &format!("-X PATCH -T part {headers}")))
    }

    fn sftp(&self, options: &str, line: &str) -> Result<Command> {
        let batch = line.replace(' ', "_");
        std::fs::write(self.folder.path().join(&batch), line)?;
        let login =
            "-F none -i key -o IdentityAgent=none -o UserKnownHostsFile=hosts -o StrictHostKeyChecking=accept-new";
        Ok(self.on(OUTSIDE, &format!("sftp {login} {options} -b {batch} {ACCOUNT}@{}", self.address(PUBLIC))))
    }

    async fn browser(&self) -> Result<Browser> {
        let mut driver = self.network.command(OUTSIDE, Path::new("chromedriver"));
        driver.arg(format!("--allowed-ips={}", self.address(DRIVER)));
        let browser = Browser::start_by(driver, &self.address(OUTSIDE)).await?;
        browser.open(&format!("https://{}/", self.address(PUBLIC))).await?;
        browser.fill("[name=name]", ACCOUNT).await?;
        browser.fill("[name=password]", PASSWORD).await?;
        browser.click("main button").await?;
        browser.arrives_at("/web/files/").await?;
        Ok(browser)
    }

    /// Returns when all three clients are in the middle of a file.
    async fn begin(&self, browser: &Browser, name: String) -> Result<SlowUploads> {
        let file = self.folder.path().join(&name);
        std::fs::write(&file, &self.content)?;
        browser.open(&format!("https://{}/web/files/", self.address(PUBLIC))).await?;
        let path = browser.run(&format!("return btoa('{name}.curl')")).await?;
        let metadata = format!("Upload-Metadata: path {}", path.as_str().context("no text")?);
        let mut create = self.curl("/uploads", &format!("-i -X POST -H Upload-Length:{FILE_BYTES}"));
        let location = header(&output(create.args(["-H", &metadata])).await?, "location")?.to_owned();
        output(&mut self.send_part(&location, 0, FIRST_PART_BYTES)?).await?;
        let mut curl = self.send_part(&location, FIRST_PART_BYTES, FILE_BYTES)?;
        let mut sftp =
            self.sftp(&format!("-B 32768 -l {}", BYTES_PER_SECOND / 128), &format!("put {name} {name}.sftp"))?;
        let clients = [curl.arg("--limit-rate").arg(BYTES_PER_SECOND.to_string()).spawn()?, sftp.spawn()?];
        browser.sends(Some(BYTES_PER_SECOND)).await?;
        browser.choose_file("[name=file]", &file).await?;
        wait_until("the browser sends", DEADLINE, async || {
            let sent = browser.run("return document.querySelector('.uploads progress').value").await?;
            Ok((sent.as_f64() > Some(BYTES_PER_SECOND.into())).then_some(()))
        })
        .await?;
        wait_until("sftp sends", DEADLINE, async || {
            let listing = output(&mut self.sftp("-q", &format!("ls -l {name}.sftp"))?).await?;
            let size = listing.lines().find_map(|line| line.split_whitespace().nth(4)?.parse::<u64>().ok());
            Ok(size.filter(|size| *size > 0))
        })
        .await?;
        Ok(SlowUploads { name, location, clients })
    }

    /// A surviving node keeps everything that it received. If the node dies, only the acknowledged parts remain.
    async fn resume(&self, browser: &Browser, uploads: SlowUploads, node_survived: bool) -> Result<()> {
        let SlowUploads { name, location, clients } = uploads;
        for mut client in clients {
            ensure!(!timeout(DEADLINE, client.wait()).await??.success(), "an upload was not interrupted");
        }
        browser.sends(None).await?;
        wait_until("curl resumes", DEADLINE, async || {
            let offset: usize = header(&output(&mut self.curl(&location, "-I")).await?, "upload-offset")?.parse()?;
            assert!(offset >= FIRST_PART_BYTES, "an acknowledged part is lost");
            output(&mut self.send_part(&location, offset, FILE_BYTES)?).await.map(Some)
        })
        .await?;
        let line = format!("{} {name} {name}.sftp", if node_survived { "reput" } else { "put" });
        wait_until("sftp finishes", DEADLINE, async || output(&mut self.sftp("-q", &line)?).await.map(Some)).await?;
        browser.reads(".uploads .done .state", if node_survived { "resumed at" } else { "Sent" }).await?;
        for ending in ["", ".curl", ".sftp"] {
            output(&mut self.curl(&format!("/files/{name}{ending}"), "--retry 5 -o back")).await?;
            ensure!(std::fs::read(self.folder.path().join("back"))? == self.content, "{name}{ending} differs");
        }
        Ok(())
    }

    pub(super) async fn close_inside(&self, scene: &Scene) -> Result<()> {
        let strangers = [DMZ[0], DMZ[1], OUTSIDE];
        for (host, node) in INSIDE.into_iter().zip(&scene.cluster.nodes) {
            let direct = format!("curl -sSk {}", node.transfer_url());
            output(&mut self.on(DMZ[0], &direct)).await?;
            self.shut_out(host, &strangers).await?;
            for stranger in strangers {
                let tried = output(self.on(stranger, &direct).args(["--connect-timeout", "0.3"])).await;
                ensure!(tried.is_err(), "host {stranger} reaches node {host}");
            }
        }
        Ok(())
    }
}

pub(super) async fn all_connected(scene: &Scene, edge: usize) -> Result<()> {
    for index in 0..INSIDE.len() {
        reports(scene, index, &format!("flotilla_integration_up{{integration=\"edge{edge}\"}} 1")).await?;
    }
    Ok(())
}

#[tokio::test]
async fn uploads_survive_edge_and_node_failures_without_an_inbound_cable() -> Result<()> {
    let zones = Zones::new(FILE_BYTES)?;
    let mut scene = Scene::start_in(&zones.network, 3).await?;
    scene.partner(ACCOUNT, &[]).await?;
    output(zones.on(OUTSIDE, "ssh-keygen -q -t ed25519 -f key -N").arg("")).await?;
    let key = zones.folder.path().join("key.pub").display().to_string();
    scene.cluster.command(0, &["account", "key", "add", ACCOUNT, &key]).await?;
    zones.close_inside(&scene).await?;
    let mut edges = [zones.start_edge(&scene, 0).await?, zones.start_edge(&scene, 1).await?];
    zones.public_address("add", DMZ[0]).await?;
    let browser = zones.browser().await?;

    for (index, edge) in edges.iter_mut().enumerate() {
        let uploads = zones.begin(&browser, format!("edge{index}")).await?;
        edge.kill();
        zones.public_address("delete", DMZ[index]).await?;
        zones.public_address("add", DMZ[1 - index]).await?;
        zones.list().await.context("the other Edge does not serve immediately")?;
        zones.resume(&browser, uploads, true).await?;
        edge.restart()?;
        all_connected(&scene, index).await?;
    }

    for (index, host) in INSIDE.into_iter().enumerate() {
        // Until the uploads are running, the Edge is connected only to the node that will be killed.
        let others: Vec<u16> = INSIDE.into_iter().filter(|other| *other != host).collect();
        zones.shut_out(DMZ[0], &others).await?;
        edges[0].restart()?;
        wait_until("the Edge serves", DEADLINE, async || zones.list().await.map(Some)).await?;
        let uploads = zones.begin(&browser, format!("node{index}")).await?;
        assert_eq!(zones.nodes_connected_to(DMZ[0]).await?, [host]);
        zones.shut_out(DMZ[0], &[]).await?;
        all_connected(&scene, 0).await?;
        scene.cluster.nodes[index].kill()?;
        output(&mut zones.curl("/web/login", "--max-time 20")).await.context("no other node serves immediately")?;
        zones.resume(&browser, uploads, false).await?;
        scene.cluster.start_node(index)?;
        scene.cluster.wait_ready(index).await?;
        scene.settled().await?;
    }
    browser.close().await
}
