//! `flotilla admin second-factor`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::SecondFactorEnrolment;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum SecondFactorCommand {
    /// Set up your own second factor (--url, --user). Prints the authenticator's secret and the recovery codes once.
    #[command(aliases = ["enroll", "add"])]
    Enrol {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Confirm the authenticator with a code. From then on, every login requires a code.
    Confirm {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The code that the authenticator shows.
        code: String,
    },
    /// Remove another administrator's second factor.
    #[command(alias = "reset")]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

pub(super) async fn run(command: SecondFactorCommand, format: Format) -> Result<()> {
    match command {
        SecondFactorCommand::Enrol { connection, name } => {
            let made = call(connect(&connection)?.enrol_second_factor(&name).await)?;
            answer(format, &made, |made| text(made, &name))
        }
        SecondFactorCommand::Confirm { connection, name, code } => {
            let done = call(connect(&connection)?.confirm_second_factor(&name, &code).await)?;
            answer(format, &done, |_| format!("from now on {name} needs a code to log in"))
        }
        SecondFactorCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.reset_second_factor(&name).await)?;
            answer(format, &done, |_| {
                format!("the second factor of {name} was removed; anybody who knows the password can set up a new one")
            })
        }
    }
}

fn text(made: &SecondFactorEnrolment, name: &str) -> String {
    format!(
        "{}\n\nor enter it manually: {}\n\nRecovery codes, each valid once:\n  {}\n\nShown once. Then: flotilla admin second-factor confirm {name} CODE",
        made.uri,
        made.secret,
        made.recovery_codes.join("\n  ")
    )
}
