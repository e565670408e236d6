//! The activity log: partners' logins, downloads, renames and failed uploads, the files that other accounts give them, and all refusals.
//! Completed uploads are in the transfer log.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::activity_file::{ActivityFile, DownloadedFile};
use super::client::LoginClient;
use crate::ids::BlobId;
use crate::names::{AccountName, FilePath};
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::protocol::Protocol;
use crate::text::shortened_to;

/// The maximum length of a failure reason or an address.
const TEXT_BYTES_MAX: usize = 512;
/// Every full block of this many text bytes counts as one additional record against `Activity.maxRecords`, so that the parameter also
/// bounds memory.
const RECORD_BYTES: usize = 1024;
/// The separator after the attempt count in a failure text that represents several attempts. Users see this text as it is.
const ATTEMPTS: &str = " attempts: ";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ActivityKind {
    Login,
    Download,
    Delete,
    Rename,
    Copy,
    MakeFolder,
    /// A failed upload. Successful ones are in the transfer log.
    Upload,
    /// A refused login that belongs to no account: an administrator's, or one with an unknown name. Displayed as `login`.
    OtherLogin,
    /// A change that an administrator was not allowed to make.
    RefusedChange,
    /// A file of another account has come into this account's folders. The row does not name the sender.
    Receive,
    /// Actions that a node had to drop. The row has the time of the first, and its failure has their number.
    Unrecorded,
}

impl ActivityKind {
    /// One kind for each distinct user-facing name.
    pub const ALL: [Self; 10] = [
        Self::Login,
        Self::Download,
        Self::Delete,
        Self::Rename,
        Self::Copy,
        Self::MakeFolder,
        Self::Upload,
        Self::Receive,
        Self::RefusedChange,
        Self::Unrecorded,
    ];

    /// Whether rows of this kind belong to a partner's account.
    pub fn is_of_account(self) -> bool {
        !matches!(self, Self::OtherLogin | Self::RefusedChange)
    }

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Login | Self::OtherLogin => "login",
            Self::Download => "download",
            Self::Delete => "delete",
            Self::Rename => "rename",
            Self::Copy => "copy",
            Self::MakeFolder => "make-folder",
            Self::Upload => "upload",
            Self::Receive => "receive",
            Self::RefusedChange => "refused-change",
            Self::Unrecorded => "unrecorded",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Activity {
    /// Unless the kind [belongs to an account](ActivityKind::is_of_account), this only groups rows for retention. For display, use
    /// [`Activity::who`].
    pub account: AccountName,
    pub kind: ActivityKind,
    pub protocol: Protocol,
    /// The client's address.
    pub remote: String,
    /// Empty for a login. Rows that belong to no account store the login name here. For display, use [`Activity::shown_path`].
    pub path: String,
    /// The new name after a rename or copy. For a login, the key, token or certificate; for a refused change, the request. For a
    /// refused upload, the problem's code. For display, use [`Activity::shown_target`].
    pub target: Option<String>,
    /// Bytes sent to the client, or the size of a received file.
    pub bytes: u64,
    /// The contents, if the client downloaded them to the end.
    pub fetched: Option<BlobId>,
    /// Why the operation failed, if it did.
    pub failure: Option<String>,
    pub at_ms: u64,
    /// See [`Activity::login`] and [`Activity::by`].
    pub login: Option<AccountName>,
    /// See [`Activity::client`] and [`Activity::with_client`].
    pub client: Option<Arc<LoginClient>>,
    /// Only for a download or a received file, which has no `target`.
    pub file: Option<Box<ActivityFile>>,
}

const _: () = assert!(size_of::<Activity>() <= 208);

impl Activity {
    /// The file that a download read. `None` for other rows, and for downloads from before release 0.9.
    pub fn downloaded_file(&self) -> Option<DownloadedFile> {
        self.file_of(ActivityKind::Download)
    }

    /// The file that has come from another account. `None` for other rows.
    pub fn received_file(&self) -> Option<DownloadedFile> {
        self.file_of(ActivityKind::Receive)
    }

