//! A server's files and logins, and the ledger that tests check.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::hold::RequestHold;
use super::s3::OpenUpload;
use super::{Fault, Habit, HabitServer, Operation};

const WRONG_PASSWORDS_MAX: u32 = 3;
const LINKS_MAX: u32 = 8;
/// The modification time of the first file, in 2023. Each later file is one second newer.
const FIRST_SECOND: u64 = 1_700_000_000;

/// A record of what actually happened on a server.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    /// Files that are still there, by path.
    pub remaining: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Paths and contents of the files that the partner has collected.
    pub collected: Vec<(Vec<u8>, Vec<u8>)>,
    /// Paths of files that vanished because they were read.
    pub handed_out: BTreeSet<Vec<u8>>,
    /// The new paths of renamed files, in the order in which they appeared. Temporary names are left out.
    pub renamed: Vec<Vec<u8>>,
    /// SFTP: the bytes that were read from files that no writer had open.
    pub bytes_read_after_closing: usize,
    /// Over HTTP, each request counts.
    pub logins: u32,
    pub rejected_logins: u32,
    pub is_locked: bool,
    pub requests: BTreeMap<Operation, u32>,
    /// SFTP: the most files and folders that one connection had open at the same time.
    pub handles_max: usize,
    /// Requests that hit a [`Fault`].
    pub faults: u32,
    /// S3: multipart uploads that were neither completed nor aborted.
    pub open_uploads: usize,
}

#[derive(Clone)]
pub(super) enum Entry {
    /// An index into `files`, so that an open file survives being renamed or removed.
    File(usize),
    Folder,
    Link(Vec<u8>),
}

pub(super) struct StoredFile {
    pub bytes: Vec<u8>,
    /// S3: the `x-amz-meta-*` headers.
    pub metadata: Vec<(String, String)>,
    /// SFTP: the number of times a reader has closed the file.
    pub downloads: u64,
    /// SFTP: the offset at which the last read ended. Opening the file resets it.
    pub position: usize,
    /// The modification time that a writer has set.
    pub set_seconds: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    Missing,
    Forbidden,
    Exists,
}

struct DelayedRename {
    from: Vec<u8>,
    to: Vec<u8>,
    replaces: bool,
    requests_left: u32,
}

#[derive(Default)]
pub(super) struct ServerState {
    pub habits: Vec<Habit>,
    pub hold: Arc<RequestHold>,
    pub entries: BTreeMap<Vec<u8>, Entry>,
    pub files: Vec<StoredFile>,
    /// Paths and contents of the messages that wait for their name to become free, oldest first.
    pub queued: Vec<(Vec<u8>, Vec<u8>)>,
    /// Indexed by upload id. A finished upload is `None`.
    pub uploads: Vec<Option<OpenUpload>>,
    /// API: the idempotency keys of the completed uploads.
    pub idempotency_keys: BTreeSet<String>,
    pub ledger: Ledger,
    /// SFTP: how often the open sessions have lost their rights.
    pub expiries: u32,
    wrong_passwords: u32,
    delayed: Option<DelayedRename>,
    has_delayed: bool,
    has_ended_early: bool,
}

/// Splits a path into folder and name.
pub(super) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    path.iter().rposition(|byte| *byte == b'/').map_or((&[], path), |at| (&path[..at], &path[at + 1..]))
}

pub(super) fn modified_seconds(file: usize) -> u64 {
    FIRST_SECOND + file as u64
}

pub(super) fn is_temporary(path: &[u8]) -> bool {
    let name = split(path).1;
    name.starts_with(b".") || [".part", ".filepart", ".tmp"].iter().any(|end| name.ends_with(end.as_bytes()))
}

impl ServerState {
    pub(super) fn new(habits: &[Habit]) -> Self {
        let entries = BTreeMap::from(["", HabitServer::BASE].map(|path| (Vec::from(path), Entry::Folder)));
        Self { habits: habits.to_vec(), entries, ..Self::default() }
    }

    pub(super) fn has(&self, habit: Habit) -> bool {
        self.habits.contains(&habit)
    }

    pub(super) fn give_up(&mut self, habit: Habit) {
        self.habits.retain(|other| *other != habit);
    }

    /// Whether the request that has just begun gets no response.
    pub(super) fn withholds(&self, operation: Operation) -> bool {
        let count = self.ledger.requests.get(&operation).copied().unwrap_or(0);
        self.habits
            .iter()
            .any(|habit| matches!(habit, Habit::Withholds(own, after) if *own == operation && count > *after))
    }

