//! The process, and the commands that need a node's internals. Every edit of the product or the manual recompiles this crate, so the rest
//! of the command line is in `flotilla_cli`.
//!
//! | file | subject |
//! |---|---|
//! | `commands` | the commands that create, run, back up and recover nodes |
//! | `backup` | the rounds of a backup |
//! | `embedded_manual` | the pages of the manual |
//! | `logging`, `restart`, `descriptors`, `memory_copies` | the process |

mod backup;
mod commands;
mod descriptors;
mod embedded_manual;
mod logging;
mod memory_copies;
mod restart;

use std::process::ExitCode;

// Only its manifest matters.
use flotilla_features as _;

fn main() -> ExitCode {
    // Only the node uses this argument, to start its guard process.
    if std::env::args_os().nth(1).is_some_and(|argument| argument == flotilla_node::GUARD_ARGUMENT) {
        return flotilla_node::guard_commands();
    }
    flotilla_allocator::set_up();
    flotilla_cli::run(commands::run)
}
