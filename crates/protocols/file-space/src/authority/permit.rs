//! An authorised operation. While it runs, it is rechecked against the account's current settings.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::{AccountName, Command, Entry, FilePath, Replaces, State, files};
use futures::{Stream, StreamExt, stream};
use tokio::time::sleep;

use super::{Caller, Operation, locks};
use crate::codes;
use crate::commit::{CommitError, Committed, Repeat, propose};
use crate::limits::Direction;
use crate::problem::Problem;
use crate::state_view::StateView;

/// How often a running transfer is checked. Polling also detects expiry, which no log entry announces.
const CHECK_PERIOD: Duration = Duration::from_millis(500);

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

pub struct Permit {
    caller: Caller,
    operation: Operation,
    state: StateView,
    /// Where the operation's paths led when it was authorised.
    places: Vec<(AccountName, String)>,
    /// The [`settings_digest`] at that time.
    settings: u64,
}

impl Clone for Permit {
    fn clone(&self) -> Self {
        let caller = self.caller.clone();
        let operation = self.operation.clone();
        let places = self.places.clone();
        Self { caller, operation, state: self.state.duplicate(), places, settings: self.settings }
    }
}

impl Permit {
    pub(super) fn new(caller: &Caller, operation: Operation, state: Arc<State>) -> Self {
        let places = operation.paths().map(|path| files::place_of(&state, &caller.account, path)).collect();
        let settings = settings_digest(&state);
        let state = StateView::new(&caller.partners, state);
        Self { caller: caller.clone(), operation, state, places, settings }
    }

    /// Gives up the state before a transfer, which may take hours. Later uses see a newer one.
    pub fn release_state(&mut self) {
        self.state.release();
    }

    /// A copy for the duration of a transfer.
    pub(crate) fn without_state(&self) -> Self {
        let mut permit = self.clone();
        permit.release_state();
        permit
    }

    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    pub fn account(&self) -> &AccountName {
        &self.caller.account
    }

    /// The operation, with its paths in the account's stored spelling.
    pub fn operation(&self) -> &Operation {
        &self.operation
    }

    pub fn path(&self) -> &str {
        self.operation.path()
    }

    /// The state against which the operation was authorised, unless it was released.
    pub fn state(&self) -> &Arc<State> {
        &self.state
    }

    pub fn exists(&self) -> bool {
        self.path().is_empty() || self.entry().is_ok()
    }

    /// The entry at the operation's path. The root folder has none.
    pub fn entry(&self) -> Result<&Entry, Problem> {
        let entry = self.state.entry(self.account(), self.path());
        entry.ok_or_else(|| Problem::new(&codes::NOT_FOUND, format!("there is no /{}", self.path())))
    }

    /// Fails if the account has since lost its access or the required right, or if the path now resolves elsewhere.
    pub fn check(&self) -> Result<(), Problem> {
        let state = self.caller.partners.state();
        if let Some(guest) = self.caller.guest() {
            self.caller.partners.refuse_expired_state()?;
            return Ok(guest.check(&state, self.account(), &self.operation)?);
        }
        self.caller.check(&state)?;
        let mut places = self.operation.paths().zip(&self.places);
        if let Some((path, _)) = places.find(|(path, place)| files::place_of(&state, self.account(), path) != **place) {
            return Err(Problem::new(&codes::NO_RIGHT, format!("the share of /{path} has changed in the meantime")));
        }
        self.caller.rights(&state)?.check(&self.operation)
    }

    /// Waits until [`Permit::check`] fails.
    pub async fn withdrawn(&self) -> Problem {
        loop {
            sleep(CHECK_PERIOD).await;
            if let Err(problem) = self.check() {
                return problem;
            }
        }
    }

    /// Waits until the account's bandwidth limit allows `bytes` more bytes. Fails if the permit is withdrawn.
    pub async fn keep_pace(&self, way: Direction, bytes: usize) -> Result<(), Problem> {
        self.check()?;
        tokio::select! {
            biased;
            () = self.caller.partners.keep_pace(self.account(), way, bytes) => Ok(()),
            problem = self.withdrawn() => Err(problem),
        }
    }

    /// Throttles a transfer's chunks to the account's bandwidth. If the permit is withdrawn, the stream ends with that [`Problem`].
    pub fn metered<S, E>(&self, way: Direction, chunks: S) -> impl Stream<Item = Result<Bytes, BoxError>> + use<S, E>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Into<BoxError>,
    {
        let permit = self.without_state();
        let withdrawn = Box::pin(async move { permit.withdrawn().await });
        let chunks = Box::pin(chunks.map(|chunk| chunk.map_err(Into::<BoxError>::into)));
        let start = Box::new((chunks, withdrawn, self.without_state(), self.settings));
        stream::unfold(Some(start), move |running| async move {
            let mut running = running?;
            let (chunks, withdrawn, permit, checked) = &mut *running;
            let paced = async {
                let chunk = chunks.next().await?;
                let partners = &permit.caller.partners;
                let bytes = chunk.as_ref().map_or(0, Bytes::len);
                partners.keep_pace(permit.account(), way, bytes).await;
                // A fast transfer could finish before the next periodic check.
                let digest = settings_digest(&partners.state());
                let is_changed = std::mem::replace(checked, digest) != digest;
                Some(if is_changed { permit.check().map_err(BoxError::from).and(chunk) } else { chunk })
            };
            let chunk = tokio::select! {
                biased;
                problem = withdrawn => Err(problem.into()),
                chunk = paced => chunk?,
            };
            let rest = chunk.is_ok().then_some(running);
            Some((chunk, rest))
        })
    }

    pub(crate) fn limit(&self, to: &FilePath, replaces: Replaces) -> Replaces {
        self.caller.rights(&self.state).map_or(Replaces::Nothing, |rights| rights.limit(to, replaces))
    }

    /// Proposes a command for the operation. An upload may have taken hours, so the account, rights and locks are checked again.
    pub(crate) async fn propose(&self, command: Command, repeat: Repeat) -> Result<Committed, CommitError> {
        let Caller { partners, account, locks: named, .. } = &self.caller;
        flotilla_replicated_log::await_verdict_on_clock(&*partners.log).await;
        let checked = self.check().and_then(|()| locks::check(&partners.state(), account, &self.operation, named));
        checked.map_err(CommitError::Refused)?;
        propose(partners, command, repeat).await
    }

    /// The error for a handler that uses a permit for a different operation.
    pub(crate) fn misused(&self, action: &str) -> Problem {
        tracing::error!(operation = ?self.operation, action, "a permit was used for another operation");
        Problem::new(&codes::INTERNAL, format!("the request was not authorised to {action}"))
    }
}

/// A digest that changes whenever a setting of any account, login or group changes.
pub fn settings_digest(state: &State) -> u64 {
    let logins = state.partners.further_logins().digest();
    state.partners.accounts().digest().wrapping_add(state.partners.groups().digest()).wrapping_add(logins)
}
