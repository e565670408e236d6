//! Checks that responses to clients are true: acknowledged changes exist, and changes reported as not applied do not.

use std::collections::BTreeMap;

use flotilla_consensus::{Applied, ProposeError};
use flotilla_model::State;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The outcome of a change as reported to its client. Each change has a unique key, so nothing overwrites it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Known {
    Happened,
    DidNotHappen,
    Unknown,
}

/// Where a change appears in the state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Parameter(String),
    File(String),
    /// A small file whose contents are carried in the log.
    SmallFile(String),
    /// An event, identified by its data.
    Event(String),
}

#[derive(Default)]
pub(crate) struct Acknowledged {
    changes: Mutex<BTreeMap<Key, Known>>,
    acknowledged: Notify,
}

pub(crate) const ACCOUNT: &str = "partner";

fn is_there(state: &State, key: &Key) -> bool {
    match key {
        Key::Parameter(name) => state.parameters.effective(name, None).is_some(),
        Key::File(path) | Key::SmallFile(path) => {
            let account = flotilla_model::AccountName::parse(ACCOUNT).unwrap();
            let path = flotilla_model::FilePath::parse(path).unwrap();
            state.file(&account, &path).is_some()
        }
        Key::Event(data) => state.queue.journal().iter().any(|entry| entry.data.read().unwrap() == data.as_bytes()),
    }
}

impl Acknowledged {
    /// Records a response to a client.
    pub(crate) fn answered(&self, key: Key, answer: &Result<Applied, ProposeError>) {
        let known = match answer {
            Ok(applied) if applied.outcome.is_ok() => Known::Happened,
            Ok(_) => Known::DidNotHappen,
            Err(error) if error.is_safe_to_retry() => Known::DidNotHappen,
            Err(_) => Known::Unknown,
        };
        self.changes.lock().insert(key, known);
        if known == Known::Happened {
            self.acknowledged.notify_waiters();
        }
    }

    /// Waits for the next acknowledgement.
    pub(crate) async fn next(&self) {
        self.acknowledged.notified().await;
    }

    /// The changes acknowledged so far.
    pub(crate) fn happened(&self) -> Vec<Key> {
        let changes = self.changes.lock();
        changes.iter().filter(|(_, known)| **known == Known::Happened).map(|(key, _)| key.clone()).collect()
    }

    /// Paths of the small files that were acknowledged.
    pub(crate) fn small_files(&self) -> Vec<String> {
        let path = |key| if let Key::SmallFile(path) = key { Some(path) } else { None };
        self.happened().into_iter().filter_map(path).collect()
    }

    /// A read that started after `before` was taken must include all of those changes.
    pub(crate) fn check_read(state: &State, before: &[Key]) -> Result<(), String> {
        match before.iter().find(|key| !is_there(state, key)) {
            Some(key) => Err(format!("a certain read does not show {key:?}, which was acknowledged before it began")),
            None => Ok(()),
        }
    }

    /// The final check: every acknowledged change exists, and no change that was reported as not applied does.
    pub(crate) fn check_end(&self, state: &State) -> Result<(), String> {
        for (key, known) in self.changes.lock().iter() {
            match (known, is_there(state, key)) {
                (Known::Happened, false) => return Err(format!("{key:?} was acknowledged and is lost")),
                (Known::DidNotHappen, true) => return Err(format!("{key:?} was refused and has happened")),
                _ => {}
            }
        }
        Ok(())
    }
}
