//! The wrong passwords that the users of a directory have entered.

use serde::{Deserialize, Serialize};

use super::Partners;
use crate::indexed_table::IndexedRow;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

/// Counts a directory user's failed password attempts. Too many would lock the user out in the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DirectoryRefusals {
    pub count: u32,
    pub first_ms: u64,
}

/// By age.
impl IndexedRow for DirectoryRefusals {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.first_ms)
    }
}

impl DirectoryRefusals {
    /// How long a failed attempt is counted. Directories remember failed attempts at least this long.
    pub const WINDOW_MS: u64 = 15 * 60_000;
}

impl Partners {
    /// The number of failed password attempts for this user in the last 15 minutes.
    pub fn directory_refusals(&self, name: &AccountName, now_ms: u64) -> u32 {
        let row = self.directory_refusals.get(name);
        let recent = row.filter(|row| now_ms < row.first_ms.saturating_add(DirectoryRefusals::WINDOW_MS));
        recent.map_or(0, |row| row.count)
    }

    pub(crate) fn forget_directory_refusals(&mut self, clock_ms: u64) {
        self.directory_refusals
            .remove_due(|first_ms| first_ms.saturating_add(DirectoryRefusals::WINDOW_MS) <= clock_ms);
    }
}

pub(crate) fn directory_answered(
    state: &mut State,
    name: &AccountName,
    was_right: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    if was_right {
        state.partners.directory_refusals.remove(name);
        return Ok(Outcome::Done);
    }
    let clock_ms = state.header.clock_ms;
    let count = state.partners.directory_refusals(name, clock_ms);
    let first_ms = state.partners.directory_refusals.get(name).map_or(clock_ms, |row| row.first_ms);
    let first_ms = if count == 0 { clock_ms } else { first_ms };
    state.partners.directory_refusals.insert(name.clone(), DirectoryRefusals { count: count + 1, first_ms });
    Ok(Outcome::Done)
}
