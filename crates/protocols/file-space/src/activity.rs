//! Records partners' activity in the log. Logins, downloads and namespace changes are collected and proposed together once a second.
//!
//! A crash may lose the last second of activity. Transfers never wait for the record.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_model::{
    Account, AccountName, Activity, ActivityFile, ActivityKind, BlobId, Command, DownloadedFile, Feature, FileRecord,
    LoginClient, RecordActivity, State,
};
use flotilla_replicated_log::{ProposalError, RefusalKind, RefusalLog, RefusedAttempt, ReplicatedLog};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::Client;
use crate::authority::Caller;
use crate::partners::now_ms;
use crate::problem::Problem;

const GATHERED_FOR: Duration = Duration::from_secs(1);
/// Limits on the rows and bytes in one proposal, which shares log entries with uploads.
const PROPOSED_MAX: usize = 500;
const PROPOSED_BYTES_MAX: usize = Command::BYTES_MAX / 4;
/// The size of the buffer for rows while the cluster cannot accept changes. An account may use at most half of the space that other
/// accounts leave free; its excess rows are dropped, and one row counts them.
const PENDING_BYTES_MAX: usize = 32 << 20;
/// An upper bound on the size of a row excluding its strings, in memory and in the log.
const ROW_BYTES: usize = 200;
/// Every HTTP request repeats the password, so only one login per hour is recorded for an active client.
const LOGIN_LASTS: Duration = Duration::from_secs(3600);
const LOGINS_MAX: usize = 20_000;

pub struct Recorder {
    log: Arc<dyn ReplicatedLog>,
    runtime: Handle,
    pending: Mutex<UnreportedActivity>,
    logins: Mutex<HashMap<Login, Instant>>,
    refusals: Arc<RefusalLog>,
}

/// The login's name and incarnation, its address, its SSH key, and its program.
type Login = (AccountName, u64, Client, Option<String>, LoginClient);

#[derive(Default)]
struct UnreportedActivity {
    rows: VecDeque<Activity>,
    bytes: usize,
    bytes_of: HashMap<AccountName, usize>,
    /// The number of rows dropped since the last report, by account.
    dropped: BTreeMap<AccountName, u64>,
    /// The dropped rows that the activity log does not mention yet.
    gaps: BTreeMap<AccountName, ActivityGap>,
    is_reporting: bool,
}

struct ActivityGap {
    first: Activity,
    rows: u64,
    last_ms: u64,
}

impl ActivityGap {
    fn into_row(self) -> Activity {
        let seconds = self.last_ms.saturating_sub(self.first.at_ms) / 1000 + 1;
        Activity {
            kind: ActivityKind::Unrecorded,
            path: String::new(),
            target: None,
            bytes: 0,
            fetched: None,
            failure: Some(format!(
                "a node's buffer was full; actions missing from the next {seconds} s: {}",
                self.rows
            )),
            login: None,
            client: None,
            file: None,
            ..self.first
        }
    }
}

fn bytes_of(row: &Activity) -> usize {
    ROW_BYTES + row.text_bytes()
}

impl UnreportedActivity {
    fn add(&mut self, row: Activity) {
        let own_bytes = self.bytes_of.get(&row.account).copied().unwrap_or(0);
        if self.bytes + own_bytes + bytes_of(&row) > PENDING_BYTES_MAX {
            *self.dropped.entry(row.account.clone()).or_default() += 1;
            let last_ms = row.at_ms;
            let gap = self.gaps.entry(row.account.clone()).or_insert(ActivityGap { first: row, rows: 0, last_ms });
            gap.rows += 1;
            gap.last_ms = gap.last_ms.max(last_ms);
            return;
        }
        self.count(&row);
        self.rows.push_back(row);
    }

    fn count(&mut self, row: &Activity) {
        self.bytes += bytes_of(row);
        *self.bytes_of.entry(row.account.clone()).or_default() += bytes_of(row);
    }

