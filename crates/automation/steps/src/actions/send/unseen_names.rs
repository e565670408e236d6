//! SFTP, FTPS and API servers that report a taken name as free, and then replace the file.
//!
//! A folder's answers are believed once it has shown a delivered file. Until then, listings check them. A file that no listing
//! shows either may be hidden or collected. Only the operator can know which, so its name is not used again without `collects_files`.

use std::collections::BTreeSet;

use flotilla_model::{Command, DeliveryState, Feature, FetchedFile, RunChange, Sha256};
use flotilla_routes::SendStep;
use flotilla_sites::{Session, SiteError};
use ring::digest::{SHA256, digest};

use super::{Outgoing, SendPart, Sending};
use crate::actions::{StepFailure, StepRun};

/// The mark of a folder that has described a delivered file.
const RELIABLE: Sha256 = Sha256([0xff; 32]);
/// The mark of a folder that has shown a delivered file only in its listing.
const NEEDS_LISTING: Sha256 = Sha256([0xfe; 32]);

fn hash(text: &str) -> Sha256 {
    let mut hash = Sha256([0; 32]);
    hash.0.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
    hash
}

fn name_at(session: &Session, path: &str) -> Sha256 {
    hash(&format!("{} {path}", session.base_address()))
}

fn may_be_hidden(site: &str, path: &str) -> String {
    format!(
        "{path} may have been sent to {site} before, and the server has never shown a file there, so this one might overwrite it. \
         If the partner takes each file as it arrives, set `collects_files` for the site; otherwise put {{counter}} into the name"
    )
}

impl StepRun<'_> {
    /// The value with which this step keeps its names.
    fn own_mark(&self) -> Sha256 {
        hash(&self.steps.idempotency_key(&self.work.event, self.index))
    }

    fn user_of_name(&self, session: &Session, path: &str) -> Option<Sha256> {
        let state = self.state();
        state.runs.user_of_unseen_name(name_at(session, path), state.clock_ms())
    }

    /// Whether only the cluster's memory can tell that a name is taken.
    fn keeps_names(&self, step: &SendStep, session: &Session) -> bool {
        !session.settings().collects_files
            && self.unproven_folder(step, session).is_some_and(|source| !self.has_folder_mark(source, NEEDS_LISTING))
    }

    fn is_kept_by_other(&self, session: &Session, path: &str) -> bool {
        self.user_of_name(session, path).is_some_and(|user| user != self.own_mark())
    }

    fn has_folder_mark(&self, source: Sha256, mark: Sha256) -> bool {
        self.state().runs.fetched().get(&(source, mark)).is_some()
    }

    /// The source of the folder's marks, or `None` if its answers need no check. All folders of a pattern share one source.
    fn unproven_folder(&self, step: &SendStep, session: &Session) -> Option<Sha256> {
        let folder = step.folder.as_deref().unwrap_or_default();
        let source = hash(&format!("sent names {} {} {folder}", step.site, session.base_address()));
        let is_checked = session.may_replace_unseen()
            && self.needs_visible_names(step)
            && self.state().formats().has(Feature::OutsideServers);
        (is_checked && !self.has_folder_mark(source, RELIABLE)).then_some(source)
    }

    /// Fails if the site reports a name as free, but lists it or may hide its file.
    pub(in crate::actions) async fn check_unseen_names(
        &self,
        step: &SendStep,
        session: &Session,
        paths: &[String],
    ) -> Result<(), StepFailure> {
        let Some(source) = self.unproven_folder(step, session) else { return Ok(()) };
        let listed = match session.listed_among(paths).await {
            Ok(listed) => listed,
            Err(error) if self.has_folder_mark(source, NEEDS_LISTING) => return Err(error.into()),
            // A folder for uploads is often closed to listings.
            Err(_) => BTreeSet::new(),
        };
        for path in listed {
            // The delivery itself refuses a name that the server describes.
            if session.shows_file(&path).await == Some(false) {
                return Err(SiteError::Exists(path).into());
            }
        }
        if self.keeps_names(step, session) {
            for path in paths.iter().filter(|path| self.is_kept_by_other(session, path)) {
                match session.shows_file(path).await {
                    Some(true) => {}
                    Some(false) => return Err(StepFailure::permanent(may_be_hidden(&step.site, path))),
                    None => return Err(StepFailure::retryable(may_be_hidden(&step.site, path))),
                }
            }
        }
        Ok(())
    }
}

