//! The `fetch` step. The command that stores a file also records its version at the site, so no failure can cause it to be fetched twice.
//!
//! A file that fails does not block the others. The step fails at the end and lists such files.
//!
//! | file | subject |
//! |---|---|
//! | `known`, `choice` | the files that were fetched before, and those to fetch now |
//! | `unfinished` | files that a writer still has |
//! | `departures`, `copies` | fetched files that leave their paths, and appear again elsewhere, or in another form |
//! | `folder_links` | files that a link makes appear twice |
//! | `former_addresses` | fetched files after a change of the site or its address |
//! | `lost_period` | files that a former cluster may have fetched from changing folders |
//! | `other_steps` | steps of the account whose folders overlap |
//! | `pace`, `round` | how many files are in flight, and storing them in order |
//! | `one_file` | one download |
//! | `losses` | files that disappear during their download |
//! | `broken_downloads` | an API's message whose download broke off |
//! | `record` | the changes to the log |
//! | `removal` | `deletes` and `move_to` |
//! | `mailboxes` | folders in which a download may expose the next message |
//! | `identical_messages` | a next message that has the stored contents |
//! | `open_removals` | removals whose outcome a lost node has not recorded |
//! | `tested`, `risks` | the step in a test on a copy, and the risks that no run can detect |
//! | `tally` | the outcome of each file, and the report |

mod broken_downloads;
mod choice;
mod copies;
mod departures;
mod folder_links;
mod former_addresses;
mod identical_messages;
mod known;
mod losses;
mod lost_period;
mod mailboxes;
mod one_file;
mod open_removals;
mod other_steps;
mod pace;
mod record;
mod removal;
mod risks;
mod round;
mod tally;
mod tested;
mod unfinished;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_integrations::LoginPurpose;
use flotilla_model::{EventId, EventKind, EventRecord, EventState, RunChange, files, recovery};
use flotilla_routes::{FetchStep, Naming, Times, archive_of, settings_of_site};
use flotilla_sites::{EntryMark, Listing, Session, SiteError, TransferOptions, readable};
use parking_lot::Mutex;

use self::choice::{Choice, Chosen, HELD_BACK, count_by_marker, is_excluded, keep_stable};
use self::copies::archive_mark;
use self::departures::Departures;
use self::folder_links::LinkedFiles;
use self::former_addresses::FormerAddresses;
use self::known::{FetchedFiles, FolderSources, hash};
use self::one_file::Setback;
use self::other_steps::FetchPlace;
use self::pace::Pace;
use self::tally::Tally;
use super::{Report, StepFailure, StepRun};

const STABLE_FOR: Duration = Duration::from_secs(5);
/// Long enough to notice a server that reports the current time, which would make each run fetch a file again.
const RENEWED_STABLE_FOR: Duration = Duration::from_millis(1100);
/// A schedule that fires again within this time needs no retries for individual files, which would only delay its next firing.
const MONITOR_MS_MAX: u64 = 15 * 60_000;

struct Fetching<'a> {
    run: &'a StepRun<'a>,
    step: &'a FetchStep,
    naming: Naming<'a>,
    folder: String,
    move_to: Option<String>,
    exclude: Vec<String>,
    options: TransferOptions,
    /// Read before the listing, so that a file that another run fetches in the meantime is not mistaken for deleted.
    known: Arc<FetchedFiles>,
    /// The folders of the first listing.
    listed_folders: OnceLock<Vec<String>>,
    departures: OnceLock<Departures>,
    linked_files: OnceLock<LinkedFiles>,
    former_addresses: OnceLock<FormerAddresses>,
    other_steps: Vec<FetchPlace>,
    pace: Mutex<Pace>,
}

