//! Events that send the cluster's own mail. They run ordinary `notify` steps, which brings retries and failed events with it.

use std::sync::Arc;

use super::event::{EventKind, Subject};
use super::publish::{EventStart, announce};
use crate::failure_text::FailureText;
use crate::ids::{EventId, NodeId};
use crate::names::{AccountName, KindPattern, LaneName};
use crate::routes::Route;
use crate::state::State;

/// The room for alarms beyond the queue's limits: one for each of 10,000 partners.
const ALARM_EVENTS: u64 = 10_000;
const ALARM_BYTES: u64 = ALARM_EVENTS * 256;

/// The events of one subject's mail.
#[derive(Clone, Copy)]
pub(crate) struct MailKind {
    /// Begins with `file.`, so that no application can publish it.
    pub(crate) kind: &'static str,
    /// Mail has its own lane, because the account's lane may be the cause of the trouble that it reports.
    pub(crate) lane: &'static str,
    /// Whether the mail reports trouble, and nothing queues it again later.
    pub(crate) is_alarm: bool,
}

/// A full queue does not hold back the state, which is needed most at such a time. The caller then records why there is no mail.
pub(crate) fn queue_mail(
    state: &mut State,
    mail: MailKind,
    account: &AccountName,
    due_ms: u64,
    data: String,
    route: Route,
    node: NodeId,
) -> Result<EventId, FailureText> {
    let kind = KindPattern::parse(mail.kind).map_err(FailureText::of)?;
    let lane = LaneName::parse(mail.lane).map_err(FailureText::of)?;
    let mut bounds = state.parameters.queue_bounds();
    if mail.is_alarm && state.formats().has(crate::Feature::BalancedDays) {
        bounds.events = bounds.events.saturating_add(ALARM_EVENTS);
        bounds.bytes = bounds.bytes.saturating_add(ALARM_BYTES);
    }
    let room = state.queue.check_room(bounds, 0, data.len() as u64).and_then(|()| state.queue.check_lane(&lane));
    room.map_err(FailureText::of)?;
    let event_kind = EventKind::Scheduled { kind, due_ms };
    let subject = Subject::Data(bytes::Bytes::from(data).into());
    Ok(announce(state, account, event_kind, subject, EventStart::immediate(node), Arc::new(route), &lane))
}
