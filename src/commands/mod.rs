//! The commands that need a node's internals, the process's log or the embedded manual. `flotilla_cli` declares their arguments, and
//! implements all other commands.
//!
//! | file | subject |
//! |---|---|
//! | `node`, `start`, `root_key` | `init`, `join`, `run` and `start`; the note about a new node's root key |
//! | `backup`, `restore`, `recover`, `reserve` | backups, and the ways to continue after a disaster |
//! | `recovery_report` | the report and the exit code that those ways share |
//! | `edge` | `edge run` |
//! | `documentation` | `manual` |

mod backup;
mod documentation;
mod edge;
mod node;
mod recover;
mod recovery_report;
mod reserve;
mod restore;
mod root_key;
mod start;

use anyhow::Result;
use flotilla_cli::block_on;
use flotilla_cli::output::Format;
use flotilla_cli::program::ProgramCommand;

pub(crate) fn run(command: ProgramCommand, format: Format) -> Result<()> {
    match command {
        ProgramCommand::Run(arguments) => node::run(&arguments),
        ProgramCommand::Start(arguments) => start::run(&arguments),
        ProgramCommand::RunEdge { dir } => edge::relay(&dir),
        ProgramCommand::Manual(arguments) => documentation::run(&arguments, format),
        ProgramCommand::Init(arguments) => block_on(Box::pin(node::init(&arguments, format))),
        ProgramCommand::Join(arguments) => block_on(Box::pin(node::join(&arguments, format))),
        ProgramCommand::Backup(arguments) => block_on(Box::pin(backup::run(&arguments, format))),
        ProgramCommand::Restore(arguments) => block_on(Box::pin(restore::run(&arguments, format))),
        ProgramCommand::Recover(arguments) => block_on(Box::pin(recover::run(&arguments, format))),
        ProgramCommand::Promote(arguments) => block_on(Box::pin(reserve::promote::run(&arguments, format))),
        ProgramCommand::Rehearse(arguments) => block_on(Box::pin(reserve::rehearse::run(&arguments, format))),
        ProgramCommand::LateFiles(arguments) => block_on(Box::pin(reserve::late_files::run(&arguments, format))),
    }
}
