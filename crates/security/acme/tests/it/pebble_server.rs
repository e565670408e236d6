//! Runs Pebble, Let's Encrypt's test CA, and its DNS server on loopback. Every name resolves to 127.0.0.1.

#![allow(dead_code, reason = "the tests of orders and those of clusters each use a part of it")]

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_free_ports::free_port;
use parking_lot::Mutex;
use tempfile::TempDir;

pub(crate) const EXTERNAL_KEY_ID: &str = "kid-1";
/// Encoded in base64url, as CAs display it.
pub(crate) const EXTERNAL_KEY: &str = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W";

/// Both processes normally start within a second, but the machine may be busy.
const START_TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Options {
    /// Whether Pebble requires an external account binding.
    pub(crate) external_account: bool,
    /// The port on which Pebble validates TLS-ALPN-01. Defaults to a free port.
    pub(crate) tls_port: Option<u16>,
    /// The lifetime of issued certificates. Defaults to several years.
    pub(crate) lifetime_s: Option<u64>,
}

/// The running CA, which stops when this value is dropped.
pub(crate) struct Pebble {
    pub(crate) directory_url: String,
    /// The port on which Pebble validates HTTP-01.
    pub(crate) http_port: u16,
    pub(crate) tls_port: u16,
    port: u16,
    name_server: u16,
    folder: TempDir,
    processes: Mutex<Vec<Child>>,
}

impl Pebble {
    pub(crate) async fn start(options: Options) -> Result<Self> {
        let tls_port = options.tls_port.map_or_else(free_port, Ok)?;
        let [port, http_port, name_server] = [free_port()?, free_port()?, free_port()?];
        let directory_url = format!("https://127.0.0.1:{port}/dir");
        let folder = tempfile::tempdir()?;
        let processes = Mutex::default();
        let pebble = Self { directory_url, http_port, tls_port, port, name_server, folder, processes };
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        std::fs::write(pebble.certificate_file(), own.cert.pem())?;
        std::fs::write(pebble.path("key.pem"), own.signing_key.serialize_pem())?;
        let mut config = serde_json::json!({
            "listenAddress": format!("127.0.0.1:{port}"),
            "certificate": pebble.certificate_file(),
            "privateKey": pebble.path("key.pem"),
            "httpPort": http_port,
            "tlsPort": tls_port,
            "externalAccountBindingRequired": options.external_account,
            "externalAccountMACKeys": { EXTERNAL_KEY_ID: EXTERNAL_KEY },
        });
        if let Some(seconds) = options.lifetime_s {
            config["certificateValidityPeriod"] = seconds.into();
        }
        std::fs::write(pebble.path("config.json"), serde_json::json!({ "pebble": config }).to_string())?;
        pebble.run().await?;
        Ok(pebble)
    }

    /// The certificate that Pebble presents to its clients.
    pub(crate) fn certificate_file(&self) -> PathBuf {
        self.path("certificate.pem")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Restarts Pebble, which loses all its state.
    pub(crate) async fn restart(&self) -> Result<()> {
        self.end();
        self.run().await
    }

    fn end(&self) {
        for mut process in self.processes.lock().drain(..) {
            // The process may have exited already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    async fn run(&self) -> Result<()> {
        let name_server = format!("127.0.0.1:{}", self.name_server);
        let mut names = Command::new("pebble-challtestsrv");
        names.args(["-dns01", &name_server, "-defaultIPv4", "127.0.0.1", "-defaultIPv6", "", "-http01", ""]);
        names.args(["-https01", "", "-tlsalpn01", "", "-management", &format!("127.0.0.1:{}", free_port()?)]);
        let mut authority = Command::new("pebble");
        authority.arg("-config").arg(self.path("config.json")).args(["-dnsserver", &name_server]);
        // Pebble must validate immediately and for every order, because the tests check that challenges are answered. Nonce rejection is
        // disabled too: by default, Pebble rejects some valid nonces to exercise retries, and occasionally exceeds the client's retry
        // limit.
        authority.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_AUTHZREUSE", "0"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
        for (mut command, log) in [(names, "names.log"), (authority, "pebble.log")] {
            let log = std::fs::File::create(self.path(log))?;
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
            self.processes.lock().push(command.spawn().context("the Debian package pebble is missing")?);
        }
        let listens = async {
            while tokio::net::TcpStream::connect(("127.0.0.1", self.port)).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let is_there = tokio::time::timeout(START_TIMEOUT, listens).await.is_ok();
        ensure!(is_there, "pebble does not listen: {}", std::fs::read_to_string(self.path("pebble.log"))?);
        Ok(())
    }
}

impl Drop for Pebble {
    fn drop(&mut self) {
        self.end();
    }
}
