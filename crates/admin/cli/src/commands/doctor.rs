//! `flotilla doctor`

use anyhow::Result;
use clap::Args;
use flotilla_api::summary::finding_lines;
use flotilla_api::{Diagnosis, NodeId};

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer};
use crate::watch;

#[derive(Debug, Args)]
pub(crate) struct DoctorArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    #[command(flatten)]
    pub(crate) watch: WatchArguments,
    /// Run the checks only from the node with this id.
    #[arg(long)]
    pub(crate) node: Option<u64>,
}

pub(super) async fn run(arguments: &DoctorArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    let text = |found: &Diagnosis| text(found, client.url());
    let ask = async || call(client.examine(arguments.node.map(NodeId)).await);
    if arguments.watch.watch.is_some() {
        return watch::show(&arguments.watch, format, &client, ask, text).await;
    }
    let found = ask().await?;
    answer(format, &found, text)?;
    match found.failed {
        0 => Ok(()),
        1 => Err(coded(CHECK_FAILED, "1 check failed")),
        failed => Err(coded(CHECK_FAILED, format!("{failed} checks failed"))),
    }
}

/// `url` is that of the node that responded.
fn text(found: &Diagnosis, url: &str) -> String {
    let mut lines = String::new();
    for finding in finding_lines(&found.items) {
        let level = finding.level.name();
        let check = finding.check.as_str();
        lines += &format!("{level:<8} node {:<3} {check:<13} {}\n", finding.node.0, finding.detail);
        if let Some(remedy) = &finding.remedy {
            lines += &format!("{:31}fix: {remedy}\n", "");
        }
        if let Some(page) = &finding.manual {
            lines += &format!("{:31}see: {url}{page}\n", "");
        }
    }
    lines + &format!("\n{} failed, {} warnings", found.failed, found.warnings)
}
