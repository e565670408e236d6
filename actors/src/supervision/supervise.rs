//! The task that keeps one actor alive: it starts incarnations, sends ticks and pings from outside, and carries out a graceful stop.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actix::{Actor, Addr};
use flotilla_supervised_tasks::panic_message;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, sleep_until, timeout};

use super::actor::Supervised;
use super::context::{IncarnationState, Signal};
use super::observer::Observer;
use super::policy::{Policy, Weight};
use super::restart::{Budget, Decision};
use super::shell::{IncarnationEnd, MailboxMessage, Shell};
use super::status::{ActorState, ActorStatus, Failure, FailureKind};
use super::supervisor::{Inner, StopError};

/// A request to stop.
pub(super) struct Stop {
    pub(super) until: Instant,
    pub(super) deadline: Duration,
    pub(super) done: oneshot::Sender<Result<(), StopError>>,
}

pub(super) struct Supervision<A: Supervised> {
    pub(super) inside: Arc<Inner>,
    pub(super) policy: Policy,
    pub(super) life: Observer<ActorStatus>,
    pub(super) status: Observer<A::Status>,
    pub(super) wakeups: Arc<AtomicU64>,
    pub(super) factory: Arc<dyn Fn() -> A + Send + Sync>,
    pub(super) stops: mpsc::Receiver<Stop>,
}

/// One incarnation as seen from outside.
struct Incarnation<A: Supervised> {
    link: Arc<IncarnationState>,
    started: oneshot::Receiver<Addr<Shell<A>>>,
    ended: oneshot::Receiver<IncarnationEnd>,
    /// Set after the incarnation's first turn.
    address: Option<Addr<Shell<A>>>,
}

