//! Folders in which a download may consume a message, and expose the next one, which a removal would destroy unread.
//!
//! A second download before the first removal proves that a folder keeps its files. That proof does not count where a download has made
//! a file disappear, a removal has exposed another, or a listing has had a name twice. Identical messages can fake it, so it needs
//! two files, and several downloads of the first. It ends with the day, and when a name is there directly after its removal.
//!
//! No test tells identical messages from a file that stays. So nothing is removed from a folder in which a download has consumed a file.
//!
//! A step that removes nothing would overlook a next message with the same size and time. It tests its folder likewise, but only once.
//!
//! A server that encrypts each download fails the proof, so only `Delivery.whenInDoubt=ask` requires it of every folder.

use flotilla_clock::now_ms;
use flotilla_model::{Command, Feature, FetchedFile, RemoteFate, RunChange, Sha256};
use flotilla_sites::{Presence, RemoteFile, Reopening, Session, SiteError};

use super::super::StepFailure;
use super::Fetching;
use super::choice::Chosen;
use super::copies::SET;
use super::known::{hash, listed_version};
use super::one_file::{After, Downloaded, Removal, Setback, Taken};
use super::other_steps::FetchPlace;
use super::tally::Tally;

pub(super) const UNCOMPARED: &str = "fetched, but not removed, because a mailbox may now show its next message; \
                                     if this is no mailbox, set `skip_second_read`. The second download failed: ";
pub(super) const UNTESTED: &str = "fetched, but a mailbox may now show its next message; \
                                   if this is no mailbox, set `skip_second_read`. The second download failed: ";
pub(super) const EMPTY_SECOND_READ: &str = "it was empty";
const DIFFERS: &str = "left at the site: two downloads of one name in this folder have differed, and the second is held before its delivery. \
                       For a mailbox, set the site's `ignore_times` instead of any `deletes` or `move_to`, and release it. \
                       If the server encrypts each download, set `skip_second_read`, and reject each held copy";
const CONSUMES: &str = "left at the site: a download has consumed a file in this folder, so a removal could delete an unread message. \
                        For a mailbox, set the site's `ignore_times` instead of `deletes` or `move_to`; \
                        if the server is no mailbox, set the step's `skip_second_read`";
const READ_TWICE: &str = "fetched; it disappeared after a second download with the same contents, which was not stored. \
                          In a mailbox, that was a second message: ask the partner how many were sent, \
                          and upload the stored file again if it is due twice";
pub(super) const REPEAT_HELD: &str = "same contents as the last message, so its delivery is held: \
                                      ask the partner how many were sent, then release or reject it";

fn equal_messages(downloads: u32) -> String {
    format!(
        "other contents followed {downloads} equal downloads, of which one was stored. In a mailbox, each was a message: \
         ask the partner how many were sent, and upload the stored file again for each further one that is due"
    )
}

/// The lasting facts about a folder.
#[derive(Clone, Copy)]
enum FolderHabit {
    Mailbox,
    /// A file has disappeared with its download.
    ConsumesFiles,
    /// Two downloads were equal, or the second was refused, and the file was still there.
    KeepsFiles,
    /// Like `KeepsFiles`, for steps that remove nothing. This proof lasts.
    RepeatsFiles,
    /// The first of the two files for that proof has passed.
    RepeatedOneFile,
    /// Two downloads differed, and a file was still there. Only a person can tell a queue from a server that encrypts each download.
    VariesContents,
}

/// The mark of a stored download whose row has the checksum in place of the listed version.
fn variant_mark(file: &RemoteFile, checksum: Sha256) -> Sha256 {
    hash(&format!("variant {} {checksum} {}", listed_version(file), file.path))
}

/// The number of files that must pass the test before the others are read only once.
const PASSES_NEEDED: u32 = 2;
/// The downloads of the first file, unless it is large. More would consume more identical messages, and partners may count each one.
const FIRST_TEST_DOWNLOADS: u32 = 3;
const LARGE_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// The result of one further download.
enum RepeatedRead {
    /// The contents are the same, and a file is still there.
    Equal(Taken),
    Decided(Taken),
}

/// The value of a [`FolderHabit::KeepsFiles`] mark after this many passed tests.
fn todays_proof(passes: u32) -> Sha256 {
    const DAY_MS: u64 = 86_400_000;
    hash(&format!("day {} {passes}", now_ms() / DAY_MS))
}

