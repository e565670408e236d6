//! Moves the state from a backup into a new cluster on a new host.
//!
//! This happens once, before the new cluster has a log, and never through a command. The original cluster may have kept running after the
//! backup was taken, and may still be running. The new cluster therefore reuses no id that the original may have assigned since, keeps none
//! of its members, and marks the steps that it may have run; see [`FormerCluster`].

use crate::audit::Origin;
use crate::command::EncodedCommand;
use crate::command::{AdmitMember, Command};
use crate::event::{EventRecord, EventState};
use crate::former_cluster::{FormerCluster, end_of_skipped_ids};
use crate::ids::{EventId, NodeId, WorkerId};
use crate::member::{Authority, Member, MemberRole};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::partner_session::PartnerSessions;
use crate::state::{Header, State};
use crate::table::Table;
use crate::trust::StoppedTm;
use crate::work::{StepReport, StepResult, WorkEnd, WorkResult};

/// An upper bound on the number of ids of one kind that a cluster can assign per millisecond.
const IDS_PER_MS: u64 = 100;

/// Describes the new cluster for a restored state.
#[derive(Clone, Debug)]
pub struct NewHome {
    /// The new cluster's random id.
    pub cluster_id: u128,
    /// The name of the first node. The next fields are its addresses.
    pub name: String,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub authority: Authority,
    /// Run pending steps that are unsafe to repeat without asking an operator, because the original cluster has done nothing since the
    /// backup.
    pub runs_pending_steps: bool,
    /// The cluster processes no events and is [isolated](crate::Isolated) until an operator starts a Transaction Manager.
    pub is_stopped: bool,
    pub now_ms: u64,
}

impl State {
    /// Turns this into the state of a new single-member cluster, and returns the member's id.
    pub fn settle(&mut self, home: &NewHome) -> Result<NodeId, Rejection> {
        let former = FormerCluster {
            id: self.header.cluster.id,
            last_event: EventId(self.header.last_event),
            left_ms: self.header.clock_ms,
            holds_steps: !home.runs_pending_steps,
        };
        self.note_restore_point(home.now_ms);
        self.forget_reserves();
        let members: Vec<Member> = self.members.values().cloned().collect();
        for member in &members {
            self.leave_behind(member, "the step had begun when the backup was taken");
        }
        self.join_tokens = Table::default();
        self.forget_outdated_rows();
        // Only the promoted cluster itself stops the nodes of its old site.
        self.parameters.remove(&(parameter_names::OLD_NODES.to_owned(), None));
        self.header.skip_ids(home.now_ms);
        self.header.cluster.id = home.cluster_id;
        self.note_former_cluster(&former);
        // Records written from here on carry the current time, not the time of the backup.
        self.apply(&Command::Tick { now_ms: home.now_ms })?;
        let node = self.move_in(home)?;
        // The archive stores carried contents like any other contents.
        self.blobs.drop_all_carried();
        // Objects belong to the original cluster, which may still delete them.
        self.objects = Table::default();
        if former.holds_steps {
            self.hold_pending_work(node, former.left_ms);
        }
        let contents: Vec<_> = self.blobs.iter().map(|(id, _)| *id).collect();
        for content in contents {
            self.blobs.change_holders(content, |holders| *holders = vec![node]);
        }
        if home.is_stopped {
            let since_ms = self.header.clock_ms;
            self.members.update(&node, |member| member.stopped_tm = Some(StoppedTm { since_ms }));
        }
        self.set_isolated(home.is_stopped);
        Ok(node)
    }

    /// Drops the rows that the original cluster may have changed since, and that must not come back.
    pub(super) fn forget_outdated_rows(&mut self) {
        // Users who have logged out or lost access since the backup must not get their sessions back.
        self.login_sessions = Table::default();
        self.partner_sessions = PartnerSessions::default();
        self.login_failures = Table::default();
        // The original cluster has already finished or reported these downloads.
        self.downloads = Table::default();
        // The connections belong to the original cluster.
        self.site_slots = Table::default();
        self.login_turns = Table::default();
        // The original cluster may have met the deadlines since the backup, so they are not judged here.
        self.deadline_watches = Table::default();
        // A receipt from before the backup must not release a step that now waits for an operator.
        self.as2_outbox.unseen = Table::default();
    }

