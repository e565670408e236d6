//! `flotilla group`

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{GroupChange, GroupView};

use super::account_settings::{SettingArguments, describe, describe_quotas};
use super::added::Saving;
use super::call;
use super::dropped::{self, Dropped};
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// Show all groups.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one group and its accounts.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Create a group. Each setting applies to those of its accounts that do not set it themselves.
    Add(Box<GroupArguments>),
    /// Change settings of a group, and keep the rest. Creates the group if it does not exist.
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
        GroupCommand::List { connection, list } => {
            list.print(format, call(connect(&connection)?.groups().await)?, table_of)
        }
        GroupCommand::Show { connection, name } => {
            let row = call(connect(&connection)?.group(&name).await)?;
            answer(format, &row, one)
        }
        GroupCommand::Add(arguments) => save(*arguments, Saving::Add, format).await,
        GroupCommand::Set(arguments) => save(*arguments, Saving::Set, format).await,
        GroupCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.delete_group(&name).await)?;
            answer(format, &done, |_| format!("group {name} removed"))
        }
    }
}

async fn save(arguments: GroupArguments, saving: Saving, format: Format) -> Result<()> {
    let GroupArguments { connection, name, quota_bytes, quota_files, settings } = arguments;
    let quota = |limit: Option<u64>| limit.map(|limit| (limit > 0).then_some(limit));
    let quota_bytes = quota(quota_bytes);
    let quota_files = quota(quota_files);
    let change = GroupChange { quota_bytes, quota_files, ..settings.read()? };
    let client = connect(&connection)?;
    let former = if saving == Saving::Set { dropped::stored(client.group(&name).await)? } else { None };
    let parts = former.map(|row| dropped::of_account_lists(&row, &change)).unwrap_or_default();
    let loss = Dropped::ask(&format!("group {name}"), parts, dropped::WHOLE_LIST)?;
    let result = client.put_group(&name, &change, saving.precondition()).await;
    let done = loss.report(saving.answer(&format!("group {name:?}"), "group set", result))?;
    super::added::remark_on_kept(&done);
    if change.flow.is_some() {
        super::migration::warn_after_move(&client, Some(&name), None).await;
    }
    answer(format, &done, |_| format!("group {name} saved"))
}

fn table_of(rows: &[GroupView]) -> Table {
    let line = |row: &GroupView| [row.name.clone(), row.accounts.len().to_string(), row.notes.clone()];
    Table::new(["group", "accounts", "notes"], rows.iter().map(line))
}

fn one(row: &GroupView) -> String {
    let mut lines = vec![("group", row.name.clone())];
    lines.extend(describe(row.values()));
    lines.extend(describe_quotas(row.quota_files, row.quota_bytes));
    lines.push(("accounts", row.accounts.join(", ")));
    lines.iter().map(|(name, text)| format!("{name:<10} {text}")).collect::<Vec<_>>().join("\n")
}
