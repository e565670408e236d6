//! `/metrics` in the OpenMetrics text format. The values are derived from the node's published status at each scrape.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{CertificateStatus, GmpStatus, NodeStatus, to_ms};
use flotilla_model::transfers;
use flotilla_replicated_log::View;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{EncodeGaugeValue, EncodeLabelSet};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;

use super::lane_metrics;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::ports::PeerFacts;
use crate::server::{Read, now_ms};

const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter_at_top(Tag::Health);
    routes.get("/metrics", metrics).named("getMetrics", "Metrics of this node").answers_as(
        StatusCode::OK,
        METRICS_TYPE,
        "In the OpenMetrics text format",
    );
}

async fn metrics(admin: web::Data<Admin>, _: Read) -> Result<HttpResponse, ApiError> {
    let zones = super::zones::current(&admin).await;
    let counted = admin.view();
    let waiting = if counted.state.approvals.waiting() == 0 {
        0
    } else {
        let counting = web::block(move || super::approvals::approvable_count(&counted.state));
        counting.await.map_err(|error| ApiError::internal(error.to_string()))?
    };
    let facts = &admin.parts().facts;
    let mut registry = Registry::with_prefix("flotilla");
    let status = facts.status();
    node(&mut registry, &status, facts.ready(flotilla_api::ReadyFor::Partners).is_ready);
    pool(&mut registry, &status.gmp);
    transfers(&mut registry, &status);
    actors(&mut registry, &status);
    super::pass_metrics::metrics(&mut registry, &status.files.passes);
    let view = admin.view();
    cluster(&mut registry, &view);
    access(&mut registry, &admin, &view, waiting);
    lane_metrics::queue(&mut registry, &view.state);
    lane_metrics::lanes(&mut registry, &view.state);
    super::deadlines::metrics(&mut registry, &view.state);
    super::audit_evidence::metrics(&mut registry, &view.state);
    super::backup::metrics(&mut registry, &view.state);
    super::encryption::metrics(&mut registry, &view.state, &status);
    super::reserve::metrics(&mut registry, &super::reserve::status(&admin, &view.state));
    super::old_site::metrics(&mut registry, &view.state, &status);
    super::zones::metrics(&mut registry, &zones);
    super::history_metrics::add(&mut registry, &status);
    links(&mut registry, &facts.peers());
    facts.register(&mut registry);
    let mut text = String::new();
    encode(&mut text, &registry).map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(HttpResponse::Ok().content_type(METRICS_TYPE).body(text))
}

