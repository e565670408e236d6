//! The circumstances that the report states: the program, the layout, the links, the load, and the cases that the drill leaves out.

use std::path::Path;

use anyhow::{Context, Result};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::DrillArguments;
use super::cluster::{DrillCluster, RECOVERY_DEADLINE};
use super::partners::{PAYMENT_SPACING, SIZES_KIB};
use super::plan::{RESERVE, WITNESS, Zone, missing_faults};
use crate::report::drill::{DrillRecord, LinkRecord, VERSION};
use crate::report::run::Machine;

const NEVER_TESTED: [&str; 6] = [
    "A production installation, with its network, load balancer, name service and data volume. All nodes ran on one machine, with one \
     clock and one disk.",
    "A power cut. A killed process leaves the operating system's cache intact.",
    "A zone that stays away until the other zone rebuilds its copies (Files.zoneRepairDelay), or never returns.",
    "The loss of the witness alone, and the failure of another node while a zone is away.",
    "Parameters other than the defaults, such as Files.zoneLoss=refuse.",
    "FTPS, Edges, object stores, large files, and partners that move from the lost zone to the other one.",
];

/// The record of a drill that has no results yet.
pub(super) fn empty_record(
    arguments: &DrillArguments,
    binary: &Path,
    started_at: jiff::Timestamp,
) -> Result<DrillRecord> {
    let bytes = std::fs::read(binary).with_context(|| format!("cannot read {}", binary.display()))?;
    let digest = ring::digest::digest(&ring::digest::SHA256, &bytes);
    Ok(DrillRecord {
        version: VERSION,
        started_at: started_at.to_string(),
        duration_s: 0.0,
        command: std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>().join(" "),
        program: String::new(),
        binary: binary.display().to_string(),
        binary_sha256: digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat(),
        machine: Machine::here(),
        layout: layout(arguments),
        links: Vec::new(),
        load: load(arguments),
        not_tested: not_tested(arguments),
        goal_ms: arguments.goal_ms,
        rounds_planned: if arguments.promotions.is_some() { 0 } else { arguments.rounds },
        rounds: Vec::new(),
        at_end: None,
        digests: None,
        promotion: None,
        promotions_planned: arguments.promotions.unwrap_or(0),
        restores: Vec::new(),
        failure: None,
    })
}

/// Adds the program's version, and the round trips that the first node measures before the load begins.
pub(super) async fn add_measurements(
    arguments: &DrillArguments,
    cluster: &DrillCluster,
    record: &mut DrillRecord,
) -> Result<()> {
    let mut links = vec![
        ("between the zones", Zone::West.nodes()[0], arguments.round_trip_ms),
        ("to the witness", WITNESS, arguments.round_trip_ms),
    ];
    links.extend(arguments.reserve.then_some(("to the reserve", RESERVE, arguments.reserve_round_trip_ms)));
    let measure = async || {
        let status = cluster.ask(1, Client::cluster).await?;
        record.program.clone_from(&status.nodes.first().context("the cluster has no members")?.version);
        let measured = |&(name, node, round_trip_ms): &(&str, u16, u64)| {
            let row = status.nodes.iter().find(|row| cluster.number_of(&row.admin_url) == Some(node))?;
            let measured_ms = row.link.as_ref()?.round_trip_us? as f64 / 1000.0;
            Some(LinkRecord { name: name.to_owned(), round_trip_ms, measured_ms })
        };
        Ok(links.iter().map(measured).collect::<Option<Vec<_>>>())
    };
    let measured = wait_until("node 1 has measured its round trips", RECOVERY_DEADLINE, measure).await?;
    record.links = measured;
    Ok(())
}

fn layout(arguments: &DrillArguments) -> String {
    if arguments.promotions.is_some() {
        let round_trip_ms = arguments.reserve_round_trip_ms;
        return format!(
            "for each promotion a new main cluster of two nodes, and a reserve {round_trip_ms} ms away; processes in network namespaces of one machine"
        );
    }
    let zones =
        Zone::BOTH.map(|zone| format!("zone {} (nodes {} and {})", zone.name(), zone.nodes()[0], zone.nodes()[1]));
    let reserve = if arguments.reserve { format!(", a reserve (node {RESERVE})") } else { String::new() };
    format!("{}, a witness (node {WITNESS}){reserve}; processes in network namespaces of one machine", zones.join(", "))
}

fn load(arguments: &DrillArguments) -> String {
    let (nodes, more) = match arguments.promotions {
        Some(_) => ("two", "; as many for a route with two sends; each second file is uploaded under a temporary name"),
        None => ("four", ""),
    };
    format!(
        "at each of the {nodes} nodes, an SFTP and an HTTPS partner with {} uploads a second each, and a partner with {} a second whose files \
         a schedule sends to an OpenSSH server{more}; files of {} KiB",
        arguments.rate,
        f64::from(arguments.rate) / f64::from(PAYMENT_SPACING),
        SIZES_KIB.map(|size| size.to_string()).join(", "),
    )
}

fn not_tested(arguments: &DrillArguments) -> Vec<String> {
    if arguments.promotions.is_some() {
        let own = "Zones, an old cluster whose folders are partly lost, and partners that repeat their uploads in the new cluster.";
        return [NEVER_TESTED[0], NEVER_TESTED[1], own].map(str::to_owned).to_vec();
    }
    let mut cases = NEVER_TESTED.map(str::to_owned).to_vec();
    let reserve = if arguments.reserve {
        "A planned switch to the reserve, and the return of the old cluster after the promotion."
    } else {
        "A reserve, and the loss of both zones."
    };
    cases.push(reserve.to_owned());
    let faults = missing_faults(arguments.rounds);
    if !faults.is_empty() {
        cases.push(format!("These faults, which need more rounds: {}.", faults.join(", ")));
    }
    cases
}
