//! Changes of the configuration that were made by hand, so that a file does not undo an emergency. See
//! `docs/design/configuration-file.md`.
//!
//! `apply` records only facts: who changed which field, and what it held before. The node that plans a file decides which of these changes
//! were emergencies.
//!
//! | file | subject |
//! |---|---|
//! | `item` | the items of the configuration, and the commands that change them |
//! | `fields` | the fields of an item, as they are compared and remembered |
//! | `record` | remembering a change by hand, and forgetting it when a file takes it over |
//! | `review` | the changes by hand that a plan would overwrite |
//! | `groups` | the lock-outs that an account inherits |
//! | `rights` | the rights on folders that a plan gives back |
//! | `holds` | the pauses and routes that hold the files of a route back |
//! | `rules` | which changes lock somebody out, pause something or withdraw a key |
//! | `withdrawals` | whether a change only takes access to accounts away |
//! | `logged` | removals from before the upgrade, which only the audit log knows |

mod fields;
mod groups;
mod holds;
mod item;
mod logged;
mod record;
mod review;
mod rights;
mod rules;
mod withdrawals;

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::Configuration;
use crate::named::{encode, is_default};

pub use item::ConfigurationItem;
pub(crate) use item::digest_of_item;
pub use record::{FileItem, Stated, settlement, undone_by_request};
pub(crate) use record::{note_manual_account, noting_manual_changes, settle_item};
pub use review::{ManualReview, OverwrittenChange};
pub(crate) use withdrawals::only_withdraws_access;

/// The changes by hand of one item. The row outlives a removed item.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ManualChanges {
    /// Oldest first.
    #[serde(skip_serializing_if = "is_default")]
    changes: Vec<ManualChange>,
    /// A file has described the item, so a lock-out or pause that `changes` lacks is the file's own.
    #[serde(skip_serializing_if = "is_default")]
    is_applied: bool,
}

/// Hashes the named encoding, so that a new field with its default value changes no digest.
impl Hash for ManualChanges {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        encode(self).ok().hash(hasher);
    }
}

impl ManualChanges {
    /// For a correction of the log's time.
    pub(crate) fn times_mut(&mut self) -> impl Iterator<Item = &mut u64> {
        self.changes.iter_mut().map(|change| &mut change.at_ms)
    }
}

/// One change of one field. A set has `left` and `joined`, and any other field has `former`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ManualChange {
    field: String,
    by: String,
    at_ms: u64,
    /// `null` if the field was not set.
    #[serde(skip_serializing_if = "is_default")]
    former: serde_json::Value,
    /// The removed entries that have not come back.
    #[serde(skip_serializing_if = "is_default")]
    left: Vec<String>,
    /// The added entries that are still there.
    #[serde(skip_serializing_if = "is_default")]
    joined: Vec<String>,
}

impl ManualChange {
    fn is_of_set(&self) -> bool {
        !self.left.is_empty() || !self.joined.is_empty()
    }

    fn is_creation(&self) -> bool {
        self.field == fields::EXISTS && self.former.is_null()
    }
}

/// Whether a partner made a change on its own page. Names of administrators contain no spaces.
fn is_partner(author: &str) -> bool {
    author.starts_with("partner ")
}

impl crate::SshKey {
    /// Whether the partner added the key itself.
    pub fn is_partners_own(&self) -> bool {
        is_partner(&self.added_by)
    }
}

impl Configuration {
    /// When somebody other than the partner last set the account's password by hand.
    pub(crate) fn password_reset_ms(&self, account: &crate::AccountName) -> Option<u64> {
        let changes = self.manual_changes.get(&ConfigurationItem::Account(account.clone()))?.changes.iter();
        changes.filter(|change| change.field == "password" && !is_partner(&change.by)).map(|change| change.at_ms).max()
    }

    /// Whether the partner removed this key from its account itself.
    pub fn has_partner_removed(&self, account: &crate::AccountName, fingerprint: &str) -> bool {
        let row = self.manual_changes.get(&ConfigurationItem::Account(account.clone()));
        let mut changes = row.into_iter().flat_map(|row| &row.changes);
        changes.any(|change| is_partner(&change.by) && change.left.iter().any(|entry| entry == fingerprint))
    }
}
