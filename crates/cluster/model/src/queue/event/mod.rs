//! Events: the work to be done, and which worker is doing it.
//!
//! | file | subject |
//! |---|---|
//! | `header`, `row` | the fields that events share, and an event in a snapshot |
//! | `table`, `run` | rows by event id, and ranges of ids |
//! | `encryption`, `stored_data`, `key_counts` | encrypted data, the record of its key, and the events under each key |

mod encryption;
mod header;
mod key_counts;
mod row;
mod run;
mod stored_data;
mod table;

use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, EventId, NodeId, SessionId, Sha256, TransferId};
use crate::interned::Shared;
use crate::names::{EventKey, FilePath, KindName, KindPattern};
use crate::payload::Payload;
use crate::routes::{Destination, Route};
use crate::step_report::StepReport;

pub use encryption::DataKeySource;
pub use header::EventHeader;
pub(crate) use key_counts::EventsByKey;
pub(crate) use row::EventRow;
pub(crate) use run::Run;
pub(crate) use stored_data::OptionWithKey;
pub use stored_data::ReencryptedData;
pub use table::{EventTable, KeyedByEvent};

/// The kind of occurrence that an event reports.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum EventKind {
    /// A partner's file has arrived.
    FileReceived,
    /// An application-defined kind.
    Own(KindName),
    /// A schedule has fired.
    Scheduled { kind: KindPattern, due_ms: u64 },
    /// Files are to be delivered to one destination.
    Delivery(Box<crate::DeliveryOrigin>),
}

impl EventKind {
    /// The name of [`EventKind::FileReceived`].
    pub const FILE_RECEIVED: &str = "file.received";
    /// The name of [`EventKind::Delivery`].
    pub const DELIVERY: &str = "file.delivery";

    pub fn name(&self) -> &str {
        match self {
            Self::FileReceived => Self::FILE_RECEIVED,
            Self::Own(name) => name.as_str(),
            Self::Scheduled { kind, .. } => kind.as_str(),
            Self::Delivery(_) => Self::DELIVERY,
        }
    }
}

/// The file or data that an event is about.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Subject {
    File(Box<FileSubject>),
    /// The data that the application sent, usually JSON.
    Data(Payload),
}

/// A received file.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileSubject {
    pub path: FilePath,
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    pub transfer: TransferId,
}

/// An event's processing state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum EventState {
    /// Waiting for a worker.
    Ready { since_ms: u64 },
    /// Waiting until its first or next attempt is due.
    Waiting { not_before_ms: u64 },
    /// Being processed by a worker.
    Leased(Lease),
    /// Failed permanently; waiting for an operator.
    Dead { since_ms: u64, reason: String },
    /// A step that is unsafe to repeat may or may not have happened; waiting for an operator.
    OutcomeUnknown { since_ms: u64, step: u32, reason: String },
    /// Waiting until the earlier events with the same ordering key have ended, or the deliveries that the event has started.
    Blocked { since_ms: u64, not_before_ms: u64 },
    /// A step has stopped the run until a person releases or rejects it. The run has the [reason](crate::Runs::hold).
    Held { since_ms: u64 },
}

impl EventState {
    /// All state names, in display order.
    pub const NAMES: [&str; 7] = ["ready", "waiting", "blocked", "leased", Self::HELD, "dead", "outcome-unknown"];
    pub const HELD: &str = "held";
    /// The state in the refusal of a decision that was meant for an earlier hold.
    pub const HELD_AGAIN: &str = "held again";
    /// The state in the refusal of an answer that names the wrong attempt.
    pub const OTHER_ATTEMPT: &str = "at another attempt, which may be about another file: look at it again";

    /// The user-facing name.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Ready { .. } => "ready",
            Self::Waiting { .. } => "waiting",
            Self::Leased(_) => "leased",
            Self::Dead { .. } => "dead",
            Self::OutcomeUnknown { .. } => "outcome-unknown",
            Self::Blocked { .. } => "blocked",
            Self::Held { .. } => Self::HELD,
        }
    }
}

/// The right to work on an event. It becomes void when its node's session ends. A later lease has a higher attempt number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lease {
    pub node: NodeId,
    pub session: SessionId,
    pub attempt: u32,
    pub granted_ms: u64,
    /// In the log's time. Renewed while a step makes progress.
    pub expires_ms: u64,
    /// A step that is unsafe to repeat and that the worker is about to run.
    pub begun_step: Option<u32>,
}

