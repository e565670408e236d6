//! Sets the cluster's time on an administrator's word. The audit row and the new time are one entry of the log, so neither exists alone.

use crate::author::Author;
use crate::command::Command;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::text::rounded_duration;
use crate::{RecordOperation, approvals};

impl Command {
    /// The operation that an administrator performs by proposing this `Tick` or `SetClockBack` at the cluster's time `now_ms`. The text has
    /// no exact time, because an approval holds only for the same request.
    pub fn as_clock_confirmation(&self, now_ms: u64) -> Option<Self> {
        let (direction, by_ms) = match self {
            Self::Tick { now_ms: new_ms } => ("forward", new_ms.saturating_sub(now_ms)),
            Self::SetClockBack { by_ms, .. } => ("back", *by_ms),
            _ => return None,
        };
        Some(Self::Audit(RecordOperation {
            operation: "clock.confirm".to_owned(),
            subject: "the cluster's time".to_owned(),
            before: None,
            after: Some(format!("set {direction} by {}", rounded_duration(by_ms))),
        }))
    }
}

impl State {
    pub(crate) fn confirm_clock(
        &mut self,
        by: Author<'_>,
        change: &Command,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let operation = change.as_clock_confirmation(now_ms).ok_or(Rejection::NestedCommand)?;
        let mut next = self.clone();
        let outcome = approvals::gated(&mut next, by, &operation, now_ms)?;
        if !matches!(outcome, Outcome::AwaitsApproval { .. }) {
            if let Command::Tick { now_ms } = change {
                next.accept_former_time(*now_ms);
                next.end_clock_doubt(*now_ms);
            }
            next.dispatch(change)?;
        }
        *self = next;
        Ok(outcome)
    }
}
