//! A node whose cluster a restore or a recovery has continued elsewhere. It would repeat that cluster's deliveries, so it stops for good.
//!
//! Every backup can prove such an announcement. A working cluster therefore only reports it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_api::from_ms;
use flotilla_mesh::PlainAnswer;
use flotilla_model::recovery;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::announcement::ANNOUNCE_EVERY;
use super::{Proofs, Succession, ask};
use crate::data_dir::{DataDir, DataDirError};

/// How long a starting node waits for an announcement, unless its cluster works.
const LISTENING: Duration = ANNOUNCE_EVERY.saturating_mul(3);
/// An election must not pass for the loss of the cluster.
const PRIMARY_PATIENCE: Duration = Duration::from_secs(10);

/// Contents of `continued.json`, and the error with which the node ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error(
    "a recovery has continued this cluster at {address:?} since {:.0}, so this node would deliver files twice: restore its files there with \
     'flotilla reserve late-files --restore', or, if that cluster is lost, use 'flotilla recover' on this folder; only if it has neither \
     received nor delivered a file, stop it and delete continued.json in this node's data folder",
    from_ms(*.since_ms)
)]
pub(crate) struct Continuation {
    /// A cluster port of the new cluster.
    pub(crate) address: String,
    pub(crate) since_ms: u64,
}

impl Continuation {
    const FORMAT_VERSION: u32 = 1;

    pub(crate) fn read(dir: &DataDir) -> Result<Option<Self>, DataDirError> {
        dir.read_versioned(&dir.continued_file(), Self::FORMAT_VERSION)
    }

    /// Keeps the folder's node from starting. A read-only folder is no reason to give up a recovery.
    pub(crate) fn mark(&self, dir: &DataDir) {
        if let Err(error) = dir.write_versioned(&dir.continued_file(), Self::FORMAT_VERSION, self) {
            tracing::warn!(%error, "the recovery cannot be noted in an old folder: do not start its node again");
        }
    }
}

enum Phase {
    /// The node has yet to begin its work.
    Starting(Option<Continuation>),
    Quiet,
    /// Announcements keep arriving while the node has no primary.
    WithoutPrimary {
        first: Instant,
        last: Instant,
    },
}

pub(crate) struct Continuations {
    phase: Mutex<Phase>,
    accepted: watch::Sender<Option<Continuation>>,
}

impl Default for Continuations {
    fn default() -> Self {
        Self { phase: Mutex::new(Phase::Starting(None)), accepted: watch::Sender::default() }
    }
}

impl Continuations {
    pub(super) fn is_starting(&self) -> bool {
        matches!(*self.phase.lock(), Phase::Starting(_))
    }

    /// Records an announcement, and returns how long the node has been without a primary, as far as the announcements show.
    fn time_without_primary(&self, now: Instant) -> Duration {
        let mut phase = self.phase.lock();
        let first = match *phase {
            Phase::WithoutPrimary { first, last } if now - last < PRIMARY_PATIENCE / 2 => first,
            _ => now,
        };
        *phase = Phase::WithoutPrimary { first, last: now };
        now - first
    }

    /// Waits until this node has to stop.
    pub(crate) async fn accepted(&self) -> Continuation {
        let mut changes = self.accepted.subscribe();
        loop {
            let continuation = changes.borrow_and_update().clone();
            if let Some(continuation) = continuation {
                return continuation;
            }
            // `self` owns the sender, so this never fails.
            let _ = changes.changed().await;
        }
    }
}

impl Succession {
    /// A reserve that was stopped during the recovery may have been promoted since, and would repeat the same deliveries.
    fn open_announcement(&self, sealed: &[String]) -> Option<Continuation> {
        self.proofs().open_announcement(sealed).or_else(|| {
            let state = self.consensus.view().state.clone();
            let own = recovery::promotions(&state).pop().filter(|promotion| promotion.cluster == self.cluster)?;
            let continuation = Proofs::new(&self.secrets.current(), &own.former_cluster).open_announcement(sealed)?;
            (continuation.since_ms < own.promoted_ms).then_some(continuation)
        })
    }

    pub(super) async fn answer_announcement(&self, sealed: &[String]) -> PlainAnswer {
        let Some(continuation) = self.open_announcement(sealed) else { return PlainAnswer::Refused };
        if let Phase::Starting(heard) = &mut *self.continuations.phase.lock() {
            *heard = Some(continuation);
            return PlainAnswer::Noted;
        }
        if self.has_primary().await {
            *self.continuations.phase.lock() = Phase::Quiet;
            self.note_rival(&continuation.address);
            return PlainAnswer::Member { has_primary: true, is_closed: false };
        }

        if self.continuations.time_without_primary(Instant::now()) >= PRIMARY_PATIENCE {
            continuation.mark(&self.dir);
            self.continuations.accepted.send_replace(Some(continuation));
        }
        PlainAnswer::Noted
    }

    pub(super) fn note_rival(&self, address: &str) {
        if self.rivals.note(address, Instant::now()) {
            tracing::error!(address, "a restored cluster and its original both work: stop one of the two");
        }
    }

    /// Gives a recovered cluster the time to announce itself. A cluster that returns after an outage thus stops before it runs any step.
    pub(crate) async fn wait_for_announcement(self: &Arc<Self>) -> Result<(), Continuation> {
        // This node's own original may be starting too.
        tokio::select! {
            result = self.listen() => result,
            () = Arc::clone(self).announce() => Ok(()),
        }
    }

    async fn listen(&self) -> Result<(), Continuation> {
        let end = tokio::time::Instant::now() + LISTENING;
        let state = self.consensus.view().state.clone();
        let is_at_risk = !state.is_isolated() && recovery::exchanges_files(&state) && !self.has_working_peer().await;
        if is_at_risk {
            tokio::time::sleep_until(end).await;
        }

        let phase = std::mem::replace(&mut *self.continuations.phase.lock(), Phase::Quiet);
        match phase {
            Phase::Starting(Some(continuation)) if is_at_risk => {
                continuation.mark(&self.dir);
                Err(continuation)
            }
            _ => Ok(()),
        }
    }

    async fn has_working_peer(&self) -> bool {
        let proofs = self.proofs();
        let state = self.consensus.view().state.clone();
        let peers = state.members.values().filter(|member| member.id != self.node);
        let inquiries: Vec<_> = peers.map(|member| (&member.mesh_address, proofs.inquiry_for(member.id))).collect();
        let mut answers: FuturesUnordered<_> =
            inquiries.iter().map(|(address, inquiry)| ask(&self.dialler, address, inquiry, LISTENING)).collect();
        while let Some(answer) = answers.next().await {
            if matches!(answer, Ok(PlainAnswer::Member { has_primary: true, .. })) {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcements_with_a_long_pause_between_them_prove_no_long_outage() {
        let continuations = Continuations::default();
        let start = Instant::now();
        for (at_s, expected_s) in [(0, 0), (4, 4), (8, 8), (60, 0), (61, 1)] {
            let waited = continuations.time_without_primary(start + Duration::from_secs(at_s));
            assert_eq!(waited.as_secs(), expected_s);
        }
    }

    #[test]
    fn the_first_format_version_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        std::fs::write(dir.continued_file(), r#"{"format_version": 1, "address": "n4:1", "since_ms": 6000}"#).unwrap();
        let message = Continuation::read(&dir).unwrap().unwrap().to_string();
        assert!(message.contains(r#"at "n4:1" since 1970-01-01T00:00:06Z,"#), "{message}");
    }
}