/// Rarely used fields of an event, stored separately so that most events stay small.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventOptions {
    /// Events with the same account and key run one at a time, in id order.
    pub ordering_key: Option<EventKey>,
    /// The expiry time: the event ends unless a worker has claimed it by then.
    pub expires_ms: Option<u64>,
    /// The W3C trace id supplied by the publisher.
    pub trace_id: Option<u128>,
    /// The most recent step reports of an event without a transfer.
    pub steps: Vec<StepReport>,
    /// See [`EventRecord::site_wait`].
    pub(crate) site_wait: Option<Box<crate::SiteWait>>,
    /// A step, and the number of its [interruptions](EventRecord::interruptions).
    pub(crate) interruptions: (u32, u32),
}

/// An event that has not ended. The fields of its shared header can be accessed directly, as in `event.account`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EventRecord {
    pub id: EventId,
    pub(crate) header: Shared<EventHeader>,
    pub subject: Subject,
    /// `None` if all options have their defaults.
    pub options: Option<Box<EventOptions>>,
    pub created_ms: u64,
    /// Index of the first step that has not succeeded yet.
    pub next_step: u32,
    pub state: EventState,
    /// The number of leases granted so far. Serves as the fencing token.
    pub attempt: u32,
    /// Failed attempts, counted against `EventQueue.maxRetryCount`.
    pub failures: u32,
    /// The number of leases that were lost because their process died, counted against `EventQueue.poisonLimit`.
    pub lost_leases: u32,
}

impl KeyedByEvent for EventRecord {
    fn event(&self) -> EventId {
        self.id
    }
}

impl Deref for EventRecord {
    type Target = EventHeader;

    fn deref(&self) -> &EventHeader {
        &self.header
    }
}

impl EventRecord {
    /// Creates an event that no worker has run yet.
    pub(crate) fn new(
        id: EventId,
        header: Shared<EventHeader>,
        subject: Subject,
        state: EventState,
        created_ms: u64,
    ) -> Self {
        let next_step = 0;
        let attempt = 0;
        let failures = 0;
        let lost_leases = 0;
        Self { id, header, subject, options: None, created_ms, next_step, state, attempt, failures, lost_leases }
    }

    /// Replaces the event's route.
    pub(crate) fn set_route(&mut self, route: &Arc<Route>) {
        self.header = Shared::new(EventHeader { route: Arc::clone(route), ..EventHeader::clone(&self.header) });
    }

    /// The file that the event is about, if any.
    pub fn file(&self) -> Option<&FileSubject> {
        match &self.subject {
            Subject::File(file) => Some(file),
            Subject::Data(_) => None,
        }
    }

    /// The data that an application sent with the event.
    pub fn data(&self) -> Option<&Payload> {
        match &self.subject {
            Subject::File(_) => None,
            Subject::Data(data) => Some(data),
        }
    }

    /// Like [`EventRecord::data`], but without the data that `apply` itself writes for a schedule. That data is never encrypted.
    pub(crate) fn published_data(&self) -> Option<&Payload> {
        self.data().filter(|_| matches!(self.kind, EventKind::Own(_)))
    }

    pub fn ordering_key(&self) -> Option<&EventKey> {
        self.options.as_ref()?.ordering_key.as_ref()
    }

    pub fn expires_ms(&self) -> Option<u64> {
        self.options.as_ref()?.expires_ms
    }

    /// The event's step reports, if it has no transfer to store them.
    pub fn steps(&self) -> &[StepReport] {
        self.options.as_ref().map_or(&[], |options| &options.steps)
    }

    /// Bytes counted against `EventQueue.maxBytes`.
    pub(crate) fn counted_bytes(&self) -> u64 {
        self.data().map_or(0, Payload::clear_length)
    }
}

/// The source and the destination of an event that delivers files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DeliveryOrigin {
    pub destination: Destination,
    /// The run whose step has started the delivery; `None` for a resend.
    pub run: Option<EventId>,
    /// The kind of that run's event.
    pub(crate) run_kind: String,
    pub(crate) occurred_ms: u64,
}
