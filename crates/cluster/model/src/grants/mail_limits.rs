//! Counts of recent mails, so that nobody can flood a mailbox through the cluster.

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use super::Grants;
use crate::correction::Correction;
use crate::ordered_map::OrderedSet;
use crate::table::Table;
use crate::{AccountName, Rejection, Sha256, State, TooManyMails, parameter_names};

const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MailCount {
    since_ms: u64,
    until_ms: u64,
    mails: u64,
}

#[derive(Clone, Default)]
pub(super) struct MailCounts {
    /// By the hash of what is counted, which may be an address.
    pub(super) rows: Table<Sha256, MailCount>,
    by_end: OrderedSet<(u64, Sha256)>,
}

impl MailCounts {
    pub(super) fn reindexed(&self) -> Self {
        Self { rows: self.rows.clone(), by_end: self.rows.iter().map(|(key, row)| (row.until_ms, *key)).collect() }
    }

    /// The index has to be rebuilt afterwards.
    pub(super) fn redate(&mut self, by: Correction) {
        self.rows.change_all(|row| by.redate_with(&mut row.since_ms, Some(&mut row.until_ms)));
    }

    pub(super) fn expire(&mut self, now_ms: u64, most: usize) {
        for _ in 0..most {
            let Some((_, key)) = self.by_end.first().copied().filter(|(at_ms, _)| *at_ms <= now_ms) else { break };
            self.by_end.remove_first();
            self.rows.remove(&key);
        }
    }
}

/// At most this many mails in a period that begins with the first one.
pub(super) struct MailLimit {
    /// For the rejection, such as `codes for one link`.
    words: &'static str,
    key: Sha256,
    most: u64,
    period_ms: u64,
}

impl MailLimit {
    pub(super) fn hourly(words: &'static str, subject: &str, most: u64) -> Self {
        let mut key = Sha256([0; 32]);
        key.0.copy_from_slice(digest(&SHA256, format!("{words}\n{subject}").as_bytes()).as_ref());
        Self { words, key, most, period_ms: HOUR_MS }
    }

    pub(super) fn once(words: &'static str, subject: &str, period_ms: u64) -> Self {
        Self { period_ms, ..Self::hourly(words, subject, 1) }
    }

    /// Each class of mail has a count of its own, so that a stranger's requests for resets cannot hold back an invitation.
    pub(super) fn of_recipient(state: &State, class: &str, address: &str) -> Self {
        let most = state.parameters.number(parameter_names::MAILS_PER_RECIPIENT, 30);
        Self::hourly(
            "such mails to one address (Mail.maxPerRecipient)",
            &format!("{class} {}", address.to_lowercase()),
            most,
        )
    }

    pub(super) fn of_sender(state: &State, class: &str, account: &AccountName) -> Self {
        let most = state.parameters.number(parameter_names::MAILS_PER_SENDER, 200);
        Self::hourly("such mails for one account (Mail.maxPerSender)", &format!("{class} {account}"), most)
    }

    fn current<'a>(&self, state: &'a State) -> Option<&'a MailCount> {
        state.grants.mail_counts.rows.get(&self.key).filter(|row| row.until_ms > state.header.clock_ms)
    }

    pub(super) fn check(&self, state: &State) -> Result<(), Rejection> {
        let Some(row) = self.current(state).filter(|row| row.mails >= self.most) else { return Ok(()) };
        let wait_min = (row.until_ms - state.header.clock_ms).div_ceil(60_000);
        Err(TooManyMails { what: self.words.to_owned(), limit: self.most, wait_min }.into())
    }

    pub(super) fn count(&self, state: &mut State) {
        let since_ms = state.header.clock_ms;
        let first = MailCount { since_ms, until_ms: since_ms.saturating_add(self.period_ms), mails: 0 };
        let row = self.current(state).cloned().unwrap_or(first);
        let counts = &mut state.grants.mail_counts;
        if let Some(former) = counts.rows.remove(&self.key) {
            counts.by_end.remove(&(former.until_ms, self.key));
        }
        counts.by_end.insert((row.until_ms, self.key));
        counts.rows.insert(self.key, MailCount { mails: row.mails + 1, ..row });
    }
}

impl Grants {
    /// Whether [`crate::GrantCommand::SendMail`] has recently sent a mail with this key.
    pub fn has_mailed(&self, key: &str) -> bool {
        self.mail_counts.rows.contains(&super::mail::mail_key(key).key)
    }
}
