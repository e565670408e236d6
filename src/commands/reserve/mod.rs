//! The subcommands of `flotilla reserve` that read a node's log from its folder.

pub(super) mod late_files;
pub(super) mod promote;
mod promotion_report;
pub(super) mod rehearse;
