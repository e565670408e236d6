//! `flotilla group`

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{AccessView, GroupChange, GroupView, SharedFolderView};

use super::call;
use super::partner_access::{AccessArguments, describe, list};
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
    /// The purpose of the group.
    #[arg(long)]
    notes: Option<String>,
    /// Maximum total size of each account's files, such as 10GB; 0 removes the quota.
    #[arg(long, value_parser = units::bytes)]
    quota_bytes: Option<u64>,
    /// Maximum number of files per account; with 0, Files.maxPerAccount applies.
    #[arg(long)]
    quota_files: Option<u64>,
    /// Share another account's folder with the group's accounts; may be repeated. Specify the name that they see, the account and folder,
    /// and their rights, such as prices=bank/out/prices=download-only. `none` removes all shares.
    #[arg(long = "share", value_name = "NAME=ACCOUNT/FOLDER=RIGHTS")]
    shares: Vec<String>,
    #[command(flatten)]
    access: AccessArguments,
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
            let GroupArguments { connection, name, notes, quota_bytes, quota_files, shares, access } = *arguments;
            let access = access.read()?;
            let quota = |limit: Option<u64>| limit.map(|limit| (limit > 0).then_some(limit));
            let (quota_bytes, quota_files) = (quota(quota_bytes), quota(quota_files));
            let change = GroupChange {
                notes,
                quota_bytes,
                quota_files,
                expires_at: access.expires_at,
                networks: access.networks,
                protocols: access.protocols,
                rights: access.rights,
                sessions_max: access.sessions_max,
                hold_until_scanned: access.hold_until_scanned,
                bytes_per_second: access.bytes_per_second,
                code_protocols: access.code_protocols,
                is_keys_only: access.is_keys_only,
                shared_folders: list("--share", "none", &shares, SharedFolderView::parse_list)?,
            };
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
    let access = AccessView {
        expires_at: row.expires_at,
        networks: row.networks.clone(),
        protocols: row.protocols.clone(),
        rights: row.rights.clone(),
        quota_bytes: row.quota_bytes,
        quota_files: row.quota_files,
        sessions_max: row.sessions_max,
        hold_until_scanned: row.hold_until_scanned.clone(),
        bytes_per_second: row.bytes_per_second,
        code_protocols: row.code_protocols.clone(),
        is_keys_only: row.is_keys_only,
        shared_folders: row.shared_folders.clone(),
    };
    let mut lines = vec![("group", row.name.clone())];
    lines.extend((!row.notes.is_empty()).then(|| ("notes", row.notes.clone())));
    lines.extend(describe(&access));
    lines.push(("accounts", row.accounts.join(", ")));
    lines.iter().map(|(name, text)| format!("{name:<11}{text}")).collect::<Vec<_>>().join("\n")
}
