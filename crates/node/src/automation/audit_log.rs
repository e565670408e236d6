//! Keeps the audit log signed and within its retention. The state decides what is due, so an unchanged log causes no commands.

use flotilla_api::{AuditSigningError, new_audit_key, sign_audit_log};
use flotilla_clock::now_ms;
use flotilla_model::{AuditChange, ChangeAuditLog, Command, State, audit};
use flotilla_pki::SecretSet;

use super::{Automation, LOOK_EVERY};
use crate::root_key::{FourEyesNote, UnrecordedChange};

const RECORD_RETRY_AFTER: std::time::Duration = std::time::Duration::from_secs(10);

impl Automation {
    async fn note_four_eyes(&self) -> anyhow::Result<()> {
        let dir = self.dir.clone();
        let note = FourEyesNote { is_on: self.log.view().state.approvals.policy().is_some() };
        Ok(tokio::task::spawn_blocking(move || note.save(&dir)).await??)
    }

    /// A crash between the two steps repeats the row, and never loses it.
    async fn record_root_key_change(&self) -> anyhow::Result<()> {
        let dir = self.dir.clone();
        let Some(change) = tokio::task::spawn_blocking(move || UnrecordedChange::oldest(&dir)).await?? else {
            return Ok(());
        };
        let command = change.command(&self.log.view().state, now_ms());
        let outcome = self.log.propose(command).await?.outcome;
        anyhow::ensure!(matches!(outcome, flotilla_model::Outcome::Done), "four eyes has just been switched on");
        let dir = self.dir.clone();
        Ok(tokio::task::spawn_blocking(move || change.forget(&dir)).await??)
    }

    pub(super) async fn keep_audit_log(self) {
        let mut has_failed = false;
        let mut is_signature_next = false;
        let mut next_record = tokio::time::Instant::now();
        loop {
            if !std::mem::take(&mut is_signature_next) {
                tokio::time::sleep(LOOK_EVERY).await;
            }
            if tokio::time::Instant::now() >= next_record
                && self.consensus.status().leader.is_some()
                && let Err(error) = self.record_root_key_change().await
            {
                tracing::warn!(%error, "a change of the root key is not in the audit log yet");
                next_record = tokio::time::Instant::now() + RECORD_RETRY_AFTER;
            }
            if tokio::time::Instant::now() >= next_record
                && self.consensus.status().leader.is_some()
                && let Err(error) = self.note_four_eyes().await
            {
                tracing::warn!(%error, "the node's folder does not show whether four eyes is on");
                next_record = tokio::time::Instant::now() + RECORD_RETRY_AFTER;
            }
            if !self.is_primary() {
                continue;
            }
            let next = next_change(&self.log.view().state, &self.secrets.current(), now_ms());
            let had_failed = std::mem::replace(&mut has_failed, next.is_err());
            let change = match next {
                Ok(Some(change)) => change,
                Err(error) if !had_failed => {
                    tracing::error!(%error, "the audit log cannot be signed");
                    continue;
                }
                Ok(None) | Err(_) => continue,
            };
            let is_signature = matches!(change, AuditChange::Sign { .. });
            match self.log.propose_as_primary(&[Command::Audit(ChangeAuditLog { change, now_ms: now_ms() })]).await {
                // Until the next signature, an export would look as if its start were cut.
                Ok(_) => is_signature_next = !is_signature && self.log.view().state.audit.is_signature_outdated(),
                Err(error) => tracing::debug!(%error, "a change of the audit log will be retried"),
            }
        }
    }
}

fn next_change(state: &State, secrets: &SecretSet, now_ms: u64) -> Result<Option<AuditChange>, AuditSigningError> {
    if state.audit.key().is_none() {
        Ok(Some(AuditChange::CreateKey(new_audit_key(secrets, now_ms)?)))
    } else if audit::is_shortening_due(state) && !state.has_raised_formats() {
        // After formats were raised, the administrator has until the end of the upgrade to export old rows or to raise the retention.
        Ok(Some(AuditChange::Shorten))
    } else if audit::is_signature_due(state, now_ms) {
        sign_audit_log(state, secrets, now_ms)
    } else {
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{CreateCluster, EncodedCommand, Origin, Release};
    use flotilla_pki::ClusterSecret;

    use super::*;

    #[test]
    fn old_rows_outlast_raised_formats_until_the_upgrade_is_finished() {
        let mut state = State::default();
        let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
        let create = CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 };
        state.apply(&Command::Members(create)).unwrap();
        for command in state.raising_commands(2) {
            state.apply(&command).unwrap();
        }
        let key = AuditChange::ReplaceKey(new_audit_key(&secrets, 3).unwrap());
        let by_ada = Command::Attributed {
            origin: Origin { who: "ada".to_owned(), remote: String::new() },
            credential: "password".to_owned(),
            command: EncodedCommand::new(&Command::Audit(ChangeAuditLog { change: key, now_ms: 3 })),
            now_ms: 3,
        };
        state.apply(&by_ada).unwrap();
        let now_ms = 500 * 86_400_000;
        state.apply(&Command::Tick { now_ms }).unwrap();
        let next = |state: &State| next_change(state, &secrets, now_ms).unwrap();
        assert!(audit::is_shortening_due(&state));
        assert!(!matches!(next(&state), Some(AuditChange::Shorten)));
        state.apply(&state.use_formats(Release::newest(), "ada", now_ms)).unwrap();
        assert!(matches!(next(&state), Some(AuditChange::Shorten)));
    }
}
