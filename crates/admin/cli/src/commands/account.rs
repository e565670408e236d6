//! `flotilla account`

use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{AccountChange, AccountView, Done};
use flotilla_client::Client;

use super::account_settings::{SettingArguments, describe};
use super::added::{Added, Saving};
use super::administrator::password_expiry;
use super::dropped::{self, Dropped};
use super::{account_activity, account_import, call, ssh_keys};
use crate::cli::{ConnectionArguments, WatchArguments, units};
use crate::commands::account_activity::{AccountSessionCommand, AccountUploadCommand};
use crate::commands::account_import::AccountImportArguments;
use crate::commands::ssh_keys::{AccountFactorCommand, AccountKeyCommand};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, bytes, or_dash};
use crate::standard_input::{read_line, read_new_password};

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Show all accounts.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one account.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Create an account. Without a password, one is created and printed once, unless the account is limited to keys.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        #[command(flatten)]
        change: AccountArguments,
        /// Mail this address an invitation instead, with which the partner chooses a password or gives a key.
        #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["password_stdin", "password_hash_stdin"])]
        invite: Option<String>,
        /// Copy the groups, folders, limits, routes and deadlines of this account, but not its credentials, keys or addresses.
        #[arg(long, value_name = "ACCOUNT")]
        like: Option<String>,
    },
    /// Change an account.
    Set {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        #[command(flatten)]
        change: AccountArguments,
        /// Allow the account to log in again.
        #[arg(long, conflicts_with = "disable")]
        enable: bool,
        /// Block the account from logging in.
        #[arg(long)]
        disable: bool,
        /// Generate a new password and print it once.
        #[arg(long, conflicts_with_all = ["password_stdin", "password_hash_stdin"])]
        new_password: bool,
        /// Add or change only the named entries of lists, such as variables, folders and groups. By default a new list replaces the stored one.
        #[arg(long)]
        keep_others: bool,
    },
    /// Allow a disabled account to log in again.
    Enable {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Block an account from logging in. Its files and settings stay.
    ///
    /// Its files that wait for a delivery are held when the delivery is next due.
    Disable {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Create accounts from a CSV file or an `SFTPGo` backup. Either all are created or none; existing accounts are not changed.
    #[command(after_help = crate::cli::exit_codes::ACCOUNT_IMPORT)]
    Import(AccountImportArguments),
    /// Mail a login a link, with which it chooses a password or gives its keys, and tests the connection.
    Invite(super::grant::InviteArguments),
    /// Print the addresses, fingerprints, folders, deadlines and keys that a partner needs.
    Sheet(super::sheet::SheetArguments),
    /// Remove an account that has no files. Its figures leave all monthly reports.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// People and programs that log in under names of their own.
    #[command(subcommand)]
    Login(super::login::AccountLoginCommand),
    /// SSH keys, for SFTP.
    #[command(subcommand)]
    Key(AccountKeyCommand),
    /// One-time codes, for SFTP.
    #[command(subcommand)]
    SecondFactor(AccountFactorCommand),
    /// Sessions on the partner's page.
    #[command(subcommand)]
    Session(AccountSessionCommand),
    /// Resumable uploads.
    #[command(subcommand)]
    Upload(AccountUploadCommand),
}

#[derive(Debug, Args)]
pub(crate) struct AccountArguments {
    /// Read the password from the first line of standard input.
    #[arg(long)]
    pub(crate) password_stdin: bool,
    /// Read a password hash from standard input instead, as another server stores it: Argon2, bcrypt, PBKDF2, yescrypt, or `crypt` with
    /// SHA-256 or SHA-512.
    #[arg(long, conflicts_with = "password_stdin")]
    pub(crate) password_hash_stdin: bool,
    /// Maximum total size of the account's files, such as 10GB; 0 removes the quota.
    #[arg(long, value_parser = units::bytes)]
    pub(crate) quota_bytes: Option<u64>,
    /// Maximum number of files; with 0, Files.maxPerAccount applies.
    #[arg(long)]
    pub(crate) quota_files: Option<u64>,
    #[command(flatten)]
    pub(crate) settings: SettingArguments<AccountChange>,
}

fn change(name: &str, arguments: &AccountArguments) -> Result<AccountChange> {
    let quota = |limit: Option<u64>| limit.map(|limit| (limit > 0).then_some(limit));
    let settings = arguments.settings.read()?;
    Ok(AccountChange {
        password: if arguments.password_stdin { Some(read_new_password(name)?) } else { None },
        password_hash: if arguments.password_hash_stdin {
            Some(read_line("the hash")?.trim().to_owned())
        } else {
            None
        },
        quota_bytes: quota(arguments.quota_bytes),
        quota_files: quota(arguments.quota_files),
        ..settings
    })
}

/// Whether a new account with these settings learns its password, or is limited to its further logins or to keys, also through a group.
async fn needs_no_password(client: &Client, change: &AccountChange) -> Result<bool> {
    let mut is_keys_only = change.is_keys_only == Some(true)
        || change.is_logins_only == Some(true)
        || matches!(change.password_from, Some(Some(_)));
    for group in change.groups.iter().flatten() {
        is_keys_only |= call(client.group(group).await)?.is_keys_only;
    }
    Ok(is_keys_only)
}

async fn change_existing(client: &Client, name: &str, change: &AccountChange, keep_others: bool) -> Result<Done> {
    let found = client.account(name).await;
    if found.as_ref().is_err_and(|error| error.problem().is_some_and(|problem| problem.status == 404)) {
        // Keys are also listed under the name of a further login.
        if client.ssh_keys(name).await.is_ok() {
            bail!(
                "{name:?} is a login, not an account: use 'flotilla account login', such as 'login set ACCOUNT {name}'"
            );
        }
        bail!("there is no account {name:?}: create it with 'flotilla account add'");
    }
    let row = call(found)?;
    let completed = keep_others.then(|| dropped::with_stored_entries(&row, change)).transpose()?;
    let change = completed.as_ref().unwrap_or(change);
    let advice = "a new list replaces the stored one: --keep-others keeps the entries that you do not name";
    let loss = Dropped::ask(&format!("account {name}"), dropped::of_account_lists(&row, change), advice)?;
    let advice = "an account's own rules replace all rules of its groups: repeat those that must still apply";
    let inherited = Dropped::ask(&format!("account {name}"), displaced_rules(&row, change), advice)?;
    // Without the version, a completed list could undo another administrator's change.
    let result = call(client.put_account(name, change, keep_others.then_some(row.version)).await);
    let done = inherited.report(loss.report(result))?;
    if change.flow.is_some() {
        super::migration::warn_after_move(client, None, Some(name)).await;
    }
    Ok(done)
}

/// The rules of a group that end with the account's first own rule.
fn displaced_rules(row: &AccountView, change: &AccountChange) -> Vec<String> {
    if !row.rights.is_empty() {
        return Vec::new();
    }
    let own = AccountChange { rights: change.rights.clone(), ..AccountChange::default() };
    dropped::of_account_lists(&row.in_force, &own)
}

/// Says what the rights mean for the declared folders: after new rights, and if a rule closes a folder.
async fn remark_on_folders(client: &Client, name: &str, change: &AccountChange) {
    if change.folders.is_some()
        && let Ok(row) = client.account(name).await
        && !row.in_force.folders.is_empty()
        && row.in_force.rights.is_empty()
    {
        crate::output::remark(
            "outside its declared folders, the account has all rights: limit them with --rights /=list",
        );
    }
    if (change.rights.is_some() || change.folders.is_some() || change.groups.is_some())
        && let Ok(row) = client.account(name).await
        && (change.rights.is_some() && change.folders.is_none() || !row.closed_folders.is_empty())
    {
        row.remarks_on_folders().iter().for_each(|text| crate::output::remark(text));
    }
}

async fn set_enabled(connection: &ConnectionArguments, name: &str, is_enabled: bool, format: Format) -> Result<()> {
    let change = AccountChange { is_enabled: Some(is_enabled), ..AccountChange::default() };
    let client = connect(connection)?;
    let done = change_existing(&client, name, &change, false).await?;
    super::added::remark_on_kept(&done);
    if !is_enabled {
        super::queue::remark_on_events_of_account(&client, name).await;
    }
    if is_enabled
        && let Ok(row) = client.account(name).await
        && row.login_state() == flotilla_api::LoginState::Enabled
    {
        super::added::remark_on_removed_source(row.source.as_ref());
    }
    if is_enabled
        && let Ok(logins) = client.partner_logins(name).await
        && logins.iter().all(|login| login.state == flotilla_api::LoginState::Disabled)
    {
        crate::output::remark(&format!(
            "warning: all its logins are still disabled: run 'flotilla account login enable {name} LOGIN'"
        ));
    }
    answer(format, &done, |_| format!("account {name} is {}", if is_enabled { "enabled" } else { "disabled" }))
}

async fn add(connection: &ConnectionArguments, name: &str, arguments: &AccountArguments, format: Format) -> Result<()> {
    let client = connect(connection)?;
    let mut change = change(name, arguments)?;
    let added = if change.password_hash.is_some()
        || (needs_no_password(&client, &change).await?
            && !(change.password.is_some() && change.password_from.is_some()))
    {
        Added::new(name)
    } else {
        let (added, password) = Added::with_password(name, change.password.take())?;
        change.password = Some(password);
        added
    };
    let result = client.put_account(name, &change, Saving::Add.precondition()).await;
    let result = Saving::Add.answer(&format!("account {name:?}"), "account set", result);
    let done = added.show_if_held("account", format, result)?;
    super::added::remark_on_kept(&done);
    remark_on_folders(&client, name, &change).await;
    answer(format, &added, |added| added.text("account"))
}

async fn remove(connection: &ConnectionArguments, name: &str, format: Format) -> Result<()> {
    let client = connect(connection)?;
    let done = call(client.delete_account(name).await)?;
    super::added::remark_on_kept(&done);
    super::file_archive::remark_on_files_of(&client, name).await;
    super::queue::remark_on_events_of_account(&client, name).await;
    answer(format, &done, |_| format!("account {name} removed"))
}

pub(super) async fn run(command: AccountCommand, format: Format) -> Result<()> {
    match command {
        AccountCommand::List { connection, watch, list } => {
            let client = connect(&connection)?;
            list.watch(&watch, format, &client, async || call(client.accounts().await), table_of).await
        }
        AccountCommand::Show { connection, name } => {
            let row = call(connect(&connection)?.account(&name).await)?;
            answer(format, &row, one)
        }
        AccountCommand::Add { connection, name, change: arguments, invite, like: Some(original) } => {
            super::account_copy::add(
                &connect(&connection)?,
                [&name, &original],
                change(&name, &arguments)?,
                invite,
                format,
            )
            .await
        }
        AccountCommand::Add { connection, name, change: arguments, invite: to @ Some(_), .. } => {
            let new_account = Some(Box::new(change(&name, &arguments)?));
            let request = flotilla_api::InvitationRequest { to, new_account, ..Default::default() };
            super::grant::send_invitation(&connection, &name, &request, format).await
        }
        AccountCommand::Invite(arguments) => super::grant::invite(arguments, format).await,
        AccountCommand::Add { connection, name, change: arguments, invite: None, .. } => {
            add(&connection, &name, &arguments, format).await
        }
        AccountCommand::Set { connection, name, change: arguments, enable, disable, new_password, keep_others } => {
            let client = connect(&connection)?;
            let mut change = change(&name, &arguments)?;
            let mut changed = Added::new(&name);
            if new_password {
                let (made, password) = Added::with_password(&name, None)?;
                changed = made;
                change.password = Some(password);
            }
            change.is_enabled = if enable || disable { Some(enable) } else { None };
            ensure!(
                change != AccountChange::default(),
                "nothing to change: specify an option such as --new-password; see 'flotilla account set --help'"
            );
            let result = change_existing(&client, &name, &change, keep_others).await;
            let done = changed.show_if_held("account", format, result)?;
            super::added::remark_on_kept(&done);
            remark_on_folders(&client, &name, &change).await;
            if disable {
                super::queue::remark_on_events_of_account(&client, &name).await;
            }
            if new_password {
                return answer(format, &changed, |changed| changed.text("account"));
            }
            answer(format, &done, |_| format!("account {name} changed"))
        }
        AccountCommand::Enable { connection, name } => set_enabled(&connection, &name, true, format).await,
        AccountCommand::Disable { connection, name } => set_enabled(&connection, &name, false, format).await,
        AccountCommand::Sheet(arguments) => super::sheet::run(arguments, format).await,
        AccountCommand::Import(arguments) => account_import::run(arguments, format).await,
        AccountCommand::Login(command) => super::login::run(command, format).await,
        AccountCommand::Key(command) => ssh_keys::keys(command, format).await,
        AccountCommand::SecondFactor(command) => ssh_keys::factor(command, format).await,
        AccountCommand::Session(command) => account_activity::sessions(command, format).await,
        AccountCommand::Upload(command) => account_activity::uploads(command, format).await,
        AccountCommand::Remove { connection, name } => remove(&connection, &name, format).await,
    }
}

fn table_of(rows: &[AccountView]) -> Table {
    let line = |row: &AccountView| {
        [
            row.name.clone(),
            row.login_state().to_string(),
            row.used_files.to_string(),
            bytes(row.used_bytes),
            or_dash(row.quota_files),
            or_dash(row.quota_bytes.map(bytes)),
            row.source_in_words(),
        ]
    };
    if rows.iter().all(|row| row.password_expires_at.is_none()) {
        let headings = ["account", "state", "files", "bytes", "quota of files", "quota of bytes", "source"];
        return Table::new(headings, rows.iter().map(line));
    }
    let longer = |row: &AccountView| {
        let [name, state, files, bytes, quota_files, quota_bytes, source] = line(row);
        let expiry = or_dash(password_expiry(row.password_expires_at, row.has_password_expired));
        [name, state, files, bytes, quota_files, quota_bytes, source, expiry]
    };
    let headings = ["account", "state", "files", "bytes", "quota of files", "quota of bytes", "source", "password"];
    Table::new(headings, rows.iter().map(longer))
}

fn one(row: &AccountView) -> String {
    let quota_files = row.in_force.quota_files.or(row.quota_files);
    let files_max =
        quota_files.map_or_else(|| "(no quota; Files.maxPerAccount applies)".to_owned(), |files| format!("of {files}"));
    let mut lines = vec![
        ("account", row.name.clone()),
        ("state", row.login_state().to_string()),
        ("source", row.source_in_words()),
        ("made", row.created_at.to_string()),
        ("files", format!("{} {files_max}", row.used_files)),
        (
            "bytes",
            format!("{} of {}", bytes(row.used_bytes), quota(row.in_force.quota_bytes.or(row.quota_bytes).map(bytes))),
        ),
        ("version", row.version.to_string()),
    ];
    lines.extend(row.login_refusals.iter().map(|text| ("refused", text.clone())));
    lines.extend(password_expiry(row.password_expires_at, row.has_password_expired).map(|text| ("password", text)));
    lines.extend(describe(row.values().into_iter().filter(|(setting, _)| !setting.in_force)));
    lines.extend(row.closed_folders.iter().map(|path| ("closed", format!("/{path}, by a rule without rights"))));
    lines.extend(describe(row.in_force.values()));
    lines.iter().map(|(name, text)| format!("{name:<9} {text}")).collect::<Vec<_>>().join("\n")
}

fn quota(limit: Option<impl ToString>) -> String {
    limit.map_or_else(|| "any number".to_owned(), |limit| limit.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_own_rule_names_the_rules_of_the_group_that_end() {
        let rules = |folder: &str| -> Vec<flotilla_api::FolderRightsView> {
            serde_json::from_value(serde_json::json!([{ "folder": folder, "rights": ["list"] }])).unwrap()
        };
        let change = AccountChange { rights: Some(rules("in")), ..AccountChange::default() };
        let mut row = AccountView::default();
        row.in_force.rights = rules("out");
        assert_eq!(displaced_rules(&row, &change).len(), 1);
        assert!(displaced_rules(&row, &AccountChange::default()).is_empty());
        row.rights = rules("out");
        assert!(displaced_rules(&row, &change).is_empty());
    }
}
