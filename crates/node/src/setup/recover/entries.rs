//! Short descriptions of log entries, without the passwords, keys and data that their commands may contain.

use std::ops::Range;

use flotilla_consensus::Replayed;
use flotilla_model::{
    As2Command, Command, CopyEntry, FinishUpload, MakeFolder, MoveEntry, MoveFile, PublishEvents, RemoveFile,
    RemoveFolder, StoreFile,
};
use serde::Serialize;

/// The nesting limit, which is far deeper than any command that the state accepts.
const NESTING_MAX: usize = 8;

/// A log entry in a report.
#[derive(Clone, Debug, Serialize)]
pub struct ListedEntry {
    pub index: u64,
    /// The name of each command, with account and path if it concerns a file. Commands that only advance the clock are not listed.
    pub commands: Vec<String>,
}

pub(super) fn listed(replayed: &Replayed, indices: Range<u64>) -> Vec<ListedEntry> {
    let entry = |index| {
        let commands = replayed.commands(index).map_or_else(
            || vec!["unreadable".to_owned()],
            |commands| commands.into_iter().filter(|one| !matches!(one, Command::Tick { .. })).map(describe).collect(),
        );
        ListedEntry { index, commands }
    };
    indices.map(entry).collect()
}

fn describe(mut command: Command) -> String {
    for _ in 0..NESTING_MAX {
        let Some(inner) = inner(&command) else { break };
        command = inner;
    }
    let name = command.name();
    match &command {
        Command::Files(StoreFile(store)) => format!("FileStored {} {}", store.file.account, store.file.path),
        Command::Files(MoveEntry(entry)) => format!("{name} {} {} to {}", entry.account, entry.from, entry.to),
        Command::Files(CopyEntry(entry)) => format!("{name} {} {} to {}", entry.account, entry.from, entry.to),
        Command::Files(MoveFile { account, from, to, .. }) => format!("{name} {account} {from} to {to}"),
        Command::Files(
            RemoveFile { account, path, .. } | RemoveFolder { account, path, .. } | MakeFolder { account, path, .. },
        ) => format!("{name} {account} {path}"),
        Command::Queue(PublishEvents { account, events, .. }) => format!("{name} {account} ({})", events.len()),
        _ => name.to_owned(),
    }
}

fn inner(command: &Command) -> Option<Command> {
    match command {
        Command::Attributed { command, .. }
        | Command::IfVersion { command, .. }
        | Command::Once { command, .. }
        | Command::WithContents { command, .. }
        | Command::Uploads(FinishUpload { file: command, .. }) => command.decode(),
        Command::As2(As2Command::StoreAs2Message(message)) => Some(Command::Files(StoreFile(message.file.clone()))),
        _ => None,
    }
}
