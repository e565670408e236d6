//! Applies the scenario's faults and changes to the cluster at their scheduled times.
//!
//! | file | subject |
//! |---|---|
//! | `copies` | copying and restoring folders |
//! | `damage` | a damaged log, a lost disk |
//! | `faults` | killed, frozen and disconnected nodes, wrong clocks, silent name servers |
//! | `marks` | the record of actions for the report |
//! | `members` | nodes that join and leave |
//! | `administration` | administrative changes under load |
//! | `processes` | stopping, starting, upgrading and waiting for nodes |
//! | `upgrades` | downgrading, and finishing an upgrade |

mod administration;
mod copies;
mod damage;
mod faults;
mod marks;
mod members;
mod processes;
mod upgrades;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, watch};

use super::client::LoadClient;
use crate::driver::{OwnCluster, Target};
use crate::scenario::{NodeSelector, Role, TimedAction, TimelineAction};
use copies::Copies;
use marks::Marks;
pub(crate) use processes::ENDED_BY_ITSELF;

/// How long an administrative request is retried, through any node, while it is temporarily refused.
const ORDER_DEADLINE: Duration = Duration::from_secs(60);

/// Executes the actions of a scenario's timeline.
pub(crate) struct ActionRunner {
    target: Arc<Target>,
    /// `None` if the harness did not start the cluster.
    cluster: Option<OwnCluster>,
    /// The program that a node runs after an upgrade.
    binary: Option<PathBuf>,
    /// The program that a node ran before the upgrade.
    previous: Option<PathBuf>,
    /// The loads whose accounts' lanes are paused and resumed.
    loads: Vec<Arc<LoadClient>>,
    marks: Marks,
    are_lanes_paused: AtomicBool,
    /// Per-node locks, so that overlapping actions take turns on a node.
    turns: Mutex<BTreeMap<u16, Arc<tokio::sync::Mutex<()>>>>,
    copies: Mutex<Option<Copies>>,
}

/// A node that is locked by one action.
struct LockedNode {
    number: u16,
    name: String,
    _turn: OwnedMutexGuard<()>,
}

impl ActionRunner {
    pub(crate) fn new(
        target: Arc<Target>,
        cluster: Option<OwnCluster>,
        binary: Option<PathBuf>,
        previous: Option<PathBuf>,
        loads: Vec<Arc<LoadClient>>,
        begun: Instant,
    ) -> Self {
        Self {
            target,
            cluster,
            binary,
            previous,
            loads,
            marks: Marks::new(begun),
            are_lanes_paused: AtomicBool::new(false),
            turns: Mutex::default(),
            copies: Mutex::default(),
        }
    }

    /// Runs the timeline and returns the actions with their times. No further action starts after one has failed.
    pub(crate) async fn run(
        &self,
        timeline: &[TimedAction],
        mut stop: watch::Receiver<bool>,
    ) -> (Vec<crate::report::run::Mark>, Result<()>) {
        let mut under_way = FuturesUnordered::new();
        let mut done = Ok(());
        for moment in timeline {
            if !moment.overlaps {
                while let Some(ended) = under_way.next().await {
                    done = done.and(ended);
                }
            }
            done = done.and(self.due(moment, &mut stop, &mut under_way).await);
            if done.is_err() {
                break;
            }
            under_way.push(self.carry_out(moment));
        }
        // Let each action undo its fault, even if another one has failed.
        while let Some(ended) = under_way.next().await {
            done = done.and(ended);
        }
        // Resume the lanes, or the queued events would never be processed.
        let are_paused = self.are_lanes_paused.load(Ordering::Relaxed);
        let resumed = if are_paused { self.set_lanes(false).await } else { Ok(()) };
        (self.marks.take(), done.and(resumed))
    }

    /// Waits until an action is due, while polling the actions in progress.
    async fn due<F: Future<Output = Result<()>>>(
        &self,
        moment: &TimedAction,
        stop: &mut watch::Receiver<bool>,
        under_way: &mut FuturesUnordered<F>,
    ) -> Result<()> {
        let time = tokio::time::Instant::from_std(self.marks.begun() + Duration::from_secs_f64(moment.s));
        let is_late = *stop.borrow();
        let is_stopped = loop {
            tokio::select! {
                biased;
                // Check this first, so that an action due at the very end still runs.
                () = tokio::time::sleep_until(time) => break false,
                Some(ended) = under_way.next() => ended?,
                _ = stop.wait_for(|stop| *stop) => break true,
            }
        };
        ensure!(!is_late && !is_stopped, "the load ended before the action due at {} s had started", moment.s);
        Ok(())
    }

