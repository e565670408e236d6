//! Limits for requests that need a lot of memory or CPU time: long listings, large pages and large forms.
//!
//! *Slots* bound the memory, since a client can be slow on each of thousands of connections. *Turns* limit the number of concurrent jobs,
//! which bounds the CPU time, and keep the work off the threads that serve connections.

use std::sync::Arc;
use std::time::Duration;

use flotilla_body_memory::BudgetFull;
use flotilla_file_space::error_mapping::RETRY_AFTER_S;
use flotilla_file_space::slots::{Slot, Slots};
use flotilla_file_space::{Problem, codes};
use flotilla_model::AccountName;
use tokio::sync::Semaphore;

/// Slots per node; one account may use half of them. A request holds about 2 MiB at worst; a reconciliation also has a budget.
const SLOTS_MAX: usize = 128;
/// How long a request waits for a slot before it is refused. Waiting lets a burst be served in sequence.
const SLOT_PATIENCE: Duration = Duration::from_secs(2);
/// The number of jobs that run concurrently. The rest wait in order, at most one per connection.
const TURNS_MAX: usize = 2;
/// Reconciliations per node; one account may use half of them. One can take a minute, so it does not occupy a turn.
const SCANS_MAX: usize = 2;
const SCAN_PATIENCE: Duration = Duration::from_secs(20);

pub(crate) fn no_room_for_body(error: BudgetFull) -> Problem {
    Problem::new(&codes::STREAMS_FULL, error).retry_after_s(RETRY_AFTER_S)
}

#[derive(Clone)]
pub(crate) struct LargeRequests {
    slots: Slots,
    scans: Slots,
    turns: Arc<Semaphore>,
}

impl LargeRequests {
    pub(crate) fn new() -> Self {
        Self { slots: Slots::default(), scans: Slots::default(), turns: Arc::new(Semaphore::new(TURNS_MAX)) }
    }

    pub(crate) async fn enter(&self, account: &AccountName) -> Result<Slot, Problem> {
        self.slots.enter_within(account, SLOTS_MAX, SLOT_PATIENCE).await.ok_or_else(|| {
            let detail = format!(
                "a node handles at most {SLOTS_MAX} long listings and large forms at a time, and half as many per account"
            );
            Problem::new(&codes::STREAMS_FULL, detail).retry_after_s(RETRY_AFTER_S)
        })
    }

    /// The permission to read all records of a period.
    pub(crate) async fn begin_scan(&self, account: &AccountName) -> Result<Slot, Problem> {
        self.scans.enter_within(account, SCANS_MAX, SCAN_PATIENCE).await.ok_or_else(|| {
            let detail = format!("a node makes at most {SCANS_MAX} reconciliations at a time, and one per account");
            Problem::new(&codes::STREAMS_FULL, detail).retry_after_s(RETRY_AFTER_S)
        })
    }

    /// Waits for a turn, then runs a bounded piece of work on another thread.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
        // The semaphore is never closed.
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        let working = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        working.await.map_err(|error| Problem::new(&codes::INTERNAL, error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_account_gets_one_of_the_two_scans() {
        let requests = LargeRequests::new();
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|name| AccountName::parse(name).unwrap());
        let first = requests.begin_scan(&ann).await;
        assert!(first.is_ok() && requests.begin_scan(&ann).await.is_err());
        let second = requests.begin_scan(&bob).await;
        assert!(second.is_ok() && requests.begin_scan(&eve).await.is_err());
        drop(first);
        assert!(requests.begin_scan(&eve).await.is_ok());
    }
}
