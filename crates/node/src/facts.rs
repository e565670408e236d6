//! The node's status, collected from the values that its components publish, for administration and metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use flotilla_actor_ports::Links;
use flotilla_actors::certificates::{CertificatesStatus, alias_in_force};
use flotilla_actors::config_sync::ConfigSyncStatus;
use flotilla_actors::failover::{FailoverStatus, Heartbeats};
use flotilla_actors::gmp::PoolStatus;
use flotilla_actors::supervision::{ActorState, Observer, Supervisor};
use flotilla_actors::ticker::TickerStatus;
use flotilla_api::{
    ActorStatus, CertificateStatus, CertificateWarning, ClockView, ConsensusStatus, FilesStatus, GmpStatus, NodeRole,
    NodeStatus, PortCertificate, ReadyFor, ReadyStatus, from_ms,
};
use flotilla_config::parameters::TlsPort;
use flotilla_consensus::{Consensus, Role, Status};
use flotilla_files::BlobStore;
use flotilla_model::{Member, NodeId, SessionId, State};
use flotilla_replicated_log::{Freshness, ReplicatedLog};
use flotilla_supervised_tasks::{LoopStatus, Loops};

use crate::automation::ConversionFailure;
use crate::fitness::Health;
use crate::metrics::Measured;
use crate::partner_ports::PartnerPorts;
use crate::readiness::lacks_partner_certificate;
use crate::replication::ReplicationCounters;
use crate::reserve::Reserve;
use crate::standby::partners_elsewhere;
use crate::succession::Rivals;
use crate::tls_ports::PortCredentials;
use crate::usage::process_usage;

/// The sources of the node's status.
pub(crate) struct Facts {
    pub(crate) node: NodeId,
    pub(crate) session: SessionId,
    pub(crate) name: String,
    pub(crate) started: Instant,
    pub(crate) started_ms: u64,
    pub(crate) consensus: Consensus,
    pub(crate) links: Arc<Links>,
    pub(crate) supervisor: Supervisor,
    pub(crate) loops: Loops,
    pub(crate) pool: Observer<PoolStatus>,
    pub(crate) failover: Observer<FailoverStatus>,
    pub(crate) heartbeats: Heartbeats,
    pub(crate) store: BlobStore,
    /// The records of transfers and activity, in the state and in the history.
    pub(crate) records: flotilla_history::History,
    pub(crate) replication: Arc<ReplicationCounters>,
    pub(crate) passes: crate::passes::Passes,
    pub(crate) reserve: Arc<Reserve>,
    pub(crate) rivals: Arc<Rivals>,
    pub(crate) conversion_failure: ConversionFailure,
    pub(crate) has_outside_root_key: bool,
    /// The folder that exists while the node keeps a diverged log.
    pub(crate) diverged_log: std::path::PathBuf,
    pub(crate) partner_ports: Arc<PartnerPorts>,
    pub(crate) ports: PortCredentials,
    pub(crate) certificates: Observer<CertificatesStatus>,
    pub(crate) health: Arc<Health>,
    pub(crate) config_sync: Observer<ConfigSyncStatus>,
    pub(crate) ticker: Observer<TickerStatus>,
    pub(crate) measured: Measured,
}

fn role(role: Role) -> NodeRole {
    match role {
        Role::Primary => NodeRole::Primary,
        Role::Secondary => NodeRole::Secondary,
        Role::Learner => NodeRole::Learner,
        Role::Candidate => NodeRole::Candidate,
        Role::Stopped => NodeRole::Down,
    }
}

impl Facts {
    pub(crate) fn status(&self) -> NodeStatus {
        NodeStatus { integration_problems: self.measured.integrations.problems(), ..self.brief_status() }
    }

    /// The status without the problems of integrations, whose cost grows with the sites.
    pub(crate) fn brief_status(&self) -> NodeStatus {
        let status = self.consensus.status();
        let state = Arc::clone(&self.consensus.view().state);
        let files = self.files_status(&state);
        NodeStatus {
            history: crate::history_status::of(&state, &self.records, self.node, files.disk_free_bytes),
            node: self.node,
            name: self.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            process_id: std::process::id(),
            started_at: from_ms(self.started_ms),
            uptime_ms: self.started.elapsed().as_millis() as u64,
            is_stopping: self.health.is_draining(),
            consensus: self.consensus_status(&status),
            queue: state.queue_statistics().into(),
            gmp: self.pool_status(),
            files,
            gateway: self.partner_ports.status(),
            certificate: self.certificate_status(),
            actors: self.actor_statuses(),
            integration_problems: Vec::new(),
            rival_nodes: self.rivals.addresses(Instant::now()),
            clock: Some(self.clock_view(&state)),
            process: process_usage(),
        }
    }