impl Fetching<'_> {
    /// All folders of a pattern with placeholders share one mark.
    fn habit_mark(&self, habit: FolderHabit, path: &str) -> Sha256 {
        let place = FetchPlace::of(self.step);
        let folder = if place.is_dated() { place.folder.as_str() } else { path.rsplit_once('/').unwrap_or_default().0 };
        let word = match habit {
            FolderHabit::Mailbox => "mailbox",
            FolderHabit::ConsumesFiles => "consumes",
            FolderHabit::KeepsFiles => "keeps",
            FolderHabit::RepeatsFiles => "repeats",
            FolderHabit::RepeatedOneFile => "repeated",
            FolderHabit::VariesContents => "varies",
        };
        hash(&format!("{word} {} {}", self.address(), folder.to_lowercase()))
    }

    fn has_habit(&self, habit: FolderHabit, path: &str) -> bool {
        self.has_mark(self.known.sources.of_marks(), self.habit_mark(habit, path))
    }

    async fn note_habit(&self, habit: FolderHabit, path: &str) -> Result<(), StepFailure> {
        if self.has_habit(habit, path) { Ok(()) } else { self.set_mark(self.habit_mark(habit, path), SET).await }
    }

    fn passed_tests(&self, path: &str) -> u32 {
        let key = (self.known.sources.of_marks(), self.habit_mark(FolderHabit::KeepsFiles, path));
        let value = self.run.state().runs.fetched().get(&key).map(|row| row.version);
        (1..=PASSES_NEEDED).find(|passes| value == Some(todays_proof(*passes))).unwrap_or(0)
    }

    pub(super) async fn set_passed_tests(&self, path: &str, passes: u32) -> Result<(), StepFailure> {
        if self.passed_tests(path) == passes {
            return Ok(());
        }
        let name = self.habit_mark(FolderHabit::KeepsFiles, path);
        let value = if passes == 0 { SET } else { todays_proof(passes) };
        self.run.change(RunChange::MarkAtSite { source: self.known.sources.of_marks(), name, value }).await
    }

    pub(super) fn is_in_mailbox(&self, path: &str) -> bool {
        self.has_habit(FolderHabit::Mailbox, path)
    }

    /// Whether the step could miss a mailbox's next message, by removing it or by taking it for the stored one.
    fn may_miss_message(&self, session: &Session) -> bool {
        self.removes() || !(session.settings().ignore_times || self.run.work.event.route.passes_on())
    }

    pub(super) fn tests_downloads(&self, session: &Session, path: &str) -> bool {
        self.may_miss_message(session)
            && !self.step.skip_second_read
            && session.may_be_mailbox()
            && self.run.state().formats().has(Feature::OutsideServers)
            && (self.run.state().parameters.asks_when_in_doubt()
                || self.is_in_mailbox(path)
                || self.has_habit(FolderHabit::VariesContents, path))
    }

    fn is_proven(&self, path: &str) -> bool {
        let has_proof = self.passed_tests(path) == PASSES_NEEDED
            || (!self.removes() && self.has_habit(FolderHabit::RepeatsFiles, path));
        has_proof && !self.is_in_mailbox(path)
    }

    pub(super) fn reopening(&self, session: &Session, path: &str) -> Reopening {
        let keeps_files = self.step.skip_second_read || !session.may_be_mailbox() || self.is_proven(path);
        if keeps_files && session.has_stored_files() { Reopening::Harmless } else { Reopening::MayConsume }
    }

    /// Remembers the folder of this file as a mailbox.
    pub(super) async fn mark_mailbox(&self, session: &Session, path: &str) -> Result<(), StepFailure> {
        // Partners still collect files from a server whose files are passed on.
        if !session.may_be_mailbox() || self.run.work.event.route.passes_on() {
            return Ok(());
        }
        self.note_habit(FolderHabit::Mailbox, path).await
    }

    /// Remembers that the download of this file has consumed it.
    pub(super) async fn mark_consuming(&self, session: &Session, path: &str) -> Result<(), StepFailure> {
        if !session.may_be_mailbox() || self.run.work.event.route.passes_on() {
            return Ok(());
        }
        self.note_habit(FolderHabit::ConsumesFiles, path).await
    }

    /// The reason why a stored file of a tested folder may be neither read again nor removed.
    fn refusal_in_folder(&self, path: &str) -> Option<&'static str> {
        if self.has_habit(FolderHabit::VariesContents, path) {
            return Some(DIFFERS);
        }
        (self.removes() && self.has_habit(FolderHabit::ConsumesFiles, path)).then_some(CONSUMES)
    }

    /// Leaves out the stored files of which each run could store another copy, or consume an identical message.
    pub(super) fn leave_refused_files(&self, session: &Session, chosen: &mut Vec<Chosen>, tally: &mut Tally) {
        chosen.retain(|one| {
            let path = &one.file.path;
            let is_stored = self.known.row(path).is_some_and(|row| row.fate == RemoteFate::Present);
            let refusal = (is_stored && self.tests_downloads(session, path)).then(|| self.refusal_in_folder(path));
            refusal.flatten().inspect(|why| tally.fail_without_retry(path, why)).is_none()
        });
    }

    /// Whether the row is that of this file whatever its contents, because a person has declared the folder to be no mailbox.
    pub(super) fn is_stored_variant(&self, file: &RemoteFile, row: FetchedFile) -> bool {
        self.step.skip_second_read
            && file.modified_ms.is_some()
            && self.has_habit(FolderHabit::VariesContents, &file.path)
            && (row.version == listed_version(file) || self.known.mark(variant_mark(file, row.version)).is_some())
    }

    /// Whether the gate must hold new contents that may be incomplete, or another form of a stored file. They may also be the only copy.
    pub(super) async fn note_if_uncertain(
        &self,
        session: &Session,
        download: &Downloaded<'_>,
        tally: &Tally,
    ) -> Result<bool, StepFailure> {
        let is_second_read = tally.is_second_read;
        let file = download.file;
        let name = download.stored.sha256;
        let looks_alike = |row: FetchedFile| {
            row.fate == RemoteFate::Present && (file.modified_ms.is_none() || row.version == listed_version(file))
        };
        // Apart from the second read, a run reads a name again only after it has requested the removal.
        let is_next_message =
            || !self.step.skip_second_read && (self.is_in_mailbox(&file.path) || tally.fetched.contains(&file.path));
        let is_unproven = || {
            self.latest_row(&file.path).is_some_and(looks_alike)
                && !self.has_habit(FolderHabit::KeepsFiles, &file.path)
                && !is_next_message()
        };
        let is_tested = self.removes() || is_second_read || self.has_habit(FolderHabit::VariesContents, &file.path);
        let may_be_copy = is_tested
            && self.may_miss_message(session)
            && session.may_be_mailbox()
            && !matches!(download.after, After::Gone)
            && (is_second_read || is_unproven());
        let holds_doubts = self.run.state().holds_repeated_fetches(&self.run.work.event);
        let has_other_size = (download.is_short(session) || download.may_be_substitute(session)) && holds_doubts;
        // The listed size may be that of a file that was still growing.
        let may_be_cut = download.may_be_cut
            || has_other_size
            || (download.is_end_assumed && (holds_doubts || download.stored.length != file.length));
        if !(may_be_copy || may_be_cut) || !self.run.state().formats().has(Feature::OutsideServers) {
            return Ok(false);
        }

        if may_be_copy {
            self.set_mark(variant_mark(file, name), SET).await?;
            if is_second_read || self.step.skip_second_read {
                self.note_habit(FolderHabit::VariesContents, &file.path).await?;
            }
        }
        Ok(true)
    }

    /// Makes the gate hold the next file that is stored with these contents, so the command must come directly before that file.
    pub(super) fn holding(&self, download: &Downloaded<'_>) -> Command {
        let name = download.stored.sha256;
        self.run.command(RunChange::MarkAtSite { source: FetchedFile::UNCERTAIN_DOWNLOADS, name, value: SET })
    }

    /// Returns what may be removed. Leaving that to the next run would keep markers, and the files of dated folders, at the site.
    pub(super) async fn confirm_removal(
        &self,
        session: &Session,
        taken: Taken,
        tally: &mut Tally,
    ) -> Result<Taken, Setback> {
        let Removal::Allowed(file) = &taken.removal else { return Ok(taken) };
        if !self.tests_downloads(session, &file.path) {
            return Ok(taken);
        }
        let postponed = Taken { blob: taken.blob, removal: Removal::Postponed };
        if let Some(why) = self.refusal_in_folder(&file.path) {
            tally.fail_without_retry(&file.path, why);
            return Ok(postponed);
        }
        let path = file.path.clone();
        let passes = self.passed_tests(&path);
        // Without a time, each run compares the contents anyway.
        let is_compared = !self.removes() && file.modified_ms.is_none();
        if is_compared || self.is_proven(&path) {
            return Ok(taken);
        }

        // Empty messages are all equal, and prove nothing.
        let has_contents = self.latest_row(&path).is_some_and(|row| row.checksum != Some(hash("")));
        let is_first = if self.removes() { passes == 0 } else { !self.has_habit(FolderHabit::RepeatedOneFile, &path) };
        let downloads = if is_first && file.length <= LARGE_FILE_BYTES { FIRST_TEST_DOWNLOADS } else { 2 };
        let mut latest = taken;
        for equal_downloads in 1..downloads {
            match self.read_again(session, latest, equal_downloads, tally).await? {
                RepeatedRead::Equal(next) => latest = next,
                RepeatedRead::Decided(next) => return Ok(next),
            }
        }
        if let Removal::Allowed(file) = &latest.removal
            && matches!(session.presence(file).await?, Presence::Changed)
        {
            tally.fail_without_retry(&path, &equal_messages(downloads));
            return Ok(postponed);
        }
        if has_contents && self.removes() {
            self.set_passed_tests(&path, PASSES_NEEDED.min(self.passed_tests(&path) + 1)).await?;
        } else if has_contents {
            let habit = if is_first { FolderHabit::RepeatedOneFile } else { FolderHabit::RepeatsFiles };
            self.note_habit(habit, &path).await?;
        }
        tally.reread.push(path);
        Ok(latest)
    }

    async fn read_again(
        &self,
        session: &Session,
        taken: Taken,
        equal_downloads: u32,
        tally: &mut Tally,
    ) -> Result<RepeatedRead, Setback> {
        let Removal::Allowed(file) = &taken.removal else { return Ok(RepeatedRead::Decided(taken)) };
        let postponed = RepeatedRead::Decided(Taken { blob: taken.blob, removal: Removal::Postponed });
        let is_mailbox = self.is_in_mailbox(&file.path);
        let seen = match session.presence(file).await? {
            Presence::Unchanged(seen) => seen,
            Presence::Changed => {
                if equal_downloads > 1 {
                    tally.fail_without_retry(&file.path, &equal_messages(equal_downloads));
                }
                return Ok(postponed);
            }
            Presence::Gone => {
                self.note_deleted(&[(file, taken.blob)]).await?;
                return Ok(RepeatedRead::Decided(Taken { blob: taken.blob, removal: Removal::Needless }));
            }
        };
        let checksum = self.latest_row(&file.path).and_then(|row| row.checksum);
        tally.is_second_read = true;
        let next = self.read(session, file, seen, tally).await;
        tally.is_second_read = false;
        // A next message would have been readable, and had contents.
        if !is_mailbox && matches!(&next, Err(Setback::Site(SiteError::Refused(_) | SiteError::Missing(_)))) {
            self.note_downloads(tally).await?;
            if self.removes() {
                self.set_passed_tests(&file.path, PASSES_NEEDED).await?;
            } else {
                self.note_habit(FolderHabit::RepeatsFiles, &file.path).await?;
            }
            return Ok(RepeatedRead::Decided(taken));
        }
        let Some(mut next) = next? else { return Ok(postponed) };
        let is_same = next.blob == taken.blob;
        let is_equal = checksum.is_some() && checksum == self.latest_row(&file.path).and_then(|row| row.checksum);
        if !is_same && is_equal {
            tally.fail_without_retry(&file.path, REPEAT_HELD);
        } else if !is_same && equal_downloads > 1 {
            tally.fail_without_retry(&file.path, &equal_messages(equal_downloads));
        }
        let is_gone = matches!(next.removal, Removal::Needless);
        if is_same && is_gone {
            tally.fail_without_retry(&file.path, READ_TWICE);
        } else if is_same {
            return Ok(RepeatedRead::Equal(next));
        } else if !is_gone {
            tally.fail_without_retry(&file.path, DIFFERS);
            next.removal = Removal::Postponed;
        }
        Ok(RepeatedRead::Decided(next))
    }
}
