//! Eras: a cluster that continues from copies skips to a new range of terms.
//!
//! A majority stores the term before a primary is elected, so the era tells every later primary that acknowledged changes may be lost.
//! Until the state has recorded a recovery in that era, the primary accepts nothing else, and no linearizable read returns.

use std::sync::Arc;

use flotilla_model::{Command, Feature, Rejection, State, parameter_names, recovery};
use flotilla_replicated_log::View;
use tokio::time::{Instant, timeout_at};

use crate::batch::{self, Commands};
use crate::consensus::Consensus;
use crate::log::LogReader;
use crate::propose::{ProposeError, write};
use crate::read::ReadError;
use crate::state_machine::PublishedState;
use crate::types::{LogId, term_of};

/// An era has more terms than a cluster uses up with elections, and with the short skips that release 0.10 made for copies. The term
/// guard of that release accepts a skip of this size.
const ERA_TERMS: u64 = 1 << 28;

pub(super) fn era_of(entry: &LogId) -> u64 {
    term_of(entry) / ERA_TERMS
}

/// The term in which a recovery was postponed, because the formats had none; 0 if that never happened.
pub fn stopped_term(state: &State) -> u64 {
    let row = state.parameters.effective(parameter_names::STOPPED_FOR_COPIES, None);
    row.and_then(|row| row.value.parse().ok()).unwrap_or(0)
}

/// A stop counts only until the upgrade is finished, so the recovery follows then.
fn handled_term(state: &State) -> u64 {
    if state.formats().has(Feature::SafeRecovery) { recovery::copies_term(state) } else { stopped_term(state) }
}

/// A term of the era that follows `last_term`, the term of the newest entry. `highest` is the highest term of any vote.
pub(super) fn term_of_next_era(state: &State, last_term: u64, highest: u64, now_ms: u64) -> u64 {
    // A cluster that was restored from a backup counts its terms from 0 again, but its state may name a later era.
    let known = last_term.max(recovery::copies_term(state)).max(stopped_term(state));
    let first = (known / ERA_TERMS + 1) * ERA_TERMS;
    // The same copies may be put back twice. The second attempt needs later terms, or a node of the first would depose its primary.
    if highest >= first { highest + 1 } else { first + now_ms / 1000 % (ERA_TERMS / 2) }
}

/// Tells whether a recovery has to precede all other work.
#[derive(Clone)]
pub(crate) struct RecoveryGate {
    pub(crate) is_enabled: bool,
    pub(crate) log: LogReader,
    pub(crate) published: Arc<PublishedState>,
}

impl RecoveryGate {
    /// Whether this node, as the primary, must refuse proposals. Its own first entry may not be applied yet, so its vote decides.
    pub(crate) fn is_closed(&self) -> bool {
        let term = self.log.term();
        if !self.is_enabled || term < ERA_TERMS {
            return false;
        }
        let view = self.published.view();
        view.term / ERA_TERMS < term / ERA_TERMS || self.is_due(&view)
    }

    /// Outdated formats and a hand-over hold all work back themselves, and the recovery cannot be applied until they have ended.
    fn is_due(&self, view: &View) -> bool {
        self.is_enabled
            && view.term >= ERA_TERMS
            && view.term / ERA_TERMS > handled_term(&view.state) / ERA_TERMS
            && view.state.cluster().id != 0
            && !view.state.is_outdated()
            && !view.state.members.is_handed_over()
    }

    /// Returns `view`, or a later one if `view` still needs its recovery.
    pub(crate) async fn pass(&self, view: Arc<View>, deadline: Instant) -> Result<Arc<View>, ReadError> {
        if !self.is_due(&view) {
            return Ok(view);
        }
        let recovered = self.published.view_where(|view| !self.is_due(view));
        timeout_at(deadline, recovered).await.map_err(|_| ReadError::NoPrimary)
    }
}

impl Consensus {
    /// The current view, if the cluster has continued from copies and waits for [`Consensus::propose_recovery`].
    pub fn awaited_recovery(&self) -> Option<Arc<View>> {
        Some(self.view()).filter(|view| self.inner.gate.is_due(view))
    }

    /// Writes one entry while all other proposals wait, and returns its first rejection. Only works on the primary.
    pub async fn propose_recovery(&self, commands: &[Command]) -> Result<Option<Rejection>, ProposeError> {
        let commands =
            Commands::encode(commands).map_err(|error| ProposeError::Encoding { reason: error.to_string() })?;
        if !commands.fits() {
            return Err(ProposeError::TooLarge { bytes: commands.bytes.len(), commands: commands.count });
        }
        commands.check().map_err(|_| ProposeError::Unreadable)?;
        let payload = batch::join(std::iter::once(&commands));
        let deadline = Instant::now() + self.inner.config.propose_timeout();
        let reply = write(&self.inner.raft, payload, deadline).await.map_err(|_| ProposeError::Unknown)?;
        Ok(reply.results.into_iter().find_map(Result::err))
    }
}