    /// Removes and returns the oldest rows that fit into one proposal.
    fn take(&mut self) -> Vec<Activity> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        while rows.len() < PROPOSED_MAX
            && bytes < PROPOSED_BYTES_MAX
            && let Some(row) = self.rows.pop_front()
        {
            bytes += bytes_of(&row);
            self.bytes_of.entry(row.account.clone()).and_modify(|own| *own -= bytes_of(&row));
            rows.push(row);
        }
        self.bytes -= bytes;
        if self.rows.is_empty() {
            self.bytes_of.clear();
        }
        rows
    }

    /// Queues one row for each gap, even in a full buffer.
    fn close_gaps(&mut self) {
        let rows = std::mem::take(&mut self.gaps).into_values().map(ActivityGap::into_row).collect();
        self.put_back(rows);
    }

    fn put_back(&mut self, rows: Vec<Activity>) {
        for row in rows.into_iter().rev() {
            self.count(&row);
            self.rows.push_front(row);
        }
    }
}

impl Recorder {
    /// Must be called on a tokio runtime.
    pub fn new(log: Arc<dyn ReplicatedLog>) -> Arc<Self> {
        let pending = Mutex::default();
        let logins = Mutex::default();
        let refusals = RefusalLog::new(Arc::clone(&log));
        Arc::new(Self { log, runtime: Handle::current(), pending, logins, refusals })
    }

    /// Records a login. Call this after the last factor and the session limit have been checked. `key` is the fingerprint of the SSH key
    /// used.
    pub fn logged_in(self: &Arc<Self>, login: &AccountName, client: Client, key: Option<&str>, program: LoginClient) {
        let state = Arc::clone(&self.log.view().state);
        let sent_name = program.sent_name.filter(|name| name != login.as_str());
        let program = LoginClient { sent_name, ..program }.shortened();
        let incarnation = state.partners.login_row(login).map_or(0, Account::incarnation);
        let mut logins = self.logins.lock();
        let target = key.map(str::to_owned);
        let key = (login.clone(), incarnation, client, target.clone(), program.clone());
        if logins.get(&key).is_some_and(|at| at.elapsed() < LOGIN_LASTS) {
            return;
        }
        if logins.len() >= LOGINS_MAX {
            logins.retain(|_, at| at.elapsed() < LOGIN_LASTS);
        }
        if logins.len() < LOGINS_MAX {
            logins.insert(key, Instant::now());
        }
        drop(logins);
        let row = activity(ActivityKind::Login, state.partners.account_of(login), client, "");
        self.note(Activity { target, ..row.by(login).with_client(program) });
    }

    pub fn refused(&self, account: &AccountName, client: Client, reason: &str) {
        self.refused_as(Some(account.as_str()), client, reason, None);
    }

    /// Records a refused login under the name that the client sent. `key` is the fingerprint of the SSH key offered.
    pub fn refused_as(&self, name: Option<&str>, client: Client, reason: &str, key: Option<&str>) {
        self.refusals.record(RefusedAttempt { detail: key, ..refusal(name, client, reason) });
    }

    /// Notes that a browser was asked for a one-time code. The login is recorded as refused unless a correct code follows soon.
    pub fn code_expected(&self, state: &State, account: &AccountName, client: Client) {
        let attempt = refusal(Some(account.as_str()), client, "no one-time code followed the password");
        let last_step =
            |state: &State, account: &AccountName| state.partners.second_factor(account).map(|row| row.last_step);
        let before = last_step(state, account);
        let account = account.clone();
        self.refusals.record_unless_code_follows(attempt, move |state| last_step(state, &account) != before);
    }

    /// Records an upload that was interrupted after `bytes` bytes.
    pub fn broke_off(self: &Arc<Self>, caller: &Caller, path: &str, bytes: u64) {
        let failure = Some(format!("the upload was interrupted after {bytes} bytes"));
        self.note(Activity { failure, ..action(ActivityKind::Upload, caller, path) });
    }

