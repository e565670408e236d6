//! An S3 server and an SMTP server: installed into the target folder, for tests only.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::packages;
use crate::step::run;

/// Pinned, so that a new release cannot fail an old commit.
const PYTHON: [&str; 4] = ["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5", "aiosmtpd==1.4.6"];
/// Where the tests look for them.
const FOLDER: &str = "target/tools/services";

pub(crate) fn install_missing() -> Result<()> {
    let (marker, wanted) = (Path::new(FOLDER).join("installed"), PYTHON.join(" "));
    if std::fs::read_to_string(&marker).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    packages::install_python()?;
    let mut venv = Command::new("python3");
    venv.args(["-m", "venv", "--clear", FOLDER]);
    run("a folder for servers in Python", venv)?;
    let mut pip = Command::new(Path::new(FOLDER).join("bin/pip"));
    pip.args(["install", "--quiet", "--disable-pip-version-check"]).args(PYTHON);
    run("servers for S3 and SMTP", pip)?;
    Ok(std::fs::write(marker, wanted)?)
}