    /// Whether a connection may have this many handles.
    pub(super) fn admits_handles(&mut self, handles: usize) -> bool {
        let is_allowed =
            !self.habits.iter().any(|habit| matches!(habit, Habit::LimitsHandles(most) if handles > *most));
        if is_allowed {
            self.ledger.handles_max = self.ledger.handles_max.max(handles);
        }
        is_allowed
    }

    pub(super) fn ends_early(&mut self, offset: usize) -> bool {
        let is_due = self.habits.iter().any(|habit| matches!(habit, Habit::EndsEarly(end) if offset >= *end));
        is_due && !std::mem::replace(&mut self.has_ended_early, true)
    }

    /// The habit that removes a file once a read has reached `end`, and whether it does so now.
    pub(super) fn vanishing_at(&self, file: usize, end: usize) -> Option<(Habit, bool)> {
        self.habits.iter().find_map(|habit| match habit {
            Habit::VanishesAtLastRead => Some((*habit, end >= self.files[file].bytes.len())),
            Habit::VanishesAtOffset(offset) => Some((*habit, end >= *offset)),
            _ => None,
        })
    }

    pub(super) fn change_at_closing(&mut self, file: usize) {
        for habit in &self.habits {
            if let Habit::ChangesAtClosing { offset, keeps_time } = *habit {
                let stored = &mut self.files[file];
                stored.bytes[offset] ^= 1;
                stored.set_seconds = stored.set_seconds.filter(|_| keeps_time);
            }
        }
    }

