//! The deadlines of one expectation for one account. Transfers only add files; states change in [`DeadlineWatch::judge`].

use serde::{Deserialize, Serialize};

use super::expectation::{Expectation, ExpectationKey, ExpectationKind, ExpectedFiles};
use crate::correction::Correction;
use crate::failure_text::FailureText;
use crate::ids::{EventId, TransferId};
use crate::indexed_table::IndexedRow;
use crate::names::{AccountName, FilePath};

const FILES_MAX: usize = ExpectedFiles::COUNT_MAX as usize;
/// The number of files that can wait for their deadlines after a doubt about the time.
const KEPT_MAX: usize = 10 * FILES_MAX;
/// The number of earlier results that a watch keeps for display.
const EARLIER_MAX: usize = 10;

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeadlineState {
    Waiting,
    /// The deadline is near, and files are lacking.
    AtRisk,
    Met,
    /// The files came after the deadline.
    Late,
    /// The deadline has passed, and files are lacking.
    Missing,
}

impl DeadlineState {
    /// The most urgent first.
    pub const ALL: [Self; 5] = [Self::Missing, Self::AtRisk, Self::Late, Self::Waiting, Self::Met];

    /// The name in JSON, metrics and the feed.
    pub fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::AtRisk => "at-risk",
            Self::Met => "met",
            Self::Late => "late",
            Self::Missing => "missing",
        }
    }

    pub fn in_words(self) -> &'static str {
        if self == Self::AtRisk { "at risk" } else { self.name() }
    }
}

/// The instants of one deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DeadlineTimes {
    /// Earlier files do not count.
    pub opens_ms: u64,
    pub at_risk_ms: Option<u64>,
    pub due_ms: u64,
    /// Until then, files count as late.
    pub closes_ms: u64,
}

/// The next deadline, as computed by the primary. It is ignored unless the versions and `after_ms` are still current.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadlinePlan {
    /// The versions of the expectation and of its calendar; 0 without a calendar.
    pub versions: (u64, u64),
    /// The latest deadline that has passed; 0 if there is none.
    pub after_ms: u64,
    /// `None` if the rule has no further deadline.
    pub times: Option<DeadlineTimes>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedFile {
    pub kind: ExpectationKind,
    pub path: FilePath,
    pub length: u64,
    /// Equal for files with the same contents.
    pub(crate) contents: u128,
    /// The upload, for files that arrived.
    pub transfer: Option<TransferId>,
    /// When the file was transferred. Earlier than `at_ms` if it was then renamed or scanned.
    pub(crate) transferred_ms: u64,
    pub at_ms: u64,
    /// The name as sent, if `path` has got a number.
    pub(crate) sent_as: Option<FilePath>,
}

impl CountedFile {
    /// Whether an expectation asks for this file, under its stored name or under the name as sent.
    pub(crate) fn is_among(&self, files: &ExpectedFiles) -> bool {
        let mut names = std::iter::once(&self.path).chain(&self.sent_as);
        names.any(|path| files.include(self.kind, path, self.length))
    }

    fn repeats(&self, other: &Self) -> bool {
        self.path == other.path || self.has_contents_of(other)
    }

    fn has_contents_of(&self, other: &Self) -> bool {
        self.length > 0 && self.contents == other.contents
    }
}