impl StepRun<'_> {
    pub(super) fn fetch_options(&self, step: &FetchStep) -> Result<TransferOptions, StepFailure> {
        let site = settings_of_site(&self.state(), &step.site).unwrap_or_default();
        let commands = step.commands(&site, &self.values()).map_err(StepFailure::permanent)?;
        Ok(TransferOptions { commands, as_text: step.as_text, ..TransferOptions::default() })
    }

    async fn prepare_fetch<'a>(&'a self, step: &'a FetchStep, naming: Naming<'a>) -> Result<Fetching<'a>, StepFailure> {
        let at_site = |pattern: &str| self.values().folder(pattern, 0).map_err(StepFailure::permanent);
        let folder = at_site(step.folder.as_deref().unwrap_or_default())?;
        let move_to = step.move_to.as_deref().map(at_site).transpose()?;
        let options = self.fetch_options(step)?;
        let event = &self.work.event;
        let created_ms = self.state().partners.accounts().get(&event.account).map_or(0, |row| row.incarnation());
        let sources =
            FolderSources::new(format!("{} {created_ms} {}", event.account, step.site), &folder, step.recursive);
        let exclude = self.values().patterns(&step.exclude).map_err(StepFailure::permanent)?;
        let place = FetchPlace::of(step);
        let event = Arc::clone(event);
        let reading = self.computed(move |state, _| {
            let is_store = state.contents.objects_at(&place.site).all > 0;
            let others = place.others(state, &event);
            let neighbours = others.iter().filter(|other| other.needs_copy_beside(&place)).cloned().collect();
            let sources = sources.beside(state, neighbours);
            Ok((!is_store).then(|| (Arc::new(FetchedFiles::read(state, sources)), others)))
        });
        let (known, other_steps) = reading.await?.ok_or_else(|| {
            StepFailure::permanent(format!("{} is the bucket of an object store: fetch from another site", step.site))
        })?;
        Ok(Fetching {
            run: self,
            step,
            naming,
            folder,
            move_to,
            exclude,
            options,
            known,
            listed_folders: OnceLock::new(),
            departures: OnceLock::new(),
            linked_files: OnceLock::new(),
            former_addresses: OnceLock::new(),
            other_steps,
            pace: Mutex::new(Pace::new()),
        })
    }

    pub(super) async fn fetch(&self, step: &FetchStep, naming: Naming<'_>) -> Report {
        self.wait_for_zones()?;
        let event = &self.work.event;
        let fetching = self.prepare_fetch(step, naming).await?;
        let mut tally = Tally::default();
        let ended = fetching.all(&mut tally).await;
        let earlier = fetching.report_failures(&tally, ended).await?;
        // Files fetched by earlier attempts count too.
        if self.noted().done == 0 {
            if step.required {
                return Err(StepFailure::permanent(format!(
                    "{} has no new file{earlier}{}",
                    step.site,
                    tally.remarks()
                )));
            }
            if self.files.is_empty() && event.route.steps.len() > self.index as usize + 1 {
                self.take(Vec::new(), false).await?;
            }
        }
        Ok(tally.result(&step.site) + &earlier)
    }
}

