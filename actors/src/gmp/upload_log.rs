//! Lets the pool's commands travel in the log entries of this node's uploads.
//!
//! An entry costs every node a sync and several wake-ups, whatever it holds. A routed file would need three: to store it, to claim its
//! event, and to report the result. Here the claim follows the file in the same entry, and the result joins the entry of the next file.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{AccountName, Command, FilePath, MoveEntry, State, StoreFile, files, routes};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::core::PoolCore;
use super::worker::Tools;
use crate::ports::{Applied, Changes, ProposalError, ReplicatedLog, View};

pub(super) struct UploadLog {
    pub(super) log: Arc<dyn ReplicatedLog>,
    pub(super) core: Arc<Mutex<PoolCore>>,
    pub(super) tools: Tools,
}

/// A round of the pool that is on its way. The pool also gets an answer if the upload stops waiting.
struct JoinedRound<'a> {
    log: &'a UploadLog,
    id: u64,
    answer: Option<Result<Applied, ProposalError>>,
}

impl Drop for JoinedRound<'_> {
    fn drop(&mut self) {
        let unknown = || Err(ProposalError::Unknown { reason: "the upload has stopped waiting".to_owned() });
        let answer = self.answer.take().unwrap_or_else(unknown);
        let tools = &self.log.tools;
        self.log.core.lock().on_answer(self.id, answer, tools.clock.now());
        tools.queue.wake_pool();
    }
}

/// The name that a partner's upload or rename gives to a file.
fn new_name(command: &Command) -> Option<(AccountName, FilePath)> {
    match command {
        Command::WithContents { command, .. } => new_name(&command.decode()?),
        Command::Files(StoreFile(StoreFile { file, .. })) => Some((file.account.clone(), file.path.clone())),
        Command::Files(MoveEntry(MoveEntry { account, to, .. })) => Some((account.clone(), to.clone())),
        _ => None,
    }
}

/// A guess. A needless claim gets no event, and the pool claims a missed event by itself.
fn may_start_route(state: &State, account: &AccountName, path: &FilePath) -> bool {
    routes::file_routes(state, account).next().is_some() && !files::temporary_names(state).contain(path.file_name())
}

impl UploadLog {
    fn round_after(&self, command: &Command) -> Option<(u64, Arc<[Command]>)> {
        let (account, path) = new_name(command)?;
        let view = self.log.view();
        // A command in a format that the cluster does not use yet would have the whole entry rejected.
        view.state.check_formats(command).ok()?;
        let starts_route = may_start_route(&view.state, &account, &path);
        self.core.lock().join_upload(&view, starts_route, self.tools.clock.now())
    }
}

impl ReplicatedLog for UploadLog {
    fn view(&self) -> View {
        self.log.view()
    }

    fn latest(&self) -> BoxFuture<'_, Result<View, ProposalError>> {
        Box::pin(async move { self.log.latest().await })
    }

    fn probe_majority(&self) -> BoxFuture<'_, Result<View, ProposalError>> {
        Box::pin(async move { self.log.probe_majority().await })
    }

    fn state_age(&self) -> Option<Duration> {
        self.log.state_age()
    }

    fn is_busy(&self) -> bool {
        self.log.is_busy()
    }

    fn changes(&self) -> Changes {
        self.log.changes()
    }

    fn propose_many<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>> {
        Box::pin(async move {
            let round = if let [command] = commands { self.round_after(command) } else { None };
            let Some((id, of_pool)) = round else { return self.log.propose_many(commands).await };
            let mut round = JoinedRound { log: self, id, answer: None };
            self.tools.runner.flush();
            let mut applied = self.log.propose_many(&[commands, &of_pool].concat()).await;
            round.answer = Some(match &mut applied {
                Ok(Applied { index, answers }) => {
                    Ok(Applied { index: *index, answers: answers.split_off(commands.len().min(answers.len())) })
                }
                Err(error) => Err(error.clone()),
            });
            applied
        })
    }

    fn propose_as_primary<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>> {
        Box::pin(async move { self.log.propose_as_primary(commands).await })
    }
}
