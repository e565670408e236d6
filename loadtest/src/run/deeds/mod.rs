//! Does to the cluster what the scenario says, at its times.
//!
//! | file | what is in it |
//! |---|---|
//! | `copies` | folders copied and put back |
//! | `damage` | a damaged log, a lost disk |
//! | `faults` | nodes killed, frozen, cut off, with a wrong clock; silent name servers |
//! | `marks` | what was done when, for the report |
//! | `members` | nodes that join and leave |
//! | `orders` | what an administrator changes while all goes on |
//! | `processes` | nodes stopped, started, upgraded, and waited for |
//! | `upgrades` | the way back from an upgrade, its end, and what must wait for that |

mod copies;
mod damage;
mod faults;
mod marks;
mod members;
mod orders;
mod processes;
mod upgrades;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_local::wait_until;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, watch};

use super::client::LoadClient;
use super::own_cluster::OwnCluster;
use super::target::Target;
use crate::scenario::{Deed, Moment, Role, Which};
use copies::Copies;
use marks::Marks;
pub(crate) use processes::ENDED_BY_ITSELF;

/// For an order that is repeated, through any node, while it is refused for a reason that passes.
const ORDER_DEADLINE: Duration = Duration::from_secs(60);

/// Executes the actions of a scenario's timeline.
pub(crate) struct Doer {
    target: Arc<Target>,
    /// None when the cluster is not the harness' own.
    cluster: Option<OwnCluster>,
    /// The program that a node runs after an upgrade.
    binary: Option<PathBuf>,
    /// The program that a node ran before the upgrade.
    previous: Option<PathBuf>,
    /// Their accounts' lanes are those that are paused.
    loads: Vec<Arc<LoadClient>>,
    marks: Marks,
    are_lanes_paused: AtomicBool,
    /// Deeds that overlap take turns at one node.
    turns: Mutex<BTreeMap<u16, Arc<tokio::sync::Mutex<()>>>>,
    copies: Mutex<Option<Copies>>,
}

/// A node that only one deed has.
struct Held {
    number: u16,
    name: String,
    _turn: OwnedMutexGuard<()>,
}

impl Doer {
    pub(crate) fn new(
        target: Arc<Target>,
        cluster: Option<OwnCluster>,
        (binary, previous): (Option<PathBuf>, Option<PathBuf>),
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

    /// Goes through the timeline; gives what was done when. After a deed that fails nothing further is begun.
    pub(crate) async fn run(
        &self,
        timeline: &[Moment],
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
        // Each puts right what it has done, also after another one has failed.
        while let Some(ended) = under_way.next().await {
            done = done.and(ended);
        }
        // Or what is queued would never be worked off.
        let are_paused = self.are_lanes_paused.load(Ordering::Relaxed);
        let resumed = if are_paused { self.set_lanes(false).await } else { Ok(()) };
        (self.marks.take(), done.and(resumed))
    }

    /// Waits for a deed's time, while others go on.
    async fn due<F: Future<Output = Result<()>>>(
        &self,
        moment: &Moment,
        stop: &mut watch::Receiver<bool>,
        under_way: &mut FuturesUnordered<F>,
    ) -> Result<()> {
        let time = tokio::time::Instant::from_std(self.marks.begun() + Duration::from_secs_f64(moment.s));
        let is_late = *stop.borrow();
        let is_stopped = loop {
            tokio::select! {
                biased;
                // First, so that what is due at the very end is done.
                () = tokio::time::sleep_until(time) => break false,
                Some(ended) = under_way.next() => ended?,
                _ = stop.wait_for(|stop| *stop) => break true,
            }
        };
        ensure!(!is_late && !is_stopped, "the load was over before what was due at {} s was begun", moment.s);
        Ok(())
    }

    async fn carry_out(&self, moment: &Moment) -> Result<()> {
        self.act(&moment.deed).await.with_context(|| format!("at {} s", moment.s))
    }

    async fn act(&self, deed: &Deed) -> Result<()> {
        match deed {
            Deed::Kill { node, for_s } => self.kill(*node, *for_s).await,
            Deed::Pause { node, for_s } => self.pause(*node, *for_s).await,
            Deed::Cut { node, for_s } => self.cut(*node, *for_s).await,
            Deed::Block { node, packets, for_s } => self.block(*node, *packets, *for_s).await,
            Deed::LosePackets { node, percent, for_s } => self.lose_packets(*node, *percent, *for_s).await,
            Deed::ShiftClock { node, by_s, for_s } => self.shift_clock(*node, *by_s, *for_s).await,
            Deed::SilenceDns { servers, for_s } => self.silence_dns(*servers, *for_s).await,
            Deed::DamageLog { node, damage } => self.damage_log(*node, *damage).await,
            Deed::BackUp {} => self.back_up().await,
            Deed::Restore { node } => self.restore(*node).await,
            Deed::Restart { node } => self.restart(*node).await,
            Deed::Roll {} => self.roll(None).await,
            Deed::Upgrade {} => self.roll(self.binary.as_deref()).await,
            Deed::Downgrade {} => self.downgrade().await,
            Deed::FinishUpgrade {} => self.finish_upgrade().await,
            Deed::Join {} => self.join().await.map(|_| ()),
            Deed::Leave { node } => self.leave(*node).await,
            Deed::Replace { node } => self.replace(*node).await,
            Deed::HandOver {} => self.hand_over().await,
            Deed::RotateSecret {} => self.rotate_secret().await,
            Deed::RenewAuthority { node } => self.renew_authority(*node).await,
            Deed::RenewCertificate { node } => self.renew_certificate(*node).await,
            Deed::Set { parameter, value } => self.set(parameter, value).await,
            Deed::PauseLanes {} => self.set_lanes(true).await,
            Deed::ResumeLanes {} => self.set_lanes(false).await,
        }
    }

    fn own(&self) -> Result<&OwnCluster> {
        self.cluster.as_ref().context("this is done to the harness' own cluster only")
    }

    /// Number and name of a node.
    async fn find(&self, which: Which) -> Result<(u16, String)> {
        let primary = async || {
            let ask = async || self.target.find_primary().await.map(Some);
            wait_until("some node leads", ORDER_DEADLINE, ask).await
        };
        let numbers: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        let (number, primary) = match which {
            Which::Number(place) => {
                // While another deed replaces a node there are fewer.
                let number = numbers.get(usize::from(place) - 1).or(numbers.last()).context("no node is left")?;
                // Only for the name.
                (*number, self.target.find_primary().await.ok())
            }
            Which::Role(role) => {
                let primary = primary().await?;
                let place = numbers.iter().position(|number| *number == primary).context("the primary has left")?;
                let step = usize::from(role == Role::Secondary);
                (numbers[(place + step) % numbers.len()], Some(primary))
            }
        };
        let role = if primary == Some(number) { " (the primary)" } else { "" };
        Ok((number, format!("node {number}{role}")))
    }

    /// The node, when no other deed has it any more.
    async fn hold(&self, which: Which) -> Result<Held> {
        loop {
            let (number, name) = self.find(which).await?;
            let turn = self.turn(number).await;
            // The node may have left in the meantime; then look up the node that has taken its place.
            if self.target.entrance(number).is_ok() {
                return Ok(Held { number, name, _turn: turn });
            }
        }
    }

    async fn turn(&self, number: u16) -> OwnedMutexGuard<()> {
        let turn = Arc::clone(self.turns.lock().entry(number).or_default());
        turn.lock_owned().await
    }
}

/// A fault lasts.
async fn last(for_s: f64) {
    tokio::time::sleep(Duration::from_secs_f64(for_s)).await;
}
