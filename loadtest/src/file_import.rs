//! Measures `flotilla file import` against rclone, which copies the same folder into the same cluster over WebDAV. They take turns.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use flotilla_api::FileQuery;
use tokio::process::Command;

use crate::arguments::ClusterArguments;
use crate::collector::{Collector, progress};
use crate::testbed::{PASSWORD, Testbed};

const LARGE_FILES: u64 = 4;
const SMALL_BYTES: u64 = 4096;
const FOLDERS: u64 = 100;

/// Options for the size of the folders.
#[derive(Debug, clap::Args)]
pub(crate) struct ImportArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// Size of each of the four large files, in MiB.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u64).range(1..=4096))]
    megabytes: u64,
    /// Number of files of 4 KiB.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    files: u64,
    /// Number of runs.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=30))]
    runs: u64,
}

/// The seconds of one run.
#[derive(Default)]
struct Times {
    large: f64,
    large_by_rclone: f64,
    small: f64,
    small_again: f64,
}

fn write_files(folder: &Path, count: u64, bytes: u64) -> Result<()> {
    let random = std::fs::File::open("/dev/urandom")?;
    for number in 0..count {
        let parent = folder.join((number % FOLDERS).to_string());
        std::fs::create_dir_all(&parent)?;
        let mut file = std::fs::File::create(parent.join(format!("{number}.bin")))?;
        std::io::copy(&mut (&random).take(bytes), &mut file)?;
    }
    Ok(())
}

async fn import(testbed: &Testbed, folder: &Path, account: &str, expected: u64) -> Result<f64> {
    let folder = folder.to_str().context("the folder's name is not UTF-8")?;
    let started = Instant::now();
    let answer = testbed.cluster.command(0, &["file", "import", folder, "--account", account]).await?;
    ensure!(answer[0]["copied"] == expected, "{expected} files were to be copied: {answer}");
    Ok(started.elapsed().as_secs_f64())
}

async fn rclone(testbed: &Testbed, folder: &Path, account: &str) -> Result<f64> {
    let obscured = Command::new("rclone").args(["obscure", PASSWORD]).output().await.context("cannot start rclone")?;
    let node = testbed.node(0);
    let mut command = Command::new("rclone");
    command.arg("copy").arg(folder).args([":webdav:", "--config=", "--webdav-user", account, "--ca-cert"]);
    command.arg(node.authority_file()).arg(format!("--webdav-url={}/files", node.transfer_url()));
    command.env("RCLONE_WEBDAV_PASS", String::from_utf8(obscured.stdout)?.trim());
    let started = Instant::now();
    let output = command.output().await?;
    ensure!(output.status.success(), "rclone: {}", String::from_utf8_lossy(&output.stderr));
    Ok(started.elapsed().as_secs_f64())
}

/// Removes the account's large files, and returns their checksums.
async fn take_files(testbed: &Testbed, account: &str) -> Result<BTreeMap<String, String>> {
    let query = FileQuery { account: Some(account.to_owned()), ..FileQuery::default() };
    let files = testbed.administrator(0)?.files(&query).await?.items;
    for file in &files {
        testbed.cluster.command(0, &["file", "remove", "--account", account, &file.path, "--yes"]).await?;
    }
    Ok(files.into_iter().map(|file| (file.path, file.sha256)).collect())
}

pub(crate) async fn run(arguments: &ImportArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, dir).await?;
    let large = dir.join("large");
    let small = dir.join("small");
    write_files(&large, LARGE_FILES, arguments.megabytes << 20)?;
    write_files(&small, arguments.files, SMALL_BYTES)?;
    let mut rounds = Vec::new();
    for run in 0..arguments.runs {
        progress(format!("run {} of {}", run + 1, arguments.runs));
        let mut times = Times::default();
        let [ours, theirs] = ["import", "rclone"].map(|name| format!("{name}-{run}"));
        testbed.add_account(&ours).await?;
        testbed.add_account(&theirs).await?;
        for is_ours in [run.is_multiple_of(2), !run.is_multiple_of(2)] {
            if is_ours {
                times.large = import(&testbed, &large, &ours, LARGE_FILES).await?;
            } else {
                times.large_by_rclone = rclone(&testbed, &large, &theirs).await?;
            }
        }
        let is_equal = take_files(&testbed, &ours).await? == take_files(&testbed, &theirs).await?;
        ensure!(is_equal, "the import and rclone have stored different files");
        let many = format!("small-{run}");
        testbed.add_account(&many).await?;
        times.small = import(&testbed, &small, &many, arguments.files).await?;
        times.small_again = import(&testbed, &small, &many, 0).await?;
        rounds.push(times);
    }
    let megabytes = (LARGE_FILES * arguments.megabytes) as f64;
    let files = arguments.files as f64;
    collector.add_of("large files, import", "MiB/s", &rounds, |times| megabytes / times.large);
    collector.add_of("large files, rclone", "MiB/s", &rounds, |times| megabytes / times.large_by_rclone);
    collector.add_of("large files, of rclone's rate", "", &rounds, |times| times.large_by_rclone / times.large);
    collector.add_of("small files, import", "/s", &rounds, |times| files / times.small);
    collector.add_of("small files, second run", "/s", &rounds, |times| files / times.small_again);
    testbed.cluster.stop().await
}
