//! `POST /events/stream`: a full-duplex stream with one event per request line and one result per response line. It stays open for as long
//! as the client wants.
//!
//! The response body owns the request body. Buffered events are proposed together. If few proposals are in flight, that happens
//! immediately; otherwise the batch waits and grows. A lone event is therefore not delayed, and under load a proposal carries hundreds. If
//! the client stops reading responses, the server stops reading events, and TCP applies backpressure.

use crate::metrics::Metrics;
use crate::problem::write_short;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use actix_web::web::Payload;
use bytes::Bytes;
use flotilla_model::AccountName;
use futures::future::LocalBoxFuture;
use futures::stream::{self, FuturesOrdered};
use futures::{FutureExt, Stream, StreamExt};
use tokio::time::{Instant, sleep_until};

use crate::context::Context;
use crate::events::batch::{Batch, BatchResults};
use crate::events::event::EventReader;
use crate::events::input::{Read, StreamInput};
use crate::events::publish::{pressure, publish, slow_down};
use crate::events::results::write_lines;
use crate::events::stream_guard::StreamGuard;
use flotilla_file_space::OwnedGauge;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;
use flotilla_file_space::pressure::{DELAY_MAX, Pressure};
use flotilla_file_space::slots::Slot;

/// The maximum number of proposals in flight per stream. This is enough to keep every stage busy, from reading to responding. More would
/// only make each proposal smaller.
const PROPOSALS_MAX: usize = 8;
/// How long a stopping node waits for the outcome of a stream's proposals.
const STOP_PATIENCE: Duration = Duration::from_secs(2);

pub(crate) struct EventStream {
    context: Arc<Context>,
    account: AccountName,
    guard: StreamGuard,
    input: StreamInput,
    /// Proposals in flight. Their results are returned in event order.
    proposals: FuturesOrdered<LocalBoxFuture<'static, Proposed>>,
    /// The number of in-flight proposals whose order matters. Such proposals run one at a time.
    ordered: usize,
    /// Set once reading has stopped.
    end: Option<StreamEnd>,
    _slot: Slot,
    _gauge: OwnedGauge<Metrics>,
}

/// How a stream ends once all proposals have completed.
#[derive(Default)]
struct StreamEnd {
    last_words: Option<Problem>,
    /// The time at which the stream ends even if proposals are still pending.
    deadline: Option<Instant>,
}

struct Proposed {
    answers: BatchResults,
    has_order: bool,
}

impl EventStream {
    pub(crate) fn new(
        context: Arc<Context>,
        account: AccountName,
        guard: StreamGuard,
        slot: Slot,
        reader: EventReader,
        payload: Payload,
    ) -> Self {
        let gauge = OwnedGauge::enter(&context.metrics, |metrics| &metrics.event_streams);
        Self {
            input: StreamInput::new(payload, reader, Arc::clone(&context.metrics)),
            context,
            account,
            guard,
            proposals: FuturesOrdered::new(),
            ordered: 0,
            end: None,
            _slot: slot,
            _gauge: gauge,
        }
    }

    /// The response body.
    pub(crate) fn answers(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        let payload = self.input.payload();
        stream::unfold(self, move |mut stream| {
            // Keeps the payload alive in this closure after the stream has ended.
            let _ = &payload;
            async move {
                let bytes = stream.next().await?;
                Some((Ok(bytes), stream))
            }
        })
    }

    /// The results of one proposal; `None` at the end of the stream.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            self.propose();
            if self.end.is_some() && self.proposals.is_empty() && self.input.batch.is_empty() {
                return self.last_words();
            }
            let is_open = self.end.is_none();
            let deadline = self.end.as_ref().and_then(|end| end.deadline);
            tokio::select! {
                biased;
                Some(proposed) = self.proposals.next(), if !self.proposals.is_empty() => {
                    return Some(self.answered(&proposed));
                }
                problem = self.guard.lost(&self.context), if is_open => self.stop(problem, None),
                () = self.context.draining.cancelled(), if is_open => {
                    self.stop(stopping(), Some(Instant::now() + STOP_PATIENCE));
                }
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                    self.proposals.clear();
                    self.stop(given_up(), None);
                }
                read = self.input.read(), if is_open && !self.input.batch.is_full() => match read {
                    Read::More => {}
                    Read::End(last_words) => self.end = Some(StreamEnd { last_words, deadline: None }),
                },
            }
        }
    }

    /// Proposes the buffered events if a proposal may start now.
    fn propose(&mut self) {
        let batch = &self.input.batch;
        if batch.is_empty() || self.proposals.len() >= PROPOSALS_MAX || (batch.has_order() && self.ordered > 0) {
            return;
        }
        let pressure = pressure(&self.context.state(), &self.account, batch);
        if pressure != Pressure::None && !self.proposals.is_empty() {
            return;
        }
        let batch = std::mem::take(&mut self.input.batch);
        let context = Arc::clone(&self.context);
        let account = self.account.clone();
        let has_order = batch.has_order();
        self.ordered += usize::from(has_order);
        let proposal = async move {
            match pressure {
                Pressure::None => {}
                Pressure::Slow(delay) => slow_down(&context, delay).await,
                // A client that ignores the responses and keeps sending is at least slowed down.
                Pressure::Full => slow_down(&context, DELAY_MAX).await,
            }
            Proposed { answers: publish(&context, account, batch).await, has_order }
        };
        self.proposals.push_back(proposal.boxed_local());
    }

    fn answered(&mut self, proposed: &Proposed) -> Bytes {
        self.ordered -= usize::from(proposed.has_order);
        let mut lines = Vec::new();
        write_lines(&proposed.answers, &mut lines);
        lines.into()
    }

    /// Stops reading and discards events that were read but not proposed.
    fn stop(&mut self, problem: Problem, deadline: Option<Instant>) {
        self.input.batch = Batch::default();
        self.end = Some(StreamEnd { last_words: Some(problem), deadline });
    }

    fn last_words(&mut self) -> Option<Bytes> {
        let problem = self.end.as_mut()?.last_words.take()?;
        let mut line = Vec::new();
        write_short(&problem, &mut line);
        line.push(b'\n');
        Some(line.into())
    }
}

fn stopping() -> Problem {
    Problem::new(&codes::STOPPING, "the node is stopping; unanswered events were not published")
}

fn given_up() -> Problem {
    Problem::new(&codes::STOPPING, "the node is stopping; unanswered events may or may not have been published")
}
