//! The term under which a table indexes the names in its rows. `configuration/references` finds those names.

use crate::table::row_digest;

/// The hash of a name in a row. Two names can have one hash, so the caller checks each row that it finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Mention(u64);

impl Mention {
    /// The term of a `publish` step that has neither a fixed account nor a group.
    pub(crate) const ANY_ACCOUNT: Self = Self(0);
    pub(crate) const SHARE_STEP: Self = Self(1);

    /// An account, or a lane: each account has a lane of its name.
    pub(crate) fn account(name: &str) -> Self {
        Self(row_digest(&"account", &name))
    }

    pub(crate) fn group(name: &str) -> Self {
        Self(row_digest(&"group", &name))
    }

    /// A person who has set a credential or a contact address.
    pub(crate) fn maker(name: &str) -> Self {
        Self(row_digest(&"maker", &name))
    }

    /// The name that a partner has in AS2 messages.
    pub(crate) fn as2_name(name: &str) -> Self {
        Self(row_digest(&"AS2 name", &name))
    }

    pub(crate) fn integration(name: &str) -> Self {
        Self(row_digest(&"integration", &name))
    }
}
