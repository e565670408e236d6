//! `flotilla grant` and `flotilla account invite`

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{GrantQuery, GrantView, InvitationRequest};

use super::call;
use crate::cli::units::Lifetime;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};

#[derive(Debug, Args)]
pub(crate) struct InviteArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The name of an account, or of one of its logins.
    name: String,
    /// The mail address, which becomes the login's contact. Default: the present contact.
    #[arg(long, value_name = "ADDRESS")]
    to: Option<String>,
    /// The language of the mails, such as de. Default: PartnerPage.language.
    #[arg(long)]
    language: Option<String>,
    /// How long the link works, such as 3d. Default: Passwords.invitationLifetime.
    #[arg(long, value_name = "DURATION")]
    lifetime: Option<Lifetime>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum GrantCommand {
    /// Show invitations, password resets and links, newest first.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only the grants of this account.
        #[arg(long)]
        account: Option<String>,
        /// Only the grants with this purpose.
        #[arg(long, value_parser = ["invitation", "reset", "link"])]
        purpose: Option<String>,
        /// Only the grants that can still be used.
        #[arg(long)]
        open: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one grant, and what has become of its mail.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The grant's id, as shown by `list`.
        id: u64,
    },
    /// Revoke a grant. A password or key that was already set with it stays.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The grant's id, as shown by `list`.
        id: u64,
    },
}

pub(super) async fn invite(arguments: InviteArguments, format: Format) -> Result<()> {
    let InviteArguments { connection, name, to, language, lifetime } = arguments;
    let request =
        InvitationRequest { to, language, lifetime_s: lifetime.map(|lifetime| lifetime.0), new_account: None };
    send_invitation(&connection, &name, &request, format).await
}

pub(super) async fn send_invitation(
    connection: &ConnectionArguments,
    name: &str,
    request: &InvitationRequest,
    format: Format,
) -> Result<()> {
    let made = call(connect(connection)?.invite_login(name, request).await)?;
    let added = request.new_account.as_ref().map(|_| format!("account {name} added\n")).unwrap_or_default();
    answer(format, &made, |made| {
        format!("{added}invitation {} is being mailed to {}; it works until {:.0}", made.id, made.to, made.expires_at)
    })
}

pub(super) async fn run(command: GrantCommand, format: Format) -> Result<()> {
    match command {
        GrantCommand::List { connection, account, purpose, open, list } => {
            let client = connect(&connection)?;
            let query = GrantQuery { limit: None, cursor: None, account, purpose, open };
            let fetch = async |cursor: Option<u64>, size: usize| {
                let page = call(client.grants(&GrantQuery { cursor, limit: Some(size), ..query.clone() }).await)?;
                anyhow::Ok((page.items, page.next_cursor))
            };
            let ask = async || list.collect(table_of, &fetch).await;
            list.show(&WatchArguments::ONCE, format, &client, ask, |page| page.text(table_of)).await
        }
        GrantCommand::Show { connection, id } => answer(format, &call(connect(&connection)?.grant(id).await)?, one),
        GrantCommand::Remove { connection, id } => {
            let done = call(connect(&connection)?.revoke_grant(id).await)?;
            super::added::remark_on_kept(&done);
            answer(format, &done, |_| format!("grant {id} no longer works"))
        }
    }
}

fn table_of(rows: &[GrantView]) -> Table {
    let line = |row: &GrantView| {
        [
            row.id.to_string(),
            row.purpose.clone(),
            row.account.clone(),
            or_dash(row.login.clone()),
            row.to.clone(),
            format!("{}{}", row.status, if row.pgp_key_waits { ", key waits" } else { "" }),
            row.mail.clone(),
            format!("{:.0}", row.expires_at),
        ]
    };
    Table::new(["id", "purpose", "account", "login", "to", "status", "mail", "expires"], rows.iter().map(line))
}

fn one(row: &GrantView) -> String {
    let event = row.mail_event.map(|event| format!(": see 'flotilla queue show {event}'")).unwrap_or_default();
    let key = |name: &String| {
        let remedy = format!(
            " waits: confirm it with the partner, then 'flotilla account set {} --pgp-key {name}'",
            row.account
        );
        format!("{name}{}", if row.pgp_key_waits { remedy.as_str() } else { "" })
    };
    let lines = [
        ("grant", Some(format!("{} ({})", row.id, row.purpose))),
        ("account", Some(row.account.clone())),
        ("login", row.login.clone()),
        ("to", Some(row.to.clone())),
        ("status", Some(row.status.clone())),
        ("made", Some(format!("{:.0} by {}", row.created_at, row.made_by))),
        ("expires", Some(format!("{:.0}", row.expires_at))),
        ("mail", Some(format!("{}{event}", row.mail))),
        ("key", row.pgp_key.as_ref().map(key)),
        ("tested", row.tested_at.map(|at| format!("{at:.0}"))),
    ];
    lines.into_iter().filter_map(|(name, text)| Some(format!("{name:<8} {}", text?))).collect::<Vec<_>>().join("\n")
}
