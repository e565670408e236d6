//! Copies and restores the nodes' folders as the manual's backup page describes. The nodes are stopped and copied one after another, so the
//! copies are from different times.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::LocalNode;

use super::processes::STOP_DEADLINE;
use super::{ActionRunner, LockedNode};
use crate::driver::stays_ended;
use crate::run::client::LedgerMark;
use crate::run::webhooks::WebhookReceiver;
use crate::scenario::NodeSelector;

/// The only file in a node's folder that belongs to the harness.
const LOG: &str = "node.log";

/// Copies of all nodes.
pub(super) struct Copies {
    nodes: Vec<u16>,
    /// Position of each load's ledger when the first copy began.
    ledgers: Vec<LedgerMark>,
}

impl ActionRunner {
    pub(super) async fn back_up(&self) -> Result<()> {
        let mark = self.marks.note("each node is copied in turn".to_owned());
        let ledgers = self.loads.iter().map(|load| load.ledger.lock().mark()).collect();
        let nodes: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        for number in &nodes {
            let _turn = self.turn(*number).await;
            let own = self.own()?;
            own.stop(*number, STOP_DEADLINE).await?;
            let dir = own.node(*number, |node| Ok(node.dir.clone()))?;
            copy(&dir, &own.dir().join("copies").join(number.to_string())).await?;
            self.start(*number).await?;
        }
        *self.copies.lock() = Some(Copies { nodes, ledgers });
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn restore(&self, which: Option<NodeSelector>) -> Result<()> {
        match which {
            Some(node) => self.restore_one(node).await,
            None => self.restore_all().await,
        }
    }

    /// Restores one node while the cluster, which is ahead of the copy, keeps running. The node must detect this and either catch up, or
    /// refuse to start and be replaced.
    async fn restore_one(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let mark = self.marks.note(format!("{} is restored from an old copy", held.name));
        self.own()?.node(held.number, LocalNode::kill)?;
        self.put_back(held.number).await?;
        self.own()?.start(held.number, &[])?;
        let returned = self.back(held.number).await;
        if let Err(error) = returned {
            let ended = self.own()?.node(held.number, LocalNode::has_ended)?;
            // The node permanently refuses to start, so replace it as if its disk were lost.
            ensure!(ended.is_some_and(stays_ended), "{} did not recover from an old copy: {error:#}", held.name);
            self.replace_dead(held.number).await?;
        }
        self.marks.over(mark);
        Ok(())
    }

    async fn restore_all(&self) -> Result<()> {
        let copies = self.copies.lock().take().context("there are no copies: run 'back-up' first")?;
        let mut held = Vec::new();
        for number in &copies.nodes {
            held.push(LockedNode { number: *number, name: String::new(), _turn: self.turn(*number).await });
        }
        let members: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        ensure!(members == copies.nodes, "the members have changed since the copies were taken");
        let mark = self.marks.note("all nodes are restored from their copies".to_owned());
        for number in &copies.nodes {
            self.own()?.node(*number, LocalNode::kill)?;
        }
        for number in &copies.nodes {
            self.put_back(*number).await?;
        }
        for (load, then) in self.loads.iter().zip(&copies.ledgers) {
            load.ledger.lock().go_back_to(*then);
            load.receiver.get().into_iter().for_each(WebhookReceiver::forget);
        }
        // Restore one host after another, the newest copy last. The first nodes cannot serve until they form a majority.
        let majority = copies.nodes.len() / 2 + 1;
        for (position, number) in copies.nodes.iter().enumerate() {
            self.own()?.start(*number, &[])?;
            if position + 1 >= majority {
                self.back(*number).await?;
            }
        }
        for number in &copies.nodes[..majority - 1] {
            self.back(*number).await?;
        }
        self.marks.over(mark);
        Ok(())
    }

    async fn put_back(&self, number: u16) -> Result<()> {
        let own = self.own()?;
        let dir = own.node(number, |node| Ok(node.dir.clone()))?;
        let copies = own.dir().join("copies");
        let copy_of = copies.join(number.to_string());
        ensure!(copy_of.is_dir(), "there is no copy of node {number}: run 'back-up' first");
        // Keep the harness's log of the process.
        std::fs::rename(dir.join(LOG), copies.join(LOG))?;
        std::fs::remove_dir_all(&dir)?;
        copy(&copy_of, &dir).await?;
        Ok(std::fs::rename(copies.join(LOG), dir.join(LOG))?)
    }
}

/// Copies a folder, preserving owners, modes and sparse files. Replaces the destination.
async fn copy(from: &Path, to: &Path) -> Result<()> {
    let mut command = Command::new("cp");
    command.args(["--archive", "--no-target-directory"]).arg(from).arg(to);
    let to = to.to_owned();
    tokio::task::spawn_blocking(move || {
        if to.exists() {
            std::fs::remove_dir_all(&to)?;
        }
        std::fs::create_dir_all(to.parent().context("no folder to copy to")?)?;
        let output = command.output()?;
        ensure!(output.status.success(), "cannot copy: {}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(())
    })
    .await?
}