impl<A: Supervised> Supervision<A> {
    /// Runs until the actor finishes or is stopped.
    pub(super) async fn run(mut self) {
        let mut budget = Budget::new(self.policy.restart);
        let born = Instant::now();
        let name = self.life.get().name;
        let mut stop = None;
        let end = loop {
            let failure = match self.live(&mut stop).await {
                IncarnationEnd::Failed(failure) => failure,
                end => break end,
            };
            tracing::error!(actor = name, kind = ?failure.kind, message = failure.message, "actor failed");
            self.life.change(|life| life.record(failure.clone()));
            if stop.is_some() {
                break IncarnationEnd::Finished;
            }
            let now_ms = u64::try_from(born.elapsed().as_millis()).unwrap_or(u64::MAX);
            let pause = match budget.on_failure(now_ms, rand::random::<f64>()) {
                Decision::RestartAfter(pause) => {
                    self.set_state(ActorState::Restarting);
                    pause
                }
                Decision::GiveUp => {
                    self.give_up(&name, &failure);
                    self.policy.restart.window
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                Some(asked) = self.stops.recv() => {
                    stop = Some(asked);
                    break IncarnationEnd::Finished;
                }
            }
            self.life.change(|life| life.restarts += 1);
        };
        if !matches!(end, IncarnationEnd::CutOff { hangs: true }) {
            self.inside.remove(&name);
        }
        self.set_state(ActorState::Stopped);
        if let Some(Stop { deadline, done, .. }) = stop {
            let is_cut_off = matches!(end, IncarnationEnd::CutOff { .. });
            let _ = done.send(if is_cut_off { Err(StopError { name, deadline }) } else { Ok(()) });
        }
    }

    fn set_state(&self, state: ActorState) {
        self.life.change(|life| life.state = state);
    }

    /// Handles an exhausted restart budget. An ordinary actor is suspended for the length of the restart window and then started again.
    fn give_up(&self, name: &str, failure: &Failure) {
        self.set_state(ActorState::Failed);
        let restarts = self.policy.restart.restarts_in_window;
        let window = self.policy.restart.window;
        let Failure { kind, message, .. } = failure;
        let reason = format!("more than {restarts} restarts within {window:?}; last failure ({kind:?}): {message}");
        match self.policy.weight {
            Weight::Critical => {
                tracing::error!(actor = name, reason, "a critical actor is out of restarts; the process must exit");
                self.inside.end_process(format!("actor {name}: {reason}"));
            }
            Weight::Ordinary => {
                tracing::error!(actor = name, reason, "an actor is out of restarts and is suspended for a while")
            }
        }
    }

    fn start(&self) -> Incarnation<A> {
        let (started_sender, started) = oneshot::channel();
        let (ended_sender, ended) = oneshot::channel();
        let link = Arc::new(IncarnationState::new(self.inside.runtime.clone()));
        match self.inside.placement.arbiter(&self.policy.group) {
            Ok(arbiter) => {
                let factory = Arc::clone(&self.factory);
                let link = Arc::clone(&link);
                let status = self.status.clone();
                let wakeups = Arc::clone(&self.wakeups);
                // A dead Arbiter drops the closure, and `ended_sender` with it, which is treated as an unexpected stop.
                arbiter.spawn_fn(move || match catch_unwind(AssertUnwindSafe(|| factory())) {
                    Ok(actor) => {
                        let started = Some(started_sender);
                        let ended = Some(ended_sender);
                        Shell { actor: Some(Box::new(actor)), link, status, wakeups, started, ended }.start();
                    }
                    Err(payload) => {
                        let failure = Failure::new(FailureKind::Panic, panic_message(&*payload));
                        let _ = ended_sender.send(IncarnationEnd::Failed(failure));
                    }
                });
            }
            Err(error) => {
                let _ = ended_sender.send(IncarnationEnd::Failed(Failure::new(FailureKind::Error, error.to_string())));
            }
        }
        Incarnation { link, started, ended, address: None }
    }

    /// Runs one incarnation until it ends by itself or is stopped. In the latter case, `stop` holds the request.
    async fn live(&mut self, stop: &mut Option<Stop>) -> IncarnationEnd {
        let mut incarnation = self.start();
        let mut tick = timer(self.policy.tick.unwrap_or(Duration::from_secs(3600)));
        let mut ping = timer(self.policy.liveness.ping_every);
        let mut answered_at = Instant::now();
        let mut is_unresponsive = false;
        loop {
            let until = stop.as_ref().map_or_else(Instant::now, |stop| stop.until);
            tokio::select! {
                biased;
                end = &mut incarnation.ended => return end.unwrap_or_else(|_| lost()),
                started = &mut incarnation.started, if incarnation.address.is_none() => {
                    let Ok(address) = started else {
                        return incarnation.ended.await.unwrap_or_else(|_| lost());
                    };
                    match stop {
                        Some(_) => address.do_send(MailboxMessage::Drain),
                        None => self.set_state(ActorState::Running),
                    }
                    incarnation.address = Some(address);
                }
                Some(asked) = self.stops.recv(), if stop.is_none() => {
                    self.set_state(ActorState::Stopping);
                    if let Some(address) = &incarnation.address {
                        address.do_send(MailboxMessage::Drain);
                    }
                    *stop = Some(asked);
                }
                () = sleep_until(until), if stop.is_some() => return self.cut_off(incarnation).await,
                _ = tick.tick(), if self.policy.tick.is_some() => incarnation.send(Signal::Tick),
                _ = ping.tick() => {
                    if incarnation.address.is_some() && !incarnation.link.is_outstanding(Signal::Ping) {
                        answered_at = Instant::now();
                        incarnation.send(Signal::Ping);
                    }
                    let is_late = answered_at.elapsed() >= self.policy.liveness.answer_within;
                    if is_late != is_unresponsive {
                        is_unresponsive = is_late;
                        self.life.change(|life| life.unresponsive = is_late);
                        tracing::warn!(actor = self.life.get().name, is_unresponsive, "an actor's responsiveness changed");
                    }
                }
            }
        }
    }

    /// Ends an incarnation that missed its deadline, and cancels its futures.
    async fn cut_off(&self, incarnation: Incarnation<A>) -> IncarnationEnd {
        incarnation.link.over.cancel();
        if let Some(address) = &incarnation.address {
            address.do_send(MailboxMessage::End(IncarnationEnd::Finished));
        }
        let hangs = timeout(self.policy.liveness.answer_within, incarnation.ended).await.is_err();
        IncarnationEnd::CutOff { hangs }
    }
}

impl<A: Supervised> Incarnation<A> {
    fn send(&self, signal: Signal) {
        if let Some(address) = &self.address {
            self.link.send(signal, address);
        }
    }
}

fn lost() -> IncarnationEnd {
    IncarnationEnd::Failed(Failure::new(FailureKind::Stop, "the actor's Arbiter ended".to_owned()))
}

/// Timers whose periods are equal or multiples of each other fire together, so that an idle node wakes up less often.
fn timer(period: Duration) -> tokio::time::Interval {
    static BEGINNING: OnceLock<Instant> = OnceLock::new();
    let now = Instant::now();
    let since_last_ns = now.saturating_duration_since(*BEGINNING.get_or_init(|| now)).as_nanos() % period.as_nanos();
    let left = period - Duration::from_nanos(u64::try_from(since_last_ns).unwrap_or(0));
    let mut timer = interval_at(now + left, period);
    timer.set_missed_tick_behavior(MissedTickBehavior::Skip);
    timer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn timers_fire_together_regardless_of_their_start_time() {
        let period = Duration::from_millis(100);
        let mut often = timer(period);
        tokio::time::advance(Duration::from_millis(30)).await;
        let begun = Instant::now();
        let mut seldom = timer(period * 2);
        let due = seldom.tick().await;
        assert!(due > begun && due <= begun + period * 2);
        // A single tick makes up for all missed ones, and later ticks keep the original schedule.
        assert!(often.tick().await < due);
        assert_eq!(often.tick().await, due + period);
        assert_eq!(often.tick().await, due + period * 2);
        assert_eq!(seldom.tick().await, due + period * 2);
    }
}
