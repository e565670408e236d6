//! `flotilla reserve rehearse`

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::Result;
use flotilla_backup::Meter;
use flotilla_cli::exit::{USAGE, coded};
use flotilla_cli::output::Format;
use flotilla_cli::program::RehearseArguments;
use flotilla_cli::progress::metered;
use flotilla_node::setup::{FirstNode, PromotionFindings, rehearse};
use serde::Serialize;

use super::promote::{options, refused};
use super::promotion_report;
use crate::commands::node::place;
use crate::commands::recovery_report::{answer_with, verdict};
use crate::commands::root_key;

#[derive(Serialize)]
struct RehearsalResult {
    #[serde(flatten)]
    made: FirstNode,
    findings: PromotionFindings,
}

pub(crate) async fn run(arguments: &RehearseArguments, format: Format) -> Result<()> {
    let options = options(&arguments.reserve)?;
    let place = place(&arguments.place)?;
    if options.config.node.root_key.is_some() && place.root_key.is_none() && !arguments.place.no_root_key {
        let text = "the reserve has a root key: name one for the copy, such as --root-key-file, or add --no-root-key";
        return Err(coded(USAGE, text));
    }
    let meter = Arc::new(Meter::default());
    let work = tokio::spawn(rehearse(options, place.clone(), Arc::clone(&meter)));
    let (made, findings) = metered("copied", &meter, &AtomicU64::new(0), work).await?.map_err(refused)?;
    root_key::tell(&place);
    let kind = if findings.is_forced { "forced" } else { "planned" };
    let folder = place.dir.display();
    let text = format!(
        "A {kind} promotion would have found this:\n\n{}\n\n\
         The copy in {folder} is isolated: it processes no events and contacts no other system. Do not end its isolation.\n\
         The complete report is in {folder}/rehearsal.json.\n\n\
         administration {}\n\
         partners       {}\n\n\
         Next:\n  flotilla run --config {}\n  # log in, download some files, stop the copy, and delete its folder",
        promotion_report::of(&findings, "rehearsal.json"),
        made.admin_url,
        made.transfer_url,
        made.config_file.display()
    );
    let result = RehearsalResult { made, findings };
    answer_with(format, &result, &result.findings.recovery, text)?;
    verdict(&result.findings.recovery, arguments.reserve.safeguards.exit_code)
}
