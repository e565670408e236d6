//! `flotilla file import`: copies a folder or a site into accounts. Each run compares both sides first, so a run continues where
//! another has stopped, and needs no records of its own.

mod comparison;
mod copying;
mod report;
mod source;

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use clap::Args;
use flotilla_api::{FileQuery, FileView, ImportRequest, OpenImportView};
use flotilla_client::Client;

use self::comparison::{Rules, compare};
use self::copying::{Copier, patiently};
use self::report::AccountImport;
use self::source::Selection;
use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::exit::{INCOMPLETE, USAGE, coded};
use crate::list::PAGE_ROWS;
use crate::output::{Format, answer};

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("whose").args(["accounts", "groups"]).multiple(true).required(true))]
pub(crate) struct ImportFilesArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The folder with an account's files, on this machine or at the site. It may contain {account}, {login} and {partner.NAME}.
    folder: String,
    /// An account to import into. May be repeated.
    #[arg(long = "account", value_name = "NAME")]
    accounts: Vec<String>,
    /// Import into each member of this group. May be repeated.
    #[arg(long = "group", value_name = "NAME")]
    groups: Vec<String>,
    /// Read the folder from this site.
    #[arg(long)]
    site: Option<String>,
    /// Leave out the files and folders whose name or path matches, such as .ssh or 'tmp/*'. May be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Remove imported files that the source no longer has.
    #[arg(long)]
    delete: bool,
    /// Copy files again that were imported before, and have been removed or moved here since.
    #[arg(long)]
    restore: bool,
    /// Also compare the SHA-256 of files whose size and time are equal.
    #[arg(long, conflicts_with = "site")]
    checksum: bool,
}

pub(super) async fn run(arguments: ImportFilesArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    let folder = match &arguments.site {
        Some(_) => arguments.folder.clone(),
        // An approver must be able to tell which folder is meant.
        None => {
            let absolute = std::path::absolute(&arguments.folder).map_err(|error| coded(USAGE, error))?;
            absolute
                .components()
                .as_path()
                .to_str()
                .context("the folder's name is not UTF-8")?
                .trim_end_matches('/')
                .to_owned()
        }
    };
    if arguments.site.is_none() && !folder.contains('{') {
        std::fs::read_dir(&folder).with_context(|| format!("cannot read the folder {folder}"))?;
    }
    let (accounts, groups, site) = (arguments.accounts.clone(), arguments.groups.clone(), arguments.site.clone());
    let begun = client.begin_import(&ImportRequest { accounts, groups, folder, site }).await;
    let awaits_approval = begun.as_ref().is_err_and(|error| error.awaits_approval());
    let begun = call(begun);
    let imports =
        if awaits_approval { begun.context("run this command again after the approval") } else { begun }?.items;
    let (copier, mut results) = (Copier::new(&client, imports.len()), Vec::new());
    for open in &imports {
        let mut result = AccountImport::new(open);
        if let Err(error) = import(&client, &copier, (&arguments, open), &mut result).await {
            result.failure = Some(crate::exit::in_full(&error));
        }
        results.push(result);
    }
    drop(copier);
    answer(format, &results, |results| report::in_words(results))?;
    match results.iter().filter(|result| !result.is_complete()).count() {
        0 => Ok(()),
        count => Err(coded(INCOMPLETE, format!("{count} of {} accounts differ from their source", results.len()))),
    }
}

/// After an error the import stays open, and the next run continues it without a new approval.
async fn import(
    client: &Client,
    copier: &Copier<'_>,
    (arguments, open): (&ImportFilesArguments, &OpenImportView),
    result: &mut AccountImport,
) -> Result<()> {
    copier.begin(&open.account);
    let selection = Selection { excluded: arguments.exclude.clone(), passed_on: open.passed_on.clone() };
    let tree = match arguments.site {
        Some(_) => source::of_site(client, &open.account, selection).await?,
        None => {
            let folder = open.folder.clone();
            tokio::task::spawn_blocking(move || source::of_folder(folder.as_ref(), selection)).await??
        }
    };
    let stored = stored_files(client, &open.account).await?;
    let rules = Rules {
        previous: open.previous.as_ref().filter(|_| !arguments.restore),
        has_logged_in: open.has_logged_in,
        deletes: arguments.delete,
    };
    let mut work = compare(&tree, &stored, &rules);
    if arguments.checksum {
        copier.compare_checksums(&tree, &stored, &mut work).await?;
    }
    result.note(&tree, &work);
    copier.remove(&open.account, &work.remove, result).await?;
    copier.copy(&open.account, &tree, &work.copy, result).await?;
    // Each new file changes its folder's time, so the folders come last. Those that the partner has removed stay so.
    let is_wanted = |changed_ms: Option<u64>| !open.has_logged_in || rules.is_new(changed_ms);
    copier
        .make_folders(&open.account, tree.folders.iter().filter(|folder| is_wanted(folder.changed_ms)), result)
        .await?;
    call(patiently(async || client.end_import(&open.account, &result.totals()).await).await).map(drop)
}

async fn stored_files(client: &Client, account: &str) -> Result<BTreeMap<String, FileView>> {
    let mut query = FileQuery { account: Some(account.to_owned()), limit: Some(PAGE_ROWS), ..FileQuery::default() };
    let mut files = BTreeMap::new();
    loop {
        let page = call(patiently(async || client.files(&query).await).await)?;
        files.extend(page.items.into_iter().map(|file| (source::composed(&file.path), file)));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(files);
        }
    }
}
