//! The operator's command to the guards, and the rule that applies it.

use serde::{Deserialize, Serialize};

use super::sequence::Sequence;
use super::{GuardSeries, GuardedFile, NumberRange, SeriesKey};
use crate::{NoSuchAccount, Outcome, Rejection, State};

/// A command that concerns the memory of guards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum GuardCommand {
    /// Creates or changes a series. A field that is `None` stays as it is. No remembered file is forgotten.
    SetGuardSeries { key: SeriesKey, next_number: Option<u64>, usual_size: Option<u64>, now_ms: u64 },
}

impl GuardCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        let Self::SetGuardSeries { key, next_number, usual_size, now_ms } = self;
        if let Some(name) = key.memory.account()
            && !state.partners.accounts().contains(name)
        {
            return Err(NoSuchAccount { name: name.clone() }.into());
        }
        let is_too_high = next_number.is_some_and(|number| number > NumberRange::NUMBER_MAX);
        if key.name.len() > GuardedFile::TEXT_BYTES_MAX || is_too_high || *usual_size == Some(0) {
            return Err(Rejection::Unreadable);
        }
        state.advance_clock(*now_ms);
        let mut row = state.guards.series.get(key).cloned().unwrap_or_default();
        if let Some(next) = *next_number {
            // The next file brings the wrap-around of its step.
            let generation = row.sequence.as_ref().map_or(0, |former| former.generation).wrapping_add(1);
            row.sequence = Some(Sequence::expecting(next, None, generation));
        }
        if let Some(size) = *usual_size {
            row.sizes = vec![size; GuardSeries::SIZES_MIN];
        }
        row.touch(state.header.clock_ms, 0);
        state.guards.put_series(key.clone(), row);
        Ok(Outcome::Done)
    }
}
