//! The one description of a change: the audit log stores it, an approver reads it, and `flotilla apply` prints it. See
//! `docs/design/changes.md`.
//!
//! Descriptions are part of the state. Describing an existing field in other words therefore needs a [`crate::Feature`].
//!
//! | file | subject |
//! |---|---|
//! | `describer` | the description of a command, from the states before and after it |
//! | `subjects`, `details` | the subject of each command; what a command asks for beyond it |
//! | `rows`, `events`, `brief` | the fields of edited rows; of events; subjects whose state is a few words |
//! | `resubmissions` | the files and the earlier deliveries of a resubmission |
//! | `contents`, `grants` | invitations and other grants |
//! | `records` | erased records and discarded segments of the history |
//! | `compare` | the fields that differ |
//! | `partners` | the partners that a change affects |
//! | `values`, `secrets`, `armoured` | values as text; secrets within texts; certificates and keys as fingerprints |
//! | `sentences` | a description for people |

mod armoured;
mod brief;
mod compare;
mod contents;
mod describer;
mod details;
mod events;
mod grants;
mod partners;
mod records;
mod resubmissions;
mod rows;
mod secrets;
mod sentences;
mod subjects;
mod values;

use serde::{Deserialize, Serialize};

pub(crate) use armoured::certificate_fingerprints;
pub(crate) use brief::{brief, of_node};
pub use compare::{aligned, compare_fields};
pub use describer::ChangeDescriber;
pub(crate) use details::details_of;
pub use events::in_ranges;
pub use secrets::without_secrets;
pub use sentences::visible;
pub(crate) use subjects::Subject;

/// The named values of a subject.
pub(crate) type Fields = serde_json::Map<String, serde_json::Value>;

/// The effect of one command on one subject. Persisted by position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ChangeDescription {
    /// Such as `account ann`.
    pub subject: String,
    pub effect: ChangeEffect,
    pub fields: Vec<FieldChange>,
    pub partners: AffectedPartners,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeEffect {
    Add,
    #[default]
    Change,
    Remove,
    /// An operation whose subject is not a row of the state, such as an export.
    Act,
}

/// One field that differs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FieldChange {
    /// A path such as `enabled`, `mail.to` or `steps[1].account`. Steps are counted from 0.
    pub field: String,
    pub kind: FieldChangeKind,
    /// The type of the step, if the field is a step or one of its settings.
    pub step: Option<String>,
    /// `None` if the field was not set.
    pub old: Option<String>,
    pub new: Option<String>,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FieldChangeKind {
    Value,
    /// `old` has only the entries that leave a list, and `new` those that join it.
    Entries,
    /// The value is a secret, or differs only in a secret that it contains.
    Secret,
    /// Something that the command asks for and that no row keeps, such as `force`.
    Detail,
}

/// The partners whose access or files a change affects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AffectedPartners {
    pub count: u64,
    /// Every partner, if there are at most [`AffectedPartners::NAMED_MAX`]. Otherwise `groups` stands for its accounts.
    pub accounts: Vec<String>,
    /// The groups through which partners are affected.
    pub groups: Vec<String>,
}

impl AffectedPartners {
    pub const NAMED_MAX: usize = 1000;
}

impl ChangeEffect {
    pub fn name(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Change => "change",
            Self::Remove => "remove",
            Self::Act => "act",
        }
    }
}

impl FieldChangeKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Value => "value",
            Self::Entries => "entries",
            Self::Secret => "secret",
            Self::Detail => "detail",
        }
    }
}

impl ChangeDescription {
    /// Passes on every part in the order of the audit log's hash, with its length before each list. Part of the format.
    pub(crate) fn for_each_part(&self, mut take: impl FnMut(Option<&str>)) {
        take(Some(&self.subject));
        take(Some(self.effect.name()));
        take(Some(&self.fields.len().to_string()));
        for FieldChange { field, kind, step, old, new } in &self.fields {
            for part in [Some(field.as_str()), Some(kind.name()), step.as_deref(), old.as_deref(), new.as_deref()] {
                take(part);
            }
        }
        let AffectedPartners { count, accounts, groups } = &self.partners;
        take(Some(&count.to_string()));
        for names in [accounts, groups] {
            take(Some(&names.len().to_string()));
            names.iter().for_each(|name| take(Some(name)));
        }
    }

    /// The approximate size in memory.
    pub(crate) fn bytes(&self) -> usize {
        const AROUND_A_TEXT: usize = 24;
        let mut bytes = 0;
        self.for_each_part(|part| bytes += AROUND_A_TEXT + part.map_or(0, str::len));
        bytes
    }
}
