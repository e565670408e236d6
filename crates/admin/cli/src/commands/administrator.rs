//! `flotilla admin`

use anyhow::{Result, bail};
use clap::{ArgGroup, Args, Subcommand};
use flotilla_api::{AdministratorChange, AdministratorView, Done, LoginState, SourceKind};
use flotilla_client::Client;
use flotilla_model::AdministratorRole;
use serde::Deserialize;
use serde::de::IntoDeserializer;

use super::added::{Added, Saving};
use super::dropped::{self, Dropped};
use super::{administrator_certificate, call, second_factor};
use crate::cli::ConnectionArguments;
use crate::commands::administrator_certificate::AdministratorCertificateCommand;
use crate::commands::second_factor::SecondFactorCommand;
use crate::connection::connect;
use crate::exit::{USAGE, coded};
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};
use crate::standard_input::read_new_password;

const ROLES: [&str; 4] = ["administrator", "operator", "auditor", "delegate"];

#[derive(Debug, Subcommand)]
pub(crate) enum AdministratorCommand {
    /// Show all administrators.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one administrator.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Create an administrator. Without --password-stdin, a password is created and printed once.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// administrator: full access; operator: manage events and nodes; auditor: read only; delegate: manage the named accounts and groups.
        #[arg(long, default_value = "auditor", value_parser = ROLES)]
        role: String,
        #[command(flatten)]
        delegation: DelegationArguments,
        /// Read the password from the first line of standard input.
        #[arg(long)]
        password_stdin: bool,
        /// The password is valid for one login, at which it must be changed.
        #[arg(long)]
        must_change: bool,
        /// Give the right to import, put, get and move partners' files.
        #[arg(long)]
        handle_files: bool,
    },
    /// Change an administrator's role, accounts, groups or password, and keep the rest.
    #[command(group(
        ArgGroup::new("change")
            .required(true)
            .multiple(true)
            .args(["role", "accounts", "no_accounts", "groups", "password_stdin", "new_password", "must_change", "handle_files", "no_handle_files"])
    ))]
    Set {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// administrator: full access; operator: manage events and nodes; auditor: read only; delegate: manage the named accounts and groups. A new
        /// role ends the administrator's sessions.
        #[arg(long, value_parser = ROLES)]
        role: Option<String>,
        #[command(flatten)]
        delegation: DelegationArguments,
        /// Read a new password from the first line of standard input.
        #[arg(long)]
        password_stdin: bool,
        /// Generate a new password and print it once.
        #[arg(long, conflicts_with = "password_stdin")]
        new_password: bool,
        /// The password is valid for one login, at which it must be changed.
        #[arg(long)]
        must_change: bool,
        /// Give the right to import, put, get and move partners' files.
        #[arg(long)]
        handle_files: bool,
        /// Withdraw that right.
        #[arg(long, conflicts_with = "handle_files")]
        no_handle_files: bool,
    },
    /// Set the password of an administrator. Without --password-stdin, one is created and printed once.
    Password {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Read the password from the first line of standard input.
        #[arg(long)]
        password_stdin: bool,
        /// The password is valid for one login, at which it must be changed.
        #[arg(long)]
        must_change: bool,
    },
    /// Change an administrator's role. This ends their sessions.
    Role {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// administrator: full access; operator: manage events and nodes; auditor: read only; delegate: manage the named accounts and groups.
        #[arg(value_parser = ROLES)]
        role: String,
        #[command(flatten)]
        delegation: DelegationArguments,
    },
    /// Unlock an administrator who was locked out after failed logins.
    Unlock {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Disable an administrator, ending their sessions and API tokens. The last user with the administrator role cannot be disabled.
    ///
    /// Passwords, keys and tokens that they have set for others can stop working. 'flotilla admin show NAME' lists them beforehand.
    Disable {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Enable a disabled administrator.
    Enable {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Client certificates that administrators and their programs use to log in.
    #[command(subcommand)]
    Certificate(AdministratorCertificateCommand),
    /// One-time codes in addition to the password.
    #[command(subcommand)]
    SecondFactor(SecondFactorCommand),
    /// Remove an administrator. The last one cannot be removed.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct DelegationArguments {
    /// An account that the delegate manages; may be repeated. Replaces the previous list.
    #[arg(long = "account", value_name = "NAME")]
    accounts: Vec<String>,
    /// Take all single accounts from the delegate.
    #[arg(long, conflicts_with = "accounts")]
    no_accounts: bool,
    /// A group whose members the delegate may add and change; may be repeated. Replaces the previous list; `none` empties it.
    #[arg(long = "group", value_name = "NAME")]
    groups: Vec<String>,
}

/// Parses a role from its user-facing name.
pub(super) fn named_role(name: &str) -> Result<AdministratorRole> {
    let role: Result<_, serde::de::value::Error> = Deserialize::deserialize(name.into_deserializer());
    Ok(role?)
}

fn given(name: &str, password_stdin: bool) -> Result<Option<String>> {
    if password_stdin { read_new_password(name).map(Some) } else { Ok(None) }
}

/// The part of a change that sets a role, a delegate's accounts and groups, or both. A list that is not given stays as it is.
fn role_change(role: Option<&str>, delegation: DelegationArguments) -> Result<AdministratorChange> {
    let DelegationArguments { accounts, groups, no_accounts } = delegation;
    let groups = match groups.as_slice() {
        [] => None,
        [only] if only == "none" => Some(Vec::new()),
        _ => Some(groups),
    };
    let accounts = Some(accounts).filter(|accounts| no_accounts || !accounts.is_empty());
    match (role, accounts.is_some() || groups.is_some()) {
        (Some("delegate"), false) => {
            return Err(coded(USAGE, "name the accounts that the delegate manages: --account NAME or --group NAME"));
        }
        (Some("delegate") | None, _) | (_, false) => {}
        _ => {
            return Err(coded(
                USAGE,
                format!("--{} requires --role delegate", if accounts.is_some() { "account" } else { "group" }),
            ));
        }
    }
    Ok(AdministratorChange {
        role: role.map(named_role).transpose()?,
        accounts,
        groups,
        ..AdministratorChange::default()
    })
}

async fn change_existing(client: &Client, name: &str, change: &AdministratorChange) -> Result<Done> {
    let mut parts = Vec::new();
    if (change.accounts.is_some() || change.groups.is_some())
        && let Some(former) = dropped::stored(client.administrator(name).await)?
    {
        let accounts = former.accounts.unwrap_or_default();
        parts.extend(dropped::of_list("--account", &accounts, change.accounts.as_deref().unwrap_or_default()));
        parts.extend(dropped::of_list("--group", &former.groups, change.groups.as_deref().unwrap_or_default()));
    }
    let loss = Dropped::ask(&format!("administrator {name}"), parts, dropped::WHOLE_LIST)?;
    match client.change_administrator(name, change).await {
        Err(error) if error.problem().is_some_and(|problem| problem.code == "not-found") => {
            bail!("there is no administrator {name:?}: add one with 'flotilla admin add'")
        }
        answer => loss.report(call(answer)),
    }
}

/// Saves `change` together with a password, which is generated unless standard input has it.
async fn save_with_password(
    client: &Client,
    name: &str,
    change: AdministratorChange,
    password_stdin: bool,
    saving: Saving,
    format: Format,
) -> Result<()> {
    let (added, password) = Added::with_password(name, given(name, password_stdin)?)?;
    let change = AdministratorChange { password: Some(password), ..change };
    let result = match saving {
        Saving::Add => saving.answer(
            &format!("administrator {name:?}"),
            "admin set",
            client.add_administrator(name, &change).await,
        ),
        Saving::Set => change_existing(client, name, &change).await,
    };
    let done = added.show_if_held("administrator", format, result)?;
    super::added::remark_on_kept(&done);
    answer(format, &added, |added| added.text("administrator"))
}

async fn disable(connection: &ConnectionArguments, name: &str, format: Format) -> Result<()> {
    let done = call(connect(connection)?.set_administrator_enabled(name, false).await)?;
    super::added::remark_on_kept(&done);
    answer(format, &done, |_| {
        format!("administrator {name} is disabled; their sessions and API tokens are no longer valid")
    })
}

/// Enabling and unlocking each remove only one obstacle to a login.
async fn report_admitted(client: &Client, name: &str, done: &Done, format: Format) -> Result<()> {
    let found = client.administrator(name).await;
    if let Ok(row) = &found
        && row.login_state() == LoginState::Enabled
    {
        super::added::remark_on_removed_source(row.source.as_ref());
    }
    let text = match found {
        Ok(row) if row.login_state() != LoginState::Enabled => format!("still cannot log in: {}", standing(&row)),
        Ok(row) if row.needs_new_password => {
            format!("still needs a password: run 'flotilla admin set {name} --new-password'")
        }
        _ => "may log in again".to_owned(),
    };
    answer(format, done, |_| format!("administrator {name} {text}"))
}

pub(super) async fn run(command: AdministratorCommand, format: Format) -> Result<()> {
    match command {
        AdministratorCommand::List { connection, list } => {
            list.print(format, call(connect(&connection)?.administrators().await)?, table_of)
        }
        AdministratorCommand::Show { connection, name } => {
            let row = call(connect(&connection)?.administrator(&name).await)?;
            answer(format, &row, one)
        }
        AdministratorCommand::Add { connection, name, role, delegation, password_stdin, must_change, handle_files } => {
            let mut change = role_change(Some(&role), delegation)?;
            change.handles_files = handle_files.then_some(true);
            change.must_change_password = must_change.then_some(true);
            save_with_password(&connect(&connection)?, &name, change, password_stdin, Saving::Add, format).await
        }
        AdministratorCommand::Set {
            connection,
            name,
            role,
            delegation,
            password_stdin,
            new_password,
            must_change,
            handle_files,
            no_handle_files,
        } => {
            let mut change = role_change(role.as_deref(), delegation)?;
            change.handles_files = (handle_files || no_handle_files).then_some(handle_files);
            change.must_change_password = must_change.then_some(true);
            let client = connect(&connection)?;
            if password_stdin || new_password {
                return save_with_password(&client, &name, change, password_stdin, Saving::Set, format).await;
            }
            let done = change_existing(&client, &name, &change).await?;
            super::added::remark_on_kept(&done);
            answer(format, &done, |_| format!("administrator {name} changed"))
        }
        AdministratorCommand::Password { connection, name, password_stdin, must_change } => {
            let change =
                AdministratorChange { must_change_password: must_change.then_some(true), ..Default::default() };
            save_with_password(&connect(&connection)?, &name, change, password_stdin, Saving::Set, format).await
        }
        AdministratorCommand::Role { connection, name, role, delegation } => {
            let change = role_change(Some(&role), delegation)?;
            let done = change_existing(&connect(&connection)?, &name, &change).await?;
            super::added::remark_on_kept(&done);
            answer(format, &done, |_| format!("administrator {name} has the role {role}"))
        }
        AdministratorCommand::Unlock { connection, name } => {
            let client = connect(&connection)?;
            let done = call(client.unlock_administrator(&name).await)?;
            report_admitted(&client, &name, &done, format).await
        }
        AdministratorCommand::Disable { connection, name } => disable(&connection, &name, format).await,
        AdministratorCommand::Enable { connection, name } => {
            let client = connect(&connection)?;
            let done = call(client.set_administrator_enabled(&name, true).await)?;
            report_admitted(&client, &name, &done, format).await
        }
        AdministratorCommand::Certificate(command) => administrator_certificate::run(command, format).await,
        AdministratorCommand::SecondFactor(command) => second_factor::run(command, format).await,
        AdministratorCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.delete_administrator(&name).await)?;
            super::added::remark_on_kept(&done);
            answer(format, &done, |_| format!("administrator {name} removed"))
        }
    }
}

