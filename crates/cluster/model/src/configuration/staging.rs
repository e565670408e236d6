//! The commands that stage batches and imports of accounts. The backlog stores their parts.

use super::forget_draft_of;
use crate::backlog::{Backlog, Stageable, put_part};
use crate::command::{Command, EncodedCommand};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{CommitBatch, ImportAccounts, NewAccount};

/// Staging a part again replaces it, so a proposal with an unknown outcome may be repeated.
pub(crate) fn stage_part<T: Stageable>(
    state: &mut State,
    change: u128,
    part: u32,
    items: &[T],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    forget_draft_of(&mut state.configuration, change);
    put_part(state, change, part, items);
    Ok(Outcome::Done)
}

/// The commands that would stage the parts of a final command again. Other commands have none.
pub(crate) fn staging_commands_for(backlog: &Backlog, command: &Command) -> Vec<Command> {
    match command {
        Command::Configuration(CommitBatch { batch, .. }) => backlog.staging_commands::<EncodedCommand>(*batch),
        Command::Partners(ImportAccounts { import, .. }) => backlog.staging_commands::<NewAccount>(*import),
        _ => Vec::new(),
    }
}

/// Drops the parts of a final command.
pub(crate) fn unstage_for(backlog: &mut Backlog, command: &Command) {
    match command {
        Command::Configuration(CommitBatch { batch, .. }) => backlog.unstage_change::<EncodedCommand>(*batch),
        Command::Partners(ImportAccounts { import, .. }) => backlog.unstage_change::<NewAccount>(*import),
        _ => {}
    }
}
