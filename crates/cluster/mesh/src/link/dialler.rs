//! One link, which dials, runs the connection, and redials. Nothing else dials this peer for this traffic class.

use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;
use futures::FutureExt;
use futures::future::OptionFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::error::{DialError, NotSentReason};
use crate::handshake::{Admission, Admitted, HandshakeError, RefusalCode};
use crate::link::backoff::Backoff;
use crate::link::reachability::DialFailure;
use crate::link::replacement::{ConnectionCertificates, PAUSE_MAX, PAUSE_MIN};
use crate::link::status::{LinkState, LinkStatus};
use crate::network::Network;
use crate::rpc::{ConnectionEnd, RequestClient};
use crate::stats::{Stats, Traffic, wall_clock_ms};
use crate::traffic_class::TrafficClass;

/// A change of a link's state, from which the caller derives the peer's health.
pub(crate) enum LinkEvent<'a> {
    Connected,
    Ended(&'a ConnectionEnd),
    DialFailed(DialFailure),
}

/// The connection of one traffic class to one peer.
pub(crate) struct Link {
    peer: NodeId,
    address: String,
    class: TrafficClass,
    stats: Arc<Stats>,
    /// The connection in use; `None` between connections.
    current: watch::Sender<Option<RequestClient>>,
    progress: Mutex<LinkRecord>,
    /// Ends the redial pause early.
    pub(crate) redial: Notify,
}

struct LinkRecord {
    state: LinkState,
    since_ms: u64,
    last_error: Option<String>,
    connections: u64,
    successions: u64,
    software_version: Option<String>,
    key_exchange: Option<String>,
}

/// A running connection: its client, its stop token, and the future that reports how it ended.
struct ActiveConnection<'a> {
    client: RequestClient,
    stop: CancellationToken,
    end: Pin<Box<dyn Future<Output = ConnectionEnd> + Send + 'a>>,
}

impl Link {
    /// `traffic` counts the bytes of the whole traffic class.
    pub(crate) fn new(peer: NodeId, address: String, class: TrafficClass, traffic: Arc<Traffic>) -> Self {
        let progress = LinkRecord {
            state: LinkState::Connecting,
            since_ms: wall_clock_ms(),
            last_error: None,
            connections: 0,
            successions: 0,
            software_version: None,
            key_exchange: None,
        };
        Self {
            peer,
            address,
            class,
            stats: Arc::new(Stats::new(traffic)),
            current: watch::channel(None).0,
            progress: Mutex::new(progress),
            redial: Notify::new(),
        }
    }

    /// The connection in use, or why there is none.
    pub(crate) fn client(&self) -> Result<RequestClient, NotSentReason> {
        let client = self.current.borrow().clone();
        let why = || self.progress.lock().last_error.clone().unwrap_or_else(|| "connecting".to_owned());
        client.ok_or_else(|| NotSentReason::NotConnected(why()))
    }

    /// Waits for a connection.
    pub(crate) async fn connected(&self) {
        // The link owns the sender, so this never fails.
        let _ = self.current.subscribe().wait_for(Option::is_some).await;
    }

    pub(crate) fn status(&self) -> LinkStatus {
        let progress = self.progress.lock();
        LinkStatus {
            peer: self.peer,
            address: self.address.clone(),
            class: self.class,
            state: progress.state,
            since_ms: progress.since_ms,
            round_trip_us: self.stats.round_trip_us(),
            last_error: progress.last_error.clone(),
            connections: progress.connections,
            successions: progress.successions,
            in_flight: self.current.borrow().as_ref().map_or(0, RequestClient::in_flight),
            sent_bytes: self.stats.sent_bytes(),
            received_bytes: self.stats.received_bytes(),
            software_version: progress.software_version.clone(),
            key_exchange: progress.key_exchange.clone(),
        }
    }