fn table_of(rows: &[AdministratorView]) -> Table {
    let line =
        |row: &AdministratorView| [row.name.clone(), role(row), log_in(row), standing(row), row.source_in_words()];
    let expiry = |row: &AdministratorView| password_expiry(row.password_expires_at, row.has_password_expired);
    if rows.iter().all(|row| row.password_expires_at.is_none()) {
        return Table::new(["administrator", "role", "login", "state", "source"], rows.iter().map(line));
    }
    let longer = |row: &AdministratorView| {
        let [name, role, login, state, source] = line(row);
        [name, role, login, state, source, or_dash(expiry(row))]
    };
    Table::new(["administrator", "role", "login", "state", "source", "password"], rows.iter().map(longer))
}

fn role(row: &AdministratorView) -> String {
    let groups = row.groups.iter().map(|group| format!("the group {group}"));
    let managed: Vec<String> = groups.chain(row.accounts.iter().flatten().cloned()).collect();
    if managed.is_empty() {
        row.role.name().to_owned()
    } else {
        format!("{} of {}", row.role.name(), managed.join(", "))
    }
}

fn log_in(row: &AdministratorView) -> String {
    let first = match row.source.as_ref().map(|source| source.kind) {
        None | Some(SourceKind::Local) => "password",
        Some(SourceKind::Directory) => "directory password",
        Some(SourceKind::SignOn) => return "single sign-on".to_owned(),
        Some(SourceKind::Removed) => return "-".to_owned(),
    };
    if row.has_second_factor { format!("{first} and code") } else { first.to_owned() }
}

