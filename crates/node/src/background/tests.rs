//! Runs a whole node in this process and makes each of its loops panic.

use std::time::Duration;

use flotilla_config::NodeConfig;
use flotilla_model::Command;
use flotilla_telemetry::ProcessLog;

use super::*;
use crate::assembly::Node;
use crate::setup::{InitOptions, NodeLocation, init};
use crate::shutdown;
use crate::testing::wait_until;

/// The loops of a node without peers. `memory` belongs to the process; traces and links are tested in their own crates.
const KNOWN: [&str; 46] = [
    "alerts",
    "approval-mail",
    "audit-log",
    "carried-contents",
    "contents-check",
    "contents-confirm",
    "contents-sweep",
    "copied-disks",
    "data-keys",
    "dead-letters",
    "deadlines",
    "directories",
    "disk-probe",
    "divergence",
    "edges",
    "elections",
    "encryption",
    "erasure",
    "event-encryption",
    "failover-record",
    "gateway-observer",
    "heartbeats",
    "history",
    "history-index",
    "object-deletions",
    "object-stores",
    "old-site",
    "original",
    "peer-addresses",
    "proposals",
    "rebalancing",
    "replica-repair",
    "rescues",
    "reserve-contents",
    "reserve-progress",
    "reviews",
    "schedules",
    "segments",
    "services",
    "sftp",
    "site-connections",
    "site-outages",
    "snapshots",
    "state-age",
    "tracking",
    "zone-log",
];

/// The name prefix of the blob store's threads. They are tested separately, with a disk that makes them panic.
const THREADS: &str = "blob-";
/// This loop ends by itself once it has made its decision.
const ENDS: &str = "upgrade";

async fn node(loops: &Loops, dir: &std::path::Path) -> Node {
    // Another test in this process may have installed it already.
    let _ = flotilla_http_client::ring_provider().install_default();
    let [cluster_port, admin_port, transfer_port] = [(); 3].map(|()| flotilla_free_ports::free_port().unwrap());
    let name = "127.0.0.1".to_owned();
    let place = NodeLocation {
        dir: dir.join("node"),
        name,
        bind: None,
        cluster_port,
        admin_port,
        transfer_port,
        sftp_port: None,
        ftps_port: None,
        zone: None,
        root_key: None,
        other_names: Vec::new(),
    };
    let options = InitOptions {
        place,
        cluster_name: "test".to_owned(),
        administrator: "admin".to_owned(),
        password: None,
        encrypts: true,
    };
    let made = init(&options).await.unwrap();
    let config = NodeConfig::load(&made.config_file).unwrap();
    Node::start(config, made.config_file, ProcessLog::default(), loops.clone(), Box::new(|_| ())).await.unwrap()
}

async fn survives_panics() {
    let loops = Loops::default();
    let folder = tempfile::tempdir().unwrap();
    let node = node(&loops, folder.path()).await;
    let is_tested_here = |name: &str| !name.starts_with(THREADS) && name != ENDS;
    let statuses = || loops.statuses().into_iter().filter(|status| is_tested_here(&status.name));
    let names: Vec<_> = statuses().map(|status| status.name).collect();
    assert_eq!(names, KNOWN, "a new loop belongs into this list, so that it is tested");
    // The panic is injected at the loop's next await point, which it reaches soon.
    for name in KNOWN {
        loops.make_panic(name);
    }
    wait_until("all loops run again", || statuses().all(|status| status.restarts == 1 && !status.is_restarting)).await;

    let shown = node.facts.status().actors;
    for name in KNOWN {
        let loop_status = shown.iter().find(|status| status.name == name).unwrap();
        assert_eq!((loop_status.restarts, loop_status.state.as_str()), (1, "running"), "{name}");
        assert!(loop_status.last_failure.is_some(), "{name}");
    }
    let change = node.consensus.propose(Command::Tick { now_ms: 1 });
    tokio::time::timeout(Duration::from_secs(10), change).await.unwrap().unwrap();
    shutdown::stop(node, false, false).await;
    wait_until("no loop runs after the stop", || statuses().count() == 0).await;
}

#[test]
fn every_loop_of_a_node_survives_a_panic() {
    let runtime = || tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    actix_rt::System::with_tokio_rt(runtime).block_on(survives_panics());
}
