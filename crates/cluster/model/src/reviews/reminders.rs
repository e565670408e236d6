//! Remembers which expiry dates have been announced to whom. One command records a mail and queues it, so a new primary neither repeats
//! nor skips it.

use serde::{Deserialize, Serialize};

use super::{AlertMail, DAY_MS, Reviews, has_alerts};
use crate::{Outcome, Rejection, State, grants};

/// Warnings are issued this many days before an expiry.
pub const WARNING_DAYS: [u64; 5] = [30, 14, 7, 1, 0];
/// An expiry that lies further back is no longer announced, and its reminders are forgotten.
pub const REMINDED_AFTERWARDS_MS: u64 = 7 * DAY_MS;
/// The limit of one mail.
pub const REMINDERS_MAX: usize = 5000;

/// The announcement of one expiry to one recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reminder {
    pub expires_ms: u64,
    /// A hash of the item and the recipient.
    pub id: u64,
    /// One of [`WARNING_DAYS`].
    pub within_days: u64,
}

impl Reviews {
    /// Whether this threshold or a later one has been announced.
    pub fn has_sent(&self, reminder: Reminder) -> bool {
        self.reminders.get(&(reminder.expires_ms, reminder.id)).is_some_and(|days| *days <= reminder.within_days)
    }

    fn forget_old_reminders(&mut self, clock_ms: u64) {
        // The further day covers a primary whose clock is behind.
        let end = (clock_ms.saturating_sub(REMINDED_AFTERWARDS_MS + DAY_MS), 0);
        let old: Vec<_> = self.reminders.range(..end).take(2 * REMINDERS_MAX).map(|(key, _)| *key).collect();
        for key in old {
            self.reminders.remove(&key);
        }
    }
}

pub(crate) fn send_reminders(
    state: &mut State,
    reminders: &[Reminder],
    [to, subject, body]: [&str; 3],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if reminders.len() > REMINDERS_MAX || reminders.iter().any(|reminder| state.reviews.has_sent(*reminder)) {
        return Err(Rejection::ConditionFailed);
    }
    if has_alerts(state) && grants::expiry_addresses(state).contains(&to) {
        let mail = AlertMail {
            id: format!("reminder {} {now_ms} {to}", reminders.first().map_or(0, |reminder| reminder.id)),
            to: to.to_owned(),
            subject: subject.to_owned(),
            body: body.to_owned(),
            written_ms: now_ms,
            dropped_before: 0,
        };
        state.reviews.change_alerts(|records| records.add_mail(mail));
    } else {
        grants::send_text(state, to, subject, body)?;
    }
    state.advance_clock(now_ms);
    state.reviews.forget_old_reminders(state.header.clock_ms);
    for reminder in reminders {
        state.reviews.reminders.insert((reminder.expires_ms, reminder.id), reminder.within_days);
    }
    Ok(Outcome::Done)
}
