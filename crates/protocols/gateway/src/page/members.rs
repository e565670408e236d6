//! The files and folders that go into an archive, with limits on their number and on the length of their names.

use std::collections::BTreeSet;

use flotilla_file_space::{Permit, Problem, codes};
use flotilla_model::{Entry, FileRecord};

use crate::page::form::bad;

const MEMBERS_MAX: usize = 50_000;
/// The approximate memory of a member while the archive is built, without its path.
const MEMBER_BYTES: usize = 700;
/// The total length of all member paths.
const PATHS_BYTES_MAX: usize = 8 << 20;
/// Each path is held in memory about this many times.
const PATH_COPIES: usize = 4;
/// An archive is large if it exceeds this fraction of either limit.
const LARGE_DIVISOR: usize = 32;

pub(super) struct Member {
    /// The path within the archive.
    pub(super) name: String,
    /// `None` for an empty folder.
    pub(super) file: Option<FileRecord>,
}

pub(super) struct Members {
    pub(super) list: Vec<Member>,
    folder_bytes: usize,
    paths_bytes: usize,
}

impl Members {
    /// Collects all readable files and folders at or below the given names. Held files are left out, as in listings.
    pub(super) fn gather(permit: &Permit, names: &[String]) -> Result<Self, Problem> {
        let state = permit.state();
        let account = permit.account();
        let folder = permit.path();
        let mut members = Self { list: Vec::new(), folder_bytes: folder.len(), paths_bytes: 0 };
        let mut seen = BTreeSet::new();
        for name in names.iter().filter(|name| seen.insert(*name)) {
            let path = below(folder, name);
            let missing = || Problem::new(&codes::NOT_FOUND, format!("{path:?} no longer exists"));
            let entry = state.entry(account, &path).ok_or_else(missing)?;
            if entry.file().is_some_and(|file| state.contents.is_held(file.blob)) {
                return Err(Problem::new(&codes::FILE_HELD, format!("{path:?} has not been scanned yet")).retryable());
            }
            members.add_tree(name.clone(), entry)?;
        }
        members.list.retain(|member| member.file.as_ref().is_none_or(|file| !state.contents.is_held(file.blob)));
        if members.list.is_empty() { Err(bad("nothing is selected")) } else { Ok(members) }
    }

    pub(super) fn is_large(&self) -> bool {
        self.list.len() > MEMBERS_MAX / LARGE_DIVISOR || self.paths_bytes > PATHS_BYTES_MAX / LARGE_DIVISOR
    }

    /// An estimate of the memory that the members take by the end of the download.
    pub(super) fn memory_bytes(&self) -> usize {
        self.list.len() * MEMBER_BYTES + self.paths_bytes * PATH_COPIES
    }

    /// Walks without recursion, since a partner chooses the depth.
    fn add_tree(&mut self, mut name: String, mut entry: &Entry) -> Result<(), Problem> {
        // For each open folder: the length of its name, and its remaining entries.
        let mut open = Vec::new();
        loop {
            match entry.folder() {
                Some(folder) if !folder.is_empty() => open.push((name.len(), folder.entries(None))),
                _ => self.add(&name, entry)?,
            }
            entry = loop {
                let Some((length, entries)) = open.last_mut() else { return Ok(()) };
                if let Some((child, next)) = entries.next() {
                    name.truncate(*length);
                    name.extend(["/", child]);
                    break next;
                }
                open.pop();
            };
        }
    }

    fn add(&mut self, name: &str, entry: &Entry) -> Result<(), Problem> {
        if self.list.len() == MEMBERS_MAX {
            return Err(bad(format!("an archive may have at most {MEMBERS_MAX} files: choose fewer folders")));
        }
        self.paths_bytes += self.folder_bytes + name.len();
        if self.paths_bytes > PATHS_BYTES_MAX {
            return Err(bad(format!(
                "the paths in an archive may total at most {PATHS_BYTES_MAX} bytes: choose fewer folders"
            )));
        }
        self.list.push(Member { name: name.to_owned(), file: entry.file().cloned() });
        Ok(())
    }
}

pub(super) fn below(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}
