//! `flotilla audit`

use std::path::PathBuf;

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{AuditQuery, AuditView, ChangeView};
use flotilla_model::{EMERGENCY_CREDENTIAL, LOCAL_CREDENTIAL, visible};
use jiff::Timestamp;

use super::audit_chain::{export, verify_cluster, verify_file};
use super::audit_check::{AuditExpectations, Verified};
use super::{audit_status, call};
use crate::cli::{ConnectionArguments, WatchArguments, exit_codes, units};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};

#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    /// Show changes made by administrators, newest first.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        /// Only changes by this administrator.
        #[arg(long)]
        who: Option<String>,
        /// Only this operation, such as `parameter.set`, or all operations with a prefix, such as `parameter`.
        #[arg(long)]
        operation: Option<String>,
        /// Only rows whose subject contains this text.
        #[arg(long)]
        subject: Option<String>,
        /// Only at or after this time, such as 2026-12-28, yesterday or 2h.
        #[arg(long, value_name = "TIME", value_parser = units::since)]
        since: Option<Timestamp>,
        /// Only before this time. A date includes that day.
        #[arg(long, value_name = "TIME", value_parser = units::until)]
        until: Option<Timestamp>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Write all retained rows, oldest first, one JSON document per line.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only rows after this one, to continue an export.
        #[arg(long)]
        after: Option<u64>,
        /// File to write; it must not exist yet. [default: standard output]
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Check the rows and their signature, and report how the log was shortened. A file is checked without the cluster.
    #[command(after_help = exit_codes::AUDIT_VERIFY)]
    Verify {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// File written by `export`; `-` reads standard input. [default: the cluster's log]
        file: Option<PathBuf>,
        #[command(flatten)]
        expected: AuditExpectations,
    },
    /// Show the signing key's fingerprint, how far the log is signed, and how it was shortened.
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Replace the key that signs the log, after a suspected leak.
    ReplaceKey {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Show one row in full.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: u64,
    },
}

pub(super) async fn run(command: AuditCommand, format: Format) -> Result<()> {
    match command {
        AuditCommand::List { connection, watch, who, operation, subject, since, until, list } => {
            units::warn_of_empty_period(since, until);
            let query = AuditQuery { limit: None, cursor: None, who, operation, subject, since, until };
            let client = connect(&connection)?;
            let fetch = async |cursor: Option<u64>, size: usize| {
                let page = call(client.audit_log(&AuditQuery { cursor, limit: Some(size), ..query.clone() }).await)?;
                anyhow::Ok((page.items, page.next_cursor))
            };
            let ask = async || list.collect(table_of, &fetch).await;
            list.show(&watch, format, &client, ask, |page| page.text(table_of)).await
        }
        AuditCommand::Export { connection, after, out } => export(&connect(&connection)?, after, out.as_deref()).await,
        AuditCommand::Verify { connection, file, expected } => {
            let verified = match file {
                Some(file) => verify_file(&file, &expected)?,
                None => verify_cluster(&connect(&connection)?, &expected).await?,
            };
            answer(format, &verified, Verified::text)?;
            verified.failure.map_or(Ok(()), |failure| Err(coded(CHECK_FAILED, failure)))
        }
        AuditCommand::Status { connection } => audit_status::status(&connect(&connection)?, format).await,
        AuditCommand::ReplaceKey { connection, yes } => {
            audit_status::replace_key(&connect(&connection)?, yes, format).await
        }
        AuditCommand::Show { connection, id } => {
            let row = call(connect(&connection)?.audit_row(id).await)?;
            answer(format, &row, one)
        }
    }
}

/// One long change would make every line of the table as wide.
const LISTED_CHARACTERS_MAX: usize = 300;

fn table_of(rows: &[AuditView]) -> Table {
    let line = |row: &AuditView| {
        [row.id.to_string(), row.at.to_string(), who(row), row.operation.clone(), row.subject.clone(), change(row)]
    };
    Table::new(["id", "at", "who", "operation", "subject", "change"], rows.iter().map(line))
}

/// The row's sentences on one line. A long change continues in `flotilla audit show`.
fn change(row: &AuditView) -> String {
    let text = match (&row.before, &row.after) {
        _ if !row.changes.is_empty() => {
            row.changes.iter().flat_map(ChangeView::sentences).collect::<Vec<_>>().join(" ")
        }
        (None, after) => after.clone().unwrap_or_default(),
        (before, after) => format!("{} -> {}", or_dash(before.as_ref()), or_dash(after.as_ref())),
    };
    match text.char_indices().nth(LISTED_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}… (see 'flotilla audit show {}')", &text[..end], row.id),
        None => or_dash((!text.is_empty()).then_some(text)),
    }
}

/// Adds what a reviewer must not miss in the credential: an emergency, the operating-system user behind "local", and the approvers.
fn who(row: &AuditView) -> String {
    let credential = row.credential.as_deref().unwrap_or_default();
    let remark = if credential.starts_with(EMERGENCY_CREDENTIAL) {
        Some(credential)
    } else {
        let user = credential.strip_prefix(LOCAL_CREDENTIAL).and_then(|rest| rest.split_once(", user "));
        user.map(|(_, user)| user).or_else(|| credential.find("request ").and_then(|start| credential.get(start..)))
    };
    remark.map_or_else(|| row.who.clone(), |remark| format!("{} ({remark})", row.who))
}

fn one(row: &AuditView) -> String {
    let change: String = row.sentences().iter().flat_map(|line| ["\n", line.as_str()]).collect();
    format!(
        "row        {}\nat         {}\nwho        {} from {}, by {}\noperation  {}\nsubject    {}\nbefore     {}\nafter      {}{}{change}",
        row.id,
        row.at,
        row.who,
        row.remote,
        or_dash(row.credential.as_ref()),
        row.operation,
        visible(&row.subject),
        or_dash(row.before.as_deref().map(visible)),
        or_dash(row.after.as_deref().map(visible)),
        if change.is_empty() { "" } else { "\n" }
    )
}
