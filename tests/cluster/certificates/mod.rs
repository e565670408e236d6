//! Certificate management on a running cluster: export and import, switches, revocations and renewals.

mod node_folder;
mod renewal;
mod revocation;
mod switching;

use std::path::PathBuf;
use std::process::{Command, Output};

use anyhow::{Result, ensure};
use flotilla_api::CertificateView;
use flotilla_local_cluster::wait_until;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::{DEADLINE, Scene, binary};

const FILE_PASSWORD: &str = "a password of a file";

/// The files of one test: exported certificates, passwords, and a company CA.
pub(crate) struct CertificateFiles {
    folder: TempDir,
}

impl CertificateFiles {
    pub(crate) fn new() -> Result<Self> {
        let files = Self { folder: tempfile::tempdir()? };
        std::fs::write(files.path("password"), format!("{FILE_PASSWORD}\n"))?;
        Ok(files)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    pub(crate) fn openssl(&self, line: &str) -> Result<String> {
        let output = Command::new("openssl").args(line.split(' ')).current_dir(self.folder.path()).output()?;
        let said = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        ensure!(output.status.success(), "openssl {line}: {said}");
        Ok(said)
    }

    /// Creates a CA that does not belong to any node.
    pub(crate) fn make_company(&self) -> Result<()> {
        self.openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout company.key -out company.pem -subj /CN=company -days 30")?;
        Ok(())
    }

    fn company_signs(&self, request: &str, reply: &str) -> Result<()> {
        std::fs::write(
            self.path("extensions"),
            "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n",
        )?;
        let line = format!(
            "x509 -req -in {request} -CA company.pem -CAkey company.key -CAcreateserial -out {reply} -days 20 -extfile extensions"
        );
        self.openssl(&line).map(drop)
    }
}

pub(crate) async fn run(scene: &Scene, index: usize, arguments: &[&str]) -> Result<Value> {
    scene.cluster.command(index, arguments).await
}

/// Runs a command that must be refused and returns its error message.
pub(crate) async fn refused(scene: &Scene, index: usize, arguments: &[&str]) -> Result<String> {
    match scene.cluster.command(index, arguments).await {
        Ok(answer) => anyhow::bail!("{arguments:?} was not refused: {answer}"),
        Err(error) => Ok(format!("{error:#}")),
    }
}

pub(crate) async fn certificate(scene: &Scene, node: u64, alias: &str) -> Result<CertificateView> {
    let answer = run(scene, 0, &["cert", "show", "--node", &node.to_string(), "--alias", alias]).await?;
    Ok(serde_json::from_value(answer)?)
}

async fn switch(scene: &Scene, alias: &str) -> Result<()> {
    run(scene, 0, &["param", "set", "Cluster.Crypto.Alias", alias]).await?;
    for index in 0..scene.cluster.nodes.len() {
        wait_until("the node shows the certificate of the new alias", DEADLINE, async || {
            let shown = scene.node_status(index).await?.certificate;
            Ok((shown.alias == alias && shown.is_current).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// The number of connections that have broken since the start, across all nodes.
async fn reconnects(scene: &Scene) -> Result<u64> {
    let mut sum = 0;
    for index in 0..scene.cluster.nodes.len() {
        let links = scene.status_of(index).await?.nodes.into_iter().filter_map(|node| node.link);
        sum += links.map(|link| link.reconnects).sum::<u64>();
    }
    Ok(sum)
}

fn flotilla(arguments: &[&str]) -> Result<Output> {
    Ok(Command::new(binary()).args(arguments).output()?)
}

fn done(output: Output) -> Result<()> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
