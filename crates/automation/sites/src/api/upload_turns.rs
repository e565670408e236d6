//! Turns for a node's uploads. Some APIs check the secret only when they get a file, so that the probe of a login proves nothing.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::error::{Result, SiteError};

/// The time after an accepted upload in which others need no turn.
const TRUSTED: Duration = Duration::from_secs(10);
/// The longest wait for a turn, because a large file must not stop the others.
const WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
struct UploadAnswers {
    accepted_at: Option<Instant>,
    rejections: u64,
    reason: String,
}

#[derive(Default)]
pub(crate) struct UploadTurns {
    turn: tokio::sync::Mutex<()>,
    answers: Mutex<UploadAnswers>,
}

impl UploadTurns {
    /// Runs `upload`, unless the server rejects the login of another one while this one waits.
    pub(super) async fn run<T>(&self, site_timeout: Duration, upload: impl Future<Output = Result<T>>) -> Result<T> {
        let rejections = self.answers.lock().rejections;
        let wait = WAIT_MAX.min(site_timeout / 4);
        let _turn = if self.is_trusted() {
            None
        } else {
            timeout(wait, self.turn.lock()).await.ok().filter(|_| !self.is_trusted())
        };
        self.check_no_rejection_since(rejections)?;

        let result = upload.await;
        self.note(result.as_ref().err());
        result
    }

    fn is_trusted(&self) -> bool {
        self.answers.lock().accepted_at.is_some_and(|at| at.elapsed() < TRUSTED)
    }

    fn check_no_rejection_since(&self, rejections: u64) -> Result<()> {
        let answers = self.answers.lock();
        if answers.rejections == rejections {
            return Ok(());
        }
        // The retry finds the site held back, and waits for the corrected secret.
        Err(SiteError::Failed(format!("not sent, because {}", answers.reason)))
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
        let turns = UploadTurns::default();
        for (is_accepted, expected) in [(false, 1), (true, 4)] {
            let sent = &Cell::new(0);
            let uploads = (0..4).map(|_| {
                turns.run(Duration::from_secs(60), async move {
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