    /// The bytes of the file that a download has sent.
    pub(crate) fn sent_range(&self) -> Range<u64> {
        let start = self.file.as_ref().map_or(0, |file| file.start);
        start..start.saturating_add(self.bytes)
    }

    /// The name of the protocol, or `internal` for a received file, which no client has moved.
    pub fn protocol_name(&self) -> &'static str {
        if self.kind == ActivityKind::Receive { "internal" } else { self.protocol.name() }
    }

    fn file_of(&self, kind: ActivityKind) -> Option<DownloadedFile> {
        self.file.as_ref().filter(|_| self.kind == kind).map(|file| file.contents)
    }

    /// The new name, the credential or the request. A download, an upload or a received file has none.
    pub fn shown_target(&self) -> Option<&str> {
        self.target
            .as_deref()
            .filter(|_| !matches!(self.kind, ActivityKind::Download | ActivityKind::Upload | ActivityKind::Receive))
    }

    /// The code of the problem with which an upload was refused. `None` for an interrupted upload, and for rows from before release 0.10.
    pub fn refusal_code(&self) -> Option<&str> {
        self.target.as_deref().filter(|_| self.kind == ActivityKind::Upload)
    }

    /// The further login that has acted. `None` for the account's first login, and for the cluster itself.
    pub fn login(&self) -> Option<&AccountName> {
        self.login.as_ref()
    }

    /// Attributes the row to a login of its account.
    pub fn by(mut self, login: &AccountName) -> Self {
        if *login != self.account {
            self.login = Some(login.clone());
        }
        self
    }

    /// The program with which the partner has logged in. `None` for other rows, and for logins from before release 0.10.
    pub fn client(&self) -> Option<&LoginClient> {
        self.client.as_deref()
    }

    pub fn with_client(mut self, client: LoginClient) -> Self {
        self.client = Some(client.shortened()).filter(|client| *client != LoginClient::default()).map(Arc::new);
        self
    }

    /// The account that the row belongs to.
    pub fn owner(&self) -> Option<&AccountName> {
        self.kind.is_of_account().then_some(&self.account)
    }

    /// The account's name or, for a refusal that belongs to no account, the name that the client supplied.
    pub fn who(&self) -> &str {
        self.owner().map_or(self.path.as_str(), AccountName::as_str)
    }

    /// The file or folder; empty if the row does not concern one.
    pub fn shown_path(&self) -> &str {
        if self.kind.is_of_account() { &self.path } else { "" }
    }

    /// The failure text for a row that represents `attempts` refusals.
    pub fn failure_of(attempts: u64, reason: &str) -> String {
        let is_plain = attempts == 1 && count_in(reason).is_none();
        if is_plain { reason.to_owned() } else { format!("{attempts}{ATTEMPTS}{reason}") }
    }

    /// The number of attempts that the row represents.
    pub fn attempts(&self) -> u64 {
        self.failure.as_deref().and_then(count_in).unwrap_or(1)
    }

    /// Whether the row is a refused login or a refused change.
    pub fn is_refusal(&self) -> bool {
        !self.kind.is_of_account() || (self.kind == ActivityKind::Login && self.failure.is_some())
    }

    /// Truncates the row's texts to their limits. A valid path is never truncated.
    pub fn shortened(self) -> Self {
        Self {
            remote: shortened_to(self.remote, TEXT_BYTES_MAX),
            path: shortened_to(self.path, FilePath::MAX_LENGTH),
            target: self.target.map(|target| shortened_to(target, FilePath::MAX_LENGTH)),
            failure: self.failure.map(|failure| shortened_to(failure, TEXT_BYTES_MAX)),
            ..self
        }
    }

    /// The total length of all stored texts except the names.
    pub fn text_bytes(&self) -> usize {
        let optional = [&self.target, &self.failure].into_iter().flatten().map(String::len);
        let of_client = self.client().map_or(0, LoginClient::text_bytes);
        let of_file = self.file.as_deref().map_or(0, crate::legacy::packed_bytes);
        self.remote.len() + self.path.len() + optional.sum::<usize>() + of_client + of_file
    }

