//! Applies a test's commands to a copy of the state. No command reaches the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_actors::ports::{Applied, Changes, ProposalError, ReplicatedLog, View};
use flotilla_model::{AccountName, ChangeRun, Command, PublishFile, RunChange, State, WorkItem};
use futures::future::BoxFuture;
use parking_lot::Mutex;

pub(super) struct PrivateLog {
    view: Mutex<View>,
    /// The accounts that steps have named as targets.
    targets: Mutex<BTreeSet<AccountName>>,
}

fn targets_of(command: &Command) -> Vec<&AccountName> {
    match command {
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::Place { account, .. }, .. })) => {
            account.iter().collect()
        }
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::Publish { files, .. }, .. })) => {
            files.iter().map(|file| &file.account).collect()
        }
        Command::Runs(PublishFile(publish)) => vec![&publish.target_account],
        _ => Vec::new(),
    }
}

impl PrivateLog {
    pub(super) fn new(state: State) -> Self {
        Self { view: Mutex::new(View { state: Arc::new(state), ..View::default() }), targets: Mutex::default() }
    }

    pub(super) fn targets(&self) -> BTreeSet<AccountName> {
        self.targets.lock().clone()
    }

    /// Ends the run's hold, if it has one, and returns the reason.
    pub(super) fn release(&self, work: &WorkItem) -> Option<String> {
        Arc::make_mut(&mut self.view.lock().state).release_test_run(work.event.id)
    }

    /// Returns the work for the route's failure steps, if it has any.
    pub(super) fn fail(&self, work: &WorkItem, reason: &str) -> Option<WorkItem> {
        Arc::make_mut(&mut self.view.lock().state).fail_test_run(work, reason)
    }
}

impl ReplicatedLog for PrivateLog {
    fn view(&self) -> View {
        self.view.lock().clone()
    }

    fn latest(&self) -> BoxFuture<'_, Result<View, ProposalError>> {
        Box::pin(async move { Ok(self.view()) })
    }

    /// Only the test changes the copy, so there is nothing to wait for.
    fn changes(&self) -> Changes {
        Box::pin(futures::stream::empty())
    }

    fn propose_many<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>> {
        Box::pin(async move {
            self.targets.lock().extend(commands.iter().flat_map(targets_of).cloned());
            let mut view = self.view.lock();
            view.index += 1;
            let state = Arc::make_mut(&mut view.state);
            let answers = commands.iter().map(|command| state.apply(command)).collect();
            Ok(Applied { index: view.index, answers })
        })
    }

    fn propose_as_primary<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>> {
        Box::pin(async move { self.propose_many(commands).await })
    }
}
