//! The actix actor that wraps a supervised actor. It runs turns, publishes the status, catches panics, and reports how the incarnation
//! ended.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actix::{Actor, ActorContext, Addr, AsyncContext, Context, Handler};
use flotilla_supervised_tasks::panic_message;
use tokio::sync::oneshot;

use super::actor::{Cause, Drain, Supervised};
use super::context::{Ctx, IncarnationState, Signal};
use super::observer::Observer;
use super::status::{Failure, FailureKind};

/// How an incarnation ended.
pub(super) enum IncarnationEnd {
    /// The incarnation ended normally and is not restarted.
    Finished,
    Failed(Failure),
    /// The incarnation missed the deadline for stopping.
    CutOff {
        /// The incarnation did not end even after it was cut off: it blocks its thread.
        hangs: bool,
    },
}

type Resume<A> = Box<dyn FnOnce(&mut A, &mut Ctx<'_, A>) + Send>;

/// A message in the actix mailbox.
pub(super) enum MailboxMessage<A: Supervised> {
    Signal(Signal),
    /// A future that the actor spawned has ended.
    Resume(Resume<A>),
    /// A graceful stop.
    Drain,
    /// The incarnation ends immediately.
    End(IncarnationEnd),
}

impl<A: Supervised> actix::Message for MailboxMessage<A> {
    type Result = ();
}

pub(super) struct Shell<A: Supervised> {
    pub(super) actor: Option<Box<A>>,
    pub(super) link: Arc<IncarnationState>,
    pub(super) status: Observer<A::Status>,
    pub(super) wakeups: Arc<AtomicU64>,
    pub(super) started: Option<oneshot::Sender<Addr<Self>>>,
    pub(super) ended: Option<oneshot::Sender<IncarnationEnd>>,
}

impl<A: Supervised> Shell<A> {
    /// Calls the actor. The incarnation ends if the actor panics or asks to end.
    fn call<R>(&mut self, context: &mut Context<Self>, call: impl FnOnce(&mut A, &mut Ctx<'_, A>) -> R) -> Option<R> {
        let actor = self.actor.as_deref_mut()?;
        let mut end = None;
        let mut ctx = Ctx { context, link: &self.link, end: &mut end };
        let outcome = catch_unwind(AssertUnwindSafe(|| call(actor, &mut ctx)));
        if let Err(payload) = &outcome {
            end = Some(IncarnationEnd::Failed(Failure::new(FailureKind::Panic, panic_message(&**payload))));
        }
        if let Some(end) = end {
            self.end(end, context);
        }
        outcome.ok()
    }

    fn turn(&mut self, cause: Cause, context: &mut Context<Self>) {
        let status = self.call(context, |actor, ctx| {
            actor.turn(cause, ctx);
            actor.status()
        });
        if let Some(status) = status {
            self.status.set(status);
        }
    }

    fn end(&mut self, end: IncarnationEnd, context: &mut Context<Self>) {
        self.report(end);
        context.terminate();
    }

    fn report(&mut self, end: IncarnationEnd) {
        let Some(ended) = self.ended.take() else { return };
        self.link.over.cancel();
        let actor = self.actor.take();
        // The actor may be in an inconsistent state and panic again when it is dropped. Its end has already been reported.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(actor)));
        let _ = ended.send(end);
    }
}

impl<A: Supervised> Actor for Shell<A> {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.call(context, |actor, ctx| actor.changes().into_iter().for_each(|changes| ctx.wake_on(changes)));
        self.turn(Cause::Start, context);
        if let Some(started) = self.started.take().filter(|_| self.actor.is_some()) {
            let _ = started.send(context.address());
        }
    }
}

impl<A: Supervised> Handler<MailboxMessage<A>> for Shell<A> {
    type Result = ();

    fn handle(&mut self, delivery: MailboxMessage<A>, context: &mut Self::Context) {
        match delivery {
            MailboxMessage::Signal(signal) => {
                self.link.receive(signal);
                match signal {
                    Signal::Tick => self.turn(Cause::Tick, context),
                    Signal::Change => {
                        self.wakeups.fetch_add(1, Ordering::Relaxed);
                        self.turn(Cause::Change, context);
                    }
                    Signal::Ping => {}
                }
            }
            MailboxMessage::Resume(resume) => {
                // Use a signal, so that results that arrive together trigger only one turn.
                if self.call(context, resume).is_some() {
                    self.link.send(Signal::Change, &context.address());
                }
            }
            MailboxMessage::Drain => match self.call(context, |actor, _| actor.stopping()) {
                Some(Drain::Done) => self.end(IncarnationEnd::Finished, context),
                Some(Drain::Later) => self.link.send(Signal::Change, &context.address()),
                None => {}
            },
            MailboxMessage::End(end) => self.end(end, context),
        }
    }
}

impl<A: Supervised> Drop for Shell<A> {
    fn drop(&mut self) {
        let (kind, message) = if std::thread::panicking() {
            (FailureKind::Panic, "a panic outside the actor's own code")
        } else {
            (FailureKind::Stop, "the actor's context ended unexpectedly")
        };
        self.report(IncarnationEnd::Failed(Failure::new(kind, message.to_owned())));
    }
}
