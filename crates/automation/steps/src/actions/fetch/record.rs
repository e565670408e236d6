//! The step's changes to the log: downloads that have begun, stored files, and files that are gone from the site.

use std::collections::BTreeMap;

use flotilla_clock::now_ms;
use flotilla_model::{
    BlobId, Command, EncodedCommand, FetchedFile, FileStored, Protocol, PutCondition, Rejection, RemoteFate, RunChange,
    Sha256,
};
use flotilla_sites::{Presence, RemoteFile, Session, readable};

use super::super::StepFailure;
use super::Fetching;
use super::copies::CopySign;
use super::identical_messages::UNANSWERED;
use super::known::{has_listed_version, hash, listed_version, version_of};
use super::losses::{FETCHED_ELSEWHERE, OpenDownload};
use super::mailboxes::REPEAT_HELD;
use super::one_file::{After, Downloaded, Removal, Taken, refusal};
use super::open_removals::REMOVED_ELSEWHERE;
use super::tally::Tally;

/// The other half of a log entry is room for the list of downloads.
const ENTRY_BYTES_MAX: usize = Command::BYTES_MAX / 2;
const UNDECIDED: &str = "a file with this name, size and time was fetched before, and its checksum is no longer known: \
                         remove the file at the site, or rename it there if it is new";
const MOVED: &str = "the same file was fetched from another folder: if this folder is a recycle bin or an archive, \
                     add it to `exclude`; if the file is new, rename it at the site";
const TOUCHED: &str = "an equal file was fetched from another folder: add this folder to `exclude`; \
                       unless it is a recycle bin or an archive, fetch it in a step without `recursive`";
const POSSIBLY_MOVED: &str = "may be a duplicate: an equal file has left another path. Add recycle bins to `exclude`";
const LIKELY_MOVED: &str = "an equal file came from another path or address, so the delivery of this one is held. Add any archives to `exclude`";
const FORMER: &str = "the account has fetched the same file from a former site or address, a former folder or a paused schedule, \
                      so it stays at the site; if you need it again, upload it to the account";
const LINKED: &str = "the same file was fetched under another path: add the link's name to `exclude`; \
                      if the file is new, rename it at the site";
const TWO_MESSAGES: &str = "stored as two messages of a mailbox; only the second has the server's checksum";
const REPEATED: &str =
    "same contents as the last download, so not stored. If this is a mailbox, ask the partner how many were sent";
const REOPENED: &str = "shorter than listed, so its name was opened again. If this is a mailbox, that may have consumed \
                        a further message: ask the partner how many were sent, and set `skip_size`";
const SAME_CONTENTS: &str = "same contents as its last version, so it may be a duplicate";
const SAME_CONTENTS_HELD: &str = "same contents as its last version, so its delivery is held";
const PAUSED: &str =
    "just written, and the site cannot show whether its writer had finished: set `marker` or `stable_for`";
const CONVERTED: &str = "it was fetched with another `as_text` or `before`, so its contents do not show whether it is new: \
                         restore those settings until a run with `deletes` has removed it, or rename it at the site if it is new";
const SHORT: &str = "left at the site, because the download is shorter than listed, and the stored file may be incomplete: \
                     ask the partner; if the site reports wrong sizes, set `skip_size`";
const LONG: &str = "left at the site, because the download is longer than listed, and may be an error text instead of the file: \
                    look at the stored file; if the site reports wrong sizes, set `skip_size`";
const UNCONFIRMED: &str = "left at the site, because no download has a confirmed end, and the stored file may be incomplete: \
                           ask the partner, then remove it there. The server must report true sizes, or mark the end of each download";

