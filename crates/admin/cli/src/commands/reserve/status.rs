//! `flotilla reserve status`

use anyhow::Result;
use clap::Args;
use flotilla_api::{ReserveStatus, ReserveView, from_ms};
use flotilla_client::alerts::span;

use crate::cli::{ConnectionArguments, WatchArguments};
use crate::commands::call;
use crate::connection::connect;
use crate::output::{Format, bytes};
use crate::watch;

#[derive(Debug, Args)]
pub(crate) struct ReserveStatusArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    watch: WatchArguments,
}

pub(super) async fn run(arguments: &ReserveStatusArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    watch::show(&arguments.watch, format, &client, async || call(client.reserve().await), shown).await
}

fn loss(reserve: &ReserveView) -> String {
    match reserve.possible_loss_ms {
        0 => "none".to_owned(),
        ms => span(from_ms(0), from_ms(ms.next_multiple_of(1000))),
    }
}

pub(super) fn missing(reserve: &ReserveView) -> String {
    let noun = if reserve.missing_files == 1 { "file" } else { "files" };
    let bound = if reserve.is_in_contact { "" } else { "at least " };
    format!("{bound}{} {noun} ({})", reserve.missing_files, bytes(reserve.missing_bytes))
}

fn closure(status: &ReserveStatus) -> Option<String> {
    let row = status.hand_over.as_ref()?;
    Some(format!("CLOSED: the main cluster is being handed over to node {}: {}", row.to, row.phase.description()))
}

fn shown(status: &ReserveStatus) -> String {
    if status.reserves.is_empty() {
        return "the cluster has no reserve: add one with 'flotilla join --reserve'".to_owned();
    }
    let block = |reserve: &ReserveView| {
        format!(
            "reserve node {} ({}) {}\n\
             possible loss  {}\n\
             complete until {:.0}\n\
             missing        {}\n\
             last contact   {}",
            reserve.node,
            reserve.name,
            reserve.problem().unwrap_or_else(|| "follows the main cluster".to_owned()),
            loss(reserve),
            reserve.complete_at,
            missing(reserve),
            reserve.last_contact_at.map_or_else(|| "never".to_owned(), |at| format!("{at:.0}")),
        )
    };
    let warnings = status.reserves.iter().filter_map(ReserveView::clock_warning);
    status.reserves.iter().map(block).chain(warnings).chain(closure(status)).collect::<Vec<_>>().join("\n\n")
}

/// The lines for `flotilla status`, each after a line break.
pub(crate) fn summary(status: &ReserveStatus) -> String {
    let line = |reserve: &ReserveView| {
        let problem = reserve.problem().map(|problem| format!("; it {problem}")).unwrap_or_default();
        format!("reserve node {}: possible loss {}, missing {}{problem}", reserve.node, loss(reserve), missing(reserve))
    };
    status.reserves.iter().map(line).chain(closure(status)).flat_map(|line| ["\n".to_owned(), line]).collect()
}
