//! The event queue: events from their publication to their end, and the workers that hold them.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `event`, `new_event` | events and their data |
//! | `index` | which events are ready, waiting or leased; scheduling; statistics |
//! | `lane` | lanes |
//! | `publish`, `deduplication`, `journal` | new events, their idempotency keys, and the journal |
//! | `work`, `leases`, `timers` | work on events: leases, and the times at which events are due |
//! | `ends`, `delay`, `interruptions` | the counts of ended events, the delay of a retry, and interrupted steps |
//! | `mail` | events that send the cluster's own mail |
//! | `event_data` | moving the data of events to another key |
//! | `site_lines` | the events that wait for a site |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod command;
mod deduplication;
mod delay;
mod ends;
mod event;
mod event_data;
mod index;
mod interruptions;
mod journal;
mod lane;
mod leases;
mod mail;
mod new_event;
mod publish;
mod rejection;
mod site_lines;
pub(crate) mod snapshot;
mod timers;
mod work;

use crate::correction::Correction;
use crate::ids::{EventId, LaneId};
use crate::names::{AccountName, EventKey, LaneName};
use crate::ordered_map::OrderedMap;
use crate::table::Table;
use timers::redate_event;

pub use crate::payload::{Payload, PayloadFile, WeakPayload};
pub use crate::step_report::{StepReport, StepResult};
pub use command::{DecisionRequest, EventAction, QueueCommand, ResolveAnswer};
pub use deduplication::{RememberedKey, forgets_keys_early, remembers_keys_for_ms};
pub(crate) use deduplication::{forget_keys, forget_keys_of};
pub(crate) use delay::Cause;
pub(crate) use ends::{LeaseLoss, count_end, finish_plain_events};
pub use event::{
    DataKeySource, DeliveryOrigin, EventHeader, EventKind, EventOptions, EventRecord, EventState, EventTable,
    FileSubject, KeyedByEvent, Lease, ReencryptedData, Subject,
};
pub(crate) use event::{EventRow, Run};
pub(crate) use event_data::{convert_events, event_key_violation};
pub(crate) use index::QueueIndex;
pub use index::{
    QueueBounds, QueueStatistics, Room, lane_is_named, lane_oldest_ready_age_ms, may_steal, oldest_ready_age_ms,
    ready_for,
};
pub(crate) use journal::drop_journal_entries;
pub use journal::{EventEnd, Journal, JournalEntry, JournalHeader};
pub use lane::{Lane, LaneCounts, LaneTotals, Priority};
pub(crate) use lane::{lane_or_new, set_lane};
pub(crate) use leases::{MAX_REPORTS, claim, keep_reports, renew_leases};
pub(crate) use mail::{MailKind, queue_mail};
pub use new_event::NewEvent;
pub(crate) use publish::{EventStart, add_event, announce, announce_file, publish_events};
pub use rejection::QueueRejection;
pub use site_lines::SiteWait;
pub(crate) use timers::{expired_events, next_waking_ms, scan_leases, wake_events};
pub use work::{WorkEnd, WorkItem, WorkResult};

/// The events, their lanes and the journal.
#[derive(Clone, Default)]
pub struct Queue {
    events: EventTable<EventRecord>,
    lanes: Table<LaneId, Lane>,
    idempotency_keys: Table<(AccountName, EventKey), RememberedKey>,
    journal: Journal,
    /// Lane counts accumulated during a command; empty between commands.
    tally: Vec<(LaneId, LaneTotals)>,
    // Derived from the tables, and not stored.
    lane_ids: OrderedMap<LaneName, LaneId>,
    keys_by_age: OrderedMap<EventId, (AccountName, EventKey)>,
    index: QueueIndex,
    /// No lease expires before this time, so leases are only scanned once it is reached.
    lease_check_ms: u64,
}

impl Queue {
    pub fn events(&self) -> &EventTable<EventRecord> {
        &self.events
    }

    pub fn lanes(&self) -> &Table<LaneId, Lane> {
        &self.lanes
    }

    pub(crate) fn lane_ids(&self) -> &OrderedMap<LaneName, LaneId> {
        &self.lane_ids
    }

    pub fn idempotency_keys(&self) -> &Table<(AccountName, EventKey), RememberedKey> {
        &self.idempotency_keys
    }

    pub(crate) fn keys_by_age(&self) -> &OrderedMap<EventId, (AccountName, EventKey)> {
        &self.keys_by_age
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    pub(crate) fn tally(&self) -> &[(LaneId, LaneTotals)] {
        &self.tally
    }

    pub(crate) fn index(&self) -> &QueueIndex {
        &self.index
    }

    pub(crate) fn lease_check_ms(&self) -> u64 {
        self.lease_check_ms
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        for event in self.events.clone().values() {
            let mut changed = event.clone();
            redate_event(&mut changed, by);
            if changed != *event {
                self.set_event_state(event.id, |event| *event = changed);
            }
        }
        self.lease_check_ms = 0;
        self.idempotency_keys.change_all(|row| by.redate(&mut row.at_ms));
        self.journal.change_times(|at_ms| by.redate(at_ms));
    }
}