fn access(registry: &mut Registry, admin: &Admin, view: &View, waiting: u64) {
    let state = &view.state;
    let now_ms = now_ms();
    let guard = admin.login_guard();
    counter(registry, "admin_logins_refused", "Administrator logins that this node has refused", guard.refused_total());
    let help = "Administrator logins that this node has refused without checking credentials, after too many failures";
    counter(registry, "admin_logins_limited", help, guard.limited_total());
    let locked = state
        .administrators
        .login_failures()
        .iter()
        .filter(|(name, _)| state.administrators.locked_until(name, now_ms).is_some())
        .count();
    gauge(registry, "administrators_locked", "Administrators whose login is locked", locked as u64);
    gauge(registry, "admin_sessions", "Administrator sessions", state.administrators.login_sessions().len() as u64);
    gauge(registry, "four_eyes_enabled", "1 while four eyes is on", u64::from(state.approvals.policy().is_some()));
    gauge(registry, "approvals_waiting", "Changes that wait for a second administrator", waiting);
    counter(registry, "emergency_changes", "Changes that have skipped the approval", state.approvals.emergencies());
    gauge(registry, "api_tokens", "API tokens", state.administrators.api_tokens().len() as u64);
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ActorLabels {
    actor: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WarningLabels {
    name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PeerLabels {
    node: u64,
}

pub(super) fn gauge<N>(registry: &mut Registry, name: &str, help: &str, value: N)
where
    N: EncodeGaugeValue + Clone + std::fmt::Debug + Send + Sync + 'static,
{
    registry.register(name, help, ConstGauge::new(value));
}

/// The text format appends `_total` to the name.
pub(super) fn counter(registry: &mut Registry, name: &str, help: &str, value: u64) {
    registry.register(name, help, ConstCounter::new(value));
}

fn node(registry: &mut Registry, status: &NodeStatus, is_ready: bool) {
    let consensus = &status.consensus;
    gauge(registry, "up_seconds", "Time since the process started", status.uptime_ms / 1000);
    gauge(registry, "ready", "1 when the node serves partners", u64::from(is_ready));
    gauge(registry, "primary", "1 on the primary while a majority responds to it", u64::from(consensus.leads()));
    gauge(registry, "term", "Current consensus term", consensus.term);
    gauge(registry, "log_last_index", "Last entry in the log of this node", consensus.last_log_index);
    gauge(registry, "log_committed_index", "Last entry known to be committed", consensus.committed_index);
    gauge(registry, "log_applied_index", "Last entry applied on this node", consensus.applied_index);
    let help = "Size of the waiting events' data that this node keeps in files";
    gauge(registry, "queue_data_stored_bytes", help, consensus.stored_event_bytes);
    let help = "1 if this node's last snapshot failed";
    gauge(registry, "snapshot_failing", help, u64::from(consensus.snapshot_failure.is_some()));
    let help = "1 if this node keeps acknowledged changes that the cluster lacks";
    gauge(registry, "diverged_log", help, u64::from(consensus.has_diverged_log));
    if let Some(process) = status.process {
        gauge(registry, "memory_resident_bytes", "Resident memory of the process", process.resident_bytes);
        if let Some(limit) = process.memory_limit_bytes {
            gauge(registry, "memory_limit_bytes", "Memory that the process may use", limit);
        }
    }
    let expires_s = to_ms(status.certificate.expires_at) / 1000;
    gauge(registry, "certificate_expires_seconds", "Expiry of the cluster certificate, Unix time", expires_s);
    certificates(registry, &status.certificate);
}

fn certificates(registry: &mut Registry, status: &CertificateStatus) {
    let help = "1 when the certificate and trusted CAs in use match the log";
    gauge(registry, "certificate_current", help, u64::from(status.is_current));
    counter(registry, "certificate_renewals", "Certificates that this node has renewed", status.renewed_total);
    let help = "Certificates of this node that expire soon: the threshold crossed, in days";
    let warnings = Family::<WarningLabels, Gauge>::default();
    for warning in &status.warnings {
        let labels = WarningLabels { name: warning.name.clone() };
        warnings.get_or_create(&labels).set(warning.within_days as i64);
    }
    registry.register("certificate_warning_days", help, warnings);
}

fn pool(registry: &mut Registry, pool: &GmpStatus) {
    gauge(registry, "gmp_threads_max", "Requested number of workers", pool.threads_max);
    gauge(registry, "gmp_workers", "Workers", pool.workers);
    gauge(registry, "gmp_busy", "Workers running an event", pool.busy);
    gauge(registry, "gmp_idle", "Workers waiting for an event", pool.idle);
    gauge(registry, "gmp_retiring", "Workers that will exit after their current event", pool.retiring);
    gauge(registry, "gmp_queued", "Claimed events that no worker has started", pool.queued);
    gauge(registry, "gmp_unrecorded", "Results that are not in the log yet", pool.unrecorded);
    gauge(registry, "gmp_work_seconds", "Mean time that a worker spends on an event", pool.work_us as f64 / 1e6);
    gauge(
        registry,
        "gmp_round_seconds",
        "Mean time to commit a claim or a report to the log",
        pool.round_us as f64 / 1e6,
    );
    counter(registry, "gmp_claimed", "Events claimed by this node", pool.claimed_total);
    counter(registry, "gmp_completed", "Events completed by this node", pool.completed_total);
    counter(registry, "gmp_failed", "Event runs that failed on this node", pool.failed_total);
    counter(registry, "gmp_outcome_unknown", "Runs whose outcome is unknown", pool.outcome_unknown_total);
    counter(registry, "gmp_returned", "Events returned to the queue unprocessed", pool.returned_total);
    counter(registry, "gmp_stale", "Results that arrived too late", pool.stale_total);
    counter(registry, "gmp_panics", "Workers replaced because a step panicked", pool.panics_total);
    counter(registry, "gmp_hung", "Workers replaced because a step hung", pool.hung_total);
    counter(registry, "gmp_leaked", "Workers replaced because a step left processes running", pool.leaked_total);
}

fn rebalancing(registry: &mut Registry, status: &flotilla_api::RebalancingStatus) {
    gauge(
        registry,
        "rebalancing_contents_to_copy",
        "Contents that are being copied for zones",
        status.contents_to_copy,
    );
    gauge(registry, "rebalancing_contents_with_surplus", "Contents with a copy to drop", status.contents_with_surplus);
    gauge(
        registry,
        "rebalancing_remaining_bytes",
        "Bytes that new nodes and this node still take",
        status.bytes_to_move,
    );
    gauge(registry, "rebalancing_stalled", "1 if this node's rebalancing fails", u64::from(status.obstacle.is_some()));
    counter(
        registry,
        "rebalancing_moved_bytes",
        "Bytes that this node took from fuller nodes",
        status.moved_bytes_total,
    );
    counter(registry, "rebalancing_dropped", "Surplus copies deleted on this node", status.dropped_total);
}

fn transfers(registry: &mut Registry, status: &NodeStatus) {
    let files = &status.files;
    let gateway = &status.gateway;
    gauge(registry, "files_blobs", "File contents stored on this node", files.blobs);
    gauge(registry, "files_bytes", "Total size of the file contents on this node", files.bytes);
    gauge(
        registry,
        "files_under_replicated",
        "File contents in the cluster with too few copies",
        files.under_replicated,
    );
    let is_unusable = u64::from(files.store_fault.is_some());
    gauge(registry, "store_unusable", "1 while the node's disk is too full or faulty for new files", is_unusable);
    gauge(registry, "disk_free_bytes", "Free space on the data folder's disk", files.disk_free_bytes);
    gauge(registry, "disk_size_bytes", "Size of the data folder's disk", files.disk_size_bytes);
    counter(registry, "files_repaired", "Copies made by this node to replace lost ones", files.repaired_total);
    counter(registry, "files_damaged", "Copies found damaged on this node", files.damaged_total);
    rebalancing(registry, &files.rebalancing);
    gauge(registry, "gateway_connections", "Partner connections", gateway.connections);
    gauge(registry, "gateway_uploads_active", "Uploads in progress", gateway.uploads);
    gauge(registry, "gateway_downloads_active", "Downloads in progress", gateway.downloads);
    counter(registry, "gateway_uploads", "Uploads accepted by this node", gateway.uploads_total);
    counter(registry, "gateway_downloads", "Downloads served by this node", gateway.downloads_total);
    counter(registry, "gateway_in_bytes", "Bytes uploaded to this node", gateway.bytes_in_total);
    counter(registry, "gateway_out_bytes", "Bytes downloaded from this node", gateway.bytes_out_total);
    counter(registry, "gateway_shed", "Requests refused because a limit was reached", gateway.shed_total);
}

fn actors(registry: &mut Registry, status: &NodeStatus) {
    let restarts = Family::<ActorLabels, Gauge>::default();
    let waiting = Family::<ActorLabels, Gauge>::default();
    let failed = Family::<ActorLabels, Gauge>::default();
    for actor in &status.actors {
        let labels = ActorLabels { actor: actor.name.clone() };
        if matches!(actor.state.as_str(), "failed" | "unresponsive") {
            failed.get_or_create(&labels).set(1);
        }
        restarts.get_or_create(&labels).set(clamp(actor.restarts));
        waiting.get_or_create(&labels).set(clamp(actor.waiting));
    }
    registry.register("actor_restarts", "Restarts since the process started", restarts);
    registry.register("actor_waiting", "Queued messages", waiting);
    registry.register("actor_failed", "1 when the actor has failed permanently or does not respond", failed);
}

fn cluster(registry: &mut Registry, view: &View) {
    // The alert on the majority's margin reads these two.
    let members = || view.state.members.values().filter(|member| !member.is_reserve());
    gauge(registry, "members", "Nodes of the cluster, without reserves", members().count());
    gauge(registry, "members_up", "Nodes whose process is running", members().filter(|member| member.is_up()).count());
    gauge(registry, "files", "Files in all accounts", view.state.files.len());
    let help = "1 while uploads are acknowledged with fewer copies than Files.replicas";
    gauge(registry, "files_replicas_lowered", help, u64::from(view.state.replica_shortfall().is_some()));
    gauge(registry, "transfer_records", "Rows in the transfer log", view.state.transfers.len());
    let failed = view.state.transfers.failed().count();
    gauge(registry, "transfers_failed", "Rows in the transfer log that have failed or have an unknown outcome", failed);
    let mut no_route = 0_usize;
    let mut unnamed = 0_usize;
    for (_, kind) in transfers::waiting_files(&view.state) {
        *(if kind == flotilla_model::UndeliveredKind::NoRoute { &mut no_route } else { &mut unnamed }) += 1;
    }
    gauge(registry, "files_without_route", "Stored files that none of their account's routes takes", no_route);
    gauge(registry, "files_with_temporary_name", "Stored files that wait for their sender to rename them", unnamed);
}

fn links(registry: &mut Registry, peers: &[PeerFacts]) {
    let up = Family::<PeerLabels, Gauge>::default();
    let round_trip = Family::<PeerLabels, Gauge>::default();
    for peer in peers {
        let labels = PeerLabels { node: peer.node.0 };
        up.get_or_create(&labels).set(i64::from(peer.link.is_connected));
        if let Some(round_trip_us) = peer.link.round_trip_us {
            round_trip.get_or_create(&labels).set(clamp(round_trip_us));
        }
    }
    registry.register("link_up", "1 when the link to the node is up", up);
    registry.register("link_round_trip_microseconds", "Round trip to the node", round_trip);
}

pub(super) fn clamp(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
