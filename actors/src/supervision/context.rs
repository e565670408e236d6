//! The operations available to an actor during a turn.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use actix::{Addr, AsyncContext, Context};
use flotilla_supervised_tasks::panic_message;
use futures::future::LocalBoxFuture;
use futures::{FutureExt, StreamExt};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::actor::Supervised;
use super::shell::{IncarnationEnd, MailboxMessage, Shell};
use super::status::{Failure, FailureKind};
use crate::ports::Changes;

/// Coalesced deliveries: at most one of each kind is outstanding, however often it is sent.
#[derive(Debug, Clone, Copy)]
pub(super) enum Signal {
    Tick,
    Change,
    Ping,
}

/// The state that one incarnation shares with its futures and the supervising task.
pub(super) struct IncarnationState {
    outstanding: [AtomicBool; 3],
    runtime: Handle,
    /// Cancelled when the incarnation ends, which also ends its futures.
    pub(super) over: CancellationToken,
}

impl IncarnationState {
    pub(super) fn new(runtime: Handle) -> Self {
        Self { outstanding: Default::default(), runtime, over: CancellationToken::new() }
    }

    pub(super) fn send<A: Supervised>(&self, signal: Signal, address: &Addr<Shell<A>>) {
        if !self.outstanding[signal as usize].swap(true, Ordering::AcqRel) {
            address.do_send(MailboxMessage::Signal(signal));
        }
    }

    pub(super) fn is_outstanding(&self, signal: Signal) -> bool {
        self.outstanding[signal as usize].load(Ordering::Acquire)
    }

    /// Call this before the turn, so that a change during the turn triggers another one.
    pub(super) fn receive(&self, signal: Signal) {
        self.outstanding[signal as usize].store(false, Ordering::Release);
    }
}

/// The actor's view of its incarnation during one turn.
pub struct Ctx<'a, A: Supervised> {
    pub(super) context: &'a mut Context<Shell<A>>,
    pub(super) link: &'a Arc<IncarnationState>,
    pub(super) end: &'a mut Option<IncarnationEnd>,
}

impl<A: Supervised> Ctx<'_, A> {
    /// Runs a lightweight future on the actor's thread, passes its result to `then`, and gives the actor a turn. The future is dropped when
    /// the incarnation ends, and a panic in it counts as a panic of the actor.
    pub fn spawn<F, T>(&mut self, future: F, then: impl FnOnce(&mut A, T, &mut Ctx<'_, A>) + Send + 'static)
    where
        F: Future<Output = T> + 'static,
        T: Send + 'static,
    {
        let address = self.context.address();
        let link = Arc::clone(self.link);
        // The future is boxed because tokio's task code is compiled separately for each future type.
        let task: LocalBoxFuture<'static, ()> = Box::pin(async move {
            let outcome = tokio::select! {
                biased;
                () = link.over.cancelled() => return,
                outcome = AssertUnwindSafe(future).catch_unwind() => outcome,
            };
            address.do_send(match outcome {
                Ok(value) => MailboxMessage::Resume(Box::new(move |actor, ctx| then(actor, value, ctx))),
                Err(payload) => MailboxMessage::End(IncarnationEnd::Failed(Failure::new(
                    FailureKind::Panic,
                    panic_message(&*payload),
                ))),
            });
        });
        actix_rt::spawn(task);
    }

    /// Like [`Ctx::spawn`], but runs the future on the shared runtime. Use this for heavy work.
    pub fn offload<F, T>(&mut self, future: F, then: impl FnOnce(&mut A, T, &mut Ctx<'_, A>) + Send + 'static)
    where
        F: Future<Output = T> + Send + 'static,
        T: Send + 'static,
    {
        let task = AbortOnDropHandle::new(self.link.runtime.spawn(future.boxed()));
        self.spawn(
            async move {
                match task.await {
                    Ok(value) => value,
                    Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                    // Only the runtime's shutdown cancels the task, and then the incarnation has nothing left to wait for.
                    Err(_cancelled) => std::future::pending().await,
                }
            },
            then,
        );
    }

    /// Wakes the actor at each change, until the stream or the incarnation ends.
    pub(super) fn wake_on(&mut self, mut changes: Changes) {
        let address = self.context.address();
        let link = Arc::clone(self.link);
        let follow = async move {
            while changes.next().await.is_some() {
                link.send(Signal::Change, &address);
            }
        };
        self.offload(follow, |_, (), _| {});
    }

    /// Ends this incarnation as failed; the restart policy decides what follows.
    pub fn fail(&mut self, reason: impl Into<String>) {
        *self.end = Some(IncarnationEnd::Failed(Failure::new(FailureKind::Error, reason.into())));
    }

    /// Stops the actor without a restart, because its work is done.
    pub fn finish(&mut self) {
        *self.end = Some(IncarnationEnd::Finished);
    }
}
