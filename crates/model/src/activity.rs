//! Log-ins, downloads, changes of names and broken uploads of partners. Complete uploads are in the transfer log.

use serde::{Deserialize, Serialize};

use crate::audit::shortened_to;
use crate::ids::BlobId;
use crate::names::{AccountName, FilePath};
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::transfer::Protocol;

/// Longest reason of a failure, and longest address.
const TEXT_BYTES_MAX: usize = 512;
/// A row counts once more against `Activity.maxRecords` for each so many bytes of text, so that the parameter bounds the memory too.
const RECORD_BYTES: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ActivityKind {
    Login,
    Download,
    Delete,
    Rename,
    Copy,
    MakeFolder,
    /// An upload that came to nothing. The others are in the transfer log.
    Upload,
}

impl ActivityKind {
    pub const ALL: [Self; 7] =
        [Self::Login, Self::Download, Self::Delete, Self::Rename, Self::Copy, Self::MakeFolder, Self::Upload];

    /// The name that people use.
    pub fn name(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::Download => "download",
            Self::Delete => "delete",
            Self::Rename => "rename",
            Self::Copy => "copy",
            Self::MakeFolder => "make-folder",
            Self::Upload => "upload",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Activity {
    pub account: AccountName,
    pub kind: ActivityKind,
    pub protocol: Protocol,
    /// Address of the client.
    pub remote: String,
    /// Empty for a log-in.
    pub path: String,
    /// The new name or the copy's; of a log-in, the fingerprint of the SSH key.
    pub target: Option<String>,
    /// Bytes that the client got.
    pub bytes: u64,
    /// The contents, if the client got them to their end.
    pub fetched: Option<BlobId>,
    /// Why it did not succeed.
    pub failure: Option<String>,
    pub at_ms: u64,
}

impl Activity {
    /// The row with texts of bounded length. A valid path is never cut.
    pub fn shortened(self) -> Self {
        Self {
            remote: shortened_to(self.remote, TEXT_BYTES_MAX),
            path: shortened_to(self.path, FilePath::MAX_LENGTH),
            target: self.target.map(|target| shortened_to(target, FilePath::MAX_LENGTH)),
            failure: self.failure.map(|failure| shortened_to(failure, TEXT_BYTES_MAX)),
            ..self
        }
    }

    /// The length of all texts but the account's name.
    pub fn text_bytes(&self) -> usize {
        let optional = [&self.target, &self.failure].into_iter().flatten().map(String::len);
        self.remote.len() + self.path.len() + optional.sum::<usize>()
    }

    /// How often the row counts against `Activity.maxRecords`.
    pub(crate) fn records(&self) -> usize {
        1 + self.text_bytes() / RECORD_BYTES
    }

    fn share(&self) -> Share {
        (self.account.clone(), self.kind == ActivityKind::Login && self.failure.is_some())
    }
}

/// An account, and whether the rows are refused logins. Anybody can cause those, so they must not displace the account's other rows.
type Share = (AccountName, bool);

/// The accounts' shares of the activity log. Derived from the table.
#[derive(Clone, Default)]
pub(crate) struct ActivityIndex {
    rows: OrderedSet<(Share, u64)>,
    records_of: OrderedMap<Share, usize>,
    by_records: OrderedSet<(usize, Share)>,
    records: usize,
}

impl ActivityIndex {
    pub(crate) fn of<'a>(rows: impl Iterator<Item = (&'a u64, &'a Activity)>) -> Self {
        let mut index = Self::default();
        rows.for_each(|(number, row)| index.add(*number, row));
        index
    }

    pub(crate) fn add(&mut self, number: u64, row: &Activity) {
        self.rows.insert((row.share(), number));
        self.records += row.records();
        self.resize(row.share(), |records| records + row.records());
    }

    pub(crate) fn remove(&mut self, number: u64, row: &Activity) {
        self.rows.remove(&(row.share(), number));
        self.records -= row.records();
        self.resize(row.share(), |records| records - row.records());
    }

    fn resize(&mut self, share: Share, change: impl FnOnce(usize) -> usize) {
        let before = self.records_of.remove(&share).unwrap_or(0);
        self.by_records.remove(&(before, share.clone()));
        let after = change(before);
        if after > 0 {
            self.records_of.insert(share.clone(), after);
            self.by_records.insert((after, share));
        }
    }

    /// The sum of [`Activity::records`].
    pub(crate) fn records(&self) -> usize {
        self.records
    }

    /// The number of the oldest row in the largest share.
    pub(crate) fn oldest_of_largest(&self) -> Option<u64> {
        let (_, share) = self.by_records.iter().next_back()?;
        self.rows.range((share.clone(), 0)..).next().map(|(_, number)| *number)
    }
}
