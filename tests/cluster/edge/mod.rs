//! Partners reach the nodes through a relay. The nodes connect to the relay, never the other way round.
//!
//! | file | subject |
//! |---|---|
//! | `firewall` | uploads through the DMZ while Edges and nodes die |
//! | `ftps` | partners' FTPS, and ports on one address |
//! | `outgoing`, `as2` | sites and AS2 partners behind Edges |
//! | `invitation` | a partner on a phone, from its invitation to its first file |
//! | `connections` | the login notice, and listing and ending connections |
//! | `management` | settings, bans and keys |
//! | `restored` | a second cluster with the same keys |
//! | `four_eyes` | new keys that wait for an approval |

mod as2;
mod connections;
mod firewall;
mod four_eyes;
mod ftps;
mod invitation;
mod management;
mod outgoing;
mod restored;

use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use flotilla_api::{ActivityView, Page};
use flotilla_local_cluster::{Namespaces, free_base_port, wait_until};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::common::{DEADLINE, PASSWORD, Scene, binary};

const ACCOUNT: &str = "bank";

/// A host in its own network namespace. `None` is this machine.
type Host = Option<(Arc<Namespaces>, u16)>;

pub(crate) struct Edge {
    host: Host,
    process: Child,
    folder: TempDir,
    https: u16,
    sftp: u16,
}

impl Drop for Edge {
    fn drop(&mut self) {
        self.kill();
    }
}

fn command(host: &Host, folder: &TempDir, verb: &str) -> Command {
    let mut command =
        host.as_ref().map_or_else(|| Command::new(binary()), |(network, number)| network.command(*number, binary()));
    command.args(["--json", "edge", verb, "--dir"]).arg(folder.path());
    command
}

fn run(host: &Host, folder: &TempDir) -> Result<Child> {
    let log = std::fs::File::create(folder.path().join("log"))?;
    Ok(command(host, folder, "run").stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?)
}

/// Waits until a node's metrics have this line.
async fn reports(scene: &Scene, index: usize, line: &str) -> Result<()> {
    wait_until(line, DEADLINE, async || Ok(scene.metrics(index).await?.lines().any(|one| one == line).then_some(())))
        .await
}

impl Edge {
    async fn start(scene: &Scene, name: &str) -> Result<Self> {
        let base = free_base_port(1)?;
        let edge = Self::start_on(None, scene, name, [base + 1, base + 3, base + 2]).await?;
        edge.serves().await?;
        Ok(edge)
    }

    /// Sets up an Edge as an administrator would, with one command in the DMZ and one in the cluster.
    pub(crate) async fn start_on(
        host: Host,
        scene: &Scene,
        name: &str,
        [nodes, https, sftp]: [u16; 3],
    ) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let ip =
            host.as_ref().map_or(std::net::Ipv4Addr::LOCALHOST, |(network, number)| network.address((*number).into()));
        let options = [format!("--listen={ip}:{nodes}"), format!("--name={ip}")];
        let made: Value = serde_json::from_slice(&command(&host, &folder, "init").args(options).output()?.stdout)?;
        let address = made["address"].as_str().context("no address")?;
        let code = made["code"].as_str().context("no code")?;
        let edge = Self { process: run(&host, &folder)?, host, folder, https, sftp };
        let ports = [format!("--port={https}=https"), format!("--port={sftp}=sftp")];
        let arguments = ["edge", "add", name, address, code, &ports[0], &ports[1]];
        wait_until("the Edge is added", DEADLINE, async || scene.cluster.command(0, &arguments).await.map(Some))
            .await?;
        // The code can be used only once, by one cluster.
        let again = scene.cluster.command(0, &arguments).await.err().map(|error| error.to_string());
        ensure!(again.as_ref().is_some_and(|again| again.contains("its code was used")), "{again:?}");
        Ok(edge)
    }

    fn kill(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    fn restart(&mut self) -> Result<()> {
        self.kill();
        self.process = run(&self.host, &self.folder)?;
        Ok(())
    }

    fn resident_bytes(&self) -> Result<usize> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id()))?;
        let kibibytes = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.split_whitespace().next());
        Ok(kibibytes.context("no RssAnon")?.parse::<usize>()? << 10)
    }

    async fn serves(&self) -> Result<()> {
        wait_until("partners can log in", DEADLINE, async || self.curl(&[]).map(Some)).await.map(drop)
    }

    /// Runs curl from a distinct address, which the nodes must see.
    fn curl(&self, arguments: &[&str]) -> Result<String> {
        let url = format!("https://127.0.0.1:{}/files/", self.https);
        let user = format!("{ACCOUNT}:{PASSWORD}");
        let mut curl = Command::new("curl");
        curl.args(["-sSfk", "--max-time", "20", "--interface", "127.0.0.9", "-u", &user]).args(arguments).arg(url);
        let output = curl.output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

#[tokio::test]
async fn partners_connect_through_an_edge_while_nodes_die() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner(ACCOUNT, &["checksum"]).await?;
    let mut edge = Edge::start(&scene, "edge1").await?;
    let second = Edge::start(&scene, "edge2").await?;
    let content = vec![b'x'; 3_000_000];
    std::fs::write(edge.folder.path().join("report"), &content)?;
    let report = edge.folder.path().join("report").display().to_string();
    edge.curl(&["-T", &report])?;
    assert!(second.curl(&[])?.contains("report"));
    assert_eq!(scene.get(1, ACCOUNT, "report").await?.1, content);
    let tests = scene.cluster.command(0, &["edge", "test", "edge1"]).await?;
    assert_eq!(tests.as_array().map(Vec::len), Some(3), "every node reaches it: {tests}");
    assert_eq!(scene.run("edge show edge2").await?["kind"], "edge");
    scene.run("edge remove edge2").await?;
    assert_eq!(scene.run("edge list").await?.as_array().map(Vec::len), Some(1));

    // Logs and limits use the partner's own address.
    let logins = format!("activity list --account {ACCOUNT} --kind login");
    let has_address = |rows: &Page<ActivityView>| rows.items.iter().any(|row| row.remote.starts_with("127.0.0.9"));
    scene.wait_for("the partner's address is recorded", 0, &logins, has_address).await?;
    let banner = std::net::TcpStream::connect(("127.0.0.1", edge.sftp))?;
    let mut first = [0; 7];
    std::io::Read::read_exact(&mut &banner, &mut first)?;
    assert_eq!(&first, b"SSH-2.0");

    // New connections are served immediately, whichever node dies.
    scene.cluster.nodes[2].kill()?;
    for _ in 0..20 {
        edge.curl(&[])?;
    }
    // The nodes reconnect automatically to an Edge that comes back.
    edge.kill();
    assert!(edge.curl(&[]).is_err());
    edge.restart()?;
    edge.serves().await?;

    // With no node connected, the ports close so that load balancers notice.
    for node in &mut scene.cluster.nodes {
        let _ = node.kill();
    }
    wait_until("the port is closed", DEADLINE, async || {
        Ok(std::net::TcpStream::connect(("127.0.0.1", edge.https)).is_err().then_some(()))
    })
    .await
}