/// How a download compares with the file's row.
enum Novelty {
    /// `by_contents` means that the file has no usable time.
    Stored { row: FetchedFile, by_contents: bool },
    New {
        version: Sha256,
        may_be_duplicate: bool,
        /// Only the time or the metadata differ from the last version.
        has_same_contents: bool,
        sign_of_copy: Option<CopySign>,
    },
    /// The download may be a further message with the stored contents. A person decides whether it is due twice.
    RepeatedMessage,
    /// The stored file has disappeared, because another run has removed it.
    RemovedElsewhere,
    /// This link makes the server list a stored file again.
    Linked(String),
    /// Storing the file could repeat it, and removing it could lose it.
    Undecided(&'static str),
}

/// `None` if the file was not stored. The tally then has the reason.
pub(super) type Recorded = Result<Option<Taken>, StepFailure>;

impl Fetching<'_> {
    /// Stores the downloads in their order, unless the cluster has the same contents. Returns an outcome for each one.
    pub(super) async fn record(
        &self,
        session: &Session,
        downloads: &[Downloaded<'_>],
        tally: &mut Tally,
    ) -> Result<Vec<Recorded>, StepFailure> {
        let mut outcomes = self.record_together(session, downloads, tally).await?;
        for (download, outcome) in downloads.iter().zip(&mut outcomes) {
            let Some(next) = download.successor.as_deref() else { continue };
            let of_next = self.record_together(session, std::slice::from_ref(next), tally).await?.pop();
            if matches!(outcome, Ok(Some(_))) && matches!(of_next, Some(Ok(Some(_)))) {
                tally.doubt(&next.file.path, TWO_MESSAGES);
            } else {
                tally.fail_without_retry(
                    &next.file.path,
                    "two messages were read, but not both stored: ask the partner",
                );
            }
            *outcome = of_next.unwrap_or(Ok(None));
        }
        Ok(outcomes)
    }

    async fn record_together(
        &self,
        session: &Session,
        downloads: &[Downloaded<'_>],
        tally: &mut Tally,
    ) -> Result<Vec<Recorded>, StepFailure> {
        if downloads.is_empty() {
            return Ok(Vec::new());
        }
        let mut novelties = Vec::new();
        let mut commands = Vec::new();
        let mut new_files = Vec::new();
        for download in downloads {
            let mut novelty = self.compare(session, download).await?;
            if let Novelty::Stored { row, .. } = novelty {
                if matches!(download.after, After::Gone) && self.was_removed_elsewhere(&download.file.path, row).await?
                {
                    novelty = Novelty::RemovedElsewhere;
                }
            } else if let Some(link) = Box::pin(self.repeating_link(download, &new_files)).await? {
                novelty = Novelty::Linked(link);
            }
            match novelty {
                Novelty::New { version, sign_of_copy, .. } => {
                    self.mark_conversion(session, &download.file.path).await?;
                    let is_held =
                        self.note_if_uncertain(session, download, tally).await? || self.holds_copy(sign_of_copy);
                    let marks = [is_held.then(|| self.holding(download)), self.comparing(download)];
                    commands.push(marks.into_iter().flatten().chain([self.storing(download, version)]).collect());
                    new_files.push(download);
                }
                Novelty::Stored { row, .. }
                    if let Some(version) = self.version_of_repeat(session, download, row, downloads, tally) =>
                {
                    commands.push(vec![self.holding(download), self.storing(download, version)]);
                    novelty = Novelty::RepeatedMessage;
                }
                _ => {}
            }
            novelties.push(novelty);
        }
        let stores_any = !commands.is_empty();
        let mut answers = self.propose_in_order(commands, self.downloading(tally, downloads)).await?.into_iter();
        let mut outcomes = Vec::new();
        let mut dropped = Vec::new();
        let mut consumed = Vec::new();
        for (download, novelty) in downloads.iter().zip(novelties) {
            if matches!(novelty, Novelty::New { .. } | Novelty::RepeatedMessage)
                && let Some(Err(rejection)) = answers.next()
            {
                outcomes.push(Err(refusal(rejection)));
                continue;
            }
            if let Novelty::Stored { row, .. } = &novelty
                && row.fate == RemoteFate::Missing
            {
                let source = self.source_of(download.file);
                let files = vec![(hash(&download.file.path), row.blob)];
                self.run.change(RunChange::SeenAtSite { source, files, fate: RemoteFate::Present }).await?;
            }
            if !session.has_stored_files() {
                self.judge_break(&download.file.path, &download.head, tally).await?;
            }
            let taken = self.report(session, download, &novelty, tally);
            if taken.as_ref().is_some_and(|taken| taken.blob == download.blob)
                && self.step.marker.is_none()
                && self.step.stable_for.is_none()
                && !self.run.work.event.route.passes_on()
                && session.may_hide_writer(download.file)
            {
                tally.remark(&download.file.path, PAUSED);
            }
            if let Some(Taken { blob, removal: Removal::Needless }) = &taken {
                dropped.push((download.file, *blob));
                // After a removal, the stored contents may also disappear because the server is slow.
                if *blob == download.blob && (tally.is_second_read || matches!(novelty, Novelty::New { .. })) {
                    consumed.push(&download.file.path);
                }
            }
            outcomes.push(Ok(taken));
        }
        // Otherwise a retry would report a removed file as lost.
        if stores_any || self.removes() {
            self.note_downloads(tally).await?;
        }
        self.note_deleted(&dropped).await?;
        for (file, blob) in &dropped {
            // If another run has stored the file, that run may also have removed it.
            if downloads.iter().any(|download| download.blob == *blob) {
                self.mark_mailbox(session, &file.path).await?;
            }
        }
        for path in consumed {
            self.mark_consuming(session, path).await?;
        }
        Ok(outcomes)
    }

    async fn compare(&self, session: &Session, download: &Downloaded<'_>) -> Result<Novelty, StepFailure> {
        let file = download.file;
        let sha256 = download.stored.sha256;
        let version = if matches!(download.after, After::Unproven(_)) { sha256 } else { version_of(file, sha256) };
        let is_variant =
            |row: &FetchedFile| !matches!(download.after, After::Gone) && self.is_stored_variant(file, *row);
        if let Some(row) = self.row(file).filter(is_variant) {
            return Ok(Novelty::Stored { row, by_contents: false });
        }
        // The row of a file without a time may date from before `ignore_times`.
        let may_match =
            |row: &FetchedFile| file.modified_ms.is_none() || row.version == sha256 || has_listed_version(*row, file);
        let Some(row) = self.row(file).filter(may_match) else {
            if self.is_from_former_address(download).await? {
                return Ok(Novelty::Undecided(FORMER));
            }
            if self.may_be_from_former_address(download) {
                return Ok(Novelty::Undecided(UNDECIDED));
            }
            let sign_of_copy = match self.sign_of_copy(download).await? {
                Some(CopySign::SameVersion) => return Ok(Novelty::Undecided(MOVED)),
                Some(CopySign::TimeOfMove) => return Ok(Novelty::Undecided(TOUCHED)),
                _ if self.row(file).is_none() && self.has_former_namesake(download) => Some(CopySign::Likely),
                _ if self.row(file).is_none() && self.has_old_original(download) => Some(CopySign::Likely),
                sign => sign,
            };
            let has_same_contents =
                self.row(file).is_some_and(|row| row.is_repeated_by(sha256, download.stored.length));
            return Ok(Novelty::New { version, may_be_duplicate: false, has_same_contents, sign_of_copy });
        };
        let earlier = if row.version == sha256 { Some(sha256) } else { self.checksum_of(row).await? };
        if earlier == Some(sha256) {
            return Ok(Novelty::Stored { row, by_contents: version == sha256 });
        }
        if self.was_converted_differently(&file.path, row) && !matches!(download.after, After::Gone) {
            return Ok(Novelty::Undecided(CONVERTED));
        }
        let may_be_duplicate = earlier.is_none();
        // If the site has dropped the file, this download is the only copy.
        if may_be_duplicate
            && !matches!(download.after, After::Gone)
            && may_have_version(session, file, row.version).await
            && matches!(session.presence(file).await, Ok(Presence::Unchanged(_)))
        {
            return Ok(Novelty::Undecided(UNDECIDED));
        }
        // The cluster would ignore a second file with the row's version.
        Ok(Novelty::New { version: sha256, may_be_duplicate, has_same_contents: false, sign_of_copy: None })
    }

    fn holds_copy(&self, sign: Option<CopySign>) -> bool {
        sign == Some(CopySign::Likely) && self.holds_copies()
    }

    fn storing(&self, download: &Downloaded<'_>, version: Sha256) -> Command {
        let Downloaded { file, stored, .. } = download;
        let contents = FileStored {
            account: self.run.work.event.account.clone(),
            path: download.path.clone(),
            blob: download.blob,
            length: stored.length,
            sha256: stored.sha256,
            holders: stored.nodes.clone(),
            node: self.run.steps.node,
            protocol: Protocol::Fetch,
            remote: self.step.site.clone(),
            condition: PutCondition::Any,
            started_ms: download.started_ms,
            now_ms: now_ms(),
        };
        let source = self.source_of(file);
        let name = hash(&file.path);
        let modified_ms = file.modified_ms;
        let encoded = EncodedCommand::new(&Command::from(contents));
        stored.wrap(self.run.command(RunChange::Fetched { source, name, version, modified_ms, file: encoded }))
    }

    /// Proposes the commands of each file, and returns an answer for each. Uses as few log entries as possible. Storing a file clears the
    /// list of downloads, so each entry ends with `downloading`.
    async fn propose_in_order(
        &self,
        commands: Vec<Vec<Command>>,
        downloading: RunChange,
    ) -> Result<Vec<Result<(), Rejection>>, StepFailure> {
        flotilla_actors::ports::await_verdict_on_clock(&*self.run.steps.log).await;
        let counts: Vec<_> = commands.iter().map(Vec::len).collect();
        let mut answers = Vec::new();
        for mut entry in entries_of(commands.into_iter().flatten().collect()) {
            let length = entry.len();
            entry.push(self.run.command(downloading.clone()));
            let mut answered = self.run.propose_together(&entry).await?;
            answered.truncate(length);
            answers.extend(answered);
        }

        let mut answers = answers.into_iter();
        Ok(counts.into_iter().filter_map(|count| answers.nth(count - 1)).collect())
    }

    /// Adds a download that the log has accepted to the tally. Returns `None` if the file was not stored.
    fn report(
        &self,
        session: &Session,
        download: &Downloaded<'_>,
        novelty: &Novelty,
        tally: &mut Tally,
    ) -> Option<Taken> {
        let file = download.file;
        let path = &download.file.path;
        tally.end_download(path);
        if download.was_reopened {
            tally.doubt(path, REOPENED);
        }
        let blob = match novelty {
            Novelty::Undecided(why) => {
                tally.fail(path, why, false);
                return None;
            }
            Novelty::RemovedElsewhere => {
                tally.note(path, REMOVED_ELSEWHERE);
                return None;
            }
            Novelty::Linked(link) => {
                tally.fail(path, format!("{:?} is a link, and {LINKED}", readable(link)), false);
                return None;
            }
            Novelty::Stored { row, .. } if tally.is_second_read => row.blob,
            Novelty::Stored { row, by_contents } => {
                if *by_contents {
                    tally.unchanged.push(path.clone());
                } else {
                    tally.remark(path, "its contents are already stored");
                }
                // Only tested folders have a record of the removals that a lost node has requested.
                let may_follow_removal = self.removes() && session.may_be_mailbox() && !self.step.skip_second_read;
                if matches!(download.after, After::Gone)
                    || may_follow_removal
                    || self.is_in_mailbox(path)
                    || self.follows_failed_removal(path, row.blob)
                {
                    tally.doubt(path, REPEATED);
                }
                row.blob
            }
            Novelty::New { .. } | Novelty::RepeatedMessage
                if self.row(file).is_none_or(|row| row.blob != download.blob) =>
            {
                tally.note(path, FETCHED_ELSEWHERE);
                return None;
            }
            Novelty::RepeatedMessage => {
                tally.fetched.push(path.clone());
                tally.doubt(path, REPEAT_HELD);
                download.blob
            }
            Novelty::New { may_be_duplicate, has_same_contents, sign_of_copy, .. } => {
                tally.fetched.push(path.clone());
                if *has_same_contents {
                    let is_held = self.run.state().holds_repeated_fetches(&self.run.work.event);
                    tally.doubt(path, if is_held { SAME_CONTENTS_HELD } else { SAME_CONTENTS });
                }
                if sign_of_copy.is_some() {
                    tally.doubt(path, if self.holds_copy(*sign_of_copy) { LIKELY_MOVED } else { POSSIBLY_MOVED });
                }
                if *may_be_duplicate {
                    tally.doubt(path, "may be a duplicate: the checksum of the earlier file is no longer known");
                }
                if download.is_end_assumed {
                    tally.doubt(path, "may be incomplete: the site did not confirm its end");
                } else if download.stored.length < file.length {
                    tally.remark(path, "shorter than listed");
                } else if download.may_be_substitute(session) {
                    tally.doubt(path, "longer than listed, so it may be an error text instead of the file");
                }
                download.blob
            }
        };
        Some(Taken { blob, removal: self.removal_after(session, download, blob) })
    }

    /// `blob` has the stored contents. Equal downloads do not prove an end, because a server may always stop at the same byte.
    fn removal_after(&self, session: &Session, download: &Downloaded<'_>, blob: BlobId) -> Removal {
        let asks = self.run.state().parameters.asks_when_in_doubt();
        match &download.after {
            After::Gone => Removal::Needless,
            _ if self.removes() && download.is_short(session) => Removal::Refused(SHORT),
            _ if self.removes() && download.may_be_substitute(session) && asks => Removal::Refused(LONG),
            _ if self.removes() && self.doubts_removal(session, &download.file.path, blob) => {
                Removal::Refused(UNANSWERED)
            }
            _ if self.removes() && self.is_removed_elsewhere(blob) => Removal::Postponed,
            After::Unproven(_) if blob == download.blob => Removal::Postponed,
            _ if self.removes() && download.is_end_assumed => Removal::Refused(UNCONFIRMED),
            After::Unproven(now) => Removal::Allowed(now.clone()),
            After::Kept | After::Other => Removal::Allowed(download.file.clone()),
        }
    }

    /// The current row of a file that is not known to be deleted.
    fn row(&self, file: &RemoteFile) -> Option<FetchedFile> {
        self.latest_row(&file.path).filter(|row| row.fate != RemoteFate::Deleted)
    }

    /// A file keeps the source that has its row, so that no outdated row stays behind.
    fn source_of(&self, file: &RemoteFile) -> Sha256 {
        let sources = &self.known.sources;
        sources.find(self.run.state().runs.fetched(), &file.path).map_or(sources.own, |(source, _)| source)
    }

    /// A row from before release 0.11 has no checksum. The stored file or the transfer log may still have it.
    pub(super) async fn checksum_of(&self, row: FetchedFile) -> Result<Option<Sha256>, StepFailure> {
        if row.checksum.is_some() {
            return Ok(row.checksum);
        }
        let blob = row.blob;
        let searching = self.run.computed(move |state, _| {
            let logged = || state.transfers.upload_of(blob).map(|row| row.sha256);
            Ok(state.contents.clear_digest(blob).map(|(_, sha256)| sha256).or_else(logged))
        });
        searching.await
    }

    /// The change that lists the tally's unfinished downloads, except those of `storing` that the cluster has stored by then.
    fn downloading(&self, tally: &Tally, storing: &[Downloaded<'_>]) -> RunChange {
        let blob_of = |path: &str| storing.iter().find(|one| one.file.path == path).map(|one| one.blob);
        let files = tally.unfinished().map(|download| (download.line(), blob_of(&download.path))).collect();
        RunChange::Downloading { files }
    }

    /// Lets the next attempt name the files that are lost, or that the site drops during their download.
    pub(super) async fn note_downloads(&self, tally: &Tally) -> Result<(), StepFailure> {
        let lines: Vec<_> = tally.unfinished().map(OpenDownload::line).collect();
        let is_noted = self.run.state().runs.downloads_of(self.run.work.event.id).eq(&lines);
        if is_noted { Ok(()) } else { self.run.change(self.downloading(tally, &[])).await }
    }

    pub(super) async fn note_deleted(&self, files: &[(&RemoteFile, BlobId)]) -> Result<(), StepFailure> {
        let mut by_source: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (file, blob) in files.iter().filter(|(file, _)| self.row(file).is_some()) {
            by_source.entry(self.source_of(file)).or_default().push((hash(&file.path), *blob));
        }
        for (source, files) in by_source {
            self.run.change(RunChange::SeenAtSite { source, files, fate: RemoteFate::Deleted }).await?;
        }
        Ok(())
    }
}

/// Whether the file's size and time fit a remembered version, also if the site now has `ignore_times`.
async fn may_have_version(session: &Session, file: &RemoteFile, version: Sha256) -> bool {
    if file.modified_ms.is_some() {
        return listed_version(file) == version;
    }
    matches!(session.stat(&file.path).await, Ok(Some(seen)) if listed_version(&seen) == version)
}

/// Splits commands into groups that each fit into a log entry.
fn entries_of(commands: Vec<Command>) -> Vec<Vec<Command>> {
    let mut entries = Vec::<Vec<Command>>::new();
    let mut room_bytes = 0;
    for command in commands {
        let bytes = command.encoded_bytes();
        match entries.last_mut() {
            Some(entry) if bytes <= room_bytes => entry.push(command),
            _ => {
                entries.push(vec![command]);
                room_bytes = ENTRY_BYTES_MAX;
            }
        }
        room_bytes = room_bytes.saturating_sub(bytes);
    }
    entries
}
