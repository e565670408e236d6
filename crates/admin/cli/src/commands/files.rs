//! `flotilla file`

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{EntryMove, EntryName, FileName, FileQuery, FileView};
use flotilla_client::Client;
use serde::Serialize;

use super::file_import::{self, ImportFilesArguments};
use super::{call, file_handling};
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::exit::{AWAITS_APPROVAL, coded};
use crate::list::{ListArguments, PAGE_ROWS};
use crate::output::{Format, Table, answer, bytes, list, remark};
use crate::standard_input::confirm;

#[derive(Debug, Subcommand)]
pub(crate) enum FilesCommand {
    /// Show files, sorted by account and path, and which nodes have copies.
    #[command(mut_arg("limit", |limit| limit.default_value("50")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        filter: FileFilterArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Delete an account's files, or files that have no remaining copy.
    #[command(group = clap::ArgGroup::new("which").args(["paths", "all", "unavailable"]).multiple(true).required(true))]
    #[command(alias = "delete")]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        filter: FileFilterArguments,
        /// Paths within the account given by `--account`.
        #[arg(requires = "account", conflicts_with_all = ["all", "unavailable", "contains"])]
        paths: Vec<String>,
        /// All of the account's files, or those that match `--contains`.
        #[arg(long, requires = "account")]
        all: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Copy a folder or a site into accounts, with times and empty folders. No route starts, and a second run takes only what has changed.
    #[command(after_help = crate::cli::exit_codes::FILE_IMPORT)]
    Import(ImportFilesArguments),
    /// Put a file into an account. Only a route with `when metadata=protocol=admin` takes it.
    Put {
        #[command(flatten)]
        target: AccountArguments,
        /// The file on this machine.
        file: PathBuf,
        /// Its path in the account, or its folder with a slash at the end.
        path: String,
        /// Replace a file that has this name.
        #[arg(long)]
        replace: bool,
    },
    /// Download a file of an account. It does not count as fetched by the partner.
    #[command(alias = "download")]
    Get {
        #[command(flatten)]
        target: AccountArguments,
        /// The path in the account.
        path: String,
        /// File to write; it must not exist yet.
        #[arg(long)]
        out: PathBuf,
    },
    /// Move or rename a file or a folder within an account.
    #[command(alias = "rename")]
    Move {
        #[command(flatten)]
        target: AccountArguments,
        /// The present path.
        from: String,
        /// The new path, or the new folder with a slash at the end.
        to: String,
        /// Replace a file that has the new name.
        #[arg(long)]
        replace: bool,
    },
    /// Create a folder in an account, with its parents.
    #[command(alias = "make-folder")]
    Mkdir {
        #[command(flatten)]
        target: AccountArguments,
        /// The folder's path.
        path: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AccountArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The account that has the files.
    #[arg(long)]
    account: String,
}

/// Filters that select files.
#[derive(Debug, Args)]
pub(crate) struct FileFilterArguments {
    /// Only files of this account.
    #[arg(long)]
    pub(crate) account: Option<String>,
    /// Only files whose path contains this text.
    #[arg(long, value_name = "TEXT")]
    pub(crate) contains: Option<String>,
    /// Only files that have no sound copy on a running node, also in the archive, in links and in runs.
    #[arg(long)]
    pub(crate) unavailable: bool,
}

#[derive(Debug, Serialize)]
struct Deleted {
    deleted: u64,
}

pub(super) async fn run(command: FilesCommand, format: Format) -> Result<()> {
    match command {
        FilesCommand::List { connection, filter, list } => {
            let client = connect(&connection)?;
            if filter.unavailable && format == Format::Text {
                remark(
                    "this list reads no contents, and lacks damage that is not recorded yet: a full backup reads all files",
                );
                remark("a lost file may already be delivered: check 'flotilla transfer list' before it is sent again");
            }
            let fetch = async |cursor: Option<String>, size: usize| page_of(&client, &filter, cursor, size).await;
            let ask = async || list.collect(table_of, &fetch).await;
            list.show(&WatchArguments::ONCE, format, &client, ask, |page| page.text(table_of)).await
        }
        FilesCommand::Remove { connection, filter, paths, all: _, yes } => {
            let client = connect(&connection)?;
            let files: Vec<FileView> = match &filter.account {
                Some(account) if !paths.is_empty() => {
                    let name = |path| FileView { account: account.clone(), path, ..FileView::default() };
                    paths.into_iter().map(name).collect()
                }
                _ => found(&client, &filter, yes).await?,
            };
            delete(&client, &files, filter.unavailable).await?;
            if let Some(account) = &filter.account {
                let names: Vec<_> = files.iter().filter(|file| file.holder.is_none()).map(name_of).collect();
                super::queue::remark_on_events_of_files(&client, account, &names).await;
            }
            let text = |deleted: &Deleted| format!("{} files deleted", deleted.deleted);
            answer(format, &Deleted { deleted: files.len() as u64 }, text)
        }
        FilesCommand::Import(arguments) => file_import::run(arguments, format).await,
        FilesCommand::Put { target: AccountArguments { connection, account }, file, path, replace } => {
            file_handling::put(&connect(&connection)?, &file, EntryName { account, path }, replace, format).await
        }
        FilesCommand::Get { target: AccountArguments { connection, account }, path, out } => {
            file_handling::get(&connect(&connection)?, &EntryName { account, path }, &out, format).await
        }
        FilesCommand::Move { target: AccountArguments { connection, account }, from, to, replace } => {
            let request = EntryMove { account, from, to, replace };
            let done = call(connect(&connection)?.move_file(&request).await)?;
            answer(format, &done, |_| format!("{} was moved to {}", request.from, request.to))
        }
        FilesCommand::Mkdir { target: AccountArguments { connection, account }, path } => {
            let folder = EntryName { account, path };
            let done = call(connect(&connection)?.make_folder(&folder).await)?;
            answer(format, &done, |_| format!("{} has the folder {}", folder.account, folder.path))
        }
    }
}

/// Returns up to `size` files after `cursor`, and the next cursor.
async fn page_of(
    client: &Client,
    filter: &FileFilterArguments,
    cursor: Option<String>,
    size: usize,
) -> Result<(Vec<FileView>, Option<String>)> {
    let account = filter.account.clone();
    let contains = filter.contains.clone();
    let query = FileQuery { account, contains, unavailable: filter.unavailable, limit: Some(size), cursor };
    let page = call(client.files(&query).await)?;
    Ok((page.items, page.next_cursor))
}

/// The matching files, once the user has confirmed their deletion. A file that is replaced in the meantime is not deleted.
async fn found(client: &Client, filter: &FileFilterArguments, yes: bool) -> Result<Vec<FileView>> {
    let (mut files, mut cursor) = page_of(client, filter, None, PAGE_ROWS).await?;
    while cursor.is_some() {
        let (more, next) = page_of(client, filter, cursor, PAGE_ROWS).await?;
        files.extend(more);
        cursor = next;
    }
    if !files.is_empty() && !yes {
        let fate = if filter.unavailable { ", although a returning node may still have them" } else { "" };
        confirm(&format!("{} files would be deleted{fate}. Continue?", files.len()))?;
    }
    // Runs end first, because a guard holds a run whose file is deleted.
    files.sort_by_key(|file| file.holder.is_none());
    Ok(files)
}

fn name_of(file: &FileView) -> FileName {
    let sha256 = Some(file.sha256.clone()).filter(|text| !text.is_empty());
    FileName { account: file.account.clone(), path: file.path.clone(), sha256 }
}

fn title_of(file: &FileView) -> String {
    file.holder.as_ref().map_or_else(|| file.path.clone(), |holder| format!("{} ({})", file.path, holder.description))
}

/// With four eyes, each file becomes a request of its own.
async fn delete(client: &Client, files: &[FileView], are_unavailable: bool) -> Result<()> {
    let mut requests = Vec::new();
    let mut refusals = Vec::new();
    let progress = |done: usize, requests: &[u64]| {
        let deleted = format!("{} of {} files were deleted", done - requests.len(), files.len());
        if requests.is_empty() {
            deleted
        } else {
            format!("{deleted}; these requests wait for approval: {}", list(requests))
        }
    };
    for (done, file) in files.iter().enumerate() {
        let deleted = match &file.holder {
            Some(holder) => client.delete_unavailable_file(&holder.id).await,
            None => client.delete_file(&name_of(file)).await,
        };
        match deleted.as_ref().err().and_then(|error| error.problem()).map(|one| (one.approval, one.status)) {
            Some((Some(request), _)) => requests.push(request),
            // The file has gone with its run or its upload.
            Some((None, 404)) if are_unavailable => {}
            Some((None, 403 | 409)) if file.holder.is_some() => {
                refusals.extend(call(deleted).err().map(|error| format!("{}: {error:#}", title_of(file))));
            }
            _ => {
                let so_far = || progress(done - refusals.len(), &requests);
                call(deleted).with_context(|| format!("{}; cannot delete {}", so_far(), title_of(file)))?;
            }
        }
    }
    let done = files.len() - refusals.len();
    ensure!(refusals.is_empty(), "{}; cannot delete:\n{}", progress(done, &requests), refusals.join("\n"));
    if requests.is_empty() { Ok(()) } else { Err(coded(AWAITS_APPROVAL, progress(files.len(), &requests))) }
}

fn table_of(files: &[FileView]) -> Table {
    let line = |file: &FileView| {
        [
            file.account.clone(),
            title_of(file),
            bytes(file.size_bytes),
            if file.holder.is_some() { "-".to_owned() } else { file.modified_at.to_string() },
            match (file.nodes.is_empty(), file.is_available) {
                (true, true) => "object store".to_owned(),
                (true, false) => "none: the contents are lost".to_owned(),
                (false, true) => list(&file.nodes),
                (false, false) => format!("down or damaged: {}", list(&file.nodes)),
            },
        ]
    };
    Table::new(["account", "path", "size", "modified", "on nodes"], files.iter().map(line))
}