    async fn carry_out(&self, moment: &TimedAction) -> Result<()> {
        self.act(&moment.action).await.with_context(|| format!("at {} s", moment.s))
    }

    async fn act(&self, action: &TimelineAction) -> Result<()> {
        match action {
            TimelineAction::Kill { node, for_s } => self.kill(*node, *for_s).await,
            TimelineAction::Pause { node, for_s } => self.pause(*node, *for_s).await,
            TimelineAction::Cut { node, for_s } => self.cut(*node, *for_s).await,
            TimelineAction::Block { node, packets, for_s } => self.block(*node, *packets, *for_s).await,
            TimelineAction::LosePackets { node, percent, for_s } => self.lose_packets(*node, *percent, *for_s).await,
            TimelineAction::ShiftClock { node, by_s, for_s } => self.shift_clock(*node, *by_s, *for_s).await,
            TimelineAction::SilenceDns { servers, for_s } => self.silence_dns(*servers, *for_s).await,
            TimelineAction::DamageLog { node, damage } => self.damage_log(*node, *damage).await,
            TimelineAction::BackUp {} => self.back_up().await,
            TimelineAction::Restore { node } => self.restore(*node).await,
            TimelineAction::Restart { node } => self.restart(*node).await,
            TimelineAction::Roll {} => self.roll(None).await,
            TimelineAction::Upgrade {} => self.roll(self.binary.as_deref()).await,
            TimelineAction::Downgrade {} => self.downgrade().await,
            TimelineAction::FinishUpgrade {} => self.finish_upgrade().await,
            TimelineAction::Join {} => self.join().await.map(|_| ()),
            TimelineAction::Leave { node } => self.leave(*node).await,
            TimelineAction::Replace { node } => self.replace(*node).await,
            TimelineAction::Lose { node } => self.lose(*node).await,
            TimelineAction::HandOver {} => self.hand_over().await,
            TimelineAction::RotateSecret {} => self.rotate_secret().await,
            TimelineAction::RenewAuthority { node } => self.renew_authority(*node).await,
            TimelineAction::RenewCertificate { node } => self.renew_certificate(*node).await,
            TimelineAction::Set { parameter, value } => self.set(parameter, value).await,
            TimelineAction::PauseLanes {} => self.set_lanes(true).await,
            TimelineAction::ResumeLanes {} => self.set_lanes(false).await,
        }
    }

    fn own(&self) -> Result<&OwnCluster> {
        self.cluster.as_ref().context("this only works on a cluster started by the harness")
    }

    /// Number and name of a node.
    async fn find(&self, which: NodeSelector) -> Result<(u16, String)> {
        let primary = async || {
            let ask = async || self.target.find_primary().await.map(Some);
            wait_until("there is a primary", ORDER_DEADLINE, ask).await
        };
        let numbers: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        let (number, primary) = match which {
            NodeSelector::Number(position) => {
                // There are fewer nodes while another action is replacing one.
                let number = numbers.get(usize::from(position) - 1).or(numbers.last()).context("no node is left")?;
                // The primary is looked up only to describe the node.
                (*number, self.target.find_primary().await.ok())
            }
            NodeSelector::Role(role) => {
                let primary = primary().await?;
                let position = numbers.iter().position(|number| *number == primary).context("the primary has left")?;
                let step = usize::from(role == Role::Secondary);
                (numbers[(position + step) % numbers.len()], Some(primary))
            }
        };
        let role = if primary == Some(number) { " (the primary)" } else { "" };
        Ok((number, format!("node {number}{role}")))
    }

    /// Locks a node, waiting until no other action holds it.
    async fn hold(&self, which: NodeSelector) -> Result<LockedNode> {
        loop {
            let (number, name) = self.find(which).await?;
            let turn = self.turn(number).await;
            // The node may have left in the meantime; then look up the node that has taken its place.
            if self.target.entrance(number).is_ok() {
                return Ok(LockedNode { number, name, _turn: turn });
            }
        }
    }

    async fn turn(&self, number: u16) -> OwnedMutexGuard<()> {
        let turn = Arc::clone(self.turns.lock().entry(number).or_default());
        turn.lock_owned().await
    }
}

/// Sleeps for the duration of a fault.
async fn last(for_s: f64) {
    tokio::time::sleep(Duration::from_secs_f64(for_s)).await;
}
