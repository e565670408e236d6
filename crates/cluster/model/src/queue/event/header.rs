//! The header shared by events that are published with the same attributes.

use std::sync::Arc;

use super::EventKind;
use crate::ids::{LaneId, NodeId};
use crate::names::AccountName;
use crate::queue::lane::Priority;
use crate::routes::Route;

/// An event's kind, account, origin, place in the queue and route.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EventHeader {
    pub kind: EventKind,
    pub account: AccountName,
    pub lane: LaneId,
    pub priority: Priority,
    /// The node that received the event. It may claim the event first.
    pub origin: NodeId,
    /// The steps to run, as they were when the event was published.
    pub route: Arc<Route>,
}