    /// Suspends the schedules, and holds the steps that the original cluster may have run after `left_ms`.
    pub(super) fn hold_pending_work(&mut self, node: NodeId, left_ms: u64) {
        self.suspend_shared_schedules();
        for key in self.schedules.iter().map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.schedules.update(&key, |row| row.is_suspended = true);
        }
        // The unknown outcome now covers all remaining files of a step, not just one.
        self.forget_doubts();
        // The original cluster may also have run the steps that a restore of late files had cleared.
        self.late.doubts = Table::default();
        self.hold_next_steps(node, left_ms);
    }

    /// Sets the last value of a `{counter}`. Like [`State::settle`], this may only be called before the new cluster has a log.
    pub fn continue_counter(&mut self, account: &AccountName, pattern: &str, last: u64) {
        self.counters.insert((account.clone(), pattern.to_owned()), last);
    }

    /// Holds the events whose next step needs a decision. A worker would do the same, but only at the event's next attempt. The report
    /// records that an operator was asked, so the worker does not ask again.
    fn hold_next_steps(&mut self, node: NodeId, left_ms: u64) {
        let started_ms = self.header.clock_ms.max(left_ms + 1);
        let held = |event: &EventRecord| {
            let has_no_files = self.run_files.get(&event.id).is_some_and(Vec::is_empty);
            let doubt = self.reason_for_holding(event.id);
            let (step, reason) = match &event.state {
                EventState::OutcomeUnknown { step, reason, .. } => (*step, reason.as_str()),
                EventState::Ready { .. } | EventState::Waiting { .. } if !has_no_files => (event.next_step, doubt),
                _ => return None,
            };
            let kind = event.route.steps.get(step as usize).filter(|_| self.waits_after_restore(event, step))?.kind();
            let (attempt, worker) = (event.attempt, WorkerId(0));
            let result = StepResult::Failed { message: doubt.to_owned() };
            let report =
                StepReport { step, kind: kind.to_owned(), attempt, node, worker, started_ms, duration_us: 0, result };
            let end = WorkEnd::OutcomeUnknown { step, reason: reason.to_owned() };
            Some(WorkResult { event: event.id, attempt, worker, steps: vec![report], end })
        };
        let results: Vec<WorkResult> = self.events.values().filter_map(held).collect();
        for result in &results {
            self.take_result(node, result);
        }
    }

    /// Removes a member. `reason` explains the unknown outcome of the steps that it had begun.
    pub(super) fn leave_behind(&mut self, member: &Member, reason: &str) {
        let leased: Vec<EventId> = self.leased_to(member.id).map(|event| event.id).collect();
        for id in leased {
            self.drop_results(id);
            let step = self.events.get(&id).and_then(|event| event.doubtful_step());
            match step {
                Some(step) => self.hold_event(id, step, reason),
                None => {
                    let since_ms = self.header.clock_ms;
                    self.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
                }
            }
        }
        self.members.remove(&member.id);
        self.header.servers.retain(|other| *other != member.id);
        self.forget_trust_of(member);
        self.forget_parameters_of(member.id);
    }

    /// The first member of a cluster needs no token.
    fn move_in(&mut self, home: &NewHome) -> Result<NodeId, Rejection> {
        let admitted = self.apply(&Command::AdmitMember(AdmitMember {
            token: None,
            name: home.name.clone(),
            role: MemberRole::Full,
            mesh_address: home.mesh_address.clone(),
            admin_url: home.admin_url.clone(),
            transfer_url: home.transfer_url.clone(),
            authority: home.authority.clone(),
            zone: None,
            now_ms: home.now_ms,
        }))?;
        let Outcome::MemberAdmitted { node, .. } = admitted else { return Err(Rejection::NestedCommand) };
        let noted = Command::RecordOperation {
            operation: "cluster.restore".to_owned(),
            subject: home.name.clone(),
            before: None,
            after: Some(format!("cluster {:032x}", home.cluster_id)),
        };
        self.apply(&Command::Attributed {
            origin: Origin { who: "restore".to_owned(), remote: String::new() },
            credential: "archive".to_owned(),
            command: EncodedCommand::new(&noted),
            now_ms: home.now_ms,
        })?;
        Ok(node)
    }
}

impl Header {
    /// Skips all ids that the original cluster could have assigned since its last command.
    pub(super) fn skip_ids(&mut self, now_ms: u64) {
        let given_out = now_ms.saturating_sub(self.clock_ms).saturating_mul(IDS_PER_MS);
        for last in [&mut self.last_event, &mut self.last_transfer, &mut self.last_version] {
            *last = end_of_skipped_ids(last.saturating_add(given_out));
        }
    }
}