    fn clock_view(&self, state: &State) -> ClockView {
        let TickerStatus { clocks_ahead_ms, is_ignoring_clocks, .. } = self.ticker.get();
        let is_in_doubt = flotilla_clock::is_in_doubt() || state.clock_doubt().is_some();
        let holds_deliveries = is_in_doubt && state.parameters.asks_when_in_doubt();
        ClockView { time: from_ms(flotilla_clock::now_ms()), clocks_ahead_ms, is_ignoring_clocks, holds_deliveries }
    }

    pub(crate) fn consensus_status(&self, status: &Status) -> ConsensusStatus {
        let view = self.consensus.view();
        ConsensusStatus {
            role: role(status.role),
            term: status.term,
            primary: status.leader,
            quorum_heard_ms_ago: status.quorum_silence_ms,
            last_log_index: status.last_log_index.unwrap_or(0),
            committed_index: status.committed_index.unwrap_or(0),
            // The index and the digest must come from the same view.
            applied_index: view.index,
            snapshot_index: status.snapshot_index.unwrap_or(0),
            snapshot_failure: self.consensus.snapshot_failure(),
            stored_event_bytes: self.consensus.stored_payload_bytes(),
            digest: format!("{:016x}", view.digest),
            voters: status.voters.keys().copied().collect(),
            learners: status.learners.keys().copied().collect(),
            is_restored: status.is_restored,
            has_diverged_log: self.diverged_log.exists(),
            is_cut_off: self.failover.get().is_cut_off,
        }
    }

    fn pool_status(&self) -> GmpStatus {
        let pool = self.pool.get();
        GmpStatus {
            threads_max: u64::from(pool.target),
            workers: u64::from(pool.workers),
            busy: u64::from(pool.busy),
            idle: u64::from(pool.idle),
            retiring: u64::from(pool.retiring),
            queued: u64::from(pool.queued),
            unrecorded: u64::from(pool.unrecorded),
            claimed_total: pool.totals.claimed,
            completed_total: pool.totals.completed,
            failed_total: pool.totals.failed,
            outcome_unknown_total: pool.totals.outcome_unknown,
            returned_total: pool.totals.returned,
            stale_total: pool.totals.stale,
            panics_total: pool.panics,
            hung_total: pool.hung,
            work_us: pool.work_us,
            round_us: pool.round_us,
            leaked_total: pool.leaked,
        }
    }

    fn files_status(&self, state: &State) -> FilesStatus {
        let counters = self.store.counters().snapshot();
        let (free, size) = match rustix::fs::statvfs(self.store.directory()) {
            Ok(disk) => (disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize),
            Err(_) => (0, 0),
        };
        FilesStatus {
            blobs: self.store.len() as u64,
            bytes: self.store.bytes(),
            disk_free_bytes: free,
            disk_size_bytes: size,
            store_fault: self.health.store_fault().map(|fault| fault.to_string()),
            under_replicated: self.replication.under_replicated(state),
            repaired_total: self.replication.repaired.load(Ordering::Relaxed),
            damaged_total: counters.corrupt_found,
            conversion_failure: self.conversion_failure.get(),
            repair_failure: self.replication.repair_failure(state),
            rebalancing: self.replication.rebalancing(),
            passes: self.passes.statuses(),
        }
    }

    fn certificate_status(&self) -> CertificateStatus {
        let credentials = self.ports.cluster.current();
        let known = self.certificates.get();
        let state = self.consensus.view().state.clone();
        let on_port = |port: TlsPort| {
            let shown = self.ports.of(port).current();
            PortCertificate {
                port: port.name().to_owned(),
                alias: shown.alias().as_str().to_owned(),
                fingerprint: shown.info().fingerprint.to_string(),
                expires_at: from_ms(shown.info().not_after_ms),
                wanted_alias: alias_in_force(&state, self.node, port),
            }
        };
        let warning = |warning: &flotilla_actors::certificates::Warning| CertificateWarning {
            name: warning.name.clone(),
            fingerprint: warning.fingerprint.clone(),
            expires_at: from_ms(warning.not_after_ms),
            within_days: warning.expiry.within_days,
            is_renewable: warning.is_renewable,
            ports: warning.ports.iter().map(|port| (*port).to_owned()).collect(),
        };
        CertificateStatus {
            alias: credentials.alias().as_str().to_owned(),
            fingerprint: credentials.info().fingerprint.to_string(),
            expires_at: from_ms(credentials.info().not_after_ms),
            is_current: known.is_current,
            failure: known.last_failure.clone().or_else(|| known.last_renewal_failure.clone()),
            renewal_at: known.renewal_due_ms.map(from_ms),
            renewed_total: known.renewed,
            warnings: known.warnings.iter().map(warning).collect(),
            ports: TlsPort::ALL.into_iter().map(on_port).collect(),
        }
    }

