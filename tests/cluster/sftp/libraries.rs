//! SFTP libraries that partners' programs use.

use anyhow::{Context, Result};
use reqwest::StatusCode;

use super::partner_folder::{ACCOUNT, PartnerFolder};

const MIB: usize = 1 << 20;
const ALL_TOOLS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools");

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

    workdir.script(&python, "writers.py", &["archives", "workbook", "random_access", "refusals", "programs"]).await?;
    let archive = std::fs::read(workdir.path("pipelined.zip"))?;
    assert!(workdir.scene.get(2, ACCOUNT, "pipelined.zip").await? == (StatusCode::OK, archive));
    assert_eq!(workdir.transfers_of("pipelined.zip").await?.len(), 1);
    // An edit replaces bytes, so it does not count as an append.
    let versions = workdir.transfers_of("book.xlsx").await?;
    assert_eq!(versions.iter().map(|transfer| transfer.appended_bytes).collect::<Vec<_>>(), [None, None]);
    // The files so far take about 87 MiB.
    workdir.scene.run(&format!("account set {ACCOUNT} --quota-bytes {}", 89 * MIB)).await?;
    workdir.script(&python, "writers.py", &["over_quota"]).await?;
    Ok(())
}

#[tokio::test]
async fn asyncssh_and_ssh2_keep_many_requests_in_flight() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    workdir.file("small.bin", 70_000)?;
    workdir.file("large.bin", 60 * MIB)?;
    workdir.script(&PartnerFolder::python_program("python"), "partner.py", &["many"]).await?;
    workdir.script("node", "partner.js", &[]).await?;
    workdir.scene.run("param set Gateway.maxUploads 2").await?;
    workdir.script(&PartnerFolder::python_program("python"), "partner.py", &["full"]).await?;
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

#[tokio::test]
async fn commons_vfs_and_mina_work_with_their_defaults() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let vfs = format!("{ALL_TOOLS}/commons-vfs/usr/share/java");
    let gradle = format!("{ALL_TOOLS}/mina/conda/share/gradle-9.2.0/lib");
    let libraries = [
        "/usr/share/java/jsch.jar".to_owned(),
        format!("{vfs}/commons-vfs2.jar:{vfs}/commons-logging.jar:{gradle}/slf4j-api-2.0.17.jar"),
        format!("{gradle}/plugins/sshd-osgi-2.15.0.jar:{gradle}/plugins/sshd-sftp-2.15.0.jar"),
    ];
    let class_path = libraries.join(":");
    // The second-tier JIT compiler costs more than it saves in such a short run.
    let environment =
        [("CLASSPATH", class_path.as_str()), ("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")];
    workdir.script_with("java", "Libraries.java", &["vfs", "client", "files", "channel", "zip"], &environment).await?;
    Ok(())
}

#[tokio::test]
async fn the_drivers_of_fsspec_work_over_every_protocol() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let node = &workdir.scene.cluster.nodes[0];
    let url = node.transfer_url();
    let ftps = node.ftps_address();
    let authority = node.authority_file().display().to_string();
    let ftps_port = ftps.rsplit(':').next().context("no port")?;
    let environment = [("URL", url.as_str()), ("FTPS_PORT", ftps_port), ("AUTHORITY", authority.as_str())];
    let python = PartnerFolder::python_program("python");
    let drivers = ["sftp", "sshfs", "ftps", "webdav", "http"];
    workdir.script_with(&python, "drivers.py", &drivers, &environment).await?;
    // Over FTPS, each block is an upload of its own. Only the last one is processed.
    workdir.scene.drained(0).await?;
    let blocks = workdir.transfers_of("ftps/deep/Köln 1.bin").await?;
    let processed: Vec<u64> = blocks.iter().filter(|row| !row.steps.is_empty()).map(|row| row.size_bytes).collect();
    assert_eq!((blocks.len(), processed), (3, vec![300_000]));
    Ok(())
}
