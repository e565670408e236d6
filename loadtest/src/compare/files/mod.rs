//! Transfers one large file and many files of 4 and 64 KiB, with the same clients (curl or sftp) and source files for every server.
//! Afterwards every file is read back and compared.
//!
//! | file | subject |
//! |---|---|
//! | `nginx`, `openssh`, `minio`, `certificates`, `processes` | the rivals' servers |
//! | `curl`, `sftp`, `sources` | the clients, and what they send |
//! | `round` | the transfers of one round |
//! | `zones` | one session with a cluster of three zones |

mod certificates;
mod curl;
mod minio;
mod nginx;
mod openssh;
mod processes;
mod round;
mod sftp;
mod sources;
mod zones;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use tokio::process::Command;

use super::contender::{Group, Rival};
use super::{RoundResult, Values};
use crate::testbed::Testbed;
pub(super) use minio::install as install_minio;
pub(super) use openssh::{Sshd, version as openssh_version};
use processes::Processes;
use round::{Cases, measure};
pub(super) use sftp::{ClientSettings, Sftp};
pub(super) use sources::Sources;
pub(super) use zones::start as start_zones;

/// A server that files are sent to.
trait FileServer {
    /// One client process that uploads these files, one after the other, over one connection.
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command>;

    /// One client process that downloads these files.
    fn download(&self, files: &[Download]) -> Result<Command>;

    /// The server's processes, before any client has connected.
    fn processes(&self) -> Processes;
}

/// A source file and its name on the server.
struct Upload {
    source: PathBuf,
    name: String,
}

/// A name on the server, and the file that receives its contents.
struct Download {
    name: String,
    target: PathBuf,
}

pub(super) async fn measure_ours(testbed: &Testbed, group: Group, dir: &Path, sources: &Sources) -> Result<Values> {
    match group {
        Group::Files => measure(&curl::Flotilla::of(testbed, dir)?, Cases::Transfers, dir, sources).await,
        Group::SftpZones => zones::measure(testbed, dir, sources).await,
        _ => {
            let server = sftp::Flotilla::of(testbed, dir, settings_of(group)).await?;
            measure(&server, Cases::WithLogins, dir, sources).await
        }
    }
}

fn settings_of(group: Group) -> ClientSettings {
    match group {
        Group::Files => ClientSettings::Defaults,
        Group::SftpDefaults => ClientSettings::SyncedDefaults,
        _ => ClientSettings::Synced,
    }
}

pub(super) async fn measure_rival(
    rival: Rival,
    group: Group,
    dir: &Path,
    sources: &Sources,
    minio_program: Option<&Path>,
) -> Result<RoundResult> {
    let is_sftp = group != Group::Files;
    match rival {
        Rival::Nginx => {
            let server = nginx::Nginx::start(dir).await?;
            Ok(RoundResult { about: nginx::about()?, values: measure(&server, Cases::Transfers, dir, sources).await? })
        }
        Rival::Openssh => {
            let manner = settings_of(group);
            let cases = if is_sftp { Cases::WithLogins } else { Cases::Transfers };
            let server = openssh::OpenSsh::start(dir, manner).await?;
            Ok(RoundResult { about: openssh::about(manner)?, values: measure(&server, cases, dir, sources).await? })
        }
        Rival::Minio => {
            let program = minio_program.context("MinIO is not installed")?;
            // MinIO's SFTP port stores only about ten small files a second.
            let cases = if is_sftp { Cases::LargeUpload } else { Cases::Transfers };
            let server = minio::Minio::start(program, dir, group).await?;
            Ok(RoundResult {
                about: minio::about(program).await?,
                values: measure(&server, cases, dir, sources).await?,
            })
        }
        _ => anyhow::bail!("{} does not accept files", rival.title()),
    }
}
