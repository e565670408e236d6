//! `flotilla transfer resubmit`

use anyhow::Result;
use clap::Args;
use flotilla_api::{ResubmissionQuery, ResubmissionView};

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, printable, remark};
use crate::standard_input::{confirm, is_interactive};

/// The number of files that a message names.
const NAMED_MAX: usize = 5;

#[derive(Debug, Args)]
pub(crate) struct ResubmitArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    id: u64,
    /// Run no route, but send the archived files that this site or account got last, with the same bytes and names.
    #[arg(long, value_name = "DESTINATION")]
    to: Option<String>,
    /// Like --to, for one file that `flotilla archive list` shows.
    #[arg(long, value_name = "ID", conflicts_with = "to")]
    archived: Option<u64>,
    /// Do not ask, even if the file was delivered before. The command never asks with --json, or if its input or output is redirected.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(arguments: ResubmitArguments, format: Format) -> Result<()> {
    let ResubmitArguments { connection, id, to, archived, yes } = arguments;
    let (client, query) = (connect(&connection)?, ResubmissionQuery { to, archived });
    let asks = !yes && is_interactive() && format != Format::Json;
    let is_resend = query != ResubmissionQuery::default();
    let mut shown = None;
    if asks || is_resend {
        match client.resubmission(id, &query).await {
            // A node of an earlier release has no preview. It must not get a resend, because it would run the whole route instead.
            Err(error) if !is_resend && error.problem().is_some_and(|problem| problem.status == 404) => {}
            plan => shown = Some(call(plan)?).filter(|plan| asks && plan.may_repeat()),
        }
    }
    if let Some(plan) = &shown {
        warnings(plan).iter().for_each(|line| remark(line));
        confirm(&printable(&match &plan.destination {
            Some(destination) => format!("Send {} to {destination} again?", files(plan)),
            None => format!("Run all steps again for {} of {}?", files(plan), plan.account),
        }))?;
    }
    let done = call(client.resubmit_transfer(id, &query).await)?;
    if shown.as_ref() != Some(&done.resubmission) {
        warnings(&done.resubmission).iter().for_each(|line| remark(line));
    }
    if is_resend && client.transfer(id).await.is_ok_and(|row| row.steps.iter().any(|step| step.kind == "guard")) {
        remark(
            "a guard has judged this file, so the event may be held for a release: see 'flotilla transfer list --state held'",
        );
    }
    answer(format, &done, |done| match &done.resubmission.destination {
        Some(destination) => format!("event {} sends {} to {destination} again", done.event, files(&done.resubmission)),
        None => format!("transfer {id} resubmitted as event {}", done.event),
    })
}

fn files(plan: &ResubmissionView) -> String {
    let named = plan.files[..plan.files.len().min(NAMED_MAX)].join(", ");
    match plan.files.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

fn warnings(plan: &ResubmissionView) -> Vec<String> {
    let older = (plan.unlisted() > 0).then(|| format!("{} older deliveries are not listed", plan.unlisted()));
    let deliveries = plan.earlier_deliveries.iter().map(|one| {
        let verb = match (one.is_outcome_unknown, one.is_under_way) {
            (true, _) => "perhaps delivered",
            (_, true) => "still under way",
            _ => "already delivered",
        };
        let path = one.path.as_ref().map(|path| format!(" as {path}")).unwrap_or_default();
        format!("{verb} to {}{path} at {:.0}", one.destination, one.at)
    });
    let gap = "the transfer log no longer has the whole history of this file: there may have been other deliveries";
    older.into_iter().chain(deliveries).chain(plan.may_lack_deliveries.then(|| gap.to_owned())).collect()
}
