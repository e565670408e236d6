//! `GET /events/stream`: the account's events from a given position, as server-sent events.
//!
//! Whenever the journal grows, a follower reads the latest state's journal from its own position. It does not rely on seeing every
//! notification, and nothing is queued for it. A follower that falls too far behind is told which events it missed.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use flotilla_model::EventId;
use futures::{FutureExt, Stream, stream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::events::frames;
use crate::events::stream_guard::StreamGuard;
use crate::events::subscription::{JournalChunk, Subscription};
use crate::metrics::Metrics;
use flotilla_file_space::Problem;
use flotilla_file_space::slots::Slot;
use flotilla_file_space::{OwnedGauge, add};

pub(crate) struct Follower {
    context: Arc<Context>,
    subscription: Subscription,
    guard: StreamGuard,
    client_left: CancellationToken,
    journal: watch::Receiver<EventId>,
    /// The last id sent to the client, which will be its next `Last-Event-ID`.
    told: EventId,
    heartbeat_at: Instant,
    stage: Stage,
    _slot: Slot,
    _gauge: OwnedGauge<Metrics>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Begin,
    Following,
    Over,
}

impl Follower {
    pub(crate) fn new(
        context: Arc<Context>,
        subscription: Subscription,
        guard: StreamGuard,
        slot: Slot,
        client_left: CancellationToken,
    ) -> Self {
        let mut journal = context.observed.journal.clone();
        // The journal may have grown since the position was determined.
        journal.mark_changed();
        Self {
            journal,
            told: subscription.after,
            heartbeat_at: Instant::now() + context.config.heartbeat,
            _gauge: OwnedGauge::enter(&context.metrics, |metrics| &metrics.followers),
            context,
            subscription,
            guard,
            client_left,
            stage: Stage::Begin,
            _slot: slot,
        }
    }

    /// The response body.
    pub(crate) fn frames(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        stream::unfold(self, |mut follower| async move {
            let bytes = follower.next().await?;
            follower.heartbeat_at = Instant::now() + follower.context.config.heartbeat;
            Some((Ok(bytes.into()), follower))
        })
    }

    fn end(&mut self, problem: &Problem) -> Option<Vec<u8>> {
        self.stage = Stage::Over;
        Some(frames::error(problem))
    }

    async fn next(&mut self) -> Option<Vec<u8>> {
        match self.stage {
            Stage::Begin => {
                self.stage = Stage::Following;
                // Lets a client that is disconnected before the first event resume from here.
                return Some(frames::begin(self.subscription.after));
            }
            Stage::Following => {}
            Stage::Over => return None,
        }
        loop {
            if self.context.draining.is_cancelled() {
                return None;
            }
            // Check here, because a follower that is behind always has something to read and never reaches the wait below.
            if let Some(problem) = self.guard.lost(&self.context).now_or_never() {
                return self.end(&problem);
            }
            let JournalChunk { mut frames, count, after, is_at_end } =
                self.subscription.next(self.context.state(), self.context.files.keyring()).await;
            self.subscription.after = after;
            add(&self.context.metrics.events_followed, count);
            let is_at_end = is_at_end.unwrap_or_else(|error| {
                self.stage = Stage::Over;
                frames.extend(frames::error(&error.into()));
                true
            });
            if !frames.is_empty() {
                return Some(frames);
            }
            if !is_at_end {
                tokio::task::yield_now().await;
                continue;
            }
            tokio::select! {
                biased;
                () = self.context.draining.cancelled() => return None,
                // Otherwise the follower would hold its slot until a heartbeat fails.
                () = self.client_left.cancelled() => return None,
                problem = self.guard.lost(&self.context) => return self.end(&problem),
                _ = self.journal.changed() => {}
                () = sleep_until(self.heartbeat_at) => {
                    self.told = self.subscription.after;
                    return Some(frames::heartbeat(self.told));
                }
            }
        }
    }
}