    /// The status of each actor and each long-running loop.
    fn actor_statuses(&self) -> Vec<ActorStatus> {
        let convert = |status: flotilla_actors::supervision::ActorStatus| ActorStatus {
            name: status.name,
            state: match status.state {
                ActorState::Running if status.unresponsive => "unresponsive",
                ActorState::Starting => "starting",
                ActorState::Running => "running",
                ActorState::Restarting => "restarting",
                ActorState::Failed => "failed",
                ActorState::Stopping => "stopping",
                ActorState::Stopped => "stopped",
            }
            .to_owned(),
            restarts: status.restarts,
            // Wake-ups are coalesced, so an actor has no backlog of messages to report.
            waiting: 0,
            last_failure: status.last_failure.map(|failure| failure.message),
        };
        let convert_loop = |status: LoopStatus| ActorStatus {
            name: status.name,
            state: if status.is_restarting { "restarting" } else { "running" }.to_owned(),
            restarts: status.restarts,
            waiting: 0,
            last_failure: status.last_failure,
        };
        let actors = self.supervisor.statuses().into_iter().map(convert);
        let mut all: Vec<_> = actors.chain(self.loops.statuses().into_iter().map(convert_loop)).collect();
        all.sort_by(|one, other| one.name.cmp(&other.name));
        all
    }

    pub(crate) fn ready(&self, purpose: ReadyFor) -> ReadyStatus {
        let status = self.consensus.status();
        let view = self.consensus.view();
        let announced = view.state.members.get(&self.node).is_some_and(|member| member.session == Some(self.session));
        let is_witness = view.state.members.get(&self.node).is_some_and(Member::is_witness);
        let is_reserve = view.state.members.is_reserve(self.node);
        let is_closed = view.state.members.is_handed_over();
        let as_member = [
            (status.leader.is_none(), "this node cannot reach a primary"),
            (
                self.consensus_status(&status).has_lost_quorum(),
                "the node is the primary but cannot reach a majority: nothing can be acknowledged",
            ),
            (self.failover.get().is_cut_off, "the node is cut off from the primary or from a majority of the voters"),
            (!announced, "the start of this node is not in the log yet"),
            // In a rolling upgrade, the next node must not be stopped yet, because the remaining nodes would be unable to elect a primary.
            (
                status.is_restored,
                "the node cannot vote until it has caught up: its data is from an earlier release or a copy",
            ),
            (self.health.is_draining(), "the node is stopping"),
            (status.fatal_error.is_some(), "the node's log has failed"),
        ];
        let is_up = |node: NodeId| view.state.members.get(&node).is_some_and(Member::is_up);
        let waits_for_copies = purpose == ReadyFor::Eviction
            && as_member.iter().all(|(applies, _)| !*applies)
            && self.health.copy_wait.continues(self.node, &view.state.sole_holders(), is_up);
        let why_expired = if ReplicatedLog::is_busy(&self.consensus) {
            "the node is busy applying earlier changes, and its data is older than Access.staleReadLimit"
        } else {
            "no majority has confirmed the node's data within Access.staleReadLimit"
        };
        let for_partners = [
            (is_witness, "the node is a witness: it serves no partners"),
            (is_reserve, "the node is a reserve: it serves no partners until it is promoted"),
            (is_closed && !is_reserve && !is_witness, "this cluster is closed for a hand-over to its reserve"),
            (!is_witness && !is_reserve && !self.partner_ports.is_serving(), "the partner port is not open"),
            (
                !is_closed && !is_witness && partners_elsewhere(&self.consensus).is_some(),
                "the cluster is passive and this node is on standby",
            ),
            (
                announced && !is_witness && !is_reserve && Freshness::of(&self.consensus) == Freshness::Expired,
                why_expired,
            ),
            (self.health.sends_partners_away(), "the node's disk cannot be written"),
            (
                !is_reserve && lacks_partner_certificate(&view.state, self.node, &self.ports, &self.certificates.get()),
                "the node lacks the certificate for partners: install it with 'flotilla cert import'",
            ),
            (waits_for_copies, "some files have only one copy until their repair ends: see 'flotilla status'"),
        ];
        let checks = as_member.iter().chain(for_partners.iter().filter(|_| purpose != ReadyFor::Cluster));
        let reasons: Vec<_> = checks.filter(|(applies, _)| *applies).map(|(_, reason)| (*reason).to_owned()).collect();
        ReadyStatus { is_ready: reasons.is_empty(), reasons }
    }
}
