//! `flotilla api-token`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{ApiTokenRequest, ApiTokenView};

use super::administrator::named_role;
use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::output::{Format, answer, or_dash, table};

#[derive(Debug, Subcommand)]
pub(crate) enum ApiTokenCommand {
    /// Create a token that lets a program act for an administrator. It is shown only once.
    Create {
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
        /// Administrator who owns the token. Required when connecting through a member's folder, and not allowed otherwise.
        #[arg(long, conflicts_with = "url")]
        owner: Option<String>,
    },
    /// Show the tokens of all administrators.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Revoke a token on all nodes.
    Revoke {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

const DAY_S: u64 = 86_400;

pub(super) async fn run(command: ApiTokenCommand, format: Format) -> Result<()> {
    match command {
        ApiTokenCommand::Create { connection, name, role, days, description, owner } => {
            let lifetime_s = days.map(|days| days * DAY_S);
            let request = ApiTokenRequest { name, role: named_role(&role)?, lifetime_s, description, owner };
            let made = call(connect(&connection)?.create_api_token(&request).await)?;
            answer(format, &made, |made| {
                let end =
                    made.view.expires_at.map_or_else(|| "until it is revoked".to_owned(), |end| format!("until {end}"));
                let (owner, role) = (&made.view.owner, made.view.role.name());
                format!("{}\n\nShown once. Acts for {owner} as {role}, {end}.", made.token)
            })
        }
        ApiTokenCommand::List { connection } => {
            let rows = call(connect(&connection)?.api_tokens().await)?;
            answer(format, &rows, |rows| list(rows))
        }
        ApiTokenCommand::Revoke { connection, name } => {
            let done = call(connect(&connection)?.revoke_api_token(&name).await)?;
            answer(format, &done, |_| format!("API token {name} revoked"))
        }
    }
}

fn list(rows: &[ApiTokenView]) -> String {
    let line = |row: &ApiTokenView| {
        [
            row.name.clone(),
            row.owner.clone(),
            row.role.name().to_owned(),
            or_dash(row.expires_at),
            or_dash(row.last_used_at),
            row.description.clone(),
        ]
    };
    table(["token", "owner", "role", "expires", "used here", "for"], rows.iter().map(line))
}
