//! The compared metrics, and the factor by which Flotilla aims to beat each rival.

use super::contender::{Group, Rival};
use Rival::{Etcd, EtcdTuned, Nats, NatsSyncAlways, Nginx, Openssh, Rabbitmq};

/// A metric that is measured for all contenders of a group.
pub(super) struct ComparedMetric {
    pub(super) what: String,
    /// Key of this metric in each contender's figures.
    pub(super) key: String,
    pub(super) unit: &'static str,
    pub(super) is_rate: bool,
    pub(super) goals: &'static [(Rival, f64)],
}

impl ComparedMetric {
    pub(super) fn goal(&self, rival: Rival) -> Option<f64> {
        self.goals.iter().find(|(of, _)| *of == rival).map(|(_, goal)| *goal)
    }
}

/// The metrics of a group, in table order.
pub(super) fn of(group: Group, windows: &[u64]) -> Vec<ComparedMetric> {
    match group {
        Group::Events => events(windows),
        Group::Parameters => parameters(windows),
        Group::Failover => failover(),
        Group::Files => files(),
        Group::Sftp => sftp(),
    }
}

fn rate(what: impl Into<String>, key: impl Into<String>, unit: &'static str, goals: Goals) -> ComparedMetric {
    ComparedMetric { what: what.into(), key: key.into(), unit, is_rate: true, goals }
}

fn cost(what: impl Into<String>, key: impl Into<String>, unit: &'static str, goals: Goals) -> ComparedMetric {
    ComparedMetric { what: what.into(), key: key.into(), unit, is_rate: false, goals }
}

type Goals = &'static [(Rival, f64)];

fn events(windows: &[u64]) -> Vec<ComparedMetric> {
    let mut all = Vec::new();
    for window in windows {
        let key = |end: &str| format!("write_{window}_{end}");
        let rates: Goals = if *window == 512 { &[(Nats, 3.0), (NatsSyncAlways, 5.0), (Rabbitmq, 9.0)] } else { &[] };
        let medians: Goals = if *window == 1 { &[(Nats, 1.0)] } else { &[] };
        all.extend([
            rate(format!("publish, window {window}"), key("per_s"), "/s", rates),
            cost("… p50", key("p50_ms"), "ms", medians),
            cost("… p99", key("p99_ms"), "ms", &[]),
            cost("… server CPU time", key("servers_us"), "µs", &[(Nats, 1.0), (NatsSyncAlways, 1.0), (Rabbitmq, 1.0)]),
            cost("… client CPU time", key("client_us"), "µs", &[]),
        ]);
    }
    all.extend([
        rate(
            "publish + process + complete",
            "process_per_s",
            "/s",
            &[(Nats, 3.0), (NatsSyncAlways, 5.0), (Rabbitmq, 8.0)],
        ),
        cost("publish at 200/s: p50", "pace_p50_ms", "ms", &[]),
        cost("… p99", "pace_p99_ms", "ms", &[(Nats, 1.0)]),
    ]);
    all
}

fn parameters(windows: &[u64]) -> Vec<ComparedMetric> {
    let mut all = Vec::new();
    for window in windows {
        let key = |end: &str| format!("write_{window}_{end}");
        let rates: Goals = match window {
            1 => &[(Etcd, 2.0)],
            64 => &[(Etcd, 6.0)],
            512 => &[(Etcd, 10.0)],
            _ => &[],
        };
        all.extend([
            rate(format!("values written, {window} writers"), key("per_s"), "/s", rates),
            cost("… p50", key("p50_ms"), "ms", &[]),
            cost("… p99", key("p99_ms"), "ms", &[(Etcd, 1.0)]),
            cost("… server CPU time", key("servers_us"), "µs", &[]),
            cost("… client CPU time", key("client_us"), "µs", &[]),
        ]);
    }
    all
}

fn failover() -> Vec<ComparedMetric> {
    const AHEAD: Goals = &[(Nats, 1.0), (Rabbitmq, 1.0), (Etcd, 1.0), (EtcdTuned, 1.0)];
    vec![
        cost("time from kill -9 of the leader to the next write", "failover_ms", "ms", AHEAD),
        cost("… worst case", "failover_worst_ms", "ms", AHEAD),
    ]
}

fn sftp() -> Vec<ComparedMetric> {
    vec![
        rate("1 GiB upload over SFTP", "upload_mb_per_s", "MB/s", &[(Openssh, 0.8)]),
        cost("… server CPU time", "upload_servers_us_per_mb", "µs/MB", &[(Openssh, 1.0)]),
        rate("1 GiB download", "download_mb_per_s", "MB/s", &[(Openssh, 1.2)]),
        cost("… server CPU time", "download_servers_us_per_mb", "µs/MB", &[(Openssh, 1.0)]),
        rate("4 KiB files, 1 client", "document_1_per_s", "/s", &[]),
        cost("… server CPU time", "document_1_servers_us", "µs", &[]),
        rate("… 8 clients", "document_8_per_s", "/s", &[(Openssh, 3.0)]),
        rate("64 KiB files, 1 client", "small_1_per_s", "/s", &[(Openssh, 0.7)]),
        rate("… 8 clients", "small_8_per_s", "/s", &[(Openssh, 1.5)]),
        cost("… server CPU time", "small_8_servers_us", "µs", &[]),
    ]
}

fn files() -> Vec<ComparedMetric> {
    vec![
        rate("1 GiB upload, rivals unsynced", "upload_mb_per_s", "MB/s", &[]),
        rate("… rivals synced afterwards", "upload_synced_mb_per_s", "MB/s", &[(Nginx, 0.5)]),
        cost("… server CPU time", "upload_servers_us_per_mb", "µs/MB", &[(Nginx, 1.0), (Openssh, 1.0)]),
        rate("1 GiB download", "download_mb_per_s", "MB/s", &[(Nginx, 1.0)]),
        rate("4 KiB files, 1 client, rivals unsynced", "document_1_per_s", "/s", &[]),
        cost("… server CPU time", "document_1_servers_us", "µs", &[]),
        rate("… 8 clients", "document_8_per_s", "/s", &[(Nginx, 1.0), (Openssh, 3.0)]),
        cost("… server CPU time", "document_8_servers_us", "µs", &[]),
        rate("64 KiB files, 1 client, rivals unsynced", "small_1_per_s", "/s", &[]),
        rate("… 8 clients", "small_8_per_s", "/s", &[(Nginx, 0.5), (Openssh, 1.5)]),
        cost("… server CPU time", "small_8_servers_us", "µs", &[]),
    ]
}
