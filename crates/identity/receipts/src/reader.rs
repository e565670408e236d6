//! Decides which records a reader gets, and which names they show.

use std::collections::BTreeSet;

use flotilla_model::{AccountName, Activity, ActivityKind, Protocol, State, Transfer, files};

/// The person who asks for a receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reader {
    /// Any role except delegate.
    Administrator,
    /// A delegate with these accounts.
    Delegate(BTreeSet<AccountName>),
    Partner(AccountName),
}

impl Reader {
    /// Whether the reader may see the names of sites, the details of steps and the reasons of failures.
    pub(crate) fn is_staff(&self) -> bool {
        !matches!(self, Self::Partner(_))
    }

    /// Whether the reader may know what an account did at `at_ms`. A partner does not inherit from an earlier account with its name.
    pub(crate) fn sees_account(&self, state: &State, account: &AccountName, at_ms: u64) -> bool {
        match self {
            Self::Administrator => true,
            Self::Delegate(accounts) => accounts.contains(account),
            Self::Partner(own) => {
                own == account && state.partners.accounts().get(own).is_some_and(|row| row.created_ms <= at_ms)
            }
        }
    }

    /// A failed run without a file is no transfer. A partner did not send a fetched file, so it learns of one only as a listing allows.
    pub(crate) fn sees_transfer(&self, state: &State, row: &Transfer) -> bool {
        self.sees_account(state, &row.account, row.stored_ms)
            && !row.is_run()
            // A partner has a receipt for each received file, and did not send this one.
            && (self.is_staff() || row.published_from().is_none())
            && (row.protocol != Protocol::Fetch || self.sees_contents(state, row))
    }

    /// Over these protocols a partner can append to a file that it may not read. The row does not always record whether it did, and the hash would
    /// then describe the contents of others.
    pub(crate) fn sees_sha256(&self, state: &State, row: &Transfer) -> bool {
        !matches!(row.protocol, Protocol::Sftp | Protocol::Ftps | Protocol::Ftp) || self.sees_contents(state, row)
    }

    /// Only downloads, failed uploads and received files are transfers. A partner learns of a received file only as a listing allows.
    pub(crate) fn sees_activity(&self, state: &State, row: &Activity) -> bool {
        let is_transfer = match row.kind {
            ActivityKind::Download | ActivityKind::Upload => true,
            ActivityKind::Receive => self.is_staff() || files::shows_digest(state, &row.account, &row.path),
            _ => false,
        };
        is_transfer && self.sees_account(state, &row.account, row.at_ms)
    }

    fn sees_contents(&self, state: &State, row: &Transfer) -> bool {
        self.is_staff() || files::shows_digest(state, &row.account, row.path.as_str())
    }

    /// The reader, as a receipt names it.
    pub(crate) fn title(&self) -> String {
        match self {
            Self::Administrator => "administrator".to_owned(),
            Self::Delegate(_) => "delegate".to_owned(),
            Self::Partner(account) => format!("partner {account}"),
        }
    }
}
