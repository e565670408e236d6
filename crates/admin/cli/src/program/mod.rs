//! The commands that the program implements in `src/commands`, because they need a node's internals, the process's log or the embedded
//! manual. Their arguments are declared here, so that the help and completion cover them.

mod manual;
mod node;
mod recovery;
mod reserve;

use std::path::PathBuf;

use anyhow::Result;

pub use self::manual::ManualArguments;
pub use self::node::{
    ClusterArguments, InitArguments, JoinArguments, LocationArguments, RoleArguments, RunArguments, StartArguments,
};
pub use self::recovery::{BackupArguments, RecoverArguments, RestoreArguments, SafeguardArguments};
pub use self::reserve::{LateFilesArguments, PromoteArguments, RehearseArguments, ReserveNodeArguments};
pub use crate::commands::root_key::{RootKeyArguments, root_key_warning};
use crate::output::Format;

/// Runs a command of the program. The function is called outside of any runtime.
pub type ProgramRunner = fn(ProgramCommand, Format) -> Result<()>;

#[derive(Debug)]
pub enum ProgramCommand {
    Init(InitArguments),
    Join(JoinArguments),
    Run(RunArguments),
    Start(Box<StartArguments>),
    RunEdge { dir: PathBuf },
    Backup(BackupArguments),
    Restore(RestoreArguments),
    Recover(RecoverArguments),
    Promote(PromoteArguments),
    Rehearse(RehearseArguments),
    LateFiles(LateFilesArguments),
    Manual(ManualArguments),
}
