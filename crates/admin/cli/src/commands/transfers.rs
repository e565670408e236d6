//! `flotilla transfer`

use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{TransferQuery, TransferView, wording};
use jiff::Timestamp;

use super::{call, transfer_export};
use crate::cli::{ConnectionArguments, WatchArguments, units};
use crate::connection::connect;
use crate::export::EXPORT_CODES;
use crate::list::ListArguments;
use crate::output::{Format, Table, bytes, list, or_dash, table};
use crate::watch;

#[derive(Debug, Args)]
pub(crate) struct SearchArguments {
    /// Only transfers of this account.
    #[arg(long)]
    account: Option<String>,
    /// Only files that this login has sent.
    #[arg(long)]
    login: Option<String>,
    /// Only transfers in this state: in-progress, processed, held, failed (everything that went wrong), outcome-unknown, undelivered (everything
    /// that nothing delivers), no-route, temporary-name, delivery-skipped or awaits-run.
    #[arg(long)]
    state: Option<String>,
    /// Only files that the account has sent, or only those that it has received from another account. Default: both.
    #[arg(long, requires = "account", value_parser = ["sent", "received"])]
    direction: Option<String>,
    /// Only files whose path, previous name or delivered name contains this text.
    #[arg(long)]
    contains: Option<String>,
    /// Only files in which a route has read this whole value, such as a message id.
    #[arg(long)]
    value: Option<String>,
    /// Only transfers from addresses that contain this text.
    #[arg(long)]
    remote: Option<String>,
    /// Only files with this SHA-256; a prefix is enough.
    #[arg(long)]
    sha256: Option<String>,
    /// Only files stored at or after this time, such as 2026-12-28, yesterday or 2h.
    #[arg(long, value_name = "TIME", value_parser = units::since)]
    since: Option<Timestamp>,
    /// Only files stored before this time. A date includes that day.
    #[arg(long, value_name = "TIME", value_parser = units::until)]
    until: Option<Timestamp>,
}

