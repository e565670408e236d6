//! `--shared` of `flotilla route` and `flotilla schedule`.

use anyhow::{Result, ensure};
use clap::Args;
use flotilla_api::{
    RouteChange, RouteReach, RouteSaved, ScheduleView, SharedRouteRequest, SharedRouteView, StepChange,
};
use flotilla_client::Client;
use flotilla_model::{KindPattern, Step};

use super::shared_runs::runs_text;
use super::{deletions_line, keep_known_keys, lost_parts, set_command, steps_table, webhooks_of};
use crate::commands::added::Saving;
use crate::commands::call;
use crate::commands::dropped::{self, Dropped};
use crate::commands::owner::OWNED_NAME_IDS;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, remark};

/// The partners of a shared route.
#[derive(Debug, Args)]
pub(crate) struct PartnerArguments {
    /// With --shared: applies to the accounts of this group. May be repeated; `none` removes all groups. [default: unchanged]
    #[arg(
        long = "group",
        value_name = "GROUP",
        value_delimiter = ',',
        requires = "shared",
        conflicts_with_all = OWNED_NAME_IDS
    )]
    groups: Option<Vec<String>>,
    /// With --shared: applies to these accounts, separated by commas; `none` removes all. [default: unchanged]
    #[arg(long, value_delimiter = ',', requires = "shared", conflicts_with_all = OWNED_NAME_IDS)]
    accounts: Option<Vec<String>>,
}

pub(in crate::commands) fn in_words(kind: &str) -> String {
    KindPattern::parse(kind).map_or_else(|_| kind.to_owned(), |kind| kind.shared_in_words())
}

/// Asks a person at a terminal. The files are counted only when the schedule is saved, and it may then run immediately.
pub(in crate::commands) fn confirm_deleting_schedule(steps: &[StepChange]) -> Result<()> {
    if !flotilla_routes::is_deleting_schedule(steps) || !dropped::may_ask() {
        return Ok(());
    }
    crate::standard_input::confirm(
        "This schedule deletes files in all of its accounts. To count them first, save it with --paused. Continue?",
    )
}

pub(in crate::commands) async fn set(
    client: &Client,
    kind: &str,
    partners: PartnerArguments,
    mut change: RouteChange,
    saving: Saving,
    format: Format,
) -> Result<()> {
    let former = call(client.shared_routes(None).await)?.into_iter().find(|row| row.kind == kind);
    let version = saving.precondition().or(former.as_ref().map(|row| row.version));
    let former = former.map(SharedRouteRequest::from).unwrap_or_default();
    let names = |given: Option<Vec<String>>, former| {
        given.map_or(former, |given| if given == ["none"] { Vec::new() } else { given })
    };
    let groups = names(partners.groups, former.groups.clone());
    let accounts = names(partners.accounts, former.accounts.clone());
    ensure!(!groups.is_empty() || !accounts.is_empty(), "name the partners with --group or --accounts");
    let replaced = RouteChange { steps: former.steps, lane: former.lane, priority: former.priority };
    keep_known_keys(&webhooks_of(&replaced), &mut change.steps);
    confirm_deleting_schedule(&change.steps)?;
    let mut parts = Vec::new();
    if saving == Saving::Set {
        parts.extend(lost_parts(&replaced, &change));
        parts.extend(dropped::of_list("the group", &former.groups, &groups));
        parts.extend(dropped::of_list("the account", &former.accounts, &accounts));
    }
    let subject = format!("the {}", in_words(kind));
    let loss = Dropped::ask(&subject, parts, dropped::ALL_SETTINGS)?;
    let RouteChange { steps, lane, priority } = change;
    let request = SharedRouteRequest { groups, accounts, steps, lane, priority };
    let result = client.put_shared_route(kind, &request, version).await;
    let saved = loss.report(saving.answer(&subject, set_command(kind), result))?;
    answer(format, &saved, |saved| format!("the {} is set{}", in_words(kind), saved_text(saved)))
}

pub(in crate::commands) async fn show(client: &Client, kind: &str, format: Format) -> Result<()> {
    let row = call(client.shared_route(kind).await)?;
    let runs = runs(client, kind, None, format).await?;
    answer(format, &row, |row| text(row) + &runs_text(kind, &runs))
}

