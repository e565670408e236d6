//! `flotilla account import`: accounts from a table or from another server.
//!
//! | file | subject |
//! |---|---|
//! | `records` | the accounts of a file, whatever its format |
//! | `spreadsheet` | the columns of CSV |
//! | `sftpgo`, `key_file` | the formats of other servers |
//! | `report` | the output |

mod key_file;
mod records;
mod report;
mod sftpgo;
mod spreadsheet;

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use flotilla_api::{AccountImport, AccountToImport, ImportResult, ImportedAccount};
use flotilla_client::{Client, ClientError};
use flotilla_credentials::{Limits, Passwords, hash_generated_password, random_password};
use flotilla_model::migration::TRUST_OLD_SERVERS;
use tokio::task::JoinSet;

use self::records::Record;
use self::report::Imported;
use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::exit::{USAGE, coded};
use crate::output::{Format, answer};
use crate::progress::Progress;
use crate::saved_text::read_text;

/// Enough for tens of thousands of partners with their keys.
const TEXT_MAX_BYTES: u64 = 32 << 20;

#[derive(Debug, Args)]
pub(crate) struct AccountImportArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// The file to import; `-` reads standard input. It can be a CSV file with a name column (see the manual for the optional columns), the
    /// JSON backup of an `SFTPGo` server, or an `authorized_keys` file whose comments name the partners.
    pub(crate) file: PathBuf,
    /// Run all checks and show the limits that each account would have, but create nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// State that no rule outside an `SFTPGo` backup or an `authorized_keys` file limits its users. Otherwise a new cluster disables them.
    #[arg(long)]
    pub(crate) no_server_rules: bool,
    #[command(flatten)]
    pub(crate) undo: super::configuration::UndoArguments,
}

pub(super) async fn run(arguments: AccountImportArguments, format: Format) -> Result<()> {
    let text = read_text(&arguments.file, TEXT_MAX_BYTES)?;
    let mut records = records::read(&text).map_err(|problems| {
        coded(
            USAGE,
            format!("nothing was imported: {} has errors\n  {}", arguments.file.display(), problems.join("\n  ")),
        )
    })?;
    let client = connect(&arguments.connection)?;
    if let Some(rules) = records.iter().find_map(|record| record.unread_rules).filter(|_| !arguments.no_server_rules) {
        if trusts_old_servers(&client).await? {
            crate::output::remark(&format!("warning: compare the old server's rules that this file lacks: {rules}"));
        } else {
            records.iter_mut().for_each(Record::block_for_unread_rules);
        }
    }
    let accounts = records.iter().map(with_password).collect::<Result<_>>()?;
    let plan = AccountImport { accounts, dry_run: true, allow_undo: arguments.undo.allow_undo };
    let planned = check(&client, &plan).await?;
    let mut rows: Vec<_> = planned.into_iter().zip(&records).map(|(row, record)| Imported::new(row, record)).collect();
    if arguments.dry_run {
        answer(format, &rows, |rows| report::with_limits(rows))?;
        return report::check_decided(&rows);
    }
    let mut new_rows = Vec::new();
    let mut accounts = Vec::new();
    for ((row, record), mut account) in rows.iter_mut().zip(&records).zip(plan.accounts) {
        if row.is_new() {
            if !record.has_password() {
                row.password = account.settings.password.take().filter(|_| !row.is_keys_only());
                account.settings.password_hash = row.password.as_deref().map(hash_generated_password).transpose()?;
            }
            new_rows.push(row);
            accounts.push(account);
        }
    }
    let outcome = create(&client, accounts, plan.allow_undo, new_rows).await?;
    answer(format, &rows, |rows| report::list(rows))?;
    let Err(error) = outcome else { return report::check_decided(&rows) };
    if error.awaits_approval() {
        return call(Err(error)).context("no account was created yet; keep the passwords above for after the approval");
    }
    bail!("{error}\n  either all accounts were created, with the passwords above, or none: --dry-run shows which")
}

async fn trusts_old_servers(client: &Client) -> Result<bool> {
    match client.parameters().await {
        Err(error) if error.problem().is_some_and(|problem| problem.status == 403) => Ok(false),
        listed => Ok(!call(listed)?.iter().any(|one| one.name == TRUST_OLD_SERVERS && one.value == "false")),
    }
}

/// Returns the account, with a generated password if the file has none. Only the server knows whether a group limits the account to keys.
fn with_password(record: &Record) -> Result<AccountToImport> {
    let mut settings = record.change.clone();
    if !record.has_password() && !matches!(settings.password_from, Some(Some(_))) {
        settings.password = Some(random_password()?);
    }
    Ok(AccountToImport { name: record.name.clone(), settings, public_keys: record.public_keys.clone() })
}

async fn check(client: &Client, plan: &AccountImport) -> Result<Vec<ImportedAccount>> {
    let planned = client.import_accounts(plan).await;
    let problem = planned.as_ref().err().and_then(ClientError::problem);
    if let Some(problem) = problem.filter(|problem| problem.code == "invalid-value") {
        bail!("{}", problem.detail);
    }
    let planned = call(planned)?;
    ensure!(
        planned.len() == plan.accounts.len(),
        "nothing was imported: accounts are missing from the node's response"
    );
    Ok(planned)
}

/// If the inner result is an error, the accounts may or may not exist, so their passwords must still be shown.
async fn create(
    client: &Client,
    mut accounts: Vec<AccountToImport>,
    allow_undo: Vec<String>,
    rows: Vec<&mut Imported>,
) -> Result<Result<(), ClientError>> {
    if accounts.is_empty() {
        return Ok(Ok(()));
    }
    hash_passwords(&mut accounts).await?;
    match client.import_accounts(&AccountImport { accounts, dry_run: false, allow_undo }).await {
        Ok(created) => {
            for (row, created) in rows.into_iter().zip(created) {
                // Somebody else may have created the account since the check.
                row.password.take_if(|_| created.result != ImportResult::Created);
                row.update(created);
            }
            Ok(Ok(()))
        }
        Err(error) if error.awaits_approval() => {
            rows.into_iter().for_each(Imported::set_waiting);
            Ok(Err(error))
        }
        Err(error) if error.is_retryable() || error.problem().is_some_and(|problem| problem.status < 500) => {
            call(Err(error))
        }
        Err(error) => {
            rows.into_iter().for_each(Imported::set_unknown);
            Ok(Err(error))
        }
    }
}

/// Hashes the passwords that the file contains. Thousands of them take minutes. Doing it on the client avoids delaying the node's logins and exceeding a load balancer's
/// timeout.
async fn hash_passwords(accounts: &mut [AccountToImport]) -> Result<()> {
    let limits = Limits::default();
    let progress = Progress::on_terminal();
    let passwords = Passwords::new(limits)?;
    let mut running = JoinSet::new();
    let given = accounts.iter_mut().enumerate();
    let mut waiting: Vec<_> = given.filter_map(|(index, one)| Some((index, one.settings.password.take()?))).collect();
    loop {
        while running.len() < limits.running_max
            && let Some((index, password)) = waiting.pop()
        {
            let passwords = passwords.clone();
            running.spawn(async move { (index, passwords.hash(&password).await) });
        }
        let Some(done) = running.join_next().await else { return Ok(()) };
        let (index, hash) = done?;
        accounts[index].settings.password_hash = Some(hash?);
        progress.say(&format!("hashing passwords: {} left", waiting.len()));
    }
}
