//! Faults: killed, frozen and disconnected nodes, wrong clocks, and silent name servers.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result};
use flotilla_local_cluster::{LocalNode, NameServers, Packets};

use super::processes::STOP_DEADLINE;
use super::{ActionRunner, LockedNode, last};
use crate::scenario::{NodeSelector, SilentNameServers};

const DAY_S: i64 = 86_400;

impl ActionRunner {
    pub(super) async fn kill(&self, which: NodeSelector, for_s: f64) -> Result<()> {
        let held = self.hold(which).await?;
        let mark = self.marks.note(format!("kill -9 {}", held.name));
        self.own()?.node(held.number, LocalNode::kill)?;
        last(for_s).await;
        self.start(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn pause(&self, which: NodeSelector, for_s: f64) -> Result<()> {
        let held = self.hold(which).await?;
        let text = format!("freeze {}", held.name);
        let begin = |node: &mut LocalNode| node.pause();
        let end = |node: &mut LocalNode| node.resume();
        self.interrupt(&held, text, for_s, begin, end).await
    }

    pub(super) async fn cut(&self, which: NodeSelector, for_s: f64) -> Result<()> {
        let held = self.hold(which).await?;
        let text = format!("cut off {}", held.name);
        let begin = |node: &mut LocalNode| node.cut();
        let end = |node: &mut LocalNode| node.join();
        self.interrupt(&held, text, for_s, begin, end).await
    }

    pub(super) async fn lose_packets(&self, which: NodeSelector, percent: u8, for_s: f64) -> Result<()> {
        let held = self.hold(which).await?;
        let text = format!("{percent} % packet loss on {}", held.name);
        let begin = move |node: &mut LocalNode| node.lose_packets(percent);
        self.interrupt(&held, text, for_s, begin, |node| node.lose_packets(0)).await
    }

    /// Injects a fault that may delay requests to webhook receivers.
    async fn interrupt(
        &self,
        held: &LockedNode,
        text: String,
        for_s: f64,
        begin: impl FnOnce(&mut LocalNode) -> Result<()>,
        end: impl FnOnce(&mut LocalNode) -> Result<()>,
    ) -> Result<()> {
        let mark = self.marks.note(text);
        let from = Instant::now();
        let host = self.own()?.node(held.number, |node| Ok(node.host()))?;
        self.own()?.node(held.number, begin)?;
        last(for_s).await;
        self.own()?.node(held.number, end)?;
        for receiver in self.loads.iter().filter_map(|load| load.receiver.get()) {
            receiver.interrupted(host, from);
        }
        self.back(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn block(&self, which: NodeSelector, packets: Packets, for_s: f64) -> Result<()> {
        let held = self.hold(which).await?;
        let what = match packets {
            Packets::Incoming => "receives nothing from other nodes",
            Packets::Outgoing => "cannot reach other nodes",
            Packets::Both => "is cut off from the other nodes only",
        };
        let mark = self.marks.note(format!("{} {what}", held.name));
        self.own()?.node(held.number, |node| node.block(Some(packets)))?;
        last(for_s).await;
        self.own()?.node(held.number, |node| node.block(None))?;
        self.back(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn shift_clock(&self, which: NodeSelector, by_s: i64, for_s: f64) -> Result<()> {
        let environment = false_clock(by_s)?;
        let held = self.hold(which).await?;
        let direction = if by_s < 0 { "late" } else { "ahead" };
        let text = match by_s.abs() {
            s if s >= DAY_S && s % DAY_S == 0 => format!("{} d", s / DAY_S),
            s => format!("{s} s"),
        };
        let mark = self.marks.note(format!("the clock of {} is {text} {direction}", held.name));
        self.own()?.stop(held.number, STOP_DEADLINE).await?;
        self.own()?.start(held.number, &environment)?;
        self.back(held.number).await?;
        last(for_s).await;
        self.own()?.stop(held.number, STOP_DEADLINE).await?;
        self.start(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn silence_dns(&self, servers: SilentNameServers, for_s: f64) -> Result<()> {
        let (text, silent) = match servers {
            SilentNameServers::First => ("the first name server is silent", NameServers::FirstSilent),
            SilentNameServers::All => ("no name server answers", NameServers::Silent),
        };
        let mark = self.marks.note(text.to_owned());
        let tell = |servers| {
            self.own()?.with(|cluster| cluster.nodes.iter().try_for_each(|node| node.resolve_through(servers)))
        };
        tell(silent)?;
        last(for_s).await;
        tell(NameServers::Answering)?;
        self.marks.over(mark);
        Ok(())
    }
}

/// Environment variables that make libfaketime shift a process's wall clock. The monotonic clock is not affected.
fn false_clock(by_s: i64) -> Result<Vec<(String, String)>> {
    let library = std::fs::read_dir("/usr/lib")?
        .filter_map(|entry| Some(entry.ok()?.path().join("faketime/libfaketimeMT.so.1")))
        .find(|file: &PathBuf| file.exists())
        .context("shifting the clock requires libfaketime: install the libfaketime package")?;
    let variables = [
        ("LD_PRELOAD", library.display().to_string()),
        ("FAKETIME", format!("{by_s:+}")),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
    ];
    Ok(variables.map(|(name, value)| (name.to_owned(), value)).into())
}