    /// Records a refused upload.
    pub fn upload_failed(self: &Arc<Self>, caller: &Caller, path: &str, problem: &Problem) {
        let failure = Some(problem.detail().to_owned());
        let target = Some(problem.code().code.to_owned());
        self.note(Activity { failure, target, ..action(ActivityKind::Upload, caller, path) });
    }

    /// Records a completed namespace change.
    pub fn changed(self: &Arc<Self>, caller: &Caller, kind: ActivityKind, path: &str, target: Option<&str>) {
        let target = target.map(str::to_owned);
        self.note(Activity { target, ..action(kind, caller, path) });
    }

    fn note(self: &Arc<Self>, row: Activity) {
        let mut pending = self.pending.lock();
        pending.add(row.shortened());
        if !std::mem::replace(&mut pending.is_reporting, true) {
            // The task ends when nothing is left to report.
            self.runtime.spawn(Arc::clone(self).report());
        }
    }

    async fn report(self: Arc<Self>) {
        loop {
            tokio::time::sleep(GATHERED_FOR).await;
            self.write().await;
            let mut pending = self.pending.lock();
            if pending.rows.is_empty() {
                pending.is_reporting = false;
                return;
            }
        }
    }

    /// Starts to write the pending rows, without gathering more.
    pub(crate) fn write_now(self: &Arc<Self>) {
        let recorder = Arc::clone(self);
        // The task ends when the rows are written or put back.
        self.runtime.spawn(async move { recorder.write().await });
    }

    /// Writes all pending rows, before shutdown.
    pub async fn flush(&self) {
        tokio::join!(self.refusals.flush(), self.write());
    }

    /// Proposes the collected rows. If the cluster cannot accept changes, they are kept for the next attempt.
    async fn write(&self) {
        loop {
            let (rows, dropped) = {
                let mut pending = self.pending.lock();
                (pending.take(), std::mem::take(&mut pending.dropped))
            };
            for (account, rows) in dropped {
                tracing::warn!(%account, rows, "a partner's activity arrived too fast, so some of it was not recorded");
            }
            if rows.is_empty() {
                return;
            }
            match self.log.propose(Command::Tracking(RecordActivity { rows: rows.clone(), now_ms: now_ms() })).await {
                Ok(_) if self.log.view().state.formats().has(Feature::FirstDay) => self.pending.lock().close_gaps(),
                Ok(_) => {}
                Err(error @ ProposalError::NotDone { .. }) => {
                    tracing::warn!(%error, "cannot record partners' activity yet");
                    return self.pending.lock().put_back(rows);
                }
                Err(error) => {
                    tracing::warn!(%error, rows = rows.len(), "partners' activity may be missing from the record");
                    return;
                }
            }
        }
    }
}

fn refusal<'a>(name: Option<&'a str>, client: Client, reason: &'a str) -> RefusedAttempt<'a> {
    let Client { address, protocol } = client;
    RefusedAttempt { kind: RefusalKind::PartnerLogin, name, address, protocol, reason, detail: None }
}

fn activity(kind: ActivityKind, account: &AccountName, client: Client, path: &str) -> Activity {
    Activity {
        account: account.clone(),
        kind,
        protocol: client.protocol,
        remote: client.address.to_canonical().to_string(),
        path: path.to_owned(),
        target: None,
        bytes: 0,
        fetched: None,
        failure: None,
        at_ms: now_ms(),
        login: None,
        client: None,
        file: None,
    }
}

fn action(kind: ActivityKind, caller: &Caller, path: &str) -> Activity {
    let mut row = activity(kind, &caller.account, caller.client, path).by(&caller.login);
    if let Some(guest) = caller.guest() {
        row.remote = guest.remote(caller.client);
    }
    row
}

