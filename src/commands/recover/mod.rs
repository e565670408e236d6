//! `flotilla recover`

mod report;
mod trial_replay;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::Result;
use flotilla_backup::Meter;
use flotilla_cli::exit::{CHECK_FAILED, USAGE, coded};
use flotilla_cli::output::Format;
use flotilla_cli::program::RecoverArguments;
use flotilla_cli::progress::metered;
use flotilla_cli::standard_input::confirm;
use flotilla_node::setup::{Findings, FirstNode, RecoverError, RecoverOptions, Recovery, RestoreOptions};
use serde::Serialize;

pub(super) use self::report::missing_row;
use super::node::place;
use super::recovery_report::{announce, answer_with, told, verdict};
use super::restore::{next_steps, safeguards};
use crate::descriptors;

#[derive(Serialize)]
struct Recovered<'a> {
    /// `None` after a dry run.
    #[serde(flatten)]
    made: Option<&'a FirstNode>,
    findings: &'a Findings,
}

fn refused(error: RecoverError) -> anyhow::Error {
    coded(CHECK_FAILED, error)
}

pub(super) async fn run(arguments: &RecoverArguments, format: Format) -> Result<()> {
    if arguments.rehearse {
        return trial_replay::perform(arguments).await;
    }
    descriptors::raise_limit();
    let options = options(arguments)?;
    let recovery = Recovery::begin(options.clone()).await.map_err(refused)?;
    if recovery.drops_root_key() && !arguments.dry_run && !arguments.place.no_root_key {
        let text =
            "the survivor has a root key: name one for the new node, such as --root-key-file, or add --no-root-key";
        return Err(coded(USAGE, text));
    }
    trial_replay::watch(arguments).await?;
    let meter = Arc::new(Meter::default());
    let work = tokio::spawn(recovery.examine(Arc::clone(&meter)));
    let plan = metered("checked", &meter, &AtomicU64::new(0), work).await?.map_err(refused)?;
    let text = format!("{}\n{}", report::of(&plan.findings), told(&plan.report));
    let is_strict = arguments.safeguards.exit_code;
    if arguments.dry_run {
        answer_with(format, &Recovered { made: None, findings: &plan.findings }, &plan.report, text)?;
        plan.check_room().map_err(refused)?;
        // Scripts rely on the 0 of a dry run, which means that a recovery is possible.
        return if is_strict { verdict(&plan.report, true) } else { Ok(()) };
    }
    announce(format, &text)?;
    plan.check_room().map_err(refused)?;
    if !arguments.yes {
        confirm("The nodes of the original cluster must never run again. Create a new cluster from this state?")?;
    }
    let meter = Arc::new(Meter::default());
    let total_bytes = AtomicU64::new(plan.findings.contents.bytes);
    let announced = plan.findings.missing.len();
    let work = tokio::spawn(plan.carry_out(Arc::clone(&meter)));
    let (made, findings) = metered("copied", &meter, &total_bytes, work).await?.map_err(refused)?;
    super::root_key::tell(&options.new_node.place);
    let outcome = report::outcome(&findings, announced, &arguments.place.dir);
    let text = format!(
        "Node {} of the new cluster {} was created.\n{outcome}\n\n{}",
        made.node,
        made.cluster_id,
        next_steps(&made)
    );
    answer_with(format, &Recovered { made: Some(&made), findings: &findings }, &made.recovery, text)?;
    verdict(&made.recovery, is_strict)
}

fn options(arguments: &RecoverArguments) -> Result<RecoverOptions> {
    Ok(RecoverOptions {
        survivor: arguments.survivor.clone(),
        files_from: arguments.files_from.clone(),
        stop_before: arguments.stop_before,
        reads_object_stores: !arguments.without_object_store,
        new_node: RestoreOptions {
            place: place(&arguments.place)?,
            safeguards: safeguards(&arguments.safeguards),
            is_stopped: arguments.stopped,
            source_folder: Some(arguments.survivor.clone()),
        },
    })
}