/// Adds a file unless the list has it under the same name or with the same contents. Returns whether the list has changed.
fn add_once(files: &mut Vec<CountedFile>, file: &CountedFile) -> bool {
    if files.iter().any(|known| known.has_contents_of(file)) {
        return false;
    }
    if let Some(known) = files.iter_mut().find(|known| known.path == file.path) {
        // The file was replaced or appended to. It keeps the time at which it first counted.
        *known = CountedFile { at_ms: known.at_ms, ..file.clone() };
        return true;
    }
    let has_room = files.len() < FILES_MAX;
    files.extend(has_room.then(|| file.clone()));
    has_room
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Deadline {
    pub times: DeadlineTimes,
    pub state: DeadlineState,
    /// The number of files that meet the deadline.
    pub needed: u32,
    pub files: Vec<CountedFile>,
    /// The event that sends the latest mail, or why it could not be queued.
    pub mail: Option<Result<EventId, FailureText>>,
}

impl Deadline {
    fn is_complete(&self) -> bool {
        self.files.len() >= self.needed as usize
    }

    /// Adds a file that an old site has counted. A repetition at this site gets the earlier time.
    pub(super) fn merge(&mut self, file: &CountedFile) {
        match self.files.iter_mut().find(|known| known.repeats(file)) {
            Some(known) => known.at_ms = known.at_ms.min(file.at_ms),
            None => drop(add_once(&mut self.files, file)),
        }
    }

    pub(super) fn state_at(&self, now_ms: u64) -> DeadlineState {
        let in_time = self.files.iter().filter(|file| file.at_ms <= self.times.due_ms).count();
        if in_time >= self.needed as usize {
            DeadlineState::Met
        } else if self.is_complete() {
            DeadlineState::Late
        } else if now_ms > self.times.due_ms {
            DeadlineState::Missing
        } else if self.state == DeadlineState::AtRisk || self.times.at_risk_ms.is_some_and(|at_ms| at_ms <= now_ms) {
            // A primary with a slower clock must not take the warning back, because it would then be sent twice.
            DeadlineState::AtRisk
        } else {
            DeadlineState::Waiting
        }
    }
}

/// An entry of the tracking feed: a deadline has a new state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DeadlineChange {
    pub account: AccountName,
    pub expectation: ExpectationKey,
    pub kind: ExpectationKind,
    pub state: DeadlineState,
    pub due_ms: u64,
    pub counted: u32,
    pub needed: u32,
    /// The event that sends the mail, or why it could not be queued.
    pub mail: Option<Result<EventId, FailureText>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DeadlineWatch {
    /// See [`Expectation::first_version`].
    pub(crate) first_version: u64,
    /// No deadline opens before this time.
    since_ms: u64,
    /// Those of the latest [`DeadlinePlan`].
    pub versions: (u64, u64),
    /// The results before `passed`, by deadline, oldest first.
    pub earlier: Vec<(u64, DeadlineState)>,
    /// The latest deadline that has passed.
    pub passed: Option<Deadline>,
    pub next: Option<Deadline>,
    /// Files whose deadline has not been planned yet, such as the first uploads after an outage.
    unassigned: Vec<CountedFile>,
}

/// Only the watches with a missing or late deadline are indexed.
impl IndexedRow for DeadlineWatch {
    type Term = ();

    fn terms(&self) -> impl Iterator<Item = ()> {
        let deadlines = self.passed.iter().chain(&self.next);
        deadlines.filter(|one| matches!(one.state, DeadlineState::Missing | DeadlineState::Late)).map(|_| ())
    }
}

impl DeadlineWatch {
    pub(crate) fn new(expectation: &Expectation) -> Self {
        Self {
            first_version: expectation.first_version,
            since_ms: expectation.changed_ms,
            versions: (0, 0),
            earlier: Vec::new(),
            passed: None,
            next: None,
            unassigned: Vec::new(),
        }
    }

    /// The time of the latest deadline that is over at `now_ms`, judged or not; 0 if there is none.
    pub fn passed_ms(&self, now_ms: u64) -> u64 {
        let over = self.next.as_ref().filter(|next| next.times.due_ms < now_ms);
        over.or(self.passed.as_ref()).map_or(0, |deadline| deadline.times.due_ms)
    }

    /// Whether a state is out of date.
    pub fn needs_judging(&self, now_ms: u64) -> bool {
        self.passed.as_ref().is_some_and(|passed| passed.state != passed.state_at(u64::MAX))
            || self.next.as_ref().is_some_and(|next| next.times.due_ms < now_ms || next.state != next.state_at(now_ms))
    }

    /// The deadline that an operator should see. A missed one stays in view until files come again, and a late one until it closes.
    pub fn shown(&self, now_ms: u64) -> Option<&Deadline> {
        let next_state = self.next.as_ref().map(|next| next.state);
        let stands_out = |passed: &&Deadline| match passed.state {
            DeadlineState::Missing => next_state != Some(DeadlineState::Met),
            DeadlineState::Late => next_state == Some(DeadlineState::Waiting) && now_ms <= passed.times.closes_ms,
            _ => false,
        };
        self.passed.as_ref().filter(stands_out).or(self.next.as_ref()).or(self.passed.as_ref())
    }

    /// Counts the file for at most one deadline. Returns whether the watch has changed.
    pub(crate) fn count(&mut self, file: &CountedFile) -> bool {
        if let Some(passed) = self.passed.as_mut().filter(|passed| file.at_ms <= passed.times.closes_ms) {
            if passed.files.iter().any(|known| known.has_contents_of(file)) {
                return false;
            }
            if !passed.is_complete() && file.transferred_ms >= passed.times.opens_ms {
                return add_once(&mut passed.files, file);
            }
        }
        match self.next.as_mut().filter(|next| file.at_ms <= next.times.due_ms) {
            Some(next) => file.transferred_ms >= next.times.opens_ms && add_once(&mut next.files, file),
            None if self.unassigned.len() > FILES_MAX => self.keep(file),
            None => add_once(&mut self.unassigned, file),
        }
    }

    /// Whether the file is too late for every deadline that the watch has.
    fn is_unplanned(&self, file: &CountedFile) -> bool {
        self.passed.as_ref().is_none_or(|passed| file.at_ms > passed.times.closes_ms)
            && self.next.as_ref().is_none_or(|next| file.at_ms > next.times.due_ms)
    }

    /// Like [`Self::count`], but the file does not replace one that still waits for a deadline, which may be an earlier one.
    pub(super) fn count_apart(&mut self, file: &CountedFile) -> bool {
        let is_repeated = self.is_unplanned(file) && self.unassigned.iter().any(|known| known.repeats(file));
        if is_repeated { self.keep(file) } else { self.count(file) }
    }

    /// Counts files that have waited for their deadlines. Two of them with one name or the same contents are from a doubt about the
    /// time, and stay apart while the later one may belong to a further deadline.
    fn count_waiting(&mut self, files: &[CountedFile]) {
        for (position, file) in files.iter().enumerate() {
            let is_repeated = || files[..position].iter().any(|earlier| earlier.repeats(file));
            if self.is_unplanned(file) && (self.unassigned.len() >= FILES_MAX || is_repeated()) {
                self.keep(file);
            } else {
                self.count(file);
            }
        }
    }

    /// Counts past files, which may share a transfer. Returns whether the watch has changed.
    pub(super) fn count_again<'a>(&mut self, files: impl IntoIterator<Item = &'a CountedFile>) -> bool {
        let lacking: Vec<_> = files.into_iter().filter(|file| self.lacks(file)).collect();
        let mut has_changed = false;
        for file in lacking {
            has_changed |= self.count(file);
        }
        has_changed
    }

    /// Whether the watch has counted neither this past file nor a later one of its name.
    fn lacks(&self, file: &CountedFile) -> bool {
        let stands_for_it = |known: &CountedFile| {
            known.transfer == file.transfer || (known.path == file.path && known.transferred_ms >= file.transferred_ms)
        };
        let deadlines = self.passed.iter().chain(&self.next);
        let is_known = deadlines.flat_map(|deadline| &deadline.files).chain(&self.unassigned).any(stands_for_it);
        !is_known && !self.may_belong_to_earlier(file)
    }

    /// Whether the file may have come late for the deadline before `passed`, of which only the result is kept.
    fn may_belong_to_earlier(&self, file: &CountedFile) -> bool {
        let Some(((due_ms, result), passed)) = self.earlier.last().zip(self.passed.as_ref()) else { return false };
        let half_ms = passed.times.due_ms.saturating_sub(*due_ms) / 2;
        let late_for_ms = half_ms.max(passed.times.closes_ms.saturating_sub(passed.times.due_ms));
        *result != DeadlineState::Met && file.at_ms <= due_ms.saturating_add(late_for_ms)
    }

    /// Lets the first deadline open before the watch began, if its plan names such a time. Returns whether it does.
    pub(super) fn open_earlier(&mut self, opens_ms: u64) -> bool {
        let is_earlier = self.versions == (0, 0) && (1..self.since_ms).contains(&opens_ms);
        if is_earlier {
            self.since_ms = opens_ms;
        }
        is_earlier
    }

    /// Whether the watch has this deadline, or its result.
    pub(super) fn has_deadline(&self, due_ms: u64) -> bool {
        self.passed.iter().chain(&self.next).any(|deadline| deadline.times.due_ms == due_ms)
            || self.earlier.iter().any(|(earlier_ms, _)| *earlier_ms == due_ms)
    }

    /// Lets no file up to this time count for a deadline after it.
    pub(super) fn open_after(&mut self, at_ms: u64) {
        let opens_ms = at_ms.saturating_add(1);
        self.since_ms = self.since_ms.max(opens_ms);
        for deadline in self.passed.iter_mut().chain(&mut self.next).filter(|one| one.times.due_ms > at_ms) {
            deadline.times.opens_ms = deadline.times.opens_ms.max(opens_ms);
        }
    }

    /// Prepares the watch for a cluster that continues at `now_ms` from an earlier state. A deadline that is still ahead keeps its
    /// files. One that is over is dropped, because the former cluster may have met it, and its late files must not meet the next.
    /// Files since `doubted_since_ms` have lagging dates, and are counted again when the time is corrected.
    pub(super) fn continue_at(&mut self, now_ms: u64, doubted_since_ms: Option<u64>) {
        if self.next.as_ref().is_some_and(|next| next.times.due_ms >= now_ms) {
            return;
        }
        for deadline in self.passed.iter_mut().chain(&mut self.next) {
            let is_doubted = |file: &mut CountedFile| doubted_since_ms.is_some_and(|since_ms| file.at_ms >= since_ms);
            self.unassigned.extend(deadline.files.extract_if(.., is_doubted));
        }
        self.unassigned.truncate(KEPT_MAX);
        let Some(last) = self.next.take().or(self.passed.take()) else { return };
        self.versions = (0, 0);
        self.earlier.clear();
        self.open_after(if last.is_complete() { last.times.due_ms } else { last.times.closes_ms });
    }

    /// The end of the last deadline that a recovery has dropped from this watch, if it has.
    pub fn dropped_until_ms(&self, expectation: &Expectation) -> Option<u64> {
        (self.since_ms > expectation.changed_ms).then(|| self.since_ms - 1)
    }

    /// Whether the expectation was edited after the watch began. [`Self::dropped_until_ms`] then no longer shows a recovery.
    pub(super) fn predates_edit(&self, expectation: &Expectation) -> bool {
        expectation.version != expectation.first_version && self.since_ms < expectation.changed_ms
    }

    /// Whether the deadline is the first since the watch began, or since a recovery has dropped the earlier ones.
    pub(super) fn is_first(&self, due_ms: u64) -> bool {
        let first = self.passed.as_ref().or(self.next.as_ref());
        self.earlier.is_empty() && first.is_none_or(|first| first.times.due_ms == due_ms)
    }

    /// Counts a file whose date may be wrong. A file that does not fit, or that repeats another, may belong to a further deadline, so it
    /// waits for its true date. Returns whether the watch has changed.
    pub(super) fn count_in_doubt(&mut self, file: &CountedFile) -> bool {
        let open = self.passed.iter().filter(|passed| passed.state == DeadlineState::Missing).chain(&self.next);
        let mut known = open.flat_map(|deadline| &deadline.files).chain(&self.unassigned);
        let is_repeated = known.any(|known| known.repeats(file));
        (!is_repeated && self.count(file)) || self.keep(file)
    }

    /// Keeps a file apart from all others. Returns whether there was room.
    fn keep(&mut self, file: &CountedFile) -> bool {
        let has_room = self.unassigned.len() < KEPT_MAX;
        self.unassigned.extend(has_room.then(|| file.clone()));
        has_room
    }

    /// Whether files may be forgotten. A correction of the time adds those of both deadlines to the kept ones.
    pub(super) fn is_nearly_full(&self) -> bool {
        self.unassigned.len() + 2 * FILES_MAX > KEPT_MAX
    }

    pub(super) fn has_file_after(&self, after_ms: u64) -> bool {
        let counted = self.passed.iter().chain(&self.next).flat_map(|deadline| &deadline.files);
        counted.chain(&self.unassigned).any(|file| file.at_ms > after_ms)
    }

    /// Returns the watch after a doubt whose dates were right, or `None` if no file has waited.
    pub(super) fn with_kept_files_counted(&self) -> Option<Self> {
        self.unassigned.first()?;
        let mut watch = self.clone();
        let waiting = std::mem::take(&mut watch.unassigned);
        watch.count_waiting(&waiting);
        Some(watch)
    }

    /// Counts the files from the time of a doubt again, by their true dates. `changed_ms` is the expectation's date before the correction.
    pub(super) fn move_forward(&mut self, by: Correction, changed_ms: u64) {
        let mut moved: Vec<CountedFile> = Vec::new();
        let deadlines = self.passed.iter_mut().chain(&mut self.next).map(|deadline| &mut deadline.files);
        for files in deadlines.chain([&mut self.unassigned]) {
            moved.extend(files.extract_if(.., |file| by.covers(file.at_ms)));
        }
        // An expectation that was created during the doubt has missed no deadline. A recovery sets `since_ms` by the calendar instead.
        if by.covers(self.since_ms) && by.covers(changed_ms) {
            by.redate_by_clocks(&mut self.since_ms);
            self.versions = (0, 0);
            self.passed = None;
            self.next = None;
        }
        for file in &mut moved {
            by.redate_by_clocks(&mut file.at_ms);
            by.redate_by_clocks(&mut file.transferred_ms);
        }
        moved.sort_by_key(|file| file.at_ms);
        self.count_waiting(&moved);
    }

    /// Stops counting the files of an upload. Returns whether there were any.
    pub(crate) fn withdraw(&mut self, transfer: TransferId) -> bool {
        let deadlines = self.passed.iter_mut().chain(&mut self.next).map(|deadline| &mut deadline.files);
        let mut has_changed = false;
        for files in deadlines.chain([&mut self.unassigned]) {
            has_changed |= files.iter().any(|file| file.transfer == Some(transfer));
            files.retain(|file| file.transfer != Some(transfer));
        }
        has_changed
    }

    /// Returns the watch without this file, or `None` if no deadline that is still ahead counts it. Results stay as they are.
    pub(crate) fn without(&self, path: &FilePath) -> Option<Self> {
        self.next.iter().flat_map(|next| &next.files).chain(&self.unassigned).find(|file| file.path == *path)?;
        let mut watch = self.clone();
        for files in watch.next.iter_mut().map(|next| &mut next.files).chain([&mut watch.unassigned]) {
            files.retain(|file| file.path != *path);
        }
        Some(watch)
    }

    /// Sets the next deadline. If that replaces one, the files that still match are kept.
    pub(crate) fn plan(&mut self, plan: &DeadlinePlan, expectation: &Expectation) {
        let after_ms = self.passed_ms(0);
        let is_planned = self.versions == plan.versions && self.next.is_some();
        let is_early = plan.times.is_some_and(|times| times.due_ms <= after_ms);
        if is_planned || is_early || plan.after_ms != after_ms || plan.versions.0 != expectation.version {
            return;
        }
        self.versions = plan.versions;
        let former = self.next.take();
        self.next = plan.times.map(|times| {
            // A state that has been reported for this deadline is not reported again.
            let same = former.as_ref().filter(|former| former.times.due_ms == times.due_ms);
            Deadline {
                times: DeadlineTimes { opens_ms: times.opens_ms.max(after_ms).max(self.since_ms), ..times },
                state: same.map_or(DeadlineState::Waiting, |former| former.state),
                needed: expectation.files.count,
                files: Vec::new(),
                mail: same.and_then(|former| former.mail.clone()),
            }
        });
        let mut waiting = std::mem::take(&mut self.unassigned);
        waiting.retain(|file| file.is_among(&expectation.files));
        for file in former.iter().flat_map(|former| &former.files).filter(|file| file.is_among(&expectation.files)) {
            self.count(file);
        }
        self.count_waiting(&waiting);
    }

    /// Updates the states. `report` gets each deadline whose state or result has changed, and its former state. The last argument is
    /// `None` before the deadline, and afterwards tells whether the former state was already a result.
    pub(crate) fn judge(&mut self, now_ms: u64, mut report: impl FnMut(&mut Deadline, DeadlineState, Option<bool>)) {
        let mut update = |deadline: &mut Deadline, at_ms: u64, had_result: Option<bool>| {
            let former = deadline.state;
            deadline.state = deadline.state_at(at_ms);
            if deadline.state != former || had_result == Some(false) {
                report(deadline, former, had_result);
            }
        };
        if let Some(passed) = &mut self.passed {
            update(passed, u64::MAX, Some(true));
        }
        if let Some(over) = self.next.take_if(|next| next.times.due_ms < now_ms) {
            self.earlier.extend(self.passed.replace(over).map(|former| (former.times.due_ms, former.state)));
            if self.earlier.len() > EARLIER_MAX {
                self.earlier.remove(0);
            }
            let waiting = std::mem::take(&mut self.unassigned);
            self.count_waiting(&waiting);
            if let Some(passed) = &mut self.passed {
                update(passed, u64::MAX, Some(false));
            }
        }
        if let Some(next) = &mut self.next {
            update(next, now_ms, None);
        }
    }

    pub(super) fn is_consistent(&self) -> bool {
        let is_open = |state| matches!(state, DeadlineState::Waiting | DeadlineState::AtRisk);
        self.passed.iter().chain(&self.next).all(|deadline| deadline.files.len() <= FILES_MAX)
            && self.unassigned.len() <= KEPT_MAX
            && self.passed.as_ref().is_none_or(|passed| !is_open(passed.state))
            && self.next.as_ref().is_none_or(|next| next.times.due_ms > self.passed_ms(0))
    }
}
