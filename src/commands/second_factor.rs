//! `flotilla admin second-factor`

use anyhow::Result;
use clap::Subcommand;
use flotilla_client::api::SecondFactorEnrolment;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum SecondFactorCommand {
    /// Make a second factor of one's own (--url, --user): prints what the authenticator needs, and recovery codes, this once.
    Enrol {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Confirm the authenticator with a code. From then on, each login needs one.
    Confirm {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The code that the authenticator shows.
        code: String,
    },
    /// Take the second factor of another administrator away.
    Reset {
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
        SecondFactorCommand::Reset { connection, name } => {
            let done = call(connect(&connection)?.reset_second_factor(&name).await)?;
            answer(format, &done, |_| format!("{name} needs no code any more"))
        }
    }
}

fn text(made: &SecondFactorEnrolment, name: &str) -> String {
    format!(
        "{}\n\nor, to type in: {}\n\nRecovery codes, each good once:\n  {}\n\nShown once. Then: flotilla admin second-factor confirm {name} CODE",
        made.uri,
        made.secret,
        made.recovery_codes.join("\n  ")
    )
}
