//! `flotilla restore`

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::Result;
use flotilla_backup::Meter;
use flotilla_node::setup::{FirstNode, RestoreOptions, restore};

use super::backup::{password, source, told};
use super::node::place;
use crate::commands::backup::RestoreArguments;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer};
use crate::progress::metered;

pub(super) async fn run(arguments: &RestoreArguments, format: Format) -> Result<()> {
    let options = RestoreOptions {
        place: place(&arguments.place),
        runs_pending_steps: arguments.run_pending_steps,
        is_stopped: arguments.stopped,
    };
    let password = password(arguments.archive_password_file.as_deref())?;
    let (source, meter) = (source(&arguments.archive)?, Arc::new(Meter::default()));
    let total_bytes = AtomicU64::new(source.length.unwrap_or_default());
    let work = tokio::spawn(restore(options, source, password, Arc::clone(&meter)));
    let report = metered("restored", &meter, &total_bytes, work).await?.map_err(|error| coded(CHECK_FAILED, error))?;
    answer(format, &report, |report| {
        let (node, cluster) = (report.made.node, &report.made.cluster_id);
        let (archive, next) = (told(&report.archive), next_steps(&report.made));
        format!("Node {node} of the new cluster {cluster} is made from the backup.\n\n{archive}\n\n{next}")
    })
}

/// The addresses of the new node, and the commands that follow a restore or a recovery.
pub(super) fn next_steps(made: &FirstNode) -> String {
    let config = made.config_file.display();
    format!(
        "internal CA    {}   (SHA-256)\nadministration {}\npartners       {}\n\nNext:\n  flotilla run --config {config}\n  \
         flotilla queue list --state outcome-unknown --config {config}   # steps that may have been carried out since\n  \
         flotilla token create --config {config}   # for each further node",
        made.authority_fingerprint, made.admin_url, made.transfer_url,
    )
}
