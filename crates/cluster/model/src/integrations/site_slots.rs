//! Divides a site's connection limit among the nodes.
//!
//! A slot is the right to keep one connection open. A node reports how many of its slots it keeps and how many it wants; free slots go to
//! the nodes that have the fewest. Only its holder gives a slot back, because only the holder can close the connection.

use serde::{Deserialize, Serialize};

use super::Integrations;
use super::integration::Integration;
use crate::ids::{NodeId, SessionId};
use crate::names::IntegrationName;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::Table;

/// Bounds the work of one command. A node has at most 1,000 workers, each with a few connections.
const WANTED_MAX: u32 = 10_000;

/// The row of a site whose slots some node holds or wants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiteSlots {
    /// The site's `max_connections`. After a change of that setting, the nodes may hold more slots for a while.
    pub limit: u32,
    /// Among nodes with equally many slots, the earlier one gets the next slot.
    pub shares: Vec<SlotShare>,
}

/// The slots of one node's process.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SlotShare {
    pub node: NodeId,
    pub session: SessionId,
    /// The number of the last request that was applied.
    pub number: u64,
    pub held: u32,
    /// Never less than `held`.
    pub wanted: u32,
}

/// A node's request for slots, which also returns the slots that it no longer needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotRequest {
    pub node: NodeId,
    pub session: SessionId,
    /// Grows with each request of the process. A delayed request must not return slots that the node has started to use since.
    pub number: u64,
    /// The site's `max_connections`, as the node has read it.
    pub limit: u32,
    /// The node returns the slots beyond this number.
    pub kept: u32,
    pub wanted: u32,
}

impl SlotShare {
    /// How many slots the node is waiting for.
    pub fn shortage(&self) -> u32 {
        self.wanted.saturating_sub(self.held)
    }
}

impl SiteSlots {
    pub fn share_of(&self, node: NodeId, session: SessionId) -> Option<&SlotShare> {
        self.shares.iter().find(|share| share.node == node && share.session == session)
    }

    /// The slots that all nodes hold together.
    pub fn held(&self) -> u64 {
        self.shares.iter().map(|share| u64::from(share.held)).sum()
    }

    pub(crate) fn record(&mut self, request: &SlotRequest) {
        let SlotRequest { node, session, number, kept, wanted, .. } = *request;
        let position = self.shares.iter().position(|share| share.node == node);
        let former = position.map(|position| self.shares.remove(position));
        let held = former.as_ref().map_or(0, |share| share.held.min(kept));
        // A node that returns a slot, or starts to wait, goes to the end of the line.
        let keeps_place = former.is_some_and(|share| share.held == held && share.shortage() > 0);
        let place = position.filter(|_| keeps_place).unwrap_or(self.shares.len());
        self.shares.insert(place, SlotShare { node, session, number, held, wanted: wanted.max(held) });
        self.shares.retain(|share| share.wanted > 0);
    }

    pub(crate) fn grant_free_slots(&mut self) {
        for _ in self.held()..u64::from(self.limit) {
            let waiting = self.shares.iter_mut().filter(|share| share.shortage() > 0);
            let Some(poorest) = waiting.min_by_key(|share| share.held) else { return };
            poorest.held += 1;
        }
    }
}

impl Integrations {
    /// The node's process has ended, and its connections and logins with it.
    pub(crate) fn release_sites_of(&mut self, node: NodeId) {
        let has_share = |(_, row): &(_, &SiteSlots)| row.shares.iter().any(|share| share.node == node);
        let rows: Vec<_> =
            self.site_slots.iter().filter(has_share).map(|(name, row)| (name.clone(), row.clone())).collect();
        for (name, mut row) in rows {
            row.shares.retain(|share| share.node != node);
            self.store_site_slots(&name, row);
        }
        let turns: Vec<_> =
            self.login_turns.iter().filter(|(_, turn)| turn.node == node).map(|(name, _)| name.clone()).collect();
        for name in turns {
            self.login_turns.remove(&name);
            self.site_states.update(&name, |row| row.turn_until_ms = 0);
        }
    }

    fn store_site_slots(&mut self, name: &IntegrationName, mut row: SiteSlots) {
        row.grant_free_slots();
        if row.shares.is_empty() {
            self.site_slots.remove(name);
        } else {
            self.site_slots.insert(name.clone(), row);
        }
    }

    /// Drops the slots and login turns of all nodes.
    pub(crate) fn forget_connections(&mut self) {
        self.site_slots = Table::default();
        self.login_turns = Table::default();
    }
}

pub(super) fn request_site_slots(
    state: &mut State,
    name: &IntegrationName,
    version: u64,
    request: &SlotRequest,
) -> Result<Outcome, Rejection> {
    state.members.check_session(request.node, request.session)?;
    let Some(site) = state.integrations.get(name).filter(|row| row.kind == Integration::SITE) else {
        return Ok(Outcome::Done);
    };
    let mut row = state.integrations.site_slots.get(name).cloned().unwrap_or_default();
    if row.share_of(request.node, request.session).is_some_and(|share| share.number >= request.number) {
        return Ok(Outcome::Done);
    }
    if site.version == version {
        row.limit = request.limit;
    }
    row.record(&SlotRequest { wanted: request.wanted.min(WANTED_MAX), ..*request });
    state.integrations.store_site_slots(name, row);
    Ok(Outcome::Done)
}