/// The default number of sessions. Set `IDLE_SESSIONS=10000` for the long run.
const IDLE_SESSIONS: usize = 300;
/// Memory limits of an Edge: per session, and for a burst of handshakes.
const SESSION_BYTES_MAX: usize = 16 << 10;
const BURST_BYTES_MAX: usize = 16 << 20;

#[tokio::test]
async fn idle_clients_use_little_memory_and_block_no_other_clients() -> Result<()> {
    let each = std::env::var("IDLE_SESSIONS").map_or(Ok(IDLE_SESSIONS), |text| text.parse())? / 2;
    let limit = (2 * each + 100).to_string();
    let scene = Scene::start_with(3, &[("FLOTILLA_LIMITS__GATEWAY_CONNECTIONS_MAX".to_owned(), limit.clone())]).await?;
    scene.partner(ACCOUNT, &[]).await?;
    let mut held = Vec::new();
    for name in ["edge1", "edge2"] {
        let edge = Edge::start(&scene, name).await?;
        management::change(&scene, &["set", name, "--connections-per-address", &limit]).await?;
        let before = edge.resident_bytes()?;
        let root = env!("CARGO_MANIFEST_DIR");
        let mut python = tokio::process::Command::new(format!("{root}/target/tools/sftp-clients/python/bin/python"));
        python.arg(format!("{root}/tests/cluster/sftp/clients/partner.py")).arg("idle");
        python.env("ACCOUNT", ACCOUNT).env("ANSWER", PASSWORD);
        python.env("PORTS", edge.sftp.to_string()).env("SESSIONS", each.to_string());
        let mut clients = python.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let opened = BufReader::new(clients.stdout.take().context("no output")?).lines().next_line().await?;
        ensure!(opened.as_deref() == Some("open"), "the clients could not log in");
        let grown = edge.resident_bytes()?.saturating_sub(before);
        println!("{name}: {each} idle sessions, {} bytes each", grown / each);
        assert!(grown < BURST_BYTES_MAX + each * SESSION_BYTES_MAX, "{grown} bytes");
        held.push((name, edge, clients));
    }
    let open = |name: &str, count: usize| format!("flotilla_edge_connections_open{{edge=\"{name}\"}} {count}");
    for (name, edge, _) in &held {
        edge.curl(&["-T", concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.lock")])?;
        reports(&scene, 0, &open(name, each)).await?;
    }
    for (name, _, clients) in &mut held {
        clients.kill().await?;
        reports(&scene, 0, &open(name, 0)).await?;
    }
    Ok(())
}
