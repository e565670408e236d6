//! Certificates and process startup for the test servers.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// A server process, stopped on drop.
pub(crate) struct Daemon {
    child: Child,
    /// The signal that stops the server. `KILL` would make some servers leave child processes and shared memory behind.
    pub(crate) signal: &'static str,
}

impl Daemon {
    /// Starts the server and waits until it listens.
    pub(crate) async fn on_port(command: &mut Command, port: u16, log: &Path) -> Result<Self> {
        Self::start(command, log, || TcpStream::connect(("127.0.0.1", port)).is_ok()).await
    }

    pub(crate) async fn start(command: &mut Command, log: &Path, is_ready: impl Fn() -> bool) -> Result<Self> {
        let output = fs::File::create(log)?;
        let program = command.get_program().to_owned();
        let child = command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn();
        let child = child.with_context(|| format!("cannot start {program:?}: `cargo xtask test` installs it"))?;
        let mut daemon = Self { child, signal: "KILL" };
        let started = Instant::now();
        let mut polls = tokio::time::interval(Duration::from_millis(20));
        while !is_ready() {
            let is_starting = daemon.child.try_wait()?.is_none() && started.elapsed() < Duration::from_secs(60);
            ensure!(is_starting, "{program:?} did not start: {}", fs::read_to_string(log)?);
            polls.tick().await;
        }
        Ok(daemon)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = Command::new("sh").args(["-c", &format!("kill -{} {}", self.signal, self.child.id())]).status();
        }
        let _ = self.child.wait();
    }
}

/// The Python interpreter that has moto and aiosmtpd installed.
pub(crate) fn python() -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/services/bin/python"))
}

/// Writes `ca.pem`, and `server.pem` and `server.key` for 127.0.0.1. Returns the CA.
pub(crate) fn write_certificates(folder: &Path) -> Result<String> {
    let mut authority = rcgen::CertificateParams::default();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    authority.distinguished_name.push(rcgen::DnType::CommonName, "Test CA");
    let authority = rcgen::CertifiedIssuer::self_signed(authority, rcgen::KeyPair::generate()?)?;
    let key = rcgen::KeyPair::generate()?;
    let certificate = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &authority)?;
    fs::write(folder.join("ca.pem"), authority.pem())?;
    fs::write(folder.join("server.pem"), certificate.pem())?;
    fs::write(folder.join("server.key"), key.serialize_pem())?;
    Ok(authority.pem())
}
