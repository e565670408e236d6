//! `flotilla group`

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{GroupChange, GroupView};

use super::account_settings::{SettingArguments, describe, describe_quotas};
use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::output::{Format, answer, table};

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// Show all groups.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Show one group and its accounts.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Create or change a group. Each setting applies to member accounts that do not set it themselves.
    Set(Box<GroupArguments>),
    /// Remove a group that has no accounts, and that no directory or provider maps partners to.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct GroupArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    name: String,
    /// Maximum total size of each account's files, such as 10GB; 0 removes the quota.
    #[arg(long, value_parser = units::bytes)]
    quota_bytes: Option<u64>,
    /// Maximum number of files per account; with 0, Files.maxPerAccount applies.
    #[arg(long)]
    quota_files: Option<u64>,
    #[command(flatten)]
    settings: SettingArguments<GroupChange>,
}

pub(super) async fn run(command: GroupCommand, format: Format) -> Result<()> {
    match command {
        GroupCommand::List { connection } => {
            let rows = call(connect(&connection)?.groups().await)?;
            answer(format, &rows, |rows| {
                let line = |row: &GroupView| [row.name.clone(), row.accounts.len().to_string(), row.notes.clone()];
                table(["group", "accounts", "notes"], rows.iter().map(line))
            })
        }
        GroupCommand::Show { connection, name } => {
            let row = call(connect(&connection)?.group(&name).await)?;
            answer(format, &row, one)
        }
        GroupCommand::Set(arguments) => {
            let GroupArguments { connection, name, quota_bytes, quota_files, settings } = *arguments;
            let quota = |limit: Option<u64>| limit.map(|limit| (limit > 0).then_some(limit));
            let (quota_bytes, quota_files) = (quota(quota_bytes), quota(quota_files));
            let change = GroupChange { quota_bytes, quota_files, ..settings.read()? };
            let done = call(connect(&connection)?.put_group(&name, &change, None).await)?;
            answer(format, &done, |_| format!("group {name} saved"))
        }
        GroupCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.delete_group(&name).await)?;
            answer(format, &done, |_| format!("group {name} removed"))
        }
    }
}

fn one(row: &GroupView) -> String {
    let mut lines = vec![("group", row.name.clone())];
    lines.extend(describe(row.values()));
    lines.extend(describe_quotas(row.quota_files, row.quota_bytes));
    lines.push(("accounts", row.accounts.join(", ")));
    lines.iter().map(|(name, text)| format!("{name:<10} {text}")).collect::<Vec<_>>().join("\n")
}
