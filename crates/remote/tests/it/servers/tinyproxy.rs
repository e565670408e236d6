//! tinyproxy as an HTTP proxy.

use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tempfile::TempDir;
use tokio::process::{Child, Command};

pub(crate) struct Tinyproxy {
    pub port: u16,
    _process: Child,
    _folder: TempDir,
    _reservation: TcpListener,
}

impl Tinyproxy {
    /// Starts a proxy that allows tunnels to one port only.
    pub(crate) async fn start(allowed_port: u16) -> Result<Self> {
        let (folder, (port, _reservation)) = (tempfile::tempdir()?, reserve_port()?);
        let config = folder.path().join("config");
        std::fs::write(
            &config,
            format!("Port {port}\nListen 127.0.0.1\nMaxClients 100\nConnectPort {allowed_port}\n"),
        )?;
        let _process =
            launch(Command::new("tinyproxy").args(["-d", "-c"]).arg(config), port, folder.path().join("log")).await?;
        Ok(Self { port, _process, _folder: folder, _reservation })
    }
}

/// Reserves a port below the ephemeral range by listening on the next one.
fn reserve_port() -> Result<(u16, TcpListener)> {
    let bind = |port| TcpListener::bind(("127.0.0.1", port)).ok();
    (0..100)
        .map(|step| 17_800 + ((std::process::id() + step) % 100) as u16 * 2)
        .find_map(|port| bind(port + 1).filter(|_| bind(port).is_some()).map(|mark| (port, mark)))
        .context("no free port")
}

/// Starts the server and waits until it listens.
async fn launch(command: &mut Command, port: u16, log: PathBuf) -> Result<Child> {
    let output = std::fs::File::create(&log)?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).kill_on_drop(true);
    let mut child = command.spawn().context("cannot start tinyproxy")?;
    let mut poll = tokio::time::interval(Duration::from_millis(20));
    for _ in 0..3000 {
        poll.tick().await;
        if child.try_wait()?.is_some() {
            break;
        }
        if tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok() {
            return Ok(child);
        }
    }
    bail!("tinyproxy does not listen: {}", std::fs::read_to_string(log)?)
}
