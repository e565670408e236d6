//! A node's turns for the uses of a secret that the cluster's login turns miss. Running steps reconnect and open further connections,
//! and some APIs check the secret only when they get a file.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::error::{Result, SiteError};

/// The time after an accepted upload in which others need no turn.
const TRUSTED: Duration = Duration::from_secs(10);
/// The longest wait for a turn, because a large file or a login that hangs must not stop the others.
const WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
struct SecretAnswers {
    accepted_at: Option<Instant>,
    rejections: u64,
    reason: String,
}

#[derive(Default)]
pub(crate) struct SecretTurns {
    turn: tokio::sync::Mutex<()>,
    answers: Mutex<SecretAnswers>,
}

impl SecretTurns {
    /// Runs `upload`, unless the server rejects the login of another one while this one waits.
    pub(crate) async fn upload<T>(&self, site_timeout: Duration, upload: impl Future<Output = Result<T>>) -> Result<T> {
        let rejections = self.answers.lock().rejections;
        let wait = WAIT_MAX.min(site_timeout / 4);
        let _turn = if self.is_trusted() {
            None
        } else {
            timeout(wait, self.turn.lock()).await.ok().filter(|_| !self.is_trusted())
        };
        if let Some(reason) = self.rejection_since(rejections) {
            // The retry finds the site held back, and waits for the corrected secret.
            return Err(SiteError::Failed(format!("not sent, because {reason}")));
        }

        let result = upload.await;
        self.note(result.as_ref().err());
        result
    }

    /// Like [`Self::upload`], but also directly after a success. Waiting logins share a rejection, so that none tries a standby address.
    pub(crate) async fn log_in<T>(&self, site_timeout: Duration, login: impl Future<Output = Result<T>>) -> Result<T> {
        let rejections = self.answers.lock().rejections;
        let _turn = timeout(WAIT_MAX.min(site_timeout / 4), self.turn.lock()).await;
        if let Some(reason) = self.rejection_since(rejections) {
            return Err(SiteError::LoginRejected(reason));
        }

        let result = login.await;
        self.note(result.as_ref().err());
        result
    }

    fn is_trusted(&self) -> bool {
        self.answers.lock().accepted_at.is_some_and(|at| at.elapsed() < TRUSTED)
    }

    fn rejection_since(&self, rejections: u64) -> Option<String> {
        let answers = self.answers.lock();
        (answers.rejections != rejections).then(|| answers.reason.clone())
    }

    fn note(&self, error: Option<&SiteError>) {
        let mut answers = self.answers.lock();
        match error {
            None => answers.accepted_at = Some(Instant::now()),
            Some(SiteError::LoginRejected(reason)) => {
                answers.accepted_at = None;
                answers.rejections += 1;
                answers.reason.clone_from(reason);
            }
            Some(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::future::join_all;

    use super::*;

    #[tokio::test]
    async fn waiting_uploads_do_not_repeat_a_rejected_secret() {
        let turns = SecretTurns::default();
        for (is_accepted, expected) in [(false, 1), (true, 4)] {
            let sent = &Cell::new(0);
            let uploads = (0..4).map(|_| {
                turns.upload(Duration::from_secs(60), async move {
                    sent.set(sent.get() + 1);
                    tokio::task::yield_now().await;
                    if is_accepted { Ok(()) } else { Err(SiteError::LoginRejected("401".to_owned())) }
                })
            });
            let results = join_all(uploads).await;
            assert!(results.iter().all(|result| result.is_ok() == is_accepted));
            assert_eq!(sent.get(), expected);
            assert!(results[1..].iter().all(|result| result.as_ref().err().is_none_or(SiteError::is_retryable)));
        }
    }
}
