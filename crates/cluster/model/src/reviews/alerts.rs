//! The problems that the operators know of, and the mails that they have yet to get. These mails bypass the event queue, which may be
//! full or stopped, and which gives up after a few attempts. See `docs/design/alerts.md`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Reviews;
use crate::formats::Feature;
use crate::{State, grants};

/// The waiting mails for one address. Beyond this, the oldest is dropped, and the next one has the count.
const WAITING_MAILS_MAX: usize = 200;

static NO_ALERTS: AlertRecords = AlertRecords { open: BTreeMap::new(), outbox: Vec::new() };

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlertRecords {
    /// By cause, such as `node 2`.
    pub open: BTreeMap<String, OpenAlert>,
    /// The oldest first.
    pub outbox: Vec<AlertMail>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenAlert {
    pub title: String,
    pub since_ms: u64,
    /// The addresses for which a mail has been written.
    pub told: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlertMail {
    /// Unique, also among recipients. The `Message-ID` is derived from it.
    pub id: String,
    pub to: String,
    pub subject: String,
    pub body: String,
    pub written_ms: u64,
    /// The number of older mails to this address that were dropped.
    pub dropped_before: u64,
}

impl AlertMail {
    /// The body, with a note about dropped mails.
    pub fn text(&self) -> String {
        if self.dropped_before == 0 {
            return self.body.clone();
        }
        format!(
            "Older alerts that were dropped because {WAITING_MAILS_MAX} mails were waiting for this address: {}\n\
             Run 'flotilla doctor' to see the problems that remain.\n\n{}",
            self.dropped_before, self.body
        )
    }
}

/// A repeated change has no effect. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertChange {
    /// Opens the alert, and adds the mails for addresses that have not been told.
    Raise { cause: String, title: String, since_ms: u64, mails: Vec<AlertMail> },
    /// Closes the alerts and adds the mails, if all of the alerts are open.
    Resolve { causes: Vec<String>, mails: Vec<AlertMail> },
    /// The mail server has accepted the mail, or its recipient is no longer named.
    RemoveMail { id: String },
}

impl AlertRecords {
    pub fn change(&mut self, change: &AlertChange) {
        match change {
            AlertChange::Raise { cause, title, since_ms, mails } => {
                let new = OpenAlert { title: title.clone(), since_ms: *since_ms, told: Vec::new() };
                let mut alert = self.open.remove(cause).unwrap_or(new);
                for mail in mails {
                    if !alert.told.contains(&mail.to) {
                        alert.told.push(mail.to.clone());
                        self.add_mail(mail.clone());
                    }
                }
                self.open.insert(cause.clone(), alert);
            }
            AlertChange::Resolve { causes, mails } => {
                if causes.iter().all(|cause| self.open.contains_key(cause)) {
                    self.open.retain(|cause, _| !causes.contains(cause));
                    for mail in mails {
                        self.add_mail(mail.clone());
                    }
                }
            }
            AlertChange::RemoveMail { id } => self.outbox.retain(|mail| mail.id != *id),
        }
    }

    pub(super) fn add_mail(&mut self, mail: AlertMail) {
        let waiting = self.outbox.iter().filter(|other| other.to == mail.to).count();
        if waiting >= WAITING_MAILS_MAX
            && let Some(oldest) = self.outbox.iter().position(|other| other.to == mail.to)
        {
            let dropped = self.outbox.remove(oldest);
            if let Some(next) = self.outbox.iter_mut().find(|other| other.to == mail.to) {
                next.dropped_before += dropped.dropped_before + 1;
                // An attempt with the former text may be under way. Its success must not remove the count.
                next.id = format!("overflow at {}", mail.id);
            }
        }
        self.outbox.push(mail);
    }
}

/// Whether the cluster can record and mail alerts.
pub fn has_alerts(state: &State) -> bool {
    state.formats().has(Feature::BalancedDays)
        && grants::mail_server(state).is_some()
        && !grants::operator_addresses(state).is_empty()
}

impl Reviews {
    pub fn alerts(&self) -> &AlertRecords {
        self.alerts.get(&()).unwrap_or(&NO_ALERTS)
    }

    pub(crate) fn change_alerts(&mut self, change: impl FnOnce(&mut AlertRecords)) {
        let mut records = self.alerts().clone();
        change(&mut records);
        self.alerts.insert((), records);
    }
}
