//! Holds one request or its answer, so that a test can freeze the client at an exact point.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::SharedState;
use super::state::{ServerState, is_temporary};

/// The part of an exchange that waits for [`super::HabitServer::release`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeldPart {
    /// The request is carried out, so the client stops just before its next request.
    Answer,
    /// The request is still on its way, and so is everything that follows it on its connection.
    Request,
    /// Like `Request`, but it arrives at the worst time: just before another connection gives a file its final name.
    RequestUntilRename,
}

#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
enum HoldPhase {
    #[default]
    Open,
    Holding,
    Released,
    CarriedOut,
}

#[derive(Default)]
pub(super) struct RequestHold {
    pub requests: AtomicU32,
    /// The number of the request, counted from 0.
    pub plan: Mutex<Option<(u32, HeldPart)>>,
    /// The time that each request takes.
    pub delay: Mutex<Duration>,
    delayed: AtomicU32,
    pub delayed_max: AtomicU32,
    phase: watch::Sender<HoldPhase>,
}

impl RequestHold {
    pub(super) fn is_holding(&self) -> bool {
        *self.phase.borrow() == HoldPhase::Holding
    }

    /// Returns when the held request has been carried out. Later requests are not held.
    pub(super) async fn release(&self) {
        *self.plan.lock() = None;
        if self.is_holding() {
            self.phase.send_replace(HoldPhase::Released);
            self.reached(HoldPhase::CarriedOut).await;
        }
    }

    async fn reached(&self, phase: HoldPhase) {
        // `self` owns the sender, so this never fails.
        let _ = self.phase.subscribe().wait_for(|now| *now >= phase).await;
    }

    async fn wait_for_release(&self) {
        self.phase.send_replace(HoldPhase::Holding);
        self.reached(HoldPhase::Released).await;
    }
}

/// Carries out one request, in its turn. `renames_to` is the target of a rename.
pub(super) async fn in_turn<T>(
    state: &SharedState,
    renames_to: Option<&[u8]>,
    carry_out: impl FnOnce(&mut ServerState) -> T,
) -> T {
    let hold = Arc::clone(&state.lock().hold);
    let number = hold.requests.fetch_add(1, SeqCst);
    let plan = *hold.plan.lock();
    let part = plan.filter(|(at, _)| *at == number).map(|(_, part)| part);
    let is_final_rename = renames_to.is_some_and(|target| !is_temporary(target));
    match (part, plan) {
        (Some(HeldPart::Request | HeldPart::RequestUntilRename), _) => hold.wait_for_release().await,
        (None, Some((_, HeldPart::RequestUntilRename))) if is_final_rename => hold.release().await,
        _ => {}
    }
    let delay = *hold.delay.lock();
    if !delay.is_zero() {
        hold.delayed_max.fetch_max(hold.delayed.fetch_add(1, SeqCst) + 1, SeqCst);
        tokio::time::sleep(delay).await;
        hold.delayed.fetch_sub(1, SeqCst);
    }
    let outcome = carry_out(&mut state.lock());
    if part == Some(HeldPart::Answer) {
        hold.wait_for_release().await;
    }
    if part.is_some() {
        hold.phase.send_replace(HoldPhase::CarriedOut);
    }
    outcome
}