impl SearchArguments {
    fn query(self, cursor: Option<u64>) -> TransferQuery {
        let Self { account, login, state, direction, contains, value, remote, sha256, since, until } = self;
        units::warn_of_empty_period(since, until);
        let state = state.map(|state| wording::transfer_state_value(&state).to_owned());
        TransferQuery {
            limit: None,
            cursor,
            account,
            login,
            direction,
            state,
            contains,
            value,
            remote,
            sha256,
            since,
            until,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum TransfersCommand {
    /// Show transfers, newest first.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        #[command(flatten)]
        search: Box<SearchArguments>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Write transfers as CSV, oldest first. With --json, write one document per line.
    #[command(after_help = EXPORT_CODES)]
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        search: Box<SearchArguments>,
        /// Only transfers after this one, to continue an export.
        #[arg(long, value_name = "ID")]
        after: Option<u64>,
        /// File to write; it must not exist yet. [default: standard output]
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Release a held file: its route and its held deliveries continue.
    Release(super::transfer_holds::ReleaseArguments),
    /// Reject a held file: its route and its held deliveries end, and the file stays.
    Reject(super::transfer_holds::DecisionArguments),
    /// Show one transfer with all its steps.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        id: u64,
    },
    /// Run the account's route again on a transfer's file, or send its archived files to one destination again.
    ///
    /// A file of a route with a guard is then held until you release it.
    Resubmit(super::resubmission::ResubmitArguments),
}

pub(super) async fn run(command: TransfersCommand, format: Format) -> Result<()> {
    match command {
        TransfersCommand::List { connection, watch, search, list } => {
            let (client, query) = (connect(&connection)?, search.query(None));
            if query.value.is_some() {
                crate::output::remark("note: --value can miss files in large archives, and those from before 0.11");
            }
            let fetch = async |cursor: Option<u64>, size: usize| {
                call(client.transfers(&TransferQuery { cursor, limit: Some(size), ..query.clone() }).await)
            };
            list.show_records(&watch, format, &client, table_of, Some(transfer_export::IN_LISTS), fetch).await
        }
        TransfersCommand::Export { connection, search, after, out } => {
            transfer_export::run(&connect(&connection)?, search.query(after), out.as_deref(), format).await
        }
        TransfersCommand::Release(arguments) => super::transfer_holds::release(arguments, format).await,
        TransfersCommand::Reject(arguments) => super::transfer_holds::reject(arguments, format).await,
        TransfersCommand::Show { connection, watch, id } => {
            let client = connect(&connection)?;
            watch::show(&watch, format, &client, async || call(client.transfer(id).await), one).await
        }
        TransfersCommand::Resubmit(arguments) => super::resubmission::run(arguments, format).await,
    }
}

fn table_of(rows: &[TransferView]) -> Table {
    let line = |row: &TransferView| {
        [
            row.id.to_string(),
            row.stored_at.to_string(),
            super::login::with_login(&row.account, row.login.as_deref()),
            row.names.iter().fold(row.path.clone(), |text, name| format!("{text} (also {})", name.path)),
            bytes(row.size_bytes),
            row.shown_state().to_owned(),
            row.node.to_string(),
            list(&row.replicas),
            or_dash(row.worker_node),
        ]
    };
    let header = ["id", "stored", "account", "path", "size", "state", "in", "replicas", "processed on"];
    let reasons: String =
        rows.iter().filter_map(|row| Some(format!("\n{}: {}", row.id, row.undelivered_reason.as_ref()?))).collect();
    let heading = if reasons.is_empty() { "" } else { "\n\nNot delivered:" };
    Table::new(header, rows.iter().map(line))
        .followed_by(heading)
        .followed_by(reasons)
        .followed_by(super::transfer_holds::footnotes(rows))
}

/// The table of destinations and an empty line, if there are any.
fn destinations(row: &TransferView) -> String {
    if row.destinations.is_empty() {
        return String::new();
    }
    let lines = row.destinations.iter().map(|one| {
        let (attempts, reason) = (one.attempts.to_string(), or_dash(one.reason.as_ref()));
        [one.title(), one.shown_state(), attempts, or_dash(one.at), or_dash(one.event), one.shown_paths(), reason]
    });
    format!("{}\n\n", table(["destination", "state", "attempts", "time", "event", "name there", "reason"], lines))
}

fn steps(row: &TransferView) -> String {
    let lines = row.steps.iter().map(|step| {
        [
            step.kind.clone(),
            step.attempt.to_string(),
            format!("{}/{}", step.node, step.worker),
            step.started_at.to_string(),
            format!("{:.1} ms", step.duration_us as f64 / 1000.0),
            if step.succeeded { "ok".to_owned() } else { "failed".to_owned() },
            step.detail.clone(),
        ]
    });
    table(["step", "attempt", "node/worker", "started", "took", "result", "detail"], lines)
}

/// The lines about the file's archive, members and values.
fn contents(row: &TransferView) -> impl Iterator<Item = String> {
    let archive = row.member_of.map(|id| format!("member of transfer {id}\n"));
    let members = row.members.iter().map(|one| format!("member    transfer {}, {}: {}\n", one.id, one.path, one.state));
    let values = row.values.iter().map(|(name, value)| format!("value     {name} = {value:?}\n"));
    archive.into_iter().chain(members).chain(values)
}

fn one(row: &TransferView) -> String {
    let event = row.event.map(|event| format!("event     {event}\n"));
    let sent_as = row.sent_as.as_ref().map(|path| format!("sent as   {path}\n"));
    let appended = row.appended_bytes.map(|count| format!("appended  {count} bytes\n"));
    let receivers = row.receivers.iter().map(|one| {
        format!("received  {} by {} as {}\n", or_dash(one.sent_at), or_dash(one.account.as_ref()), one.path)
    });
    let continued = row.continued_by.map(|next| format!("continued by transfer {next}\n"));
    let sender = row.published_from.map(|id| format!("published by transfer {id}\n"));
    let own = row
        .published_as
        .iter()
        .map(|one| format!("published as transfer {} of {}: {}\n", one.id, one.account, one.state));
    let facts = [event, sent_as, appended, continued, sender].into_iter().flatten().chain(receivers).chain(own);
    let facts = facts.chain(contents(row));
    let facts = facts.chain(row.holds.iter().map(super::transfer_holds::lines));
    let references = row.ask_about.iter().map(|one| format!("ask about {} (event {})\n", one.in_words(), one.event));
    let facts = facts.chain(references);
    let names = row.names.iter().map(|name| format!("name      {}, {}\n", name.path, name.place()));
    let downloads = row.deliveries.iter().map(|done| {
        format!(
            "fetched   {} by {} from {}\n",
            done.at,
            super::login::with_login(&done.account, done.login.as_deref()),
            done.remote
        )
    });
    let gaps = row.gaps.iter().map(|gap| format!("note      {}\n", gap.detail));
    let messages = row.as2_messages.iter().map(|one| {
        let receipt = if one.has_receipt { "with" } else { "without" };
        format!("AS2       {}: {}, partner {}, {receipt} a receipt\n", one.name, one.message_id, one.partner)
    });
    format!(
        "transfer  {}\naccount   {}\npath      {}\nsize      {} ({} bytes)\nSHA-256   {}\nprotocol  {}{}\n\
         in        node {}, {} to {}\nreplicas  nodes {}\nstate     {}{}\nended     {}\nworker    {} on node {}\n\
         trace     {}\n{}\n{}",
        row.id,
        super::login::with_login(&row.account, row.login.as_deref()),
        row.path,
        bytes(row.size_bytes),
        row.size_bytes,
        row.sha256,
        row.protocol,
        if row.remote.is_empty() { String::new() } else { format!(" from {}", row.remote) },
        row.node,
        row.started_at,
        row.stored_at,
        list(&row.replicas),
        row.shown_state(),
        row.failure
            .as_ref()
            .or(row.undelivered_reason.as_ref())
            .or(row.awaits_run.as_ref())
            .map_or_else(String::new, |failure| format!(": {failure}")),
        or_dash(row.ended_at),
        or_dash(row.worker),
        or_dash(row.worker_node),
        row.trace,
        facts.chain(names).chain(messages).chain(downloads).chain(gaps).collect::<String>(),
        destinations(row) + &steps(row)
    )
}
