//! `flotilla api-token`

use anyhow::{Context, Result};
use clap::Subcommand;
use flotilla_api::{ApiTokenRequest, ApiTokenView};

use super::administrator::named_role;
use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};

#[derive(Debug, Subcommand)]
pub(crate) enum ApiTokenCommand {
    /// Create a token that lets a program act for an administrator. It is shown only once.
    #[command(alias = "create")]
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Name of the token, as recorded in the audit log.
        name: String,
        /// Role of the token, at most that of its owner. administrator: full access; operator: manage events and nodes; auditor: read only.
        #[arg(long, default_value = "auditor", value_parser = ["administrator", "operator", "auditor", "delegate"])]
        role: String,
        /// How long the token is valid, in days. [default: until it is revoked]
        #[arg(long, value_parser = units::days::<1, 3650>)]
        days: Option<u64>,
        /// The purpose of the token.
        #[arg(long)]
        description: Option<String>,
        /// Administrator who owns the token. Required when connecting through a node's folder, and not allowed otherwise.
        #[arg(long, conflicts_with = "url")]
        owner: Option<String>,
    },
    /// Show the tokens of all administrators.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one token, without its secret.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Revoke a token on all nodes.
    #[command(alias = "revoke")]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

const DAY_S: u64 = 86_400;

pub(super) async fn run(command: ApiTokenCommand, format: Format) -> Result<()> {
    match command {
        ApiTokenCommand::Add { connection, name, role, days, description, owner } => {
            let lifetime_s = days.map(|days| days * DAY_S);
            let request = ApiTokenRequest { name, role: named_role(&role)?, lifetime_s, description, owner };
            let made = call(connect(&connection)?.create_api_token(&request).await)?;
            answer(format, &made, |made| {
                let end =
                    made.view.expires_at.map_or_else(|| "until it is revoked".to_owned(), |end| format!("until {end}"));
                let owner = &made.view.owner;
                let role = made.view.role.name();
                format!("{}\n\nShown once. Acts for {owner} as {role}, {end}.", made.token)
            })
        }
        ApiTokenCommand::List { connection, list } => {
            list.print(format, call(connect(&connection)?.api_tokens().await)?, table_of)
        }
        ApiTokenCommand::Show { connection, name } => {
            let row = call(connect(&connection)?.api_tokens().await)?.into_iter().find(|row| row.name == name);
            let row = row.with_context(|| format!("there is no API token {name:?}: see 'flotilla api-token list'"))?;
            answer(format, &row, |row| table_of(std::slice::from_ref(row)).to_string())
        }
        ApiTokenCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.revoke_api_token(&name).await)?;
            super::added::remark_on_kept(&done);
            answer(format, &done, |_| format!("API token {name} revoked"))
        }
    }
}

fn table_of(rows: &[ApiTokenView]) -> Table {
    let line = |row: &ApiTokenView| {
        [
            row.name.clone(),
            row.owner.clone(),
            row.role.name().to_owned(),
            if row.is_refused { "refused: former staff may hold it".to_owned() } else { or_dash(row.expires_at) },
            or_dash(row.last_used_at),
            row.description.clone(),
        ]
    };
    Table::new(["token", "owner", "role", "expires", "used here", "for"], rows.iter().map(line))
}
