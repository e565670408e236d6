//! `flotilla reserve old-site`

use anyhow::Result;
use clap::Args;
use flotilla_api::{OldNodeView, OldSite};

use crate::cli::ConnectionArguments;
use crate::commands::call;
use crate::connection::connect;
use crate::output::{Format, answer, table};

#[derive(Debug, Args)]
pub(crate) struct OldSiteArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Stop sending notices and announcements to these nodes. Use this only when they can never run again.
    #[arg(long)]
    end_notices: bool,
}

pub(super) async fn run(arguments: &OldSiteArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    let site = if arguments.end_notices { client.end_old_site_notices().await } else { client.old_site().await };
    answer(format, &call(site)?, shown)
}

fn shown(site: &OldSite) -> String {
    if site.announced_at.is_empty() {
        return promotion(site);
    }
    format!("{}\na restore or a recovery is announced at {}", promotion(site), site.announced_at.join(", "))
}

fn promotion(site: &OldSite) -> String {
    let Some(time) = site.promoted_at else { return "this cluster was not promoted from a reserve".to_owned() };
    let promoted = format!("promoted at {time:.0}, {}", if site.is_forced { "by force" } else { "after a hand-over" });
    if site.unconfirmed.is_empty() {
        return format!("{promoted}; no old node receives notices any more");
    }
    let row = |old: &OldNodeView| [old.node.to_string(), old.name.clone(), old.address.clone(), old.cluster_id.clone()];
    let nodes = table(["node", "name", "address", "old cluster"], site.unconfirmed.iter().map(row));
    format!("{promoted}; these old nodes have not confirmed that they have stopped, and may still be running:\n{nodes}")
}
