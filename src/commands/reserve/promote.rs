//! `flotilla reserve promote`

use anyhow::Result;
use flotilla_api::from_ms;
use flotilla_cli::exit::{CHECK_FAILED, USAGE, coded, in_full};
use flotilla_cli::node_files::{node_file, require_readable};
use flotilla_cli::output::{Format, answer};
use flotilla_cli::program::{PromoteArguments, ReserveNodeArguments};
use flotilla_cli::standard_input::confirm;
use flotilla_cli::system_user::system_user;
use flotilla_config::NodeConfig;
use flotilla_node::setup::{PreparedPromotion, PromoteError, PromoteOptions, PromotionFindings, prepare_promotion};
use serde::Serialize;

use super::promotion_report;
use crate::commands::recovery_report::{announce, answer_with, verdict};
use crate::commands::restore::safeguards;
use crate::descriptors;

const NO_FENCE: &str = "The new cluster gets its own id, but that is NO FENCE. An old cluster that is only cut off keeps its majority, accepts\n\
                        files and delivers them, until the new cluster can reach it. Only you can make sure that it is stopped.";

const NO_REHEARSAL: &str = "Even a promoted snapshot of this host stops the old cluster as soon as it reaches it. For a test, use\n\
                            'flotilla reserve rehearse'.";

const STILL_CLOSED: &str = "If this reserve was removed after the hand-over, the main cluster has opened again, and --force is needed. Has \
                            the main cluster stayed closed?";

#[derive(Serialize)]
struct PromotionResult<'a> {
    cluster_id: &'a str,
    /// `None` if an earlier run has promoted the node.
    findings: Option<&'a PromotionFindings>,
}

pub(super) fn options(arguments: &ReserveNodeArguments) -> Result<PromoteOptions> {
    let node_file = arguments.config.clone().map_or_else(node_file, Ok)?;
    require_readable(&node_file)?;
    let config = NodeConfig::load(&node_file).map_err(|error| coded(USAGE, error))?;
    descriptors::raise_limit();
    Ok(PromoteOptions { node_file, config, operator: system_user(), safeguards: safeguards(&arguments.safeguards) })
}

pub(super) fn refused(error: PromoteError) -> anyhow::Error {
    coded(CHECK_FAILED, in_full(&error.into()))
}

pub(crate) async fn run(arguments: &PromoteArguments, format: Format) -> Result<()> {
    let options = options(&arguments.reserve)?;
    let plan = match prepare_promotion(options.clone(), arguments.force).await.map_err(refused)? {
        PreparedPromotion::Prepared(plan) => plan,
        PreparedPromotion::Done(promotion) => {
            return answer(format, &PromotionResult { cluster_id: &promotion.cluster, findings: None }, |result| {
                let time = from_ms(promotion.promoted_ms);
                format!("This node was already promoted at {time:.0}. It belongs to the cluster {}.", result.cluster_id)
            });
        }
    };
    let mut text = promotion_report::of(&plan.findings, "promotion.json");
    if arguments.force {
        text = format!("{text}\n\n{NO_FENCE}\n\n{NO_REHEARSAL}");
    }
    announce(format, &text)?;
    if arguments.force && !arguments.yes {
        confirm("Are all nodes of the old cluster stopped, so that the reserve may take over?")?;
    }
    if plan.findings.is_closure_unchecked && !arguments.yes {
        confirm(STILL_CLOSED)?;
    }
    let (promotion, findings) = plan.carry_out().await.map_err(refused)?;
    let result = PromotionResult { cluster_id: &promotion.cluster, findings: Some(&findings) };
    answer_with(format, &result, &findings.recovery, next_steps(&options, result.cluster_id, &findings))?;
    verdict(&findings.recovery, arguments.reserve.safeguards.exit_code)
}

fn next_steps(options: &PromoteOptions, cluster_id: &str, findings: &PromotionFindings) -> String {
    let config = options.node_file.display();
    let step = |command: &str, purpose: &str| format!("  flotilla {command} --config {config}   # {purpose}");
    let mut lines = vec![
        format!("This node is now the only node of the new main cluster {cluster_id}."),
        format!("The complete report is in {}.", options.config.node.data_dir.join("promotion.json").display()),
        format!("\nNext:\n  flotilla run --config {config}"),
        format!("  # point the partners' address to {}", options.config.node.name),
    ];
    if findings.is_forced {
        lines.push(step("queue list --state outcome-unknown", "steps that the old cluster may have run"));
        lines.push(step("schedule list", "suspended schedules"));
        lines.push(step("file list --unavailable", "files without contents"));
    }
    lines.push(step("reserve old-site", "old nodes that have not stopped yet"));
    lines.push(step("join-token add", "for each additional node; until then each file has one copy"));
    lines.join("\n")
}
