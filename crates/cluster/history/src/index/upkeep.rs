//! Keeps the index folder in line with the state. The folder is the only record of progress, so the work continues after a restart.

use std::collections::{HashMap, HashSet};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use flotilla_model::{BlobId, Segment, State};

use super::builder::Builder;
use super::{EXTENSION, Index, KEY_FILE, STREAMS, file, segments};
use crate::GapCause;
use crate::segment::SegmentStore;

/// The folder is also listed without a change of the segments, in order to notice lost files and to try failed segments again.
const SURVEY_EVERY: Duration = Duration::from_secs(5);
/// The pause before a failed segment is tried again. It doubles up to the maximum.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// The free space that a record needs before its segment is indexed.
const ROOM_PER_RECORD_BYTES: u64 = 200;

/// The state of the index, as far as this process knows it.
#[derive(Default)]
pub(super) struct Ledger {
    /// The sizes of the files that have opened.
    pub(super) files: HashMap<BlobId, u64>,
    pub(super) failure: Option<String>,
    retries: HashMap<BlobId, Retry>,
    /// The segments to index, newest last.
    queue: Vec<Segment>,
    in_progress: HashSet<BlobId>,
    surveyed: Option<(Instant, Mark)>,
}

struct Retry {
    /// `None` if the segment is fine, but its index could not be written.
    cause: Option<GapCause>,
    pause: Duration,
    at: Instant,
}

/// Changes with the segments and with the cluster secret.
#[derive(PartialEq)]
struct Mark {
    totals: [(u64, u64, u64); 2],
    secret: String,
}

/// Ends the work on a segment, also after a panic.
struct InProgress<'a>(&'a Index, BlobId);

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.0.ledger.lock().in_progress.remove(&self.1);
    }
}

impl Ledger {
    pub(super) fn obstacle(&self, segment: BlobId) -> Option<GapCause> {
        self.retries.get(&segment)?.cause
    }

    pub(super) fn postpone(&mut self, segment: BlobId, cause: Option<GapCause>) {
        let pause = self.retries.get(&segment).map_or(FIRST_PAUSE, |retry| (retry.pause * 2).min(PAUSE_MAX));
        self.retries.insert(segment, Retry { cause, pause, at: Instant::now() + pause });
    }

    pub(super) fn forget_file(&mut self, segment: BlobId) {
        if self.files.remove(&segment).is_some() {
            self.surveyed = None;
        }
    }

    fn is_due(&self, segment: BlobId) -> bool {
        !self.in_progress.contains(&segment)
            && self.retries.get(&segment).map_or(!self.files.contains_key(&segment), |retry| retry.at <= Instant::now())
    }

    fn begin_next(&mut self) -> Option<Segment> {
        while let Some(segment) = self.queue.pop() {
            if self.is_due(segment.contents) {
                self.in_progress.insert(segment.contents);
                return Some(segment);
            }
        }
        None
    }

    fn fail(&mut self, failure: String) {
        if self.failure.as_ref() != Some(&failure) {
            tracing::error!(failure, "the index of the history cannot be written");
        }
        self.failure = Some(failure);
    }
}

impl Index {
    /// Indexes at most one segment. Returns whether more may be left to do now.
    pub(crate) fn update(&self, store: &dyn SegmentStore, state: &State, room_bytes: u64) -> bool {
        if let Err(error) = self.survey_if_due(state) {
            self.ledger.lock().fail(format!("{}: {error}", self.folder.display()));
            return false;
        }
        let Some(segment) = self.ledger.lock().begin_next() else { return false };
        let id = segment.contents;
        let _in_progress = InProgress(self, segment.contents);
        let saved = if segment.records * ROOM_PER_RECORD_BYTES > room_bytes {
            Err(io::Error::other("the disk has too little free space"))
        } else {
            match Builder::read(store, state, &segment) {
                Ok(builder) => self.save(id, builder),
                Err(error) => {
                    let mut ledger = self.ledger.lock();
                    let cause = Some(GapCause::of(&error));
                    if ledger.obstacle(id) != cause {
                        tracing::warn!(segment = %id, %error, "a segment of the history cannot be indexed");
                    }
                    ledger.postpone(id, cause);
                    return true;
                }
            }
        };
        let mut ledger = self.ledger.lock();
        match saved {
            Ok(bytes) => {
                ledger.files.insert(id, bytes);
                ledger.retries.remove(&id);
                if ledger.retries.values().all(|retry| retry.cause.is_some()) {
                    ledger.failure = None;
                }
                true
            }
            Err(error) => {
                ledger.fail(format!("{}: {error}", self.folder.display()));
                ledger.postpone(id, None);
                false
            }
        }
    }

