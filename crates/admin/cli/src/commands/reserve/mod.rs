//! `flotilla reserve`

mod hand_over;
mod old_site;
mod status;

use anyhow::Result;
use clap::Subcommand;

use self::hand_over::HandOverArguments;
use self::old_site::OldSiteArguments;
use self::status::ReserveStatusArguments;
pub(super) use self::status::summary;
use crate::cli::exit_codes;
use crate::output::Format;
use crate::program::{LateFilesArguments, PromoteArguments, RehearseArguments};

#[derive(Debug, Subcommand)]
pub(crate) enum ReserveCommand {
    /// Show how much would be lost if a reserve had to take over now. Works on either cluster while the other is gone.
    Status(ReserveStatusArguments),
    /// Close the main cluster and wait until the reserve has everything, so that it can be promoted without loss.
    #[command(alias = "handover", after_help = exit_codes::HAND_OVER)]
    HandOver(HandOverArguments),
    /// Make the stopped reserve on this host the first node of a new main cluster.
    #[command(after_help = exit_codes::PROMOTE)]
    Promote(PromoteArguments),
    /// Report what a promotion would lose, and create an isolated copy of the reserve on this host. The reserve may keep running.
    Rehearse(RehearseArguments),
    /// After a promotion, show the nodes of the old cluster that have not confirmed that they have stopped.
    OldSite(OldSiteArguments),
    /// List, restore or export the files that an old cluster acknowledged and its promoted reserve lacks.
    #[command(after_help = exit_codes::LATE_FILES)]
    LateFiles(LateFilesArguments),
}

pub(super) async fn run(command: ReserveCommand, format: Format) -> Result<()> {
    match command {
        ReserveCommand::Status(arguments) => status::run(&arguments, format).await,
        ReserveCommand::HandOver(arguments) => hand_over::run(&arguments, format).await,
        ReserveCommand::OldSite(arguments) => old_site::run(&arguments, format).await,
        ReserveCommand::Promote(_) | ReserveCommand::Rehearse(_) | ReserveCommand::LateFiles(_) => {
            unreachable!("the program runs this command")
        }
    }
}
