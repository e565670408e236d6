//! Counts connections, enforces their limits, and waits for all of them to close.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_credentials::{PreLoginSlot, WaitingRoom};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::metrics::Metrics;
use flotilla_file_space::add;

#[derive(Clone)]
pub(crate) struct Connections(Arc<Inner>);

struct Inner {
    metrics: Arc<Metrics>,
    limit: u64,
    room: WaitingRoom,
    leaving: CancellationToken,
    draining: CancellationToken,
    one_ended: Notify,
}

/// One open connection.
pub(crate) struct OpenConnection(Arc<Inner>);

impl Connections {
    pub(crate) fn new(metrics: Arc<Metrics>, limit: usize) -> Self {
        let leaving = CancellationToken::new();
        let draining = CancellationToken::new();
        let room = WaitingRoom::default();
        let one_ended = Notify::new();
        Self(Arc::new(Inner { metrics, limit: limit as u64, room, leaving, draining, one_ended }))
    }

    /// Registers a new connection, unless there are too many or the gateway is stopping.
    pub(crate) fn open(&self) -> Option<OpenConnection> {
        let inner = &self.0;
        if inner.draining.is_cancelled() {
            return None;
        }
        let before = inner.metrics.connections_open.fetch_add(1, Ordering::AcqRel);
        let open = OpenConnection(Arc::clone(inner));
        if before >= inner.limit {
            add(&inner.metrics.connections_refused, 1);
            return None;
        }
        add(&inner.metrics.connections_accepted, 1);
        Some(open)
    }

    /// Reserves a slot for an unauthenticated connection, unless the client has too many.
    pub(crate) fn admit(&self, client: IpAddr) -> Option<PreLoginSlot> {
        let login_slot = self.0.room.enter_https(client, self.0.limit as usize);
        if login_slot.is_none() {
            add(&self.0.metrics.connections_refused, 1);
            tracing::debug!(%client, "too many unauthenticated connections");
        }
        login_slot
    }

    /// From now on, each connection closes after its next response.
    pub(crate) fn leave(&self) {
        self.0.leaving.cancel();
    }

    pub(crate) fn leaving(&self) -> CancellationToken {
        self.0.leaving.clone()
    }

    /// Closes idle connections now, and the others after their current request.
    pub(crate) fn drain(&self) {
        self.0.draining.cancel();
    }

    pub(crate) fn draining(&self) -> CancellationToken {
        self.0.draining.clone()
    }

    pub(crate) async fn all_ended(&self) {
        loop {
            let one_ended = self.0.one_ended.notified();
            if self.0.metrics.connections_open.load(Ordering::Acquire) == 0 {
                return;
            }
            one_ended.await;
        }
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.metrics.connections_open.fetch_sub(1, Ordering::AcqRel);
        self.0.one_ended.notify_waiters();
    }
}