fn standing(row: &AdministratorView) -> String {
    match (row.login_state(), row.locked_until) {
        (LoginState::Enabled | LoginState::Locked, Some(end)) => format!("locked until {end}"),
        (LoginState::Enabled, None) if row.needs_new_password => "needs a password reset".to_owned(),
        (LoginState::Enabled, None) if row.must_change_password || row.has_password_expired => {
            "has to change the password".to_owned()
        }
        (LoginState::Enabled, None) if row.must_enrol_second_factor => "has to set up a second factor".to_owned(),
        (state, _) => state.to_string(),
    }
}

fn one(row: &AdministratorView) -> String {
    let lines = [
        ("administrator", row.name.clone()),
        ("role", role(row)),
        ("login", log_in(row)),
        ("state", standing(row)),
        ("source", row.source_in_words()),
    ];
    let expiry = password_expiry(row.password_expires_at, row.has_password_expired).map(|text| ("password", text));
    let files = row.handles_files.then(|| ("files", "may import, put, get and move them".to_owned()));
    lines
        .into_iter()
        .chain(expiry)
        .chain(files)
        .chain(row.if_disabled.iter().map(|effect| ("if disabled", effect.clone())))
        .map(|(name, text)| format!("{name:<15}{text}"))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Such as `expires 2027-03-28T09:30:00Z`. `None` if the password does not expire.
pub(super) fn password_expiry(at: Option<jiff::Timestamp>, has_expired: bool) -> Option<String> {
    at.map(|at| format!("{} {at:.0}", if has_expired { "expired" } else { "expires" }))
}