    /// Keeps the link up until `stop` is cancelled. The peer entry that holds the token owns this task.
    pub(crate) async fn run(
        &self,
        network: &dyn Network,
        admission: &Admission,
        stop: &CancellationToken,
        seed: u64,
        mut on_event: impl FnMut(LinkEvent<'_>),
    ) {
        // Clear any connection that a panicked run has left behind.
        self.current.send_replace(None);
        let limits = &admission.limits;
        let mut backoff = Backoff::new(limits.redial_pause_min, limits.redial_pause_max, seed);
        while !stop.is_cancelled() {
            self.enter(LinkState::Connecting, None);
            let dialled = tokio::select! {
                // A link that is stopping needs no new connection.
                biased;
                () = stop.cancelled() => return,
                dialled = dial(network, admission, &self.address, self.peer, self.class) => dialled,
            };
            let pause = match dialled {
                Ok(admitted) => {
                    let started = Instant::now();
                    let end = self.connection(network, admitted, admission, stop, &mut on_event).await;
                    tracing::info!(peer = self.peer.0, lane = ?self.class, %end, "link ended");
                    on_event(LinkEvent::Ended(&end));
                    self.progress.lock().last_error = Some(end.to_string());
                    backoff.after_connection(started.elapsed())
                }
                Err(error) => {
                    tracing::debug!(peer = self.peer.0, lane = ?self.class, %error, "link not established");
                    let failure = failure_of(&error);
                    on_event(LinkEvent::DialFailed(failure));
                    self.progress.lock().last_error = Some(error.to_string());
                    if failure == DialFailure::NoAnswer { backoff.after_no_answer() } else { backoff.after_failure() }
                }
            };
            self.pause(pause, &mut backoff, stop).await;
        }
    }

    /// Runs a connection and its replacements until one of them ends without being replaced.
    async fn connection(
        &self,
        network: &dyn Network,
        admitted: Admitted,
        admission: &Admission,
        stop: &CancellationToken,
        on_event: &mut impl FnMut(LinkEvent<'_>),
    ) -> ConnectionEnd {
        if let Some(reason) = admitted.previous_cut {
            tracing::warn!(peer = self.peer.0, lane = ?self.class, %reason, "the peer had disconnected this node");
        }
        self.enter(LinkState::Connected, Some(&admitted));
        let mut terms = ConnectionCertificates::of(&admitted.chain);
        let mut running = self.start(admitted, admission, stop);
        self.current.send_replace(Some(running.client.clone()));
        on_event(LinkEvent::Connected);
        let mut retiring = OptionFuture::default();
        loop {
            let mut successor = pin!(self.successor(network, admission, terms, running.client.clone()));
            let admitted = loop {
                tokio::select! {
                    // Poll the rarely ready branches first, since they need no task budget. The other branches may be ready at every poll.
                    biased;
                    end = &mut running.end => {
                        self.current.send_replace(None);
                        return end;
                    }
                    Some(()) = &mut retiring => retiring = OptionFuture::default(),
                    admitted = &mut successor => break admitted,
                }
            };
            terms = ConnectionCertificates::of(&admitted.chain);
            let next = self.start(admitted, admission, stop);
            self.current.send_replace(Some(next.client.clone()));
            self.succeeded();
            tracing::debug!(peer = self.peer.0, lane = ?self.class, "switched to a new connection");
            // An earlier connection that is still draining is dropped; its pending calls get an error.
            retiring =
                Some(retire(std::mem::replace(&mut running, next), admission.limits.drain_timeout).boxed()).into();
        }
    }

    fn start<'a>(
        &'a self,
        admitted: Admitted,
        admission: &'a Admission,
        stop: &CancellationToken,
    ) -> ActiveConnection<'a> {
        let client = RequestClient::new(admission.limits.class(self.class));
        let stop = stop.child_token();
        let runs = client.clone();
        let stops = stop.clone();
        let end = Box::pin(async move { runs.run(admitted, admission, &self.stats, &stops).await });
        ActiveConnection { client, stop, end }
    }

    /// Waits until a connection is due for replacement, and opens the new one.
    async fn successor(
        &self,
        network: &dyn Network,
        admission: &Admission,
        terms: ConnectionCertificates,
        client: RequestClient,
    ) -> Admitted {
        let mut pause = PAUSE_MIN;
        tokio::select! {
            biased;
            () = client.peer_shows_another() => {}
            () = terms.over(admission) => {}
        }
        loop {
            // The semaphore is never closed. This node replaces one connection at a time.
            let turn = admission.succession.acquire().await;
            match dial(network, admission, &self.address, self.peer, self.class).await {
                Ok(admitted) => return admitted,
                Err(error) => {
                    drop(turn);
                    tracing::warn!(peer = self.peer.0, lane = ?self.class, %error, "cannot replace this connection yet");
                    self.progress.lock().last_error = Some(format!("cannot replace this connection: {error}"));
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                }
            }
        }
    }

    fn succeeded(&self) {
        let mut progress = self.progress.lock();
        progress.successions += 1;
        progress.last_error = None;
    }

    async fn pause(&self, pause: Duration, backoff: &mut Backoff, stop: &CancellationToken) {
        if pause.is_zero() {
            return;
        }
        self.enter(LinkState::Waiting, None);
        tokio::select! {
            // A redial signal takes priority even if it arrives just as the pause ends.
            biased;
            () = stop.cancelled() => {}
            () = self.redial.notified() => backoff.reset(),
            () = tokio::time::sleep(pause) => {}
        }
    }

    fn enter(&self, state: LinkState, admitted: Option<&Admitted>) {
        let mut progress = self.progress.lock();
        if progress.state != state {
            progress.state = state;
            progress.since_ms = wall_clock_ms();
        }
        progress.software_version = admitted.map(|admitted| admitted.peer.software_version.clone());
        progress.key_exchange = admitted.and_then(|admitted| flotilla_pki::key_exchange(admitted.stream.get_ref().1));
        if let Some(admitted) = admitted {
            progress.connections += 1;
            progress.last_error =
                admitted.previous_cut.map(|reason| format!("the peer had disconnected this node: {reason}"));
        }
    }
}

/// Lets a connection finish its pending calls, then closes it.
async fn retire(mut running: ActiveConnection<'_>, timeout: Duration) {
    running.client.retire();
    tokio::select! {
        biased;
        _ = &mut running.end => return,
        () = running.client.answered() => {}
        () = tokio::time::sleep(timeout) => {}
    }
    running.stop.cancel();
    running.end.await;
}

/// Connects to a peer for a traffic class.
pub(crate) async fn dial(
    network: &dyn Network,
    admission: &Admission,
    address: &str,
    peer: NodeId,
    class: TrafficClass,
) -> Result<Admitted, DialError> {
    let stream = network.dial(address, admission.limits.connect_timeout).await;
    let stream = stream.map_err(|source| DialError::Connect { address: address.to_owned(), source })?;
    let admitted = admission.dial(stream, peer, class).await;
    admitted.map_err(|source| DialError::Handshake { address: address.to_owned(), source })
}

fn failure_of(error: &DialError) -> DialFailure {
    match error {
        error if error.is_connection_refused() => DialFailure::Refused,
        DialError::Connect { .. } => DialFailure::NoAnswer,
        DialError::Handshake { source: HandshakeError::Deadline { .. } | HandshakeError::Lost { .. }, .. } => {
            DialFailure::NoAnswer
        }
        DialError::Handshake { source: HandshakeError::RefusedByPeer(RefusalCode::Barred), .. } => DialFailure::Barred,
        DialError::Handshake { .. } => DialFailure::Rejected,
    }
}
