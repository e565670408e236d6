//! Runs the recovery when the cluster continues from copies of its disks.
//!
//! Usually the log knows that, and accepts nothing else until the primary has proposed the recovery. If the copies could not be
//! recognised, a node that returns with the lost entries proposes it. See `docs/design/consensus.md`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_clock::machine_ms;
use flotilla_consensus::{Consensus, Role, replay, stopped_term};
use flotilla_mesh::Mesh;
use flotilla_model::{Command, Feature, NodeId, Release, SetTransactionManager, State, recovery};
use tokio::time::sleep;

use crate::data_dir::DataDir;
use crate::setup::random_number;
use crate::upgrade::is_to_earlier_release;

/// The start of the whole cluster waits for this loop.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The author of the commands. No administrator can have this name.
const AUTHOR: &str = "copied disks";

/// Sets aside the log of a node that has diverged and stopped, and returns its new place. This call blocks.
pub(crate) fn set_log_aside(dir: &DataDir) -> Result<PathBuf> {
    let replayed = replay(&dir.raft(), None, &mut |_| {}).context("the diverged log cannot be read")?;
    Ok(dir.set_log_aside(recovery::lineage(&replayed.state))?)
}

#[derive(Clone)]
pub(crate) struct CopyRecovery {
    pub(crate) node: NodeId,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    pub(crate) dir: DataDir,
}

impl CopyRecovery {
    /// Runs until the node aborts it.
    pub(crate) async fn run(self) {
        let mut has_unchecked_log = self.dir.diverged_raft().exists();
        loop {
            let mut result = self.recover_as_primary().await;
            if result.is_ok() && has_unchecked_log && self.consensus.awaited_recovery().is_none() {
                result = self.recover_unnoticed_loss().await.map(|is_done| has_unchecked_log = !is_done);
            }
            if let Err(error) = result {
                tracing::error!(%error, "the recovery after a start from copies has failed, and will be repeated");
                sleep(RETRY_PAUSE).await;
            }
            sleep(LOOK_EVERY).await;
        }
    }

    async fn recover_as_primary(&self) -> Result<()> {
        let Some(view) = self.consensus.awaited_recovery() else { return Ok(()) };
        let status = self.consensus.status();
        // An earlier primary's recovery may be among the entries that this node has yet to apply.
        if status.role != Role::Primary || status.term != view.term {
            return Ok(());
        }
        let commands = self.next_commands(&view.state, view.term)?;
        self.consensus.propose_recovery(&commands).await?.map_or(Ok(()), |rejection| Err(rejection.into()))
    }

    /// Every recovery changes the lineage, so a diverged log with the current one proves that none has run. Returns `true` if nothing
    /// is left to do.
    async fn recover_unnoticed_loss(&self) -> Result<bool> {
        let Ok(view) = self.consensus.linearizable_view_within(RETRY_PAUSE).await else { return Ok(false) };
        let state = &view.state;
        if !self.dir.has_diverged_in(recovery::lineage(state))? {
            return Ok(true);
        }
        let awaits_upgrade = !state.formats().has(Feature::SafeRecovery) && stopped_term(state) > 0;
        if awaits_upgrade || state.members.is_handed_over() {
            sleep(RETRY_PAUSE).await;
            return Ok(false);
        }
        let commands = self.next_commands(state, view.term.max(recovery::copies_term(state) + 1))?;
        for applied in self.consensus.propose_many(&commands).await? {
            applied.outcome?;
        }
        Ok(false)
    }

    /// The next entry on the way to a recovery. Only the recovery itself gets the host's time, which may be days ahead of the log's.
    fn next_commands(&self, state: &State, term: u64) -> Result<Vec<Command>> {
        if state.formats().has(Feature::SafeRecovery) {
            tracing::warn!("the cluster continues from older data: pending deliveries wait for a decision");
            let lineage = random_number().context("the system's random number generator failed")?;
            return Ok(vec![flotilla_routes::continue_from_copies(state, term, self.node, lineage, machine_ms())]);
        }
        let newest = Release::newest();
        if state.members_before(newest).next().is_none() && !self.mesh.links().iter().any(is_to_earlier_release) {
            tracing::warn!("finishing the upgrade, because a start from copies needs the new formats");
            return Ok(vec![state.use_formats(newest, AUTHOR, state.clock_ms())]);
        }
        let mut commands = recovery::postpone(state, term, AUTHOR);
        if can_repeat(state) {
            tracing::error!(
                "processing is stopped, because the cluster continues from older data and could repeat deliveries: run \
                 'flotilla upgrade finish', and then 'flotilla processing start --all'"
            );
            let stop = SetTransactionManager { node: None, is_stopped: true, now_ms: state.clock_ms() };
            commands.push(Command::Members(stop));
        }
        Ok(commands)
    }
}

/// Whether the cluster could repeat a delivery or a number, or miss a duplicate.
fn can_repeat(state: &State) -> bool {
    let routes = &state.routes;
    let own = routes.file_routes().values().chain(routes.kind_routes().values());
    let mut steps = own.chain(routes.shared_routes().values().map(|row| &row.route)).flat_map(|route| &route.steps);
    !state.queue.events().is_empty()
        || steps.any(|step| matches!(step.kind(), "guard" | "schedule" | "select" | "wait-for" | "webhook" | "command"))
        || !flotilla_routes::counter_gaps(state, state.clock_ms(), None).is_empty()
}