    pub(super) fn phantom(&self) -> Option<&'static str> {
        self.habits.iter().find_map(|habit| if let Habit::ListsPhantom(name) = habit { Some(*name) } else { None })
    }

    pub(super) fn substitute(&self) -> Option<(u16, &'static str, &'static str)> {
        self.habits.iter().find_map(|habit| match habit {
            Habit::Substitutes(status, name, value) => Some((*status, *name, *value)),
            _ => None,
        })
    }

    pub(super) fn log_in(&mut self, is_right: bool) -> bool {
        let is_accepted = is_right && !self.ledger.is_locked;
        self.wrong_passwords = if is_accepted { 0 } else { self.wrong_passwords + 1 };
        self.ledger.is_locked |= self.wrong_passwords >= WRONG_PASSWORDS_MAX;
        self.ledger.logins += u32::from(is_accepted);
        self.ledger.rejected_logins += u32::from(!is_accepted);
        is_accepted
    }

    /// Counts a request, and returns the fault that applies to it.
    pub(super) fn begin(&mut self, operation: Operation) -> Option<Fault> {
        match &mut self.delayed {
            Some(DelayedRename { requests_left: 0, .. }) => self.finish_delayed(),
            Some(delayed) => delayed.requests_left -= 1,
            None => {}
        }
        let count = self.ledger.requests.entry(operation).or_default();
        let earlier = std::mem::replace(count, *count + 1);
        let fault = self.habits.iter().find_map(|habit| match habit {
            Habit::Fault(fault) if fault.operation == operation => {
                earlier.checked_sub(fault.after).is_some_and(|number| number < fault.times).then_some(*fault)
            }
            _ => None,
        });
        self.ledger.faults += u32::from(fault.is_some());
        fault
    }

    pub(super) fn allow(&self, operation: Operation, path: &[u8]) -> Result<(), Refusal> {
        let is_forbidden = match operation {
            Operation::List | Operation::MakeFolder => self.has(Habit::ForbidsSubfolders) && path.contains(&b'/'),
            Operation::Read => {
                let name = split(path).1;
                self.habits.iter().any(|habit| matches!(habit, Habit::Unreadable(own) if own.as_bytes() == name))
            }
            Operation::Write => self.has(Habit::ForbidsTemporaryNames) && is_temporary(path),
            Operation::Rename => self
                .habits
                .iter()
                .any(|habit| matches!(habit, Habit::ForbidsName(name) if name.as_bytes() == split(path).1)),
            _ => false,
        };
        if is_forbidden || self.has(Habit::Forbids(operation)) { Err(Refusal::Forbidden) } else { Ok(()) }
    }

    /// Whether the habits that distort sizes, times and types apply to this operation.
    pub(super) fn distorts(&self, operation: Operation) -> bool {
        operation == Operation::List || !self.has(Habit::HonestStat)
    }

    /// The true modification time.
    pub(super) fn seconds_of(&self, file: usize) -> u64 {
        self.files[file].set_seconds.unwrap_or(modified_seconds(file))
    }

    /// The size and the time in seconds that the server reports.
    pub(super) fn reported(&self, file: usize, operation: Operation) -> (Option<u64>, Option<u64>) {
        let stamp = if self.has(Habit::StampsDownloads) { self.files[file].downloads * 100 } else { 0 };
        let length = self.files[file].bytes.len() as u64;
        let seconds = self.seconds_of(file) + stamp;
        let habits = self.habits.iter().filter(|_| self.distorts(operation));
        habits.fold((Some(length), Some(seconds)), |report, habit| match habit {
            Habit::Sizes(distortion) => (distortion.apply(length), report.1),
            Habit::Times(distortion) => (report.0, distortion.apply(seconds)),
            Habit::FrozenTime => (report.0, Some(FIRST_SECOND)),
            _ => report,
        })
    }

    /// Resolves dots and links in a path. The last component need not exist.
    pub(super) fn resolve(&self, path: &[u8], follows_last: bool) -> Result<Vec<u8>, Refusal> {
        let names_of = |path: &[u8]| -> Vec<Vec<u8>> {
            path.rsplit(|byte| *byte == b'/').filter(|name| !matches!(*name, b"" | b".")).map(Vec::from).collect()
        };
        let mut left = names_of(path);
        let mut resolved = Vec::new();
        let mut links = 0;
        while let Some(name) = left.pop() {
            if !matches!(self.entries.get(&resolved), Some(Entry::Folder)) || links > LINKS_MAX {
                return Err(Refusal::Missing);
            }
            resolved = match &name[..] {
                b".." => split(&resolved).0.to_vec(),
                _ if resolved.is_empty() => name,
                _ => [resolved, name].join(&b'/'),
            };
            if let Some(Entry::Link(target)) = self.entries.get(&resolved).filter(|_| follows_last || !left.is_empty())
            {
                left.extend(names_of(target));
                resolved = Vec::new();
                links += 1;
            }
        }
        Ok(resolved)
    }

    pub(super) fn entry(&self, path: &[u8]) -> Result<Entry, Refusal> {
        self.entries.get(path).cloned().ok_or(Refusal::Missing)
    }

    pub(super) fn file(&self, path: &[u8]) -> Result<usize, Refusal> {
        if let Entry::File(file) = self.entry(path)? { Ok(file) } else { Err(Refusal::Forbidden) }
    }

    /// The paths and entries directly inside a folder.
    pub(super) fn children(&self, folder: &[u8]) -> Vec<(Vec<u8>, Entry)> {
        let inside = self.entries.iter().filter(|(path, _)| !path.is_empty() && split(path).0 == folder);
        inside.map(|(path, entry)| (path.clone(), entry.clone())).collect()
    }

    pub(super) fn make_parents(&mut self, path: &[u8]) {
        for end in (0..path.len()).filter(|at| path[*at] == b'/') {
            self.entries.entry(path[..end].to_vec()).or_insert(Entry::Folder);
        }
    }

    pub(super) fn make_folder(&mut self, path: &[u8]) -> Result<(), Refusal> {
        self.allow(Operation::MakeFolder, path)?;
        if self.entries.contains_key(path) {
            return Err(Refusal::Exists);
        }
        self.entries.insert(path.to_vec(), Entry::Folder);
        Ok(())
    }

    pub(super) fn create(&mut self, path: &[u8], bytes: Vec<u8>) -> usize {
        self.files.push(StoredFile { bytes, metadata: Vec::new(), downloads: 0, position: 0, set_seconds: None });
        self.entries.insert(path.to_vec(), Entry::File(self.files.len() - 1));
        self.files.len() - 1
    }

    pub(super) fn write_at(&mut self, file: usize, offset: usize, data: &[u8]) {
        let bytes = &mut self.files[file].bytes;
        let end = offset + data.len();
        bytes.resize(bytes.len().max(end), 0);
        bytes[offset..end].copy_from_slice(data);
    }

    /// Whether the value of an `If-Match` header, which may be empty, allows a request for this path.
    pub(super) fn matches(&self, path: &[u8], etag: &str) -> bool {
        let is_current = self.file(path).is_ok_and(|file| etag == format!("\"{file}\""));
        etag.is_empty() || (is_current && !self.has(Habit::RejectsConditions))
    }

    pub(super) fn path_of(&self, file: usize) -> Option<Vec<u8>> {
        let is_meant = |entry: &Entry| matches!(entry, Entry::File(other) if *other == file);
        self.entries.iter().find(|(_, entry)| is_meant(entry)).map(|(path, _)| path.clone())
    }

    /// Lets the partner collect a file that was written or renamed.
    pub(super) fn arrived(&mut self, file: usize) {
        // Finding the path reads all entries.
        let collects = self.has(Habit::CollectsAtClosing) || self.has(Habit::CollectsFinalNames);
        let Some(path) = collects.then(|| self.path_of(file)).flatten() else { return };
        if self.has(Habit::CollectsAtClosing) || !is_temporary(&path) {
            self.entries.remove(&path);
            self.ledger.collected.push((path, self.files[file].bytes.clone()));
        }
    }

    /// Removes a file that is being read, if the server has the habit.
    pub(super) fn hand_out(&mut self, file: usize, habit: Habit) {
        if let Some(path) = self.path_of(file).filter(|_| self.has(habit)) {
            self.vacate(&path);
            self.ledger.handed_out.insert(path);
        }
    }

    pub(super) fn remove(&mut self, path: &[u8]) -> Result<(), Refusal> {
        self.allow(Operation::Delete, path)?;
        if matches!(self.entry(path)?, Entry::Folder) {
            return Err(Refusal::Forbidden);
        }
        if !self.has(Habit::Pretends(Operation::Delete)) {
            self.recycle(path);
            self.vacate(path);
        }
        Ok(())
    }

    fn recycle(&mut self, path: &[u8]) {
        let bin =
            self.habits.iter().find_map(|habit| if let Habit::RecycleBin(bin) = habit { Some(*bin) } else { None });
        if let (Some(bin), Ok(file)) = (bin, self.file(path)) {
            let target = [format!("{}/{bin}/", HabitServer::BASE).as_bytes(), split(path).1].concat();
            self.make_parents(&target);
            self.entries.insert(target, Entry::File(file));
        }
    }

    /// Removes an entry, and gives its name to the next queued message.
    fn vacate(&mut self, path: &[u8]) {
        self.entries.remove(path);
        if let Some(next) = self.queued.iter().position(|(name, _)| name == path) {
            let (_, contents) = self.queued.remove(next);
            self.create(path, contents);
        }
    }

    /// Returns whether the request is answered.
    pub(super) fn rename(&mut self, from: &[u8], to: &[u8], replaces: bool) -> Result<bool, Refusal> {
        self.allow(Operation::Rename, to)?;
        if self.has(Habit::Pretends(Operation::Rename)) {
            return Ok(true);
        }
        let delay = self.habits.iter().find_map(|habit| match habit {
            Habit::SlowRename { requests } if !self.has_delayed => Some(*requests),
            _ => None,
        });
        let Some(requests_left) = delay else { return self.rename_now(from, to, replaces).map(|()| true) };
        self.delayed = Some(DelayedRename { from: from.into(), to: to.into(), replaces, requests_left });
        self.has_delayed = true;
        Ok(false)
    }

    fn rename_now(&mut self, from: &[u8], to: &[u8], replaces: bool) -> Result<(), Refusal> {
        let file = self.file(from)?;
        if !replaces && self.entries.contains_key(to) {
            return Err(Refusal::Exists);
        }
        self.vacate(from);
        self.entries.insert(to.to_vec(), Entry::File(file));
        self.ledger.renamed.extend((!is_temporary(to)).then(|| to.to_vec()));
        self.arrived(file);
        Ok(())
    }

    fn finish_delayed(&mut self) {
        if let Some(DelayedRename { from, to, replaces, .. }) = self.delayed.take() {
            // The client is no longer waiting for the result.
            let _ = self.rename_now(&from, &to, replaces);
        }
    }

    pub(super) fn ledger(&mut self) -> Ledger {
        self.finish_delayed();
        let files = self.entries.keys().filter_map(|path| Some((path.clone(), self.file(path).ok()?)));
        let remaining = files.map(|(path, file)| (path, self.files[file].bytes.clone())).collect();
        Ledger { remaining, open_uploads: self.uploads.iter().flatten().count(), ..self.ledger.clone() }
    }
}