impl Fetching<'_> {
    /// Fetches all chosen files. An error ends the attempt before all of them have been tried.
    async fn all(&self, tally: &mut Tally) -> Result<(), StepFailure> {
        let (mut session, listing) = self.first_listing().await?;
        self.judge_earlier_downloads(&listing, tally).await?;
        if !session.has_stored_files() {
            Box::pin(self.recall_breaks(&listing, tally)).await?;
        }
        Box::pin(self.mark_files_of_lost_period(&session)).await?;
        for path in &listing.repeated {
            self.mark_mailbox(&session, path).await?;
        }
        self.listed_folders.get_or_init(|| listing.folders.iter().chain([&self.folder]).cloned().collect());
        self.linked_files.get_or_init(|| LinkedFiles::of(&listing));
        let unlisted: Vec<_> =
            listing.left_out.iter().filter(|one| one.is_folder).map(|one| one.path.clone()).collect();
        let (mut chosen, removals) = self.choose(listing, tally).await?;
        self.read_former_addresses(!chosen.is_empty()).await?;
        for one in chosen.extract_if(.., |one| self.is_known_from_former_address(&one.file)) {
            tally.ignore(&one.file.path, "it was fetched from a former site, address or folder");
        }
        let mut waiting = count_by_marker(&chosen);
        self.leave_refused_files(&session, &mut chosen, tally);
        let is_new = |one: &Chosen| self.known.stored(&one.file).is_none();
        let mut stable_for = self.step.stable_for.as_ref().map_or(STABLE_FOR, |time| time.duration());
        if chosen.iter().any(|one| self.known.is_renewed(&one.file)) {
            stable_for = stable_for.max(RENEWED_STABLE_FOR);
        }
        if !stable_for.is_zero() && chosen.iter().any(is_new) {
            // Other steps may use the connection's slot in the meantime.
            drop(session);
            tokio::time::sleep(stable_for).await;
            // A server that shows each session the files as they were at its login would make a growing file look stable.
            let renewed = self.run.connect_as(&self.step.site, LoginPurpose::StepWithNewLogin).await?;
            let later;
            (session, later) = self.list(renewed).await?;
            keep_stable(&mut chosen, &later, session.is_in_order(), tally);
        }
        let chosen = Box::pin(self.keep_finished(&session, chosen, tally)).await?;
        // A folder that is named after the time would get a mark in every run.
        if !chosen.is_empty() || self.step.move_to == self.move_to || self.step.recursive {
            self.mark_archive().await?;
        }
        if !chosen.is_empty() {
            self.check_rivals(&chosen).await?;
        }
        Box::pin(self.in_rounds(&session, &chosen, &mut waiting, tally)).await?;
        self.explain_missing(&session, tally).await?;
        // Retries must also fail until the lost files have arrived.
        self.note_downloads(tally).await?;
        for removal in removals {
            self.run.change(removal).await?;
        }
        self.resume_after_recovery(&unlisted, tally).await
    }

    /// Fails before the step takes a file from another account.
    async fn check_rivals(&self, chosen: &[Chosen]) -> Result<(), StepFailure> {
        let name_of = |one: &Chosen| one.file.path.rsplit('/').next().unwrap_or_default().to_owned();
        let names: Vec<_> = chosen.iter().map(name_of).collect();
        let step = self.step.clone();
        let account = self.run.work.event.account.clone();
        let search = self.run.computed(move |state, _| {
            Ok(state.parameters.asks_when_in_doubt()
                && flotilla_routes::takes_files_of_others(state, &account, &step, &names))
        });
        if !search.await? {
            return Ok(());
        }
        Err(StepFailure::permanent(format!(
            "another account fetches the same files from {}, and would miss those that this step removes: \
             separate the steps with folder, names or exclude, or pause one schedule",
            self.step.site
        )))
    }

    /// Limits the doubt of a recovery to the files that this run has left out. The files of an `unlisted` folder cannot be named.
    async fn resume_after_recovery(&self, unlisted: &[String], tally: &Tally) -> Result<(), StepFailure> {
        let is_first = recovery::is_first_fetch(&self.run.state(), &self.run.work.event, self.run.index);
        let lacks_folder = unlisted.iter().any(|folder| tally.left_out.contains(folder));
        if !is_first || lacks_folder || tally.left_out.len() > recovery::UNFETCHED_MAX {
            return Ok(());
        }
        let left_out = tally.left_out.iter().map(|path| hash(path)).collect();
        self.run.change(RunChange::ResumeFetch { left_out }).await
    }

    async fn in_rounds(
        &self,
        session: &Session,
        mut rest: &[Chosen],
        waiting: &mut BTreeMap<String, usize>,
        tally: &mut Tally,
    ) -> Result<(), StepFailure> {
        session.reserve_connections(rest.len()).await;
        let files_in_flight = session.files_in_flight();
        while !rest.is_empty() {
            self.run.stop_if_closed(&self.step.site).await?;
            let files = self.pace.lock().begin_round(files_in_flight, rest.iter().map(|one| one.file.length));
            let round = &rest[..files];
            let started = Instant::now();
            rest = &rest[files..];
            let taken = self.take_round(session, round, tally).await?;
            self.pace.lock().end_round(started.elapsed());
            if taken.len() < round.len() && session.is_in_order() {
                rest.iter().for_each(|one| tally.note(&one.file.path, HELD_BACK));
                break;
            }
            self.remove_round(session, taken, waiting, tally).await?;
        }
        Ok(())
    }

    /// If the server keeps listing a file that it cannot find, every run would skip that file.
    async fn explain_missing(&self, session: &Session, tally: &mut Tally) -> Result<(), StepFailure> {
        if tally.not_found.is_empty() {
            return Ok(());
        }
        let listing = self.listing(session).await;
        let listing = self.run.answer_of(&self.step.site, listing).await?;
        for path in std::mem::take(&mut tally.not_found) {
            if listing.find(&path).is_some() && !self.known.was_deleted(&path) {
                tally.fail(&path, "the server lists it, but does not find it under that name", true);
            } else {
                tally.note(&path, "it has disappeared");
            }
        }
        Ok(())
    }

    async fn listing(&self, session: &Session) -> Result<Listing, SiteError> {
        self.listing_without(session, &self.exclude).await
    }

    async fn listing_without(&self, session: &Session, exclude: &[String]) -> Result<Listing, SiteError> {
        let skips = |path: &str| {
            let archive = self.known.mark(archive_mark(path)).map(|_| EntryMark::Archive);
            archive.or_else(|| is_excluded(exclude, path).then_some(EntryMark::Excluded))
        };
        match session.listing_except(&self.folder, self.step.recursive, &skips).await {
            Ok(listing) => Ok(listing),
            Err(error) => Err(Box::pin(session.explain_failed_listing(error)).await),
        }
    }

    async fn first_listing(&self) -> Result<(Session, Listing), StepFailure> {
        let session = self.run.connect(&self.step.site).await?;
        let is_reused = session.is_reused();
        match self.list(session).await {
            // An old login may have lost its rights or its back end.
            Err(StepFailure::Failed { .. }) if is_reused => {
                self.list(self.run.connect_as(&self.step.site, LoginPurpose::StepWithNewLogin).await?).await
            }
            listed => listed,
        }
    }

    async fn list(&self, session: Session) -> Result<(Session, Listing), StepFailure> {
        let session = session.downloading_with(self.options.clone())?;
        let listing = self.listing(&session).await;
        Ok((session, self.run.answer_of(&self.step.site, listing).await?))
    }

    /// Also updates the records of known files from the listing, and returns the removals that are due after the downloads.
    async fn choose(&self, listing: Listing, tally: &mut Tally) -> Result<(Vec<Chosen>, Vec<RunChange>), StepFailure> {
        let known = Arc::clone(&self.known);
        let step = self.step.clone();
        let mut counted = std::mem::take(tally);
        let exclude = self.exclude.clone();
        let choosing = self.run.computed(move |state, values| {
            let chosen = values.patterns(&step.names).map(|names| {
                let archive = step.move_to.as_deref().map(archive_of).filter(|_| step.recursive);
                let choice = Choice {
                    step: &step,
                    names,
                    exclude,
                    temporary: files::temporary_names(state),
                    known: &known,
                    archive,
                    awaits_new_markers: state.parameters.asks_when_in_doubt(),
                };
                choice.among(&listing, &mut counted)
            });
            Ok((known.news(&listing), chosen, counted))
        });
        let (news, chosen);
        (news, chosen, *tally) = choosing.await?;
        self.departures.get_or_init(|| news.departures);
        for change in news.fates {
            self.run.change(change).await?;
        }
        Ok((chosen.map_err(StepFailure::permanent)?, news.removals))
    }

    /// Adds the failure of a single file to the tally. Any other failure ends the attempt.
    async fn count(&self, setback: Setback, path: &str, prefix: &str, tally: &mut Tally) -> Result<(), StepFailure> {
        match setback {
            Setback::Site(error) if error.concerns_site() => {
                return self.run.answer_of(&self.step.site, Err(error)).await;
            }
            Setback::Site(error @ SiteError::Damaged(_)) => {
                let why = format!("{prefix}{error}; if the server keeps wrong checksums, set `skip_checksum`");
                tally.fail(path, why, error.is_retryable());
            }
            Setback::Site(error) => tally.fail(path, format!("{prefix}{error}"), error.is_retryable()),
            Setback::Step(StepFailure::Failed { message, retryable }) => tally.fail(path, message, retryable),
            Setback::Unsettled(error) => {
                let message = format!("the download of {:?} was interrupted: {error}", readable(path));
                let retryable = error.is_retryable();
                self.run.note_site(&self.step.site, Some(&error)).await;
                return Err(StepFailure::Failed { message, retryable });
            }
            Setback::Step(other) => return Err(other),
        }
        Ok(())
    }

    /// Fails the step if any files need an operator. If a dead letter of the schedule lists the same files, returns a remark instead.
    async fn report_failures(&self, tally: &Tally, ended: Result<(), StepFailure>) -> Report {
        let site = &self.step.site;
        let failure = tally.failure();
        let failure = match (ended, failure) {
            (Ok(()), None) => {
                tally.log(site, false);
                return if tally.awaits_empty_file { Err(self.wait_for_empty_file(tally)) } else { Ok(String::new()) };
            }
            (Ok(()), Some(failure)) => failure,
            (Err(stop), Some(failure)) if tally.has_lost() && stop != StepFailure::LeaseLost => {
                format!(
                    "{failure}; the run ended early: {}",
                    stop.reported().unwrap_or("the site is held back or paused")
                )
            }
            (Err(stop), _) => {
                tally.log(site, false);
                return Err(stop);
            }
        };
        let retryable = tally.may_pass() && !self.fires_soon();
        let earlier = if retryable || tally.has_lost() { None } else { self.dead_letter_with(failure.clone()).await? };
        tally.log(site, earlier.is_none());
        match earlier {
            Some(earlier) => Ok(format!("; as in the failed event {earlier}, {failure}")),
            None => Err(StepFailure::Failed { message: format!("{failure}; {}", tally.result(site)), retryable }),
        }
    }

    fn fires_soon(&self) -> bool {
        let state = self.run.state();
        let next_ms = Times::of(&state, &self.run.work.event.route).ok().and_then(|times| times.next_after(now_ms()));
        next_ms.is_some_and(|next_ms| next_ms <= now_ms() + MONITOR_MS_MAX)
    }

    async fn dead_letter_with(&self, failure: String) -> Result<Option<EventId>, StepFailure> {
        let own = Arc::clone(&self.run.work.event);
        let is_same = move |other: &&EventRecord| match (&own.kind, &other.kind, &other.state) {
            (
                EventKind::Scheduled { kind, .. },
                EventKind::Scheduled { kind: other_kind, .. },
                EventState::Dead { reason, .. },
            ) => own.account == other.account && kind == other_kind && reason.contains(&format!("{failure}; fetched")),
            _ => false,
        };
        self.run
            .computed(move |state, _| Ok(state.queue.dead_events(EventId(0)).find(is_same).map(|event| event.id)))
            .await
    }
}