    /// Fails if a file may remain.
    pub(crate) fn delete_obsolete_files(&self, state: &State) -> io::Result<()> {
        let _surveying = self.surveying.lock();
        // In this order: the work on a segment that ends in between has left a file, which is then deleted.
        if self.ledger.lock().in_progress.iter().any(|id| state.history.segment(*id).is_none()) {
            return Err(io::Error::other("a segment that is gone is still being indexed"));
        }
        if self.folder.exists() { self.tidy_folder(state).map(drop) } else { Ok(()) }
    }

    fn save(&self, segment: BlobId, builder: Builder) -> io::Result<u64> {
        let image = file::database_of(builder.into_pages()?)?;
        let path = self.path_of(segment);
        let unfinished = path.with_extension("new");
        let saved = image.save(&unfinished, &self.key, segment);
        saved.and_then(|bytes| fs::rename(&unfinished, &path).map(|()| bytes)).inspect_err(|_| {
            // The next survey tries again.
            let _ = fs::remove_file(&unfinished);
        })
    }

    fn survey_if_due(&self, state: &State) -> io::Result<()> {
        let _surveying = self.surveying.lock();
        let secrets = self.secrets.current();
        let totals = STREAMS.map(|stream| state.history.totals(stream));
        let totals = totals.map(|totals| (totals.segments, totals.records, totals.bytes));
        let mark = Mark { totals, secret: secrets.current().fingerprint() };
        let is_current = |(at, seen): &(Instant, Mark)| *seen == mark && at.elapsed() < SURVEY_EVERY;
        if self.ledger.lock().surveyed.as_ref().is_some_and(is_current) {
            return Ok(());
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
        let (known, listed) = self.tidy_folder(state)?;
        self.key.save(&self.folder.join(KEY_FILE), &secrets)?;
        // After a start, each file is opened once. Damage inside a file is found by the query that meets it.
        let new = listed.difference(&known).filter_map(|id| Some((*id, self.read(*id, |file| Ok(file.size_bytes))?)));
        let new: Vec<_> = new.collect();

        let mut ledger = self.ledger.lock();
        ledger.files.retain(|id, _| listed.contains(id) || !known.contains(id));
        ledger.files.extend(new);
        ledger.retries.retain(|id, _| state.history.segment(*id).is_some());
        let mut queue: Vec<_> = segments(state).filter(|segment| ledger.is_due(segment.contents)).cloned().collect();
        queue.sort_by_key(|segment| segment.newest_ms);
        if ledger.retries.values().all(|retry| retry.cause.is_some()) {
            ledger.failure = None;
        }
        (ledger.queue, ledger.surveyed) = (queue, Some((Instant::now(), mark)));
        Ok(())
    }

    /// Deletes everything but the key and the files of the state's segments. Returns the segments whose files were known before, and those
    /// whose files exist.
    fn tidy_folder(&self, state: &State) -> io::Result<(HashSet<BlobId>, HashSet<BlobId>)> {
        let known = self.ledger.lock().files.keys().copied().collect();
        let mut listed = HashSet::new();
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            let segment = path.file_stem().and_then(|stem| stem.to_str()?.parse::<BlobId>().ok());
            let is_index = path.extension().is_some_and(|extension| extension == EXTENSION);
            match segment {
                Some(id) if is_index && state.history.segment(id).is_some() => {
                    listed.insert(id);
                }
                Some(id) if self.ledger.lock().in_progress.contains(&id) => {}
                None if path.ends_with(KEY_FILE) || path.is_dir() => {}
                _ => remove(&path)?,
            }
        }
        Ok((known, listed))
    }
}

fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
