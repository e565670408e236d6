//! Checks that a stream may continue: its account is unchanged since the password check, and this node still serves partners.

use std::time::Duration;

use flotilla_model::State;
use tokio::sync::watch;

use crate::context::{Context, now_ms};
use flotilla_file_space::{Caller, Problem, codes};

pub(crate) struct StreamGuard {
    caller: Caller,
    version: u64,
    accounts: watch::Receiver<u64>,
    standby: watch::Receiver<bool>,
}

impl StreamGuard {
    pub(crate) fn new(context: &Context, state: &State, caller: Caller) -> Self {
        let mut accounts = context.observed.accounts.clone();
        accounts.mark_changed();
        let version = state.partners.accounts().get(&caller.account).map_or(0, |row| row.version);
        let mut standby = context.observed.standby.clone();
        standby.mark_changed();
        Self { caller, version, accounts, standby }
    }

    /// Waits until the stream must end.
    pub(crate) async fn lost(&mut self, context: &Context) -> Problem {
        loop {
            let expires_ms = context.state().settings_of(&self.caller.account).expires_ms();
            let changed = tokio::select! {
                changed = self.accounts.changed() => changed,
                changed = self.standby.changed() => changed,
                () = until(expires_ms) => Ok(()),
            };
            if changed.is_err() {
                // The gateway is stopping and notifies its streams itself.
                return std::future::pending().await;
            }
            if let Err(problem) = context.refuse_on_standby().and_then(|()| self.check(&context.state())) {
                return problem;
            }
        }
    }

    fn check(&self, state: &State) -> Result<(), Problem> {
        self.caller.check(state)?;
        match state.partners.accounts().get(&self.caller.account) {
            Some(row) if row.version == self.version => Ok(()),
            _ => Err(Problem::new(&codes::ACCOUNT_CHANGED, "the account has changed in the meantime")),
        }
    }
}

async fn until(at_ms: Option<u64>) {
    match at_ms {
        Some(at_ms) => tokio::time::sleep(Duration::from_millis(at_ms.saturating_sub(now_ms()) + 1)).await,
        None => std::future::pending().await,
    }
}