    /// The number of records that the row counts for against `Activity.maxRecords`.
    pub(crate) fn records(&self) -> usize {
        1 + self.text_bytes() / RECORD_BYTES
    }

    fn share(&self) -> Share {
        (self.account.clone(), self.kind.is_of_account())
    }
}

fn count_in(failure: &str) -> Option<u64> {
    failure.split_once(ATTEMPTS)?.0.parse().ok()
}

/// A name, and whether it belongs to an account.
type Share = (AccountName, bool);

/// Refusals may always use this fraction of `Activity.maxRecords`, even if other rows already fill the log.
const REFUSALS_DIVISOR: usize = 10;

/// Each name's share of the activity log. Derived from the table.
#[derive(Clone, Default)]
pub(crate) struct ActivityIndex {
    actions: Shares,
    /// Anyone can cause refusals, so they never displace other rows.
    refusals: Shares,
}

impl ActivityIndex {
    pub(crate) fn of<'a>(rows: impl Iterator<Item = (&'a u64, &'a Activity)>) -> Self {
        let mut index = Self::default();
        rows.for_each(|(number, row)| index.add(*number, row));
        index
    }

    /// The numbers below `before` of an account's refusals or of its other rows, the highest first.
    pub(crate) fn numbers_of<'a>(
        &'a self,
        account: &AccountName,
        of_refusals: bool,
        before: u64,
    ) -> impl Iterator<Item = u64> + use<'a> {
        let shares = if of_refusals { &self.refusals } else { &self.actions };
        let share = (account.clone(), true);
        shares.rows.range((share.clone(), 0)..(share, before)).rev().map(|(_, number)| *number)
    }

    fn shares_of(&mut self, row: &Activity) -> &mut Shares {
        if row.is_refusal() { &mut self.refusals } else { &mut self.actions }
    }

    pub(crate) fn add(&mut self, number: u64, row: &Activity) {
        let shares = self.shares_of(row);
        shares.rows.insert((row.share(), number));
        shares.records += row.records();
        shares.resize(row.share(), |records| records + row.records());
    }

    pub(crate) fn remove(&mut self, number: u64, row: &Activity) {
        let shares = self.shares_of(row);
        shares.rows.remove(&(row.share(), number));
        shares.records -= row.records();
        shares.resize(row.share(), |records| records - row.records());
    }

    /// Whether a log limited to `limit` records may have evicted a row other than a refusal. An eviction frees at most one row's records.
    pub(crate) fn is_full(&self, limit: usize) -> bool {
        let row_records_max = 1 + 2 * (FilePath::MAX_LENGTH + TEXT_BYTES_MAX) / RECORD_BYTES;
        self.actions.records + row_records_max > limit
    }

    /// The number of the next row to evict from a log limited to `limit` records.
    pub(crate) fn surplus(&self, limit: usize) -> Option<u64> {
        let refusals_limit = limit.saturating_sub(self.actions.records).max(limit / REFUSALS_DIVISOR);
        self.actions.surplus(limit).or_else(|| self.refusals.surplus(refusals_limit))
    }
}

#[derive(Clone, Default)]
struct Shares {
    rows: OrderedSet<(Share, u64)>,
    records_of: OrderedMap<Share, usize>,
    by_records: OrderedSet<(usize, Share)>,
    /// The sum of [`Activity::records`].
    records: usize,
}

impl Shares {
    fn resize(&mut self, share: Share, change: impl FnOnce(usize) -> usize) {
        let before = self.records_of.remove(&share).unwrap_or(0);
        self.by_records.remove(&(before, share.clone()));
        let after = change(before);
        if after > 0 {
            self.records_of.insert(share.clone(), after);
            self.by_records.insert((after, share));
        }
    }

    /// The number of the oldest row in the largest share, if there are more than `limit` records.
    fn surplus(&self, limit: usize) -> Option<u64> {
        let (_, share) = self.by_records.iter().next_back().filter(|_| self.records > limit)?;
        self.rows.range((share.clone(), 0)..).next().map(|(_, number)| *number)
    }
}
