//! Converts the deliveries of a transfer to their API representation.

use flotilla_api::{DestinationView, from_ms};
use flotilla_model::{AccountName, State, TransferDelivery, deliveries_of};

use super::transfer_filter::VisibleTransfer;
use crate::server::Scope;

/// A delegate sees nothing of a foreign sender's deliveries, and no names in foreign accounts.
pub(super) fn describe_all(state: &State, visible: &VisibleTransfer<'_>, scope: &Scope) -> Vec<DestinationView> {
    let VisibleTransfer::Whole(row) = visible else { return Vec::new() };
    let is_visible = |one: &TransferDelivery| {
        !one.destination.is_account || AccountName::parse(&one.destination.name).is_ok_and(|name| scope.covers(&name))
    };
    let describe = |one: TransferDelivery| DestinationView {
        name: one.destination.name,
        is_account: one.destination.is_account,
        state: one.status.name().to_owned(),
        event: one.event.filter(|event| state.queue.events().contains(event)).map(|event| event.0),
        attempts: one.attempts,
        at: one.at_ms.map(from_ms),
        paths: one.names.iter().map(ToString::to_string).collect(),
        reason: super::site_pause::wait_of_event(state, one.event).or(one.reason),
        is_resend: one.is_resend,
    };
    deliveries_of(state, row).into_iter().filter(is_visible).map(describe).collect()
}
