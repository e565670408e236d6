//! Starts a run in a private copy of the state, for a test of a route. No command does this, so the replicated state never has such a run.

use std::sync::Arc;

use super::failure_branch::begin_failure_branch;
use super::results::drop_results;
use crate::contents::BlobRecord;
use crate::files::{self, Arrival, FileRecord, Routing, WayIn};
use crate::ids::{EventId, NodeId, SessionId, TransferId};
use crate::names::{AccountName, KindPattern, LaneName};
use crate::outcome::Rejection;
use crate::queue::{self, EventKind, EventState, FileSubject, Lease, Subject, WorkItem};
use crate::routes::Route;
use crate::state::State;

/// The file or schedule that starts a test run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TestSubject {
    /// A file of the account.
    File(FileSubject),
    /// A file that arrives only in the copy. Its `transfer` is ignored.
    Sample(FileSubject),
    Schedule(KindPattern),
}

impl State {
    /// Adds an event and leases it, regardless of the queue's limits and pauses. Call it only on a copy of the state.
    pub fn begin_test_run(
        &mut self,
        account: &AccountName,
        subject: TestSubject,
        route: Arc<Route>,
        node: NodeId,
        now_ms: u64,
    ) -> Result<WorkItem, Rejection> {
        self.header.clock_ms = self.header.clock_ms.max(now_ms);
        self.bypasses_gate = true;
        let lane = LaneName::of(account);
        let start = queue::EventStart::immediate(node);
        let id = match subject {
            TestSubject::File(file) => queue::announce_file(self, account, file, start, route, &lane),
            TestSubject::Sample(file) => {
                let file = put_sample(self, account, file)?;
                queue::announce_file(self, account, file, start, route, &lane)
            }
            TestSubject::Schedule(kind) => {
                let data = Subject::Data(bytes::Bytes::from_static(b"{}").into());
                queue::announce(self, account, EventKind::Scheduled { kind, due_ms: now_ms }, data, start, route, &lane)
            }
        };
        self.queue.write_tally();
        lease_test_run(self, id, node).ok_or(Rejection::ConditionFailed)
    }

    /// Ends the hold of a test run, as a release would, and returns its reason.
    pub fn release_test_run(&mut self, event: EventId) -> Option<String> {
        let reason = self.runs.hold(event)?.reason.clone();
        self.runs.set_hold(event, None);
        Some(reason)
    }

    /// Continues a test run with its failure steps, as after a permanent failure. Returns `None` if the route has none.
    pub fn fail_test_run(&mut self, work: &WorkItem, reason: &str) -> Option<WorkItem> {
        let id = work.event.id;
        drop_results(self, id);
        if begin_failure_branch(self, id, reason) { lease_test_run(self, id, work.lease.node) } else { None }
    }
}

fn put_sample(state: &mut State, account: &AccountName, file: FileSubject) -> Result<FileSubject, Rejection> {
    let FileSubject { blob, length, sha256, .. } = file;
    state.check_target(account, &file.path, length)?;
    state.header.last_transfer += 1;
    let transfer = TransferId(state.header.last_transfer);
    state.contents.insert(blob, BlobRecord::new(length, sha256, Vec::new(), 0));
    let record = FileRecord {
        blob,
        length,
        sha256,
        arrived_ms: state.header.clock_ms,
        transfer,
        client_modified_ms: None,
        fetched_ms: None,
        properties: None,
    };
    files::arrive(
        state,
        &Arrival::new(WayIn::Sample, account, &file.path, record, state.header.clock_ms),
        Routing::None,
    );
    Ok(FileSubject { transfer, ..file })
}

fn lease_test_run(state: &mut State, id: EventId, node: NodeId) -> Option<WorkItem> {
    let attempt = state.queue.events().get(&id)?.attempt + 1;
    let granted_ms = state.header.clock_ms;
    let lease = Lease { node, session: SessionId(0), attempt, granted_ms, expires_ms: u64::MAX, begun_step: None };
    state.queue.set_event_state(id, |event| (event.attempt, event.state) = (attempt, EventState::Leased(lease)));
    Some(WorkItem { event: Arc::new(state.queue.events().get(&id)?.clone()), lease })
}