impl Sending<'_> {
    fn unproven_folder(&self) -> Option<Sha256> {
        self.run.unproven_folder(self.shipment.step, &self.session).filter(|_| self.shipment.part == SendPart::Files)
    }

    /// The server itself protects the names of `shown` from now on.
    async fn mark_folder(&self, source: Sha256, mark: Sha256, shown: &[Outgoing]) -> Result<(), StepFailure> {
        let mut commands = vec![self.run.command(RunChange::MarkAtSite { source, name: mark, value: mark })];
        commands.extend(self.marking(shown.iter().filter(|file| self.keeps(file)), FetchedFile::FREE_NAME));
        self.run.propose_together(&commands).await.map(drop)
    }

    pub(super) async fn refuse_unseen_names(&self, files: &[Outgoing]) -> Result<(), StepFailure> {
        if self.shipment.part != SendPart::Files {
            return Ok(());
        }
        let paths: Vec<String> = files.iter().map(|file| file.delivery.path.clone()).collect();
        self.run.check_unseen_names(self.shipment.step, &self.session, &paths).await
    }

    fn keeps(&self, file: &Outgoing) -> bool {
        self.run.user_of_name(&self.session, &file.delivery.path).is_some_and(|user| user == self.run.own_mark())
    }

    fn marking<'f>(&self, files: impl Iterator<Item = &'f Outgoing>, value: Sha256) -> Vec<Command> {
        let names = files.map(|file| name_at(&self.session, &file.delivery.path));
        let marks = names.map(|name| RunChange::MarkAtSite { source: FetchedFile::UNSEEN_NAMES, name, value });
        marks.map(|mark| self.run.command(mark)).collect()
    }

    /// Keeps the names of files that are about to be committed. Returns the failure if another run has been faster.
    pub(super) async fn keep_unseen_names(&self, files: &[Outgoing]) -> Result<Option<StepFailure>, StepFailure> {
        if self.shipment.part != SendPart::Files || !self.run.keeps_names(self.shipment.step, &self.session) {
            return Ok(None);
        }
        let commands = self.marking(files.iter(), self.run.own_mark());
        self.run.propose_together(&commands).await?;
        let taken = files.iter().find(|file| self.run.is_kept_by_other(&self.session, &file.delivery.path));
        // The next attempt can tell a server that shows the other file from one that hides it.
        Ok(taken.map(|file| StepFailure::retryable(format!("another run has just sent {}", file.delivery.path))))
    }

    /// Frees the names of the files that are known not to have arrived.
    pub(super) async fn free_unseen_names(&self, files: &[Outgoing]) -> Result<(), StepFailure> {
        let known = self.run.deliveries();
        let is_unused =
            |file: &&Outgoing| known.state_of(file.position) == DeliveryState::NotDelivered && self.keeps(file);
        let commands = self.marking(files.iter().filter(is_unused), FetchedFile::FREE_NAME);
        if commands.is_empty() { Ok(()) } else { self.run.propose_together(&commands).await.map(drop) }
    }

    /// Records whether the site shows the files that it has just received.
    pub(super) async fn note_unseen_names(&self, files: &[Outgoing]) -> Result<(), StepFailure> {
        let Some(source) = self.unproven_folder() else { return Ok(()) };
        let known = self.run.deliveries();
        let mut paths = Vec::new();
        for file in files {
            if known.state_of(file.position) == DeliveryState::Delivered {
                paths.push(file.delivery.path.clone());
            }
        }
        let Some(last) = paths.last() else { return Ok(()) };
        let Some(is_shown) = self.session.shows_file(last).await else { return Ok(()) };
        if is_shown {
            return self.mark_folder(source, RELIABLE, files).await;
        }
        if self.run.has_folder_mark(source, NEEDS_LISTING) {
            return Ok(());
        }
        let listed = self.session.listed_among(&paths).await.unwrap_or_default();
        if listed.contains(last) { self.mark_folder(source, NEEDS_LISTING, files).await } else { Ok(()) }
    }
}