/// Each account's schedules, if the output shows their runs. `kind` may be a prefix.
async fn runs(client: &Client, kind: &str, account: Option<&str>, format: Format) -> Result<Vec<ScheduleView>> {
    if matches!(format, Format::Json) || !kind.starts_with(KindPattern::SCHEDULE) {
        return Ok(Vec::new());
    }
    call(client.schedules(account.map(str::to_owned)).await)
}

pub(in crate::commands) async fn remove(client: &Client, kind: &str, format: Format) -> Result<()> {
    let done = call(client.delete_shared_route(kind).await)?;
    crate::commands::queue::remark_on_work_of_removed_route(client, None).await;
    answer(format, &done, |_| format!("the {} was removed", in_words(kind)))
}

/// Lists the shared routes whose kind begins with `prefix`.
pub(in crate::commands) async fn list(
    client: &Client,
    prefix: &str,
    account: Option<&str>,
    list: &ListArguments,
    format: Format,
) -> Result<()> {
    let mut rows = call(client.shared_routes(account).await)?;
    rows.retain(|row| row.kind.starts_with(prefix));
    let runs = runs(client, prefix, account, format).await?;
    let with_runs = |row: &SharedRouteView| text(row) + &runs_text(&row.kind, &runs);
    let table_of =
        |rows: &[SharedRouteView]| Table::of_text(rows.iter().map(with_runs).collect::<Vec<_>>().join("\n\n"));
    list.print(format, rows, table_of)
}

/// The stored form of a route's first step. Only that step decides which files the route takes.
fn conditions(first: Option<&StepChange>) -> Option<Step> {
    flotilla_routes::step_of(first?).ok()
}

/// Warns of the shared routes that the account's own route hides. That route is already saved, so an error here is only a warning.
pub(in crate::commands) async fn warn_of_hidden(
    client: &Client,
    account: &str,
    kind: &str,
    first: Option<&StepChange>,
) {
    let rows = match call(client.shared_routes(Some(account)).await) {
        Ok(rows) => rows,
        Err(error) => return remark(&format!("the account's shared routes could not be checked: {error}")),
    };
    let own = conditions(first);
    let warning = |row: &SharedRouteView| {
        let kind = KindPattern::parse(kind).ok()?;
        let other = KindPattern::parse(&row.kind).ok()?;
        let shared = conditions(row.steps.first().map(|step| step.as_change()));
        flotilla_routes::hiding_warning((&kind, own.as_slice()), &other, shared.as_slice())
    };
    for text in rows.iter().filter_map(warning) {
        remark(&format!("warning: {text}"));
    }
}

/// The lines that follow the first one after a route was saved.
pub(in crate::commands) fn saved_text(saved: &RouteSaved) -> String {
    let left_out: String =
        saved.left_out.iter().map(|name| format!("\nleft out, because it was removed: {name}")).collect();
    reach_text(&saved.reach) + &left_out + &deletions_line(saved.deletes)
}

fn reach_text(reach: &RouteReach) -> String {
    let mut text =
        format!("\nit applies to {} account{}", reach.accounts_total, if reach.accounts_total == 1 { "" } else { "s" });
    for (heading, rows) in
        [("runs will fail for these accounts", &reach.lacking), ("these accounts do not use it", &reach.hidden)]
    {
        if !rows.is_empty() {
            text += &format!("\nwarning: {heading}:");
        }
        text.extend(rows.iter().map(|row| format!("\n  {}: {}", row.account, row.problem)));
    }
    text.extend(reach.warnings.iter().map(|warning| format!("\nwarning: {warning}")));
    text
}

pub(super) fn text(row: &SharedRouteView) -> String {
    let names = |names: &[String]| or_dash((!names.is_empty()).then(|| names.join(", ")));
    format!(
        "{}, lane {}, priority {}\ngroups: {}\naccounts: {}\n{}{}",
        in_words(&row.kind),
        row.lane.as_deref().unwrap_or("of each account"),
        row.priority.map_or_else(|| "as usual".to_owned(), |priority| priority.to_string()),
        names(&row.groups),
        names(&row.accounts),
        steps_table(&row.steps),
        row.reach.as_ref().map(reach_text).unwrap_or_default()
    )
}
