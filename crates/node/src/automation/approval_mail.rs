//! Mails approvers about new requests, and requesters about the decisions.

use std::time::Duration;

use super::{Automation, LOOK_EVERY};

/// Describing a large request takes seconds, so a mail that cannot be queued is not tried with every look.
const RETRY_AFTER: Duration = Duration::from_secs(60);

impl Automation {
    pub(super) async fn mail_about_requests(self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let state = self.log.view().state;
            if !self.is_primary() || self.is_isolated() || state.approvals.requests().is_empty() {
                continue;
            }
            let Some(url) = state.members.get(&self.node).map(|member| member.admin_url.clone()) else { continue };
            let due = self.due_approval_mails;
            let mails = tokio::task::spawn_blocking(move || due(&state, &url, flotilla_clock::now_ms()));
            let mails = match mails.await.map_err(tokio::task::JoinError::try_into_panic) {
                Ok(mails) => mails,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The node is stopping.
                Err(Err(_)) => return,
            };
            let mut has_failed = false;
            for mail in mails {
                if let Err(error) = self.log.propose(mail).await {
                    tracing::warn!(%error, "a mail about a request for approval could not be queued; it is tried again");
                    has_failed = true;
                }
            }
            if has_failed {
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}
