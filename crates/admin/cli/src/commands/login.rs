//! `flotilla account login`

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{PartnerLoginChange, PartnerLoginView};
use flotilla_model::LoginKind;

use super::account_settings::{SettingArguments, describe};
use super::added::{Added, Saving};
use super::call;
use super::dropped::{self, Dropped};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, remark};
use crate::standard_input::{read_line, read_new_password};

#[derive(Debug, Subcommand)]
pub(crate) enum AccountLoginCommand {
    /// Show the logins of an account, with their credentials and their last use.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The account.
        account: String,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one login.
    Show(LoginName),
    /// Give a person or a program a login of its own. Its limits apply in addition to the account's.
    Add(Box<LoginSettings>),
    /// Change a login, and keep the rest of its settings.
    Set(Box<LoginSettings>),
    /// Allow a disabled login again.
    Enable(LoginName),
    /// Block one login, and end its sessions. The account's other logins continue.
    Disable(LoginName),
    /// Remove a login with its credentials, and end its sessions. The files and the records stay.
    Remove(LoginName),
}

#[derive(Debug, Args)]
pub(crate) struct LoginName {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The account.
    account: String,
    /// The login's name, such as ann@example.org. The first login has the account's name.
    login: String,
}

#[derive(Debug, Args)]
pub(crate) struct LoginSettings {
    #[command(flatten)]
    of: LoginName,
    /// The kind of user. A new login needs this.
    #[arg(long, value_parser = LoginKind::ALL.map(LoginKind::name))]
    kind: Option<String>,
    /// Generate a password and print it once.
    #[arg(long, conflicts_with_all = ["password_stdin", "password_hash_stdin"])]
    new_password: bool,
    /// Read the password from the first line of standard input.
    #[arg(long)]
    password_stdin: bool,
    /// Read a password hash from standard input instead, as another server stores it.
    #[arg(long, conflicts_with = "password_stdin")]
    password_hash_stdin: bool,
    #[command(flatten)]
    settings: SettingArguments<PartnerLoginChange>,
}

pub(super) async fn run(command: AccountLoginCommand, format: Format) -> Result<()> {
    match command {
        AccountLoginCommand::List { connection, account, list } => {
            list.print(format, call(connect(&connection)?.partner_logins(&account).await)?, table_of)
        }
        AccountLoginCommand::Show(LoginName { connection, account, login }) => {
            answer(format, &call(connect(&connection)?.partner_login(&account, &login).await)?, one)
        }
        AccountLoginCommand::Add(arguments) => save(*arguments, Saving::Add, format).await,
        AccountLoginCommand::Set(arguments) => save(*arguments, Saving::Set, format).await,
        AccountLoginCommand::Enable(of) => set_enabled(of, true, format).await,
        AccountLoginCommand::Disable(of) => set_enabled(of, false, format).await,
        AccountLoginCommand::Remove(LoginName { connection, account, login }) => {
            let done = call(connect(&connection)?.delete_partner_login(&account, &login).await)?;
            answer(format, &done, |_| format!("login {login} removed"))
        }
    }
}

async fn save(arguments: LoginSettings, saving: Saving, format: Format) -> Result<()> {
    let LoginName { connection, account, login } = &arguments.of;
    let kind = LoginKind::ALL.into_iter().find(|kind| arguments.kind.as_deref() == Some(kind.name()));
    ensure!(kind.is_some() || saving == Saving::Set, "a new login needs --kind person or --kind program");
    let mut change = PartnerLoginChange { kind, ..arguments.settings.read()? };
    let mut added = Added::new(login);
    if arguments.new_password || arguments.password_stdin {
        let given = arguments.password_stdin.then(|| read_new_password(login)).transpose()?;
        let (made, password) = Added::with_password(login, given)?;
        added = made;
        change.password = Some(password);
    } else if arguments.password_hash_stdin {
        change.password_hash = Some(read_line("the hash")?.trim().to_owned());
    }
    ensure!(change != PartnerLoginChange::default(), "nothing to change: see 'flotilla account login set --help'");
    let client = connect(connection)?;
    let mut parts = Vec::new();
    if saving == Saving::Set {
        // With a kind, the request would create a login whose name is mistyped.
        let former = call(client.partner_login(account, login).await)?;
        parts = dropped::of_account_lists(&former, &change);
    }
    let loss = Dropped::ask(&format!("login {login}"), parts, dropped::WHOLE_LIST)?;
    let result = client.put_partner_login(account, login, &change, saving.precondition()).await;
    let result = loss.report(saving.answer(&format!("login {login:?}"), "account login set", result));
    let done = added.show_if_held("login", format, result)?;
    super::added::remark_on_kept(&done);
    answer(format, &added, |added| added.text("login"))?;
    let row = call(client.partner_login(account, login).await)?;
    row.warnings.iter().for_each(|warning| remark(warning));
    if !row.has_password && row.ssh_keys == 0 {
        remark(&format!(
            "{login} has no credential yet: invite it, or add a key with 'flotilla account key add {login} FILE'"
        ));
    }
    Ok(())
}

async fn set_enabled(of: LoginName, is_enabled: bool, format: Format) -> Result<()> {
    let change = PartnerLoginChange { is_enabled: Some(is_enabled), ..PartnerLoginChange::default() };
    let client = connect(&of.connection)?;
    let done = call(client.put_partner_login(&of.account, &of.login, &change, None).await)?;
    if is_enabled
        && of.login == of.account
        && let Ok(row) = client.account(&of.account).await
    {
        super::added::remark_on_removed_source(row.source.as_ref());
    }
    answer(format, &done, |_| format!("login {} is {}", of.login, if is_enabled { "enabled" } else { "disabled" }))
}

/// An account as a record names it.
pub(super) fn with_login(account: &str, login: Option<&str>) -> String {
    login.map_or_else(|| account.to_owned(), |login| format!("{account} ({login})"))
}

fn protocols(row: &PartnerLoginView) -> String {
    row.usable_protocols.iter().map(|protocol| protocol.name()).collect::<Vec<_>>().join(" ")
}

fn table_of(rows: &[PartnerLoginView]) -> Table {
    let line = |row: &PartnerLoginView| {
        [
            row.name.clone(),
            row.kind_in_words().to_owned(),
            row.state.to_string(),
            row.credentials_in_words(),
            protocols(row),
            or_dash(row.last_use.as_ref().map(|last| last.at)),
        ]
    };
    Table::new(["login", "kind", "state", "credentials", "protocols", "last used"], rows.iter().map(line))
}

fn one(row: &PartnerLoginView) -> String {
    let last_use = row.last_use.as_ref();
    let last_use =
        last_use.map(|last| format!("{} over {} from {} ({})", last.at, last.protocol, last.remote, last.means));
    let mut lines = vec![
        ("name", row.name.clone()),
        ("account", row.account.clone()),
        ("kind", row.kind_in_words().to_owned()),
        ("state", row.state.to_string()),
        ("credentials", row.credentials_in_words()),
        ("usable over", protocols(row)),
        ("last used", or_dash(last_use)),
        ("made", row.created_at.to_string()),
    ];
    lines.extend(row.password_expires_at.map(|at| ("password", format!("valid until {at}"))));
    lines.extend(describe(row.values()));
    lines.extend(row.warnings.iter().map(|warning| ("warning", warning.clone())));
    lines.iter().map(|(name, text)| format!("{name:<11} {text}")).collect::<Vec<_>>().join("\n")
}
