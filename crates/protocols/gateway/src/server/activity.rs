//! State shared by a connection and its requests: whether a request is in progress, and whether the client is still connected.

use std::cell::Cell;
use std::rc::Rc;
use std::task::Waker;

use flotilla_credentials::PreLoginSlot;
use flotilla_file_space::connected::ListedConnection;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::server::read_ahead::ReadAhead;

#[derive(Clone)]
pub(crate) struct Activity(Rc<Inner>);

struct Inner {
    requests: Cell<u32>,
    /// When the last request ended, or the connection began.
    idle_since: Cell<Instant>,
    /// The connection's task, which starts its idle timer when the last request ends.
    waker: Cell<Option<Waker>>,
    /// Cancelled when the client has closed its end.
    is_left: CancellationToken,
    /// `None` for a proxy, whose connections carry the requests of many clients.
    login_slot: Option<PreLoginSlot>,
    read_ahead: ReadAhead,
    listed: ListedConnection,
}

impl Activity {
    pub(crate) fn new(login_slot: Option<PreLoginSlot>, listed: ListedConnection) -> Self {
        let requests = Cell::new(0);
        let idle_since = Cell::new(Instant::now());
        Self(Rc::new(Inner {
            requests,
            idle_since,
            waker: Cell::new(None),
            is_left: CancellationToken::new(),
            login_slot,
            read_ahead: ReadAhead::default(),
            listed,
        }))
    }

    /// The connection's slot among the unauthenticated connections.
    pub(crate) fn login_slot(&self) -> Option<&PreLoginSlot> {
        self.0.login_slot.as_ref()
    }

    pub(crate) fn listed(&self) -> &ListedConnection {
        &self.0.listed
    }

    pub(crate) fn read_ahead(&self) -> &ReadAhead {
        &self.0.read_ahead
    }

    /// When the connection became idle. Returns `None` while a request is in progress, and wakes `waker` when it ends.
    pub(crate) fn idle_since(&self, waker: &Waker) -> Option<Instant> {
        if self.0.requests.get() == 0 {
            return Some(self.0.idle_since.get());
        }
        self.0.waker.set(Some(waker.clone()));
        None
    }

    /// Records that the client has closed its end.
    pub(crate) fn leave(&self) {
        self.0.is_left.cancel();
    }

    /// Cancelled when the client has closed its end, which stops streams that are only waiting for events to send.
    pub(crate) fn left(&self) -> CancellationToken {
        self.0.is_left.clone()
    }

    pub(crate) fn begin(&self) -> RequestGuard {
        self.0.requests.set(self.0.requests.get() + 1);
        RequestGuard(self.clone())
    }
}

/// A request in progress.
pub(crate) struct RequestGuard(Activity);

impl Drop for RequestGuard {
    fn drop(&mut self) {
        let inner = &self.0.0;
        inner.requests.set(inner.requests.get() - 1);
        inner.idle_since.set(Instant::now());
        // A proxy's next request may be that of another client.
        if inner.login_slot.is_none() && inner.requests.get() == 0 {
            inner.listed.unlist();
        }
        if let Some(waker) = inner.waker.take() {
            waker.wake();
        }
    }
}
