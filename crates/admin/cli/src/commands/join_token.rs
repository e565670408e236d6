//! `flotilla join-token`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{JoinTokenAnswer, JoinTokenRequest};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::output::{Format, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum JoinTokenCommand {
    /// Print a token that lets one node join the cluster.
    #[command(alias = "create")]
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// How long the token is valid, in seconds or with a unit, such as 2h.
        #[arg(long, default_value_t = 3600, value_parser = units::seconds::<60, 604_800>)]
        lifetime: u64,
    },
}

pub(super) async fn run(command: JoinTokenCommand, format: Format) -> Result<()> {
    let JoinTokenCommand::Add { connection, lifetime } = command;
    let request = JoinTokenRequest { lifetime_s: Some(lifetime) };
    let token: JoinTokenAnswer = call(connect(&connection)?.create_join_token(&request).await)?;
    answer(format, &token, |token| {
        format!(
            "{}\n\nValid for one node until {}. On that node:\n  flotilla join --name HOST --primary {} --token TOKEN",
            token.token, token.expires_at, token.url
        )
    })
}
