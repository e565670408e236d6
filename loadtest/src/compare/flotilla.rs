//! One round of Flotilla on a fresh cluster.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_local_cluster::{NodeNetwork, Place};

use super::contender::Group;
use super::own_work::{as2, ftps_sites, import, schedules, sites};
use super::rounds::ComparisonSetup;
use super::{CompareArguments, RoundResult, Values, files};
use crate::events::{self, EventLoad, end_to_end, latency, publish};
use crate::figures;
use crate::statistics::percentile_ms;
use crate::testbed::Testbed;

/// Version, path and settings. The path tells the builds of one version apart.
async fn about(binary: &Path, group: Group) -> Result<String> {
    let output = tokio::process::Command::new(binary).arg("--version").output().await?;
    let version = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    let nodes = match group {
        Group::SftpOneNode => "one node, synced before acknowledging",
        _ => "three nodes, mutual TLS, synced on a majority before acknowledging",
    };
    Ok(format!("{version} ({}): {nodes}", binary.display()))
}

/// Stops the cluster afterwards, so that the rival has the machine to itself.
pub(super) async fn measure(
    binary: &Path,
    dir: &Path,
    group: Group,
    setup: &ComparisonSetup<'_>,
) -> Result<RoundResult> {
    let arguments = setup.arguments;
    let sizes = &setup.arguments.sizes;
    let network = NodeNetwork::Loopback;
    let base_port = setup.base_port;
    let mut testbed = match group {
        Group::SftpOneNode => Testbed::start_in_places(network, binary, dir, base_port, &[Place::default()]).await?,
        Group::SftpZones => {
            files::start_zones(binary, dir, base_port, Duration::from_millis(sizes.zone_round_trip_ms)).await?
        }
        _ => Testbed::start_on(network, binary, dir, base_port).await?,
    };
    let values = match group {
        Group::Events => of_events(&testbed, arguments).await?,
        Group::Parameters => of_parameters(&testbed, arguments).await?,
        Group::Failover => of_failover(&mut testbed, arguments.kills).await?,
        Group::Files | Group::Sftp | Group::SftpOneNode | Group::SftpDefaults | Group::SftpZones => {
            files::measure_ours(&testbed, group, dir, setup.sources()?).await?
        }
        Group::Sites => sites::measure_ours(&testbed, dir, sizes).await?,
        Group::FtpsSites => ftps_sites::measure_ours(&testbed, dir, sizes).await?,
        Group::Steps => setup.step_inputs()?.measure_ours(&testbed, dir).await?,
        Group::As2 => as2::measure_ours(&testbed, dir, sizes).await?,
        Group::Schedules => schedules::measure(&testbed, dir, sizes).await?,
        Group::Import => import::measure(&testbed, dir, sizes).await?,
    };
    if group == Group::Schedules {
        // The schedules keep firing, and the last node would wait for runs that cannot end without a majority.
        for node in &mut testbed.cluster.nodes {
            node.kill()?;
        }
    } else {
        testbed.cluster.stop().await?;
    }
    if group.uses_peers() {
        std::fs::remove_dir_all(dir).with_context(|| format!("cannot remove {}", dir.display()))?;
    }
    Ok(RoundResult { about: about(binary, group).await?, values })
}

async fn of_events(testbed: &Testbed, arguments: &CompareArguments) -> Result<Values> {
    let stream = &arguments.stream;
    let duration = arguments.run.duration();
    events::prepare(testbed, stream).await?;
    let load = EventLoad::of(testbed, stream).await?;
    let mut values = Values::new();
    for window in &stream.windows {
        let run = publish::run(&load, *window, duration).await?;
        for (end, value) in [
            ("per_s", run.rate),
            ("p50_ms", run.p50_ms),
            ("p99_ms", run.p99_ms),
            ("servers_us", run.nodes_us),
            ("client_us", run.client_us),
        ] {
            values.insert(format!("write_{window}_{end}"), value);
        }
    }
    values.insert("process_per_s".to_owned(), end_to_end::run(&load, duration).await?.rate);
    let paced = latency::run(&load, duration).await?;
    values.insert("pace_p50_ms".to_owned(), paced.p50_ms);
    values.insert("pace_p99_ms".to_owned(), paced.p99_ms);
    Ok(values)
}

async fn of_parameters(testbed: &Testbed, arguments: &CompareArguments) -> Result<Values> {
    let mut values = Values::new();
    for writers in &arguments.stream.windows {
        let duration = arguments.run.duration();
        let written = figures::write_parameters(testbed, *writers as usize, duration).await?;
        for (end, value) in [
            ("per_s", written.rate),
            ("p50_ms", percentile_ms(&written.latencies, 0.5)),
            ("p99_ms", percentile_ms(&written.latencies, 0.99)),
            ("servers_us", written.usage.nodes_us_each(written.latencies.len())),
            ("client_us", written.usage.client_us_each(written.latencies.len())),
        ] {
            values.insert(format!("write_{writers}_{end}"), value);
        }
    }
    Ok(values)
}

async fn of_failover(testbed: &mut Testbed, kills: u32) -> Result<Values> {
    let mut gaps_ms = figures::kill_primaries(testbed, kills).await?;
    gaps_ms.sort_by(f64::total_cmp);
    let worst = gaps_ms.last().copied().context("no node was killed")?;
    Ok(Values::from([("failover_ms".to_owned(), gaps_ms[gaps_ms.len() / 2]), ("failover_worst_ms".to_owned(), worst)]))
}
