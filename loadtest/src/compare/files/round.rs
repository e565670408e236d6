//! The transfers of one round against one server.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use tokio::process::Command;

use super::sources::SmallFileSize;
use super::{Download, FileServer, Processes, Sources, Upload};
use crate::compare::Values;
use crate::compare::contents::check_copy;
use crate::compare::programs::output_of;

const BIG: &str = "big";
const LOGIN_CLIENTS: usize = 8;

/// The cases of a round. Each variant includes the one before it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cases {
    LargeUpload,
    Transfers,
    WithLogins,
}

struct TransferRound<'a, S> {
    server: &'a S,
    sources: &'a Sources,
    processes: Processes,
    uploaded: Vec<Upload>,
    values: Values,
}

pub(super) async fn measure(server: &impl FileServer, cases: Cases, dir: &Path, sources: &Sources) -> Result<Values> {
    let processes = server.processes();
    let mut round = TransferRound { server, sources, processes, uploaded: Vec::new(), values: Values::new() };
    sources.read_into_cache()?;
    // Warm up: log in, and trigger any setup that happens on the first request.
    output_of(&mut server.upload(0, &[Upload { source: sources.warm_up(), name: "warm-up".to_owned() }])?).await?;
    round.large_upload().await?;
    if cases != Cases::LargeUpload {
        round.large_download().await?;
        for kind in SmallFileSize::ALL {
            for clients in &sources.sizes.clients {
                round.small_files(kind, *clients as usize).await?;
            }
        }
    }
    if cases == Cases::WithLogins {
        round.logins().await?;
    }
    round.read_back(&dir.join("read-back")).await.context("an uploaded file cannot be read back")?;
    Ok(round.values)
}

impl<S: FileServer> TransferRound<'_, S> {
    async fn large_upload(&mut self) -> Result<()> {
        let files = [Upload { source: self.sources.big(), name: BIG.to_owned() }];
        let mut client = self.server.upload(0, &files)?;
        let megabytes = self.sources.big_bytes() as f64 / 1e6;
        let before_s = self.processes.settled_cpu_s().await?;
        let begun = Instant::now();
        output_of(&mut client).await?;
        self.values.insert("upload_mb_per_s".to_owned(), megabytes / begun.elapsed().as_secs_f64());
        rustix::fs::sync();
        self.values.insert("upload_synced_mb_per_s".to_owned(), megabytes / begun.elapsed().as_secs_f64());
        self.uploaded.extend(files);
        self.record_cpu_time(&before_s, megabytes, "upload_servers_us_per_mb").await
    }

    async fn large_download(&mut self) -> Result<()> {
        let client = self.server.download(&[Download { name: BIG.to_owned(), target: PathBuf::from("/dev/null") }])?;
        let keys = ["download_mb_per_s", "download_servers_us_per_mb"].map(str::to_owned);
        self.time(vec![vec![client]], self.sources.big_bytes() as f64 / 1e6, keys).await
    }

    async fn small_files(&mut self, kind: SmallFileSize, clients: usize) -> Result<()> {
        let mut commands = Vec::new();
        let shares = self.sources.small_shared_by(kind, clients).into_iter().filter(|files| !files.is_empty());
        for (client, files) in shares.enumerate() {
            let named = |(source, name)| Upload { source, name: format!("by-{clients}-{name}") };
            let uploads: Vec<Upload> = files.into_iter().map(named).collect();
            commands.push(vec![self.server.upload(client, &uploads)?]);
            self.uploaded.extend(uploads);
        }
        let keys = ["per_s", "servers_us"].map(|end| format!("{}_{clients}_{end}", kind.name()));
        self.time(commands, self.sources.sizes.small_files as f64, keys).await
    }

    /// Each file is sent by a new client process.
    async fn logins(&mut self) -> Result<()> {
        let mut commands: Vec<Vec<Command>> = (0..LOGIN_CLIENTS).map(|_| Vec::new()).collect();
        let count = self.sources.sizes.logins as usize;
        for number in 0..count {
            let source = self.sources.small(SmallFileSize::Document, 0);
            let files = [Upload { source, name: format!("login-{number}") }];
            commands[number % LOGIN_CLIENTS].push(self.server.upload(number, &files)?);
            self.uploaded.extend(files);
        }
        self.time(commands, count as f64, ["login_per_s", "login_servers_us"].map(str::to_owned)).await
    }

    /// Runs the clients at the same time, and each client's commands in order. Records the rate and the servers' CPU time under `keys`.
    async fn time(&mut self, clients: Vec<Vec<Command>>, units: f64, keys: [String; 2]) -> Result<()> {
        rustix::fs::sync();
        let before_s = self.processes.cpu_s()?;
        let begun = Instant::now();
        try_join_all(clients.into_iter().map(run_in_order)).await?;
        let [rate_key, time_key] = keys;
        self.values.insert(rate_key, units / begun.elapsed().as_secs_f64());
        self.record_cpu_time(&before_s, units, &time_key).await
    }

    /// Records the microseconds that all servers have spent on each unit, and those of each node.
    async fn record_cpu_time(&mut self, before_s: &[f64], units: f64, key: &str) -> Result<()> {
        let after_s = self.processes.settled_cpu_s().await?;
        let each_us: Vec<f64> =
            after_s.iter().zip(before_s).map(|(after, before)| (after - before) * 1e6 / units).collect();
        self.values.insert(key.to_owned(), each_us.iter().sum());
        self.values.extend((1..).zip(each_us).map(|(node, spent_us)| (format!("{key}_node_{node}"), spent_us)));
        Ok(())
    }

    async fn read_back(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir)?;
        let download = |upload: &Upload| Download { name: upload.name.clone(), target: dir.join(&upload.name) };
        let downloads: Vec<Download> = self.uploaded.iter().map(download).collect();
        output_of(&mut self.server.download(&downloads)?).await?;
        self.uploaded.iter().zip(&downloads).try_for_each(|(upload, copy)| check_copy(&upload.source, &copy.target))
    }
}

async fn run_in_order(commands: Vec<Command>) -> Result<()> {
    for mut command in commands {
        output_of(&mut command).await?;
    }
    Ok(())
}
