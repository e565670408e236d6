//! `flotilla restore`

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::{Result, bail};
use flotilla_backup::{Meter, later_archive};
use flotilla_cli::exit::{CHECK_FAILED, coded};
use flotilla_cli::output::{Format, remark, table};
use flotilla_cli::program::{RestoreArguments, SafeguardArguments};
use flotilla_cli::progress::metered;
use flotilla_model::recovery::Waivers;
use flotilla_node::setup::{ContinuedCounter, FirstNode, RestoreOptions, SafeguardOptions, lost_key_warning, restore};

use super::backup::{password, source, told};
use super::node::place;
use super::recovery_report::{self, answer_with, verdict};

pub(super) async fn run(arguments: &RestoreArguments, format: Format) -> Result<()> {
    let options = RestoreOptions {
        place: place(&arguments.place)?,
        safeguards: safeguards(&arguments.safeguards),
        is_stopped: arguments.stopped,
        source_folder: folder_of(&arguments.archive),
    };
    let password = password(arguments.archive_password_file.as_deref())?;
    let later = arguments.safeguards.run_pending_steps.then(|| later_archive(&arguments.archive, password.as_deref()));
    if let Some(later) = later.flatten() {
        bail!(
            "{} is a later backup of the same cluster, so --run-pending-steps could deliver files twice: restore that one, or omit the option",
            later.display()
        );
    }
    let mut source = source(&arguments.archive)?;
    source.allows_missing = arguments.allow_missing;
    let meter = Arc::new(Meter::default());
    let total_bytes = AtomicU64::new(source.length.unwrap_or_default());
    let work = tokio::spawn(restore(options.clone(), source, password, Arc::clone(&meter)));
    let report = metered("restored", &meter, &total_bytes, work).await?.map_err(|error| coded(CHECK_FAILED, error))?;
    super::root_key::tell(&options.place);
    report.archive.unopened_data_keys.iter().for_each(|number| remark(&lost_key_warning(*number)));
    let made = &report.made;
    if let (Format::Json, Some(warning)) = (format, &made.follow_up.clock_warning) {
        remark(warning);
    }
    let text = format!(
        "Node {} of the new cluster {} was created from the backup.\n\n{}\n\n{}\n\n{}",
        made.node,
        made.cluster_id,
        told(&report.archive),
        recovery_report::told(&made.recovery),
        next_steps(made)
    );
    answer_with(format, &report, &made.recovery, text)?;
    verdict(&made.recovery, arguments.safeguards.exit_code)
}

pub(super) fn safeguards(arguments: &SafeguardArguments) -> SafeguardOptions {
    let waivers = Waivers { runs_pending_steps: arguments.run_pending_steps, trusts_guards: arguments.trust_guards };
    SafeguardOptions { waivers, counter_gap: arguments.counter_gap }
}

/// `None` for standard input. Links are followed, so that all names of an archive lead to the same folder.
fn folder_of(archive: &Path) -> Option<PathBuf> {
    let path = archive.canonicalize().ok().filter(|_| archive != Path::new("-"))?;
    if path.is_dir() { Some(path) } else { path.parent().map(Path::to_owned) }
}

/// The addresses of the new node, and the commands that follow a restore or a recovery.
pub(super) fn next_steps(made: &FirstNode) -> String {
    let config = made.config_file.display();
    let follow_up = &made.follow_up;
    let mut lines = vec![
        format!("internal CA    {}   (SHA-256)", made.authority_fingerprint),
        format!("administration {}", made.admin_url),
        format!("partners       {}\n", made.transfer_url),
    ];
    if !follow_up.counters.is_empty() {
        lines.push(counters(&follow_up.counters));
    }
    for warning in follow_up.counter_warnings.iter().chain(&follow_up.guard_warning) {
        lines.push(format!("Warning: {warning}.\n"));
    }
    if let Some(warning) = &follow_up.clock_warning {
        let when = if follow_up.is_isolated { " when the isolation ends" } else { "" };
        lines
            .push(format!("Warning: {warning}{when}. After a correction, repeat this command with an empty folder.\n"));
    }
    if let Some(prefix) = &follow_up.former_object_prefix {
        lines.push(format!(
            "The objects below {prefix} in the bucket belong to the original cluster. The new cluster neither reads nor deletes them.\n"
        ));
    }
    if follow_up.is_isolated {
        lines.push("This copy is isolated: it processes no events and contacts no other system.\n".to_owned());
    } else {
        lines.push("Stop all nodes of the original cluster first, or both clusters deliver its files.\n".to_owned());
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
        "Counters skip the numbers that the original cluster may have used. These are estimates, and another recovery from \
         the same state may have used them too. Ask the receivers, then run 'flotilla route set-counter'.\n{}\n",
        table(["account", "pattern", "last known", "next", "note"], counters.iter().map(line))
    )
}
