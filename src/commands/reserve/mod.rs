//! `flotilla reserve`

mod hand_over;
mod status;

use anyhow::Result;
use clap::Subcommand;

use self::hand_over::HandOverArguments;
use self::status::ReserveStatusArguments;
pub(super) use self::status::summary;
use crate::cli::exit_codes;
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub(crate) enum ReserveCommand {
    /// Show how much would be lost if a reserve had to take over now. Works on either site while the other is gone.
    Status(ReserveStatusArguments),
    /// Close the main site and wait until the reserve has everything, so that it can be promoted without loss.
    #[command(after_help = exit_codes::HAND_OVER)]
    HandOver(HandOverArguments),
}

pub(super) async fn run(command: ReserveCommand, format: Format) -> Result<()> {
    match command {
        ReserveCommand::Status(arguments) => status::run(&arguments, format).await,
        ReserveCommand::HandOver(arguments) => hand_over::run(&arguments, format).await,
    }
}
