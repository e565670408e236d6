//! Ports, certificates and the start of a server.

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::process::{Child, Command};

/// A TCP port outside the ranges of clusters and outgoing connections. The UDP socket reserves it against other tests.
pub(crate) fn reserve_port() -> Result<(u16, UdpSocket)> {
    let mut ports = (0..1000).map(|step| 17_000 + ((std::process::id() * 7 + step) % 1000) as u16);
    let reserved = ports.find_map(|port| {
        let reservation = UdpSocket::bind(("127.0.0.1", port)).ok()?;
        TcpListener::bind(("127.0.0.1", port)).ok().map(|_| (port, reservation))
    });
    reserved.context("no free port between 17000 and 18000")
}

/// Starts the server and waits until it listens.
pub(crate) async fn launch(command: &mut Command, port: u16, log: PathBuf) -> Result<Child> {
    let output = std::fs::File::create(&log)?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).kill_on_drop(true);
    let mut child = command.spawn().with_context(|| format!("cannot start {:?}", command.as_std().get_program()))?;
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
    bail!("the server does not listen: {}", std::fs::read_to_string(log)?)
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
