//! Checks sizes and downloads against the reference.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{History, NAMES};
use crate::histories::RETRY_PAUSE;
use crate::histories::clients::{AccessPath, ClientResult, Failure, Protocol};
use crate::histories::generator::Choice;
use crate::histories::partner::Connection;
use crate::histories::reference::{Name, describe};
use crate::histories::tally::TallyKind;

/// HTTPS may serve an older version until the node has applied the change. That takes milliseconds on an idle machine.
const STALE_TOLERATED: Duration = Duration::from_secs(10);
/// No generated fault leaves the cluster without a majority for this long.
const FAULT_TOLERATED: Duration = Duration::from_secs(60);

/// The result of reads that violated no guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Confirmed,
    /// A fault prevented a response.
    Open,
    /// A node without a majority served its latest local version.
    Stale,
}

impl History {
    /// Reads a name through each protocol, each on a different node.
    pub(super) async fn check(&mut self, name: Name) -> Result<()> {
        self.rotation += 1;
        for (index, protocol) in Protocol::ALL.into_iter().enumerate() {
            let way = self.partner.way(Choice { protocol, node: (self.rotation + index) % 60 });
            if self.read(name, way).await? == Verdict::Stale {
                self.find_current(name, protocol).await?;
            }
        }
        Ok(())
    }

    /// An older version could also mean that the current one is lost, so at least one node must serve the current one.
    async fn find_current(&mut self, name: Name, protocol: Protocol) -> Result<()> {
        let begun = Instant::now();
        loop {
            for node in self.partner.nodes() {
                if self.read(name, AccessPath { protocol, node }).await? == Verdict::Confirmed {
                    return Ok(());
                }
            }
            ensure!(begun.elapsed() < FAULT_TOLERATED, "no node serves the current version");
            tokio::time::sleep(self.patience.min(begun.elapsed())).await;
        }
    }

    /// Reads both names through every protocol of every node.
    pub(crate) async fn verify(&mut self) -> Result<Verdict> {
        for node in self.partner.nodes() {
            for protocol in Protocol::ALL {
                for name in 0..NAMES.len() {
                    let verdict = self.read(name, AccessPath { protocol, node }).await?;
                    if verdict != Verdict::Confirmed {
                        return Ok(verdict);
                    }
                }
            }
        }
        Ok(Verdict::Confirmed)
    }

    /// Call this before a verification that may run after `Files.uploadLifetime` has passed.
    pub(crate) fn let_parts_expire(&mut self) {
        self.reference.let_parts_expire();
    }

    pub(crate) fn last_step(&self) -> &str {
        self.story.last().map_or("", |line| line.trim())
    }

    async fn read(&mut self, name: Name, way: AccessPath) -> Result<Verdict> {
        let Some(connection) = self.connect(way, None).await? else { return Ok(Verdict::Open) };
        let verdict = match way.protocol {
            Protocol::Https => self.read_file(connection, name).await?,
            Protocol::Sftp | Protocol::Ftps => self.read_file_or_part(connection, name).await?,
        };
        if verdict == Verdict::Confirmed {
            self.tally.count(TallyKind::Reads);
        }
        Ok(verdict)
    }

    /// The outer `None` means that a fault prevented a response. The inner `None` means that the file does not exist.
    pub(super) async fn size(
        &mut self,
        connection: &mut Connection,
        name: Name,
        label: &str,
    ) -> Result<Option<Option<usize>>> {
        let way = connection.way;
        let path = self.path(name);
        let answer = self.partner.ask(way, self.patience, connection.client.size(&path)).await;
        connection.asked.insert(path);
        let text = answer.as_ref().map_or_else(Failure::to_string, u64::to_string);
        self.note(format!("{way}: {label}size of {}: {text}", NAMES[name]));
        match answer {
            Ok(size) => Ok(Some(Some(size as usize))),
            Err(Failure::Missing(_)) => Ok(Some(None)),
            Err(failure) => self.justify(&failure, connection.since, false).map(|()| None),
        }
    }

    async fn download(&mut self, connection: &mut Connection, name: Name) -> ClientResult<Vec<u8>> {
        let way = connection.way;
        let path = self.path(name);
        let answer = self.partner.ask(way, self.patience, connection.client.download(&path)).await;
        let text = match &answer {
            Ok(bytes) => self.reference.version_with(name, bytes).unwrap_or_else(|| describe(bytes, &self.sources)),
            Err(failure) => failure.to_string(),
        };
        self.note(format!("{way}: download {}: {text}", NAMES[name]));
        answer
    }

    /// During a fault, a response about a complete file may be stale, so it does not rule out any state in the reference.
    async fn read_file_or_part(&mut self, mut connection: Connection, name: Name) -> Result<Verdict> {
        let begun = Instant::now();
        let Some(size) = self.size(&mut connection, name, "").await? else { return Ok(Verdict::Open) };
        let Some(length) = size else {
            ensure!(self.reference.saw_size(name, None), "an acknowledged file is reported as missing");
            self.partner.release(connection, &Ok(()));
            return Ok(Verdict::Confirmed);
        };
        if !self.partner.faults.touches(begun) || !self.reference.has_version_of_size(name, length) {
            ensure!(self.reference.saw_size(name, size), "the reported size is wrong");
        } else if !self.reference.may_show_size(name, size) {
            self.partner.release(connection, &Ok(()));
            return Ok(Verdict::Stale);
        }
        let answer = self.download(&mut connection, name).await;
        let since = connection.since;
        self.partner.release(connection, &answer);
        match answer {
            Ok(bytes) if self.partner.faults.touches(begun) && self.reference.version_with(name, &bytes).is_some() => {
                return Ok(if self.reference.may_show_file(name, &bytes) {
                    Verdict::Confirmed
                } else {
                    Verdict::Stale
                });
            }
            Ok(bytes) => ensure!(self.reference.saw_file(name, &bytes), "a download has the wrong contents"),
            Err(Failure::Missing(_)) => {
                ensure!(self.reference.saw_no_file(name), "an acknowledged file is reported as missing")
            }
            Err(Failure::Refused(_) | Failure::TryAgain(_)) if self.reference.may_show_part(name) => {}
            Err(failure) => return self.justify(&failure, since, false).map(|()| Verdict::Open),
        }
        Ok(Verdict::Confirmed)
    }

    /// A version served over HTTPS may be stale, so it does not rule out any state in the reference.
    async fn read_file(&mut self, mut connection: Connection, name: Name) -> Result<Verdict> {
        let begun = Instant::now();
        loop {
            match self.download(&mut connection, name).await {
                Ok(bytes) if self.reference.may_be_current(name, &bytes) => break,
                Ok(bytes) => {
                    ensure!(self.reference.version_with(name, &bytes).is_some(), "a download has the wrong contents");
                    if self.partner.faults.touches(begun) {
                        return Ok(Verdict::Stale);
                    }
                    ensure!(begun.elapsed() < STALE_TOLERATED, "a node keeps serving an outdated version");
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Err(Failure::Missing(_)) => {
                    ensure!(self.reference.saw_no_file(name), "an acknowledged file is reported as missing");
                    break;
                }
                Err(failure) => return self.justify(&failure, connection.since, false).map(|()| Verdict::Open),
            }
        }
        self.partner.release(connection, &Ok(()));
        Ok(Verdict::Confirmed)
    }
}
