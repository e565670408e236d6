//! Records when each administrator last worked, whatever the credential. A node proposes at most one command an hour for each of them.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use flotilla_model::reviews::AdministratorUse;
use flotilla_model::{AccountName, Command, NoteAdministratorUse};
use parking_lot::Mutex;

use super::{Admin, Caller, Credential, now_ms};

const NOTED_EVERY: Duration = Duration::from_secs(3600);
/// Keeps the command out of the way of the request, and spaces the attempts while the cluster has no majority.
const DELAY: Duration = Duration::from_secs(20);

/// When this node last noted a use by each administrator.
#[derive(Default)]
pub(super) struct NotedUses(Mutex<HashMap<AccountName, Instant>>);

impl Admin {
    pub(super) fn note_use(&self, caller: &Caller) {
        let Some(name) = AccountName::parse(&caller.name).ok().filter(|_| !caller.is_local()) else { return };
        let mut noted = self.noted_uses().0.lock();
        if noted.get(&name).is_some_and(|at| at.elapsed() < NOTED_EVERY) {
            return;
        }
        noted.retain(|_, at| at.elapsed() < NOTED_EVERY);
        noted.insert(name.clone(), Instant::now());
        drop(noted);
        let credential = match &caller.credential {
            Credential::Session(_) => "browser session".to_owned(),
            other => other.to_string(),
        };
        let admin = self.clone();
        let used = AdministratorUse { at_ms: now_ms(), credential, remote: caller.remote.clone() };
        tokio::spawn(async move {
            tokio::time::sleep(DELAY).await;
            let command = Command::Reviews(NoteAdministratorUse { name: name.clone(), used });
            if let Err(error) = admin.parts().log.propose(command).await {
                tracing::debug!(%error, %name, "the next request records the administrator's use");
                admin.noted_uses().0.lock().remove(&name);
            }
        });
    }
}
