//! The files that wait for a partner: those that it has not sent itself, and not downloaded yet.

use std::cmp::Reverse;
use std::collections::VecDeque;

use flotilla_model::expectations::ResumedDownloads;
use flotilla_model::{FileRecord, Login, Protocol, Right, State};

use crate::page::members::below;

/// The number of files that a folder's card names.
const SHOWN_MAX: usize = 5;

/// Tells the files of one folder apart.
#[derive(Clone, Copy)]
pub(super) struct Origins<'a> {
    state: &'a State,
    login: Login<'a>,
    resumed: &'a ResumedDownloads,
    /// The partner cannot have sent the files.
    is_ours: bool,
    /// A file in another account's folder records the downloads of all accounts together.
    is_shared: bool,
}

impl<'a> Origins<'a> {
    pub(super) fn of(state: &'a State, login: Login<'a>, resumed: &'a ResumedDownloads, folder: &str) -> Self {
        let account = &login.account.name;
        let (is_ours, is_shared) =
            (!state.allows(account, Right::Write, folder), state.owner_of(account, folder) != *account);
        Self { state, login, resumed, is_ours, is_shared }
    }

    /// A file whose transfer has left the log counts as the partner's own, where the partner may write.
    fn is_for_partner(self, file: &FileRecord) -> bool {
        self.is_ours
            || self.state.transfer(file.transfer).is_some_and(|row| {
                row.account != self.login.account.name
                    || row.protocol == Protocol::Publish
                    || row.protocol.is_of_visitor()
            })
    }

    /// A file that was sent again is new, although its contents have been downloaded before.
    fn fetched_ms(self, file: &FileRecord) -> Option<u64> {
        let resumed_ms = self.resumed.completed_ms(file.transfer, file.sha256);
        file.fetched_ms.or(resumed_ms.filter(|at_ms| *at_ms >= file.arrived_ms))
    }

    pub(super) fn is_new(self, file: &FileRecord) -> bool {
        !self.is_shared && self.fetched_ms(file).is_none() && self.is_for_partner(file)
    }
}

pub(super) struct OfferedFile {
    pub(super) name: String,
    pub(super) path: String,
    pub(super) length: u64,
    pub(super) arrived_ms: u64,
    pub(super) fetched_ms: Option<u64>,
    pub(super) is_new: bool,
    pub(super) is_available: bool,
}

impl OfferedFile {
    pub(super) fn folder(&self) -> &str {
        super::browse::folder_of(&self.path)
    }
}

#[derive(Default)]
pub(super) struct Offer {
    /// New files first, and the newest of each sort.
    pub(super) files: Vec<OfferedFile>,
    pub(super) new: usize,
    /// Whether the folder has more entries than were read.
    pub(super) is_cut: bool,
}

impl Offer {
    /// Reads a folder and those below it, except the `others`. Each entry uses up one of `entries_left`.
    pub(super) fn of(state: &State, login: Login<'_>, top: &str, others: &[String], entries_left: &mut usize) -> Self {
        let (mut offer, mut folders) = (Self::default(), VecDeque::from([top.to_owned()]));
        let resumed = ResumedDownloads::of(state, &login.account.name);
        while let Some(folder) = folders.pop_front() {
            if !login.allows(Right::List, &folder) {
                continue;
            }
            let origins = Origins::of(state, login, &resumed, &folder);
            let may_read = login.allows(Right::Read, &folder);
            for (name, entry) in state.list_folder(&login.account.name, &folder, None) {
                // Long paths cost more memory and time.
                let Some(left) = entries_left.checked_sub(1 + folder.len() / 256) else {
                    return Self { is_cut: true, ..offer };
                };
                *entries_left = left;
                match entry.file() {
                    Some(file) if may_read && origins.is_for_partner(file) => offer.add(origins, &folder, name, file),
                    Some(_) => {}
                    None => folders.extend(Some(below(&folder, name)).filter(|path| !others.contains(path))),
                }
            }
        }
        offer
    }

    fn add(&mut self, origins: Origins<'_>, folder: &str, name: &str, file: &FileRecord) {
        let is_new = origins.is_new(file);
        self.new += usize::from(is_new);
        let rank = Reverse((is_new, file.arrived_ms));
        let at = self.files.partition_point(|other| Reverse((other.is_new, other.arrived_ms)) < rank);
        if at < SHOWN_MAX {
            let (name, path) = (name.to_owned(), below(folder, name));
            let fetched_ms = origins.fetched_ms(file).filter(|_| !origins.is_shared);
            let is_available = flotilla_model::contents::is_available(origins.state, file.blob);
            self.files.insert(
                at,
                OfferedFile {
                    name,
                    path,
                    length: file.length,
                    arrived_ms: file.arrived_ms,
                    fetched_ms,
                    is_new,
                    is_available,
                },
            );
            self.files.truncate(SHOWN_MAX);
        }
    }
}
