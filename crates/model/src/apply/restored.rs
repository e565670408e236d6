//! A state that goes on in another cluster: that of a backup, restored on a new host.
//!
//! This is done once, before the new cluster has a log, and never by a command. The former cluster may have gone on after the backup was
//! taken, and may still run. So nothing that it has given out since is given out again for something else, none of its nodes is a member,
//! and steps that it may have carried out since are known as such: see [`FormerCluster`].

use crate::audit::{EncodedCommand, Origin};
use crate::command::{AdmitMember, Command};
use crate::event::EventState;
use crate::former_cluster::FormerCluster;
use crate::ids::{EventId, NodeId};
use crate::member::{Authority, Member, MemberRole};
use crate::outcome::{Outcome, Rejection};
use crate::partner_session::PartnerSessions;
use crate::state::{Header, State};
use crate::table::Table;
use crate::trust::StoppedTm;

/// More ids of one kind than any cluster gives out in a millisecond.
const IDS_PER_MS: u64 = 100;
/// The first id after a restore follows a multiple of this, so that people see which ones are from before it.
const ROUND_IDS: u64 = 10_000_000_000;

/// Where a restored state goes on.
#[derive(Clone, Debug)]
pub struct NewHome {
    /// Random, of the new cluster.
    pub cluster_id: u128,
    /// Name and addresses of its first node.
    pub name: String,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub authority: Authority,
    /// Steps that must not be repeated and were still to be done run without a question: the former cluster has done nothing since the backup.
    pub runs_pending_steps: bool,
    /// The node works on no events until a person starts its Transaction Manager.
    pub is_stopped: bool,
    pub now_ms: u64,
}

impl State {
    /// Makes this the state of a new cluster with one member, and gives the member's number.
    pub fn settle(&mut self, home: &NewHome) -> Result<NodeId, Rejection> {
        let former = FormerCluster {
            id: self.header.cluster.id,
            last_event: EventId(self.header.last_event),
            left_ms: self.header.clock_ms,
            holds_steps: !home.runs_pending_steps,
        };
        let members: Vec<Member> = self.members.values().cloned().collect();
        for member in &members {
            self.leave_behind(member);
        }
        self.join_tokens = Table::default();
        // Users who have logged out or lost access since the backup must not get their sessions back.
        self.login_sessions = Table::default();
        self.partner_sessions = PartnerSessions::default();
        self.login_failures = Table::default();
        // The former cluster has finished these downloads, or reported them.
        self.downloads = Table::default();
        self.header.skip_ids(home.now_ms);
        self.header.cluster.id = home.cluster_id;
        self.note_former_cluster(&former);
        // Records written from here on carry the current time, not the time of the backup.
        self.apply(&Command::Tick { now_ms: home.now_ms })?;
        let node = self.move_in(home)?;
        // The archive contains the carried contents like all others.
        self.blobs.drop_all_carried();
        // Objects belong to the former cluster, which may still delete them.
        self.objects = Table::default();
        if former.holds_steps {
            for key in self.schedules.iter().map(|(key, _)| key.clone()).collect::<Vec<_>>() {
                self.schedules.update(&key, |row| row.is_suspended = true);
            }
            // The question is about all remaining files of a step now, not about one.
            for event in self.runs.iter().map(|(event, _)| *event).collect::<Vec<_>>() {
                self.runs.update(&event, |run| run.progress.is_in_doubt = false);
            }
        }
        let contents: Vec<_> = self.blobs.iter().map(|(id, _)| *id).collect();
        for content in contents {
            self.blobs.change_holders(content, |holders| *holders = vec![node]);
        }
        if home.is_stopped {
            self.stopped_tms.insert(node, StoppedTm { since_ms: self.header.clock_ms });
        }
        Ok(node)
    }

    fn leave_behind(&mut self, member: &Member) {
        let leased: Vec<EventId> = self.leased_to(member.id).map(|event| event.id).collect();
        for id in leased {
            self.drop_results(id);
            let step = self.events.get(&id).and_then(|event| event.doubtful_step());
            match step {
                Some(step) => self.hold_event(id, step, "the step had begun when the backup was taken"),
                None => {
                    let since_ms = self.header.clock_ms;
                    self.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
                }
            }
        }
        self.members.remove(&member.id);
        self.header.servers.retain(|other| *other != member.id);
        self.forget_trust_of(member);
        self.stopped_tms.remove(&member.id);
        self.leaving.remove(&member.id);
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
    /// Leaves out all ids that the former cluster can have given out since its last command.
    fn skip_ids(&mut self, now_ms: u64) {
        let given_out = now_ms.saturating_sub(self.clock_ms).saturating_mul(IDS_PER_MS);
        for last in [&mut self.last_event, &mut self.last_transfer, &mut self.last_version] {
            *last = last.saturating_add(given_out).saturating_add(1).next_multiple_of(ROUND_IDS);
        }
    }
}
