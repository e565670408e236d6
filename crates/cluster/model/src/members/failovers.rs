//! The record of the latest changes of primary. It is part of the state, so every node shows the same one.

use serde::{Deserialize, Serialize};

use super::Members;
use crate::{NodeId, Outcome};

/// The record serves one page, so older rows are dropped.
pub const FAILOVERS_KEPT: usize = 50;

/// A failover or a handover, as the new primary observed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailoverRecord {
    pub term: u64,
    /// `None` if the new primary has followed no primary since its start.
    pub from: Option<NodeId>,
    pub to: NodeId,
    /// When a majority confirmed the new primary.
    pub at_ms: u64,
    /// The time from the old primary's last message until then. `None` if the new primary could not measure it.
    pub took_ms: Option<u64>,
    /// Whether the old primary asked the new one to take over.
    pub is_handover: bool,
}

impl Members {
    /// The newest first.
    pub fn failovers(&self) -> impl Iterator<Item = &FailoverRecord> {
        self.failovers.values().rev()
    }

    /// A repeated proposal changes nothing. The term is not the key, because a restored cluster counts its terms again.
    pub(crate) fn record_failover(&mut self, failover: FailoverRecord) -> Outcome {
        if !self.failovers().any(|known| *known == failover) {
            let number = self.failovers.last().map_or(0, |(last, _)| last.saturating_add(1));
            self.failovers.insert(number, failover);
            if let Some(oldest) = number.checked_sub(FAILOVERS_KEPT as u64) {
                self.failovers.remove(&oldest);
            }
        }
        Outcome::Done
    }
}