/// A download in progress. Dropping it records how far it got.
pub struct TrackedDownload {
    recorder: Arc<Recorder>,
    row: Activity,
    left_bytes: u64,
    file: ActivityFile,
    /// The blob, if the response covers all of it.
    contents: Option<BlobId>,
}

impl TrackedDownload {
    /// `length` is the number of bytes at the file's end that the client has asked for.
    pub fn new(caller: &Caller, path: &str, length: u64, file: &FileRecord) -> Self {
        let read = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
        let row = action(ActivityKind::Download, caller, path);
        // A partial download does not count as a fetch, because a fetched file may be replaced and the rest would be lost.
        let contents = (length == file.length).then_some(file.blob);
        let file = ActivityFile { start: file.length.saturating_sub(length), ..read.recorded() };
        Self { recorder: Arc::clone(&caller.partners.activity), row, left_bytes: length, file, contents }
    }

    /// Like [`Self::new`]. The log joins the ranges that a guest downloads, so that a resumed download counts as complete.
    pub fn of_range(caller: &Caller, path: &str, range: &std::ops::Range<u64>, file: &FileRecord) -> Self {
        let mut download = Self::new(caller, path, range.end - range.start, file);
        download.file.start = range.start;
        download.file.link = caller.guest().and_then(|guest| guest.download());
        download
    }

    pub fn sent(&mut self, bytes: usize) {
        self.row.bytes += bytes as u64;
        self.left_bytes = self.left_bytes.saturating_sub(bytes as u64);
    }

    /// Records that the client did not ask for this many of the first bytes after all. The download is then partial.
    pub fn skipped(&mut self, bytes: u64) {
        self.file.start = bytes;
        self.left_bytes = self.left_bytes.saturating_sub(bytes);
        self.contents = self.contents.filter(|_| bytes == 0);
    }

    /// Records that the client disconnected before receiving what was sent.
    pub fn lost(mut self) {
        self.left_bytes = self.left_bytes.max(self.row.bytes).max(1);
    }
}

impl Drop for TrackedDownload {
    fn drop(&mut self) {
        let mut row = self.row.clone();
        row.file = Some(Box::new(self.file));
        if self.left_bytes == 0 {
            row.fetched = self.contents;
        } else {
            row.failure = Some(format!("interrupted with {} bytes remaining", self.left_bytes));
        }
        self.recorder.note(row);
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::Protocol;

    use super::*;

    fn download(account: &str, path: &str) -> Activity {
        let client = Client { protocol: Protocol::Https, address: [192, 0, 2, 7].into() };
        activity(ActivityKind::Download, &AccountName::parse(account).unwrap(), client, path)
    }

    #[test]
    fn a_flood_is_split_into_small_commands_and_leaves_room_for_other_accounts() {
        let mut pending = UnreportedActivity::default();
        let long = download("ann", &"x".repeat(4096));
        (0..10_000).for_each(|_| pending.add(long.clone()));
        pending.add(download("bob", "probe.txt"));
        let waiting = pending.rows.len();
        let refused = pending.take();
        pending.put_back(refused);
        assert!(pending.bytes <= PENDING_BYTES_MAX);
        assert_eq!(pending.dropped, [(long.account, 10_001 - waiting as u64)].into());
        let mut taken = Vec::new();
        while !pending.rows.is_empty() {
            let rows = pending.take();
            taken.extend(rows.iter().map(|row| row.path.len()));
            assert!(Command::Tracking(RecordActivity { rows, now_ms: u64::MAX }).encoded_bytes() <= Command::BYTES_MAX);
        }
        assert_eq!((taken.len(), taken.last(), pending.bytes), (waiting, Some(&"probe.txt".len()), 0));
        pending.close_gaps();
        let gaps = pending.take();
        assert_eq!(gaps.iter().map(|row| row.kind).collect::<Vec<_>>(), [ActivityKind::Unrecorded]);
        assert!(gaps[0].failure.as_ref().unwrap().ends_with(&format!("1 s: {}", 10_001 - waiting)));
    }
}
