//! Programs from PyPI and npm that tests run. They are installed into `target/tools` and never shipped. Their versions are pinned, so that a
//! new release cannot fail an old commit.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::packages;
use crate::step::run;

/// Servers for S3 and SMTP.
pub(crate) fn install_servers() -> Result<()> {
    pip("target/tools/services", &["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5", "aiosmtpd==1.4.6"])
}

/// Libraries of partners' clients, an auditor of SSH servers, an OpenID provider, and a checker of accessibility.
pub(crate) fn install_for_clusters() -> Result<()> {
    pip("target/tools/sftp-clients/python", &["paramiko==5.1.0", "asyncssh==2.24.1", "ssh-audit==3.9.0"])?;
    npm("target/tools/sftp-clients", &["ssh2@1.17.0", "basic-ftp@6.2.6"])?;
    npm("target/tools/oidc-provider", &["oidc-provider@8.8.1"])?;
    npm("target/tools/axe", &["axe-core@4.14.1"])
}

fn pip(folder: &str, wanted: &[&str]) -> Result<()> {
    unless_installed(folder, wanted, || {
        packages::install_python()?;
        let mut venv = Command::new("python3");
        venv.args(["-m", "venv", "--clear", folder]);
        run(&format!("Python in {folder}"), venv)?;
        let mut pip = Command::new(Path::new(folder).join("bin/pip"));
        pip.args(["install", "--quiet", "--disable-pip-version-check"]).args(wanted);
        run(&wanted.join(", "), pip)
    })
}

fn npm(folder: &str, wanted: &[&str]) -> Result<()> {
    unless_installed(folder, wanted, || {
        let mut npm = Command::new("npm");
        npm.args(["install", "--silent", "--no-audit", "--no-fund", "--prefix", folder]).args(wanted);
        run(&wanted.join(", "), npm)
    })
}

fn unless_installed(folder: &str, wanted: &[&str], install: impl FnOnce() -> Result<()>) -> Result<()> {
    let (marker, wanted) = (Path::new(folder).join("installed"), wanted.join(" "));
    if std::fs::read_to_string(&marker).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    std::fs::create_dir_all(folder)?;
    install()?;
    Ok(std::fs::write(marker, wanted)?)
}
