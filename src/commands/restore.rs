//! `flotilla restore`

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::Result;
use flotilla_backup::Meter;
use flotilla_cli::exit::{CHECK_FAILED, coded};
use flotilla_cli::output::{Format, answer, remark, table};
use flotilla_cli::program::RestoreArguments;
use flotilla_cli::progress::metered;
use flotilla_node::setup::{ContinuedCounter, FirstNode, RestoreOptions, lost_key_warning, restore};

use super::backup::{password, source, told};
use super::node::place;

pub(super) async fn run(arguments: &RestoreArguments, format: Format) -> Result<()> {
    let options = RestoreOptions {
        place: place(&arguments.place)?,
        runs_pending_steps: arguments.run_pending_steps,
        is_stopped: arguments.stopped,
        counter_gap: arguments.counter_gap,
    };
    let password = password(arguments.archive_password_file.as_deref())?;
    let (source, meter) = (source(&arguments.archive)?, Arc::new(Meter::default()));
    let total_bytes = AtomicU64::new(source.length.unwrap_or_default());
    let work = tokio::spawn(restore(options.clone(), source, password, Arc::clone(&meter)));
    let report = metered("restored", &meter, &total_bytes, work).await?.map_err(|error| coded(CHECK_FAILED, error))?;
    super::root_key::tell(&options.place);
    report.archive.unopened_data_keys.iter().for_each(|number| remark(&lost_key_warning(*number)));
    answer(format, &report, |report| {
        let (node, cluster) = (report.made.node, &report.made.cluster_id);
        let (archive, next) = (told(&report.archive), next_steps(&report.made));
        format!("Node {node} of the new cluster {cluster} was created from the backup.\n\n{archive}\n\n{next}")
    })
}

/// The addresses of the new node, and the commands that follow a restore or a recovery.
pub(super) fn next_steps(made: &FirstNode) -> String {
    let (config, follow_up) = (made.config_file.display(), &made.follow_up);
    let mut lines = vec![
        format!("internal CA    {}   (SHA-256)", made.authority_fingerprint),
        format!("administration {}", made.admin_url),
        format!("partners       {}\n", made.transfer_url),
    ];
    if !follow_up.counters.is_empty() {
        lines.push(counters(&follow_up.counters));
    }
    if let Some(warning) = &follow_up.guard_warning {
        lines.push(format!("Warning: {warning}.\n"));
    }
    if let Some(prefix) = &follow_up.former_object_prefix {
        lines.push(format!(
            "The objects below {prefix} in the bucket belong to the original cluster. The new cluster neither reads nor deletes them.\n"
        ));
    }
    if follow_up.is_isolated {
        lines.push("This copy is isolated: it processes no events and contacts no other system.\n".to_owned());
    }
    let step = |command: &str, purpose: &str| format!("  flotilla {command} --config {config}   # {purpose}");
    lines.push(format!("Next:\n  flotilla run --config {config}"));
    lines.push(step("queue list --state outcome-unknown", "steps that may have run in the meantime"));
    if follow_up.zone.is_none() && !follow_up.former_zones.is_empty() {
        let purpose = format!("this node has no zone; the original cluster had {}", follow_up.former_zones.join(", "));
        lines.push(step(&format!("node set-zone {} ZONE", made.node), &purpose));
    }
    lines.push(step("join-token add", "for each additional node"));
    let condition = "only if the original cluster is gone";
    if follow_up.is_isolated {
        lines.push(step("processing start --all", &format!("ends the isolation; {condition}")));
    }
    lines.extend(follow_up.edges.iter().map(|edge| step(&format!("edge take-over {edge}"), condition)));
    lines.join("\n")
}

pub(super) fn counters(counters: &[ContinuedCounter]) -> String {
    let line = |row: &ContinuedCounter| {
        let note = if row.exceeds_width { "MORE DIGITS than the pattern has" } else { "" };
        [row.account.clone(), row.pattern.clone(), row.last_known.to_string(), row.next.to_string(), note.to_owned()]
    };
    format!(
        "Counters skip the numbers that the original cluster may have used. If it used more, repeat this with --counter-gap.\n{}\n",
        table(["account", "pattern", "last known", "next", "note"], counters.iter().map(line))
    )
}
