//! tinyproxy as an HTTP proxy.

use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::Daemon;

pub struct Tinyproxy {
    pub port: u16,
    _process: Daemon,
    _folder: TempDir,
}

impl Tinyproxy {
    /// Starts a proxy that allows tunnels to one port only.
    pub async fn start(allowed_port: u16) -> Result<Self> {
        Self::start_with(allowed_port, "").await
    }

    /// `options` are extra configuration lines, such as `BasicAuth USER PASSWORD`.
    pub async fn start_with(allowed_port: u16, options: &str) -> Result<Self> {
        Self::start_configured(&format!("ConnectPort {allowed_port}\n{options}")).await
    }

    /// For FTPS, where the server chooses the ports of data connections.
    pub async fn start_for_all_ports() -> Result<Self> {
        Self::start_configured("").await
    }

    async fn start_configured(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let config = folder.path().join("config");
        std::fs::write(&config, format!("Port {port}\nListen 127.0.0.1\nMaxClients 100\n{options}\n"))?;
        let _process =
            Daemon::on_port(Command::new("tinyproxy").args(["-d", "-c"]).arg(config), port, &folder.path().join("log"))
                .await?;
        Ok(Self { port, _process, _folder: folder })
    }
}
