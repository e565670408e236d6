//! The entry that an account finds under a path.
//!
//! To the account that sent it, an upload that broke off is the file of its name: a client that resumes it must see its length, and not that of an
//! older file. Other protocols and routes see the older file.

use std::sync::Arc;

use flotilla_model::{AccountName, Entry, FileRecord, LENGTH_UNKNOWN, PartialUpload, State, UploadId};
use tokio::time::{Instant, timeout_at};

use super::rescue::RESCUE_PATIENCE;
use super::{Attributes, Partner, ToldLength};
use crate::codes;
use crate::problem::Problem;
use crate::spelling::spelled;

#[derive(Clone, Debug)]
pub enum Seen {
    Nothing,
    Folder {
        modified_ms: u64,
    },
    File(FileRecord),
    /// An upload that broke off.
    Part(PartialUpload),
    /// An upload that this node receives.
    Receiving(Attributes),
}

impl Seen {
    pub fn attributes(&self) -> Option<Attributes> {
        match self {
            Self::Nothing => None,
            Self::Folder { modified_ms } => Some(Attributes::folder(*modified_ms)),
            Self::File(file) => Some(Attributes::file(file.length, file.modified_ms())),
            Self::Part(part) => Some(Attributes::file(part.parts_bytes(), part.created_ms)),
            Self::Receiving(attributes) => Some(*attributes),
        }
    }
}

impl Partner {
    /// A state with everything that was acknowledged to this client, whichever node it used. Without a majority, what this node knows.
    pub async fn latest(&self) -> Arc<State> {
        match self.partners.latest().await {
            Some(state) => state,
            None => self.partners.state(),
        }
    }

    /// The path as the account has it.
    pub fn spelled(&self, state: &State, path: &str) -> String {
        spelled(state, &self.account, path)
    }

    /// `path` is spelled as the account has it.
    pub fn look(&self, state: &State, path: &str) -> Seen {
        if let Some(attributes) = self.partners.under_way.received(&self.account, path, self.connection) {
            return Seen::Receiving(attributes);
        }
        if path.is_empty() {
            return Seen::Folder { modified_ms: state.clock_ms() };
        }
        let entry = state.entry(&self.account, path);
        if let Some(part) = part_of(state, &self.account, path, entry) {
            return Seen::Part(part.clone());
        }
        match entry {
            Some(Entry::File(file)) => Seen::File((**file).clone()),
            Some(Entry::Folder(folder)) => Seen::Folder { modified_ms: folder.record().modified_ms },
            None => Seen::Nothing,
        }
    }

    /// Looks again in the latest state before it says that nothing is there.
    pub async fn find(&self, path: &str) -> Result<(Arc<State>, String, Seen), Problem> {
        let state = self.latest().await;
        let path = self.spelled(&state, path);
        match self.look(&state, &path) {
            Seen::Nothing => Err(Problem::new(&codes::NOT_FOUND, format!("there is no /{path}"))),
            seen => Ok((state, path, seen)),
        }
    }

    /// Answers a question for the attributes of a path, and returns the path as the account has it. Right after the loss of
    /// a node it waits for the rescue of an upload, since the client resumes at the length that it gets.
    pub async fn stat(&self, path: &str) -> Result<(String, Attributes), Problem> {
        let state = self.latest().await;
        let path = self.spelled(&state, path);
        let mut seen = self.look(&state, &path);
        let deadline = Instant::now() + RESCUE_PATIENCE;
        while matches!(&seen, Seen::Part(part) if self.may_be_rescued(&self.partners.state(), part)) {
            let index = self.partners.log.view().index;
            seen = self.look(&self.partners.state(), &path);
            let is_empty = matches!(&seen, Seen::Part(part) if part.parts.is_empty());
            if !is_empty || timeout_at(deadline, self.partners.log.later_than(index)).await.is_err() {
                break;
            }
        }
        let is_mistakable =
            |found: &Attributes| self.partners.under_way.is_mistakable(&self.account, &path, found.length);
        let found = match seen.attributes() {
            None => Err(format!("there is no /{path}")),
            Some(found) if is_mistakable(&found) => Err(format!("the upload of /{path} has failed")),
            Some(found) => Ok(found),
        };
        let bytes = found.as_ref().map_or(0, |found| found.length);
        let is_unfinished = matches!(seen, Seen::Part(_) | Seen::Receiving(_));
        *self.told.lock() = Some((path.clone(), ToldLength { bytes, is_unfinished }));
        found.map(|found| (path, found)).map_err(|detail| Problem::new(&codes::NOT_FOUND, detail))
    }

    /// The length that [`Partner::stat`] has last reported for this path. It counts for one upload.
    pub fn take_told_length(&self, path: &str) -> Option<ToldLength> {
        self.told.lock().take_if(|(told, _)| told == path).map(|(_, length)| length)
    }
}

/// The newest upload that broke off under this name since a file got it.
fn part_of<'a>(
    state: &'a State,
    account: &'a AccountName,
    path: &str,
    entry: Option<&Entry>,
) -> Option<&'a PartialUpload> {
    let since_ms = entry.and_then(|entry| entry.file()).map_or(0, |file| file.arrived_ms);
    let parts = unfinished(state, account).map(|(_, part)| part).filter(|part| part.path.as_str() == path);
    parts.filter(|part| part.created_ms >= since_ms).last()
}

/// Uploads of an account that broke off: of those that come in parts, the ones whose length was never said.
pub fn unfinished<'a>(
    state: &'a State,
    account: &'a AccountName,
) -> impl Iterator<Item = (UploadId, &'a PartialUpload)> + 'a {
    let uploads = state.uploads_of(account);
    uploads.filter(|(_, row)| row.length == LENGTH_UNKNOWN && row.transfer.is_none() && !row.is_piece())
}
