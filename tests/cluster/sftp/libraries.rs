//! SFTP libraries that partners' programs use.

use anyhow::Result;
use reqwest::StatusCode;

use super::partner_folder::{ACCOUNT, PartnerFolder};

const MIB: usize = 1 << 20;

#[tokio::test]
async fn all_paramiko_file_operations_work() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    let large = workdir.file("large.bin", 40 * MIB)?;
    let python = PartnerFolder::python_program("python");
    workdir.script(&python, "partner.py", &["files"]).await?;

    // OpenSSH refuses to resume if the remote file is already as large as the local one.
    workdir.script(&python, "partner.py", &["unclosed"]).await?;
    workdir.arriving(1, "unclosed.bin").await?;
    assert_eq!(workdir.scene.get(0, ACCOUNT, "unclosed.bin").await?.0, StatusCode::NOT_FOUND);
    workdir.sftp(1, "reput large.bin unclosed.bin\n").await?;
    assert_eq!(workdir.scene.get(0, ACCOUNT, "unclosed.bin").await?, (StatusCode::OK, large));
    Ok(())
}

#[tokio::test]
async fn asyncssh_and_ssh2_keep_many_requests_in_flight() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    workdir.file("small.bin", 70_000)?;
    workdir.file("large.bin", 60 * MIB)?;
    workdir.script(&PartnerFolder::python_program("python"), "partner.py", &["many"]).await?;
    workdir.script("node", "partner.js", &[]).await?;
    Ok(())
}

#[tokio::test]
async fn an_old_jsch_logs_in_and_resumes() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let large = workdir.file("large.bin", 5 * MIB)?;
    std::fs::write(workdir.path("small.bin"), &large[..MIB])?;
    // JSch uses the first line that matches the host, regardless of its algorithm.
    let known = std::fs::read_to_string(workdir.path("known_hosts"))?;
    let ecdsa: Vec<&str> = known.lines().filter(|line| line.contains("ecdsa")).collect();
    std::fs::write(workdir.path("known_hosts"), ecdsa.join("\n"))?;
    workdir.script("java", "Partner.java", &[]).await?;
    Ok(())
}
