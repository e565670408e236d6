//! Lanes: each lane is a queue of events, urgent ones first. Lanes share the workers by weight.
//!
//! Stride scheduling (Waldspurger and Weihl, 1995): each lane has a *pass*. The lane with the lowest pass is served next, and each event
//! served increases that pass by a stride inversely proportional to the lane's weight.

use serde::{Deserialize, Serialize};

use super::Queue;
use crate::ids::LaneId;
use crate::names::{AccountName, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{LaneWeight, TooManyLanes};

/// The maximum number of lanes in a cluster. There is one per account, plus those named in routes.
pub(crate) const MAX_LANES: usize = 100_000;
/// The amount that one event adds to the pass of a lane of weight 1. Large enough to distinguish lanes even when divided by the maximum
/// weight.
const STRIDE: u64 = 1 << 20;

/// Event counts for one lane since its creation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LaneTotals {
    pub published: u64,
    pub completed: u64,
    /// Attempts that failed and were rescheduled.
    pub retried: u64,
    /// Events that became dead letters.
    pub failed: u64,
    pub discarded: u64,
    pub expired: u64,
    pub cancelled: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lane {
    pub name: LaneName,
    /// The lane's share relative to the other lanes that have work.
    pub weight: u32,
    /// Workers get no new events from a paused lane; events in progress continue.
    pub is_paused: bool,
    pub totals: LaneTotals,
}

impl Lane {
    /// Weights range from 1 to this value.
    pub const MAX_WEIGHT: u32 = 1000;

    /// Encodes the weight and the paused flag as one number, so that equal versions mean equal settings.
    pub fn version(&self) -> u64 {
        u64::from(self.weight) << 1 | u64::from(self.is_paused)
    }

    /// The amount that one event adds to this lane's pass.
    pub(crate) fn stride(&self) -> u64 {
        STRIDE / u64::from(self.weight.clamp(1, Self::MAX_WEIGHT))
    }
}

/// The number of a lane's events in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaneCounts {
    pub ready: u64,
    pub waiting: u64,
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
    pub held: u64,
}

impl LaneCounts {
    /// The total across all states.
    pub fn all(&self) -> u64 {
        self.ready + self.waiting + self.blocked + self.leased + self.dead + self.outcome_unknown + self.held
    }
}

impl Queue {
    /// The lane with this name, if it has ever been used.
    pub fn lane(&self, name: &LaneName) -> Option<(LaneId, &Lane)> {
        let id = *self.lane_ids.get(name)?;
        self.lanes.get(&id).map(|lane| (id, lane))
    }

    /// The lane's events, by state.
    pub fn lane_counts(&self, lane: LaneId) -> LaneCounts {
        self.index.lanes.get(&lane).map(|index| index.counts).unwrap_or_default()
    }

    /// Checks that the lane exists or may be created. Call this before changing anything.
    pub fn check_lane(&self, name: &LaneName) -> Result<(), Rejection> {
        if self.lane_ids.contains(name) || self.lanes.len() < MAX_LANES {
            return Ok(());
        }
        Err(TooManyLanes { limit: MAX_LANES as u64 }.into())
    }

    /// Removes the lane of a removed account, if it is empty.
    pub(crate) fn drop_lane_of(&mut self, account: &AccountName) {
        let name = LaneName::of(account);
        let Some(id) = self.lane_ids.get(&name).copied() else { return };
        if self.lane_counts(id).all() == 0 {
            self.lane_ids.remove(&name);
            self.lanes.remove(&id);
            self.index.lanes.remove(&id);
        }
    }

    /// Adds to the lane's totals. The changes accumulate during a command and are written once at its end.
    pub(crate) fn count_in_lane(&mut self, lane: LaneId, add: impl FnOnce(&mut LaneTotals)) {
        match self.tally.iter_mut().find(|(id, _)| *id == lane) {
            Some((_, totals)) => add(totals),
            None => {
                let mut totals = LaneTotals::default();
                add(&mut totals);
                self.tally.push((lane, totals));
            }
        }
    }

    /// Writes the changes accumulated by [`Self::count_in_lane`].
    pub(crate) fn write_tally(&mut self) {
        for (lane, counted) in std::mem::take(&mut self.tally) {
            self.lanes.update(&lane, |row| {
                let totals = &mut row.totals;
                totals.published += counted.published;
                totals.completed += counted.completed;
                totals.retried += counted.retried;
                totals.failed += counted.failed;
                totals.discarded += counted.discarded;
                totals.expired += counted.expired;
                totals.cancelled += counted.cancelled;
            });
        }
    }
}

/// The lane with this name, which is created if it does not exist.
pub(crate) fn lane_or_new(state: &mut State, name: &LaneName) -> LaneId {
    if let Some(id) = state.queue.lane_ids.get(name) {
        return *id;
    }
    state.header.last_lane += 1;
    let id = LaneId(state.header.last_lane);
    let lane = Lane { name: name.clone(), weight: 1, is_paused: false, totals: LaneTotals::default() };
    state.queue.index.open_lane(id, &lane);
    state.queue.lanes.insert(id, lane);
    state.queue.lane_ids.insert(name.clone(), id);
    id
}

/// A priority from 0 to 9; higher priorities run first. It has no effect between lanes, whose shares depend only on their weights.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Priority(u8);

impl Priority {
    pub const MAX: u8 = 9;

    /// Returns `None` above [`Priority::MAX`].
    pub fn new(value: u8) -> Option<Self> {
        (value <= Self::MAX).then_some(Self(value))
    }

    pub fn value(self) -> u8 {
        self.0
    }

    /// The key in the ready index: the more urgent the event, the lower its rank.
    pub(crate) fn rank(self) -> u8 {
        Self::MAX - self.0
    }
}

impl Default for Priority {
    fn default() -> Self {
        Self(4)
    }
}

impl<'de> Deserialize<'de> for Priority {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = u8::deserialize(deserializer)?;
        Self::new(value).ok_or_else(|| serde::de::Error::custom("a priority must be between 0 and 9"))
    }
}

pub(crate) fn set_lane(
    state: &mut State,
    name: &LaneName,
    weight: Option<u32>,
    is_paused: Option<bool>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if weight.is_some_and(|weight| !(1..=Lane::MAX_WEIGHT).contains(&weight)) {
        return Err(LaneWeight { limit: u64::from(Lane::MAX_WEIGHT) }.into());
    }
    state.queue.check_lane(name)?;
    state.advance_clock(now_ms);
    let id = lane_or_new(state, name);
    let queue = &mut state.queue.index;
    state.queue.lanes.update(&id, |lane| {
        lane.weight = weight.unwrap_or(lane.weight);
        lane.is_paused = is_paused.unwrap_or(lane.is_paused);
        queue.set_lane(id, lane);
    });
    Ok(Outcome::Done)
}
