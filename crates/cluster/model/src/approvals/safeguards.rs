//! The facts that a request records when it is made, because its requester or its subject could change them before the approval.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::ApprovalRequest;
use super::keyholders::Keyholders;

/// Empty in a request that was made before release 0.10.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Safeguards {
    /// The people who may have made the request.
    pub(crate) requester: Option<Keyholders>,
    /// The people who may have given each approval, by the approver's name.
    pub(crate) approvers: BTreeMap<String, BTreeSet<String>>,
    /// At least one command takes access away.
    pub(crate) is_lock_out: bool,
    /// By the position of the command.
    pub(crate) untouched: BTreeMap<u32, Untouched>,
}

/// The values that a command only repeats from the stored row. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Untouched {
    /// The command edits an SSH key that the account already has.
    OfKey {
        label: bool,
        expiry: bool,
        networks: bool,
    },
    MustChangePassword,
}

/// The end of a request, and the facts that guard it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RequestNotes {
    pub(crate) ending: Option<String>,
    pub(crate) safeguards: Safeguards,
}

impl ApprovalRequest {
    /// The user who ended the request and the reason, or the parts of an approved change that were left out.
    pub fn note(&self) -> Option<&str> {
        self.notes.ending.as_deref()
    }

    pub(crate) fn safeguards(&self) -> &Safeguards {
        &self.notes.safeguards
    }

    pub(crate) fn recorded_keyholders(&self) -> Option<&Keyholders> {
        self.safeguards().requester.as_ref()
    }

    pub(crate) fn is_lock_out(&self) -> bool {
        self.safeguards().is_lock_out
    }
}
