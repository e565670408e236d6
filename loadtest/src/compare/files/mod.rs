//! Transfers one 1 GiB file and two thousand files of 4 and 64 KiB, with the same clients (curl; sftp for OpenSSH) and source files.
//!
//! | file | subject |
//! |---|---|
//! | `nginx`, `openssh`, `processes` | the rivals' servers |
//! | `curl`, `sftp`, `sources` | the clients, and what they send |

mod curl;
mod nginx;
mod openssh;
mod processes;
mod sftp;
mod sources;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use super::contender::{Group, Rival};
use super::{RoundResult, Values};
use crate::testbed::Testbed;
use processes::Processes;
use sftp::ClientSettings;
use sources::SmallFileSize;
pub(super) use sources::Sources;

/// A server that files are sent to.
trait FileServer {
    /// One client process that uploads these files, one after the other, over one connection.
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command>;

    /// One client process that downloads a file and discards it.
    fn download(&self, name: &str) -> Result<Command>;

    /// The server's processes, before any client has connected.
    fn processes(&self) -> Processes;
}

/// A source file and its name on the server.
struct Upload {
    source: PathBuf,
    name: String,
}

const BIG: &str = "big";
const SMALL_CLIENTS: [usize; 2] = [1, 8];

pub(super) async fn measure_ours(testbed: &Testbed, group: Group, dir: &Path, sources: &Sources) -> Result<Values> {
    match group {
        Group::Sftp => measure(&sftp::Flotilla::of(testbed, dir).await?, sources).await,
        _ => measure(&curl::Flotilla::of(testbed, dir)?, sources).await,
    }
}

pub(super) async fn measure_rival(rival: Rival, group: Group, dir: &Path, sources: &Sources) -> Result<RoundResult> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    match rival {
        Rival::Nginx => {
            let server = nginx::Nginx::start(dir).await?;
            Ok(RoundResult { about: nginx::about()?, values: measure(&server, sources).await? })
        }
        Rival::Openssh => {
            let manner = if group == Group::Sftp { ClientSettings::Synced } else { ClientSettings::Defaults };
            let server = openssh::OpenSsh::start(dir, manner).await?;
            Ok(RoundResult { about: openssh::about(manner)?, values: measure(&server, sources).await? })
        }
        _ => anyhow::bail!("{} does not accept files", rival.title()),
    }
}

async fn measure(server: &impl FileServer, sources: &Sources) -> Result<Values> {
    let mut values = Values::new();
    let processes = server.processes();
    sources.read_into_cache()?;
    // Warm up: log in, and trigger any setup that happens on the first request.
    run(vec![server.upload(0, &[Upload { source: sources.warm_up(), name: "warm-up".to_owned() }])?]).await?;

    let before_s = processes.cpu_s()?;
    let begun = Instant::now();
    let upload = Upload { source: sources.big(), name: BIG.to_owned() };
    run(vec![server.upload(0, &[upload])?]).await?;
    let megabytes = sources.big_bytes() as f64 / 1e6;
    values.insert("upload_mb_per_s".to_owned(), megabytes / begun.elapsed().as_secs_f64());
    rustix::fs::sync();
    values.insert("upload_synced_mb_per_s".to_owned(), megabytes / begun.elapsed().as_secs_f64());
    let spent_s = processes.settled_cpu_s().await? - before_s;
    values.insert("upload_servers_us_per_mb".to_owned(), spent_s * 1e6 / megabytes);

    let before_s = processes.cpu_s()?;
    let begun = Instant::now();
    run(vec![server.download(BIG)?]).await?;
    values.insert("download_mb_per_s".to_owned(), megabytes / begun.elapsed().as_secs_f64());
    let spent_s = processes.settled_cpu_s().await? - before_s;
    values.insert("download_servers_us_per_mb".to_owned(), spent_s * 1e6 / megabytes);

    for (kind, clients) in SmallFileSize::ALL.into_iter().flat_map(|kind| SMALL_CLIENTS.map(|clients| (kind, clients)))
    {
        rustix::fs::sync();
        let mut commands = Vec::new();
        for (client, files) in sources.small_shared_by(kind, clients).into_iter().enumerate() {
            let uploads: Vec<Upload> = files
                .into_iter()
                .map(|(source, name)| Upload { source, name: format!("by-{clients}-{name}") })
                .collect();
            commands.push(server.upload(client, &uploads)?);
        }
        let before_s = processes.cpu_s()?;
        let begun = Instant::now();
        run(commands).await?;
        let files = sources.small_count() as f64;
        values.insert(format!("{}_{clients}_per_s", kind.name()), files / begun.elapsed().as_secs_f64());
        let spent_s = processes.settled_cpu_s().await? - before_s;
        values.insert(format!("{}_{clients}_servers_us", kind.name()), spent_s * 1e6 / files);
    }
    Ok(values)
}

/// Runs the clients at the same time; each must succeed.
async fn run(commands: Vec<Command>) -> Result<()> {
    let mut children = Vec::new();
    for mut command in commands {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
        children.push(command.spawn().with_context(|| format!("cannot start {:?}", command.as_std().get_program()))?);
    }
    for child in children {
        let output = child.wait_with_output().await?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "a client exited with {}: {}", output.status, errors.trim());
    }
    Ok(())
}
