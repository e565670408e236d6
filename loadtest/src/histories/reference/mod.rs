//! The reference model: all states of two names that are consistent with the responses so far. It is pure and protocol-independent.
//!
//! An operation with an unknown outcome adds states, and each response removes the states that contradict it. A method that would remove
//! the last state returns `false` and changes nothing: the cluster has violated a guarantee.

mod contents;
#[cfg(test)]
mod tests;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use contents::Contents;
pub(super) use contents::{Piece, SOURCE_BYTES_MAX, Source, describe};
use world::{Base, Entry, Transfer, World};
pub(super) use world::{Change, Name, TransferId};

pub(super) struct Reference {
    worlds: BTreeSet<World>,
    /// For each source, the highest offset sent. No partial upload can be longer than that.
    sent: BTreeMap<Source, usize>,
    /// Every version that each name may have had.
    versions: [BTreeSet<Contents>; 2],
}

impl Default for Reference {
    fn default() -> Self {
        Self { worlds: [World::default()].into(), sent: BTreeMap::new(), versions: Default::default() }
    }
}

impl Reference {
    /// Replaces each world with its successors, and adds the worlds in which pending changes have taken effect since.
    fn advance(&mut self, successors: impl Fn(&World) -> Vec<World>) -> bool {
        let mut unvisited: Vec<World> = self.worlds.iter().flat_map(successors).collect();
        if unvisited.is_empty() {
            return false;
        }
        self.worlds.clear();
        while let Some(world) = unvisited.pop() {
            if self.worlds.contains(&world) {
                continue;
            }
            for index in 0..world.pending.len() {
                let mut rest = world.clone();
                let change = rest.pending.remove(index);
                unvisited.extend(rest.after(change));
            }
            for (versions, entry) in self.versions.iter_mut().zip(&world.entries) {
                versions.extend(entry.file.clone());
            }
            self.worlds.insert(world);
        }
        true
    }

    fn update(&mut self, change: impl Fn(&mut World)) {
        self.advance(|world| {
            let mut next = world.clone();
            change(&mut next);
            vec![next]
        });
    }

    fn observe(&mut self, name: Name, agrees: impl Fn(&Entry) -> bool) -> bool {
        self.advance(|world| if agrees(&world.entries[name]) { vec![world.clone()] } else { Vec::new() })
    }

    fn entries(&self, name: Name) -> impl Iterator<Item = &Entry> {
        self.worlds.iter().map(move |world| &world.entries[name])
    }

    pub(super) fn acknowledged(&mut self, change: Change) -> bool {
        self.advance(|world| world.after(change))
    }

    /// Records a change that may have happened, or may still happen later.
    pub(super) fn unknown(&mut self, change: Change) {
        self.update(|world| world.pending.push(change));
        // An interrupted deletion may remove the file and leave its partial upload.
        if let Change::Delete { name, sees_parts: true } = change {
            self.advance(|world| {
                let mut half_done = world.clone();
                if let Some(pending) = half_done.pending.iter_mut().rfind(|pending| **pending == change) {
                    *pending = Change::Delete { name, sees_parts: false };
                }
                vec![world.clone(), half_done]
            });
        }
    }

    /// Records a change that either has already happened or never will.
    pub(super) fn possible(&mut self, change: Change) {
        self.advance(|world| [world.after(change), vec![world.clone()]].concat());
    }

    pub(super) fn may_refuse(&self, change: Change) -> bool {
        self.worlds.iter().any(|world| world.may_refuse(change))
    }

    pub(super) fn begin_put(&mut self, id: TransferId, name: Name) {
        self.update(|world| {
            world.transfers.insert(id, Transfer { name, base: Base::Nothing, is_contested: false });
        });
    }

    /// Begins an append without a size query, which extends the current file.
    pub(super) fn begin_append(&mut self, id: TransferId, name: Name) {
        self.update(|world| {
            let entry = &world.entries[name];
            let base = if entry.hides_file() { Base::Hidden } else { Base::File(entry.file.clone()) };
            world.transfers.insert(id, Transfer { name, base, is_contested: entry.part.is_some() });
        });
    }

    /// Begins a transfer that continues the file or part with the reported size. `None` means "no such file". A size that `may_be_stale`
    /// can also belong to an older version, which cannot be extended.
    pub(super) fn begin_at_size(
        &mut self,
        id: TransferId,
        name: Name,
        size: Option<usize>,
        may_be_stale: bool,
    ) -> bool {
        let sent = self.sent.clone();
        let former = self.versions[name].iter().filter(|file| may_be_stale && Some(file.length()) == size);
        let former: Vec<Base> = former.map(|file| Base::File(Some(file.clone()))).collect();
        self.advance(|world| {
            let entry = &world.entries[name];
            let with_base = |base: Base| {
                let mut next = world.clone();
                let is_resume = matches!(base, Base::Part(_));
                let is_contested = if is_resume { world.has_transfer(name) } else { entry.part.is_some() };
                if is_resume {
                    next.contest(name);
                }
                next.transfers.insert(id, Transfer { name, base, is_contested });
                next
            };
            shown_with_size(entry, size, &sent).into_iter().chain(former.iter().cloned()).map(with_base).collect()
        })
    }

    /// Records that a resume was opened, which ends the other connections that are still writing to the name.
    pub(super) fn resume_opened(&mut self, id: TransferId) {
        self.update(|world| {
            let Some(resume) = world.transfers.remove(&id) else { return };
            if matches!(resume.base, Base::Part(_)) {
                world.contest(resume.name);
            }
            world.transfers.insert(id, resume);
        });
    }

    /// Whether the transfer might continue a partial upload from a different source. No server could detect this client error.
    pub(super) fn would_mix(&self, id: TransferId, source: Source) -> bool {
        self.bases(id).any(|base| matches!(base, Base::Part(other) if *other != source))
    }

    /// Whether the transfer definitely continues a partial upload.
    pub(super) fn is_resume(&self, id: TransferId) -> bool {
        self.bases(id).all(|base| matches!(base, Base::Part(_)))
    }

    fn bases(&self, id: TransferId) -> impl Iterator<Item = &Base> {
        self.worlds.iter().filter_map(move |world| world.transfers.get(&id)).map(|transfer| &transfer.base)
    }

    pub(super) fn sent(&mut self, piece: Piece) {
        let sent = self.sent.entry(piece.source).or_default();
        *sent = piece.to.max(*sent);
    }

    /// Records that the transfer has ended and can no longer become a file.
    pub(super) fn abandon(&mut self, id: TransferId) {
        self.update(|world| {
            world.transfers.remove(&id);
        });
    }

    /// SFTP refuses to write `source` over the beginning of a longer file, and may then show that file again.
    pub(super) fn edit_refused(&mut self, name: Name, source: Source) {
        self.advance(|world| {
            let mut restored = world.clone();
            let entry = &mut restored.entries[name];
            if entry.file.as_ref().is_some_and(|file| file.length() > source.length) {
                entry.part.take_if(|part| *part == source);
            }
            vec![world.clone(), restored]
        });
    }

    /// Records that SFTP or FTPS reported a size, or "no such file".
    pub(super) fn saw_size(&mut self, name: Name, size: Option<usize>) -> bool {
        let sent = self.sent.clone();
        self.observe(name, |entry| !shown_with_size(entry, size, &sent).is_empty())
    }

    /// Records that SFTP or FTPS delivered the file.
    pub(super) fn saw_file(&mut self, name: Name, bytes: &[u8]) -> bool {
        self.observe(name, |entry| entry.shows(bytes))
    }

    /// Records that a download, rename or deletion found no file.
    pub(super) fn saw_no_file(&mut self, name: Name) -> bool {
        self.observe(name, |entry| entry.file.is_none())
    }

    pub(super) fn may_show_size(&self, name: Name, size: Option<usize>) -> bool {
        self.entries(name).any(|entry| !shown_with_size(entry, size, &self.sent).is_empty())
    }

    /// Whether the current version or an earlier one has this size.
    pub(super) fn has_version_of_size(&self, name: Name, size: usize) -> bool {
        self.versions[name].iter().any(|file| file.length() == size)
    }

    /// Whether SFTP and FTPS may deliver these bytes now.
    pub(super) fn may_show_file(&self, name: Name, bytes: &[u8]) -> bool {
        self.entries(name).any(|entry| entry.shows(bytes))
    }

    /// Whether the file may have these bytes now, hidden or not.
    pub(super) fn may_be_current(&self, name: Name, bytes: &[u8]) -> bool {
        self.entries(name).filter_map(|entry| entry.file.as_ref()).any(|file| file.equals(bytes))
    }

    /// Describes the current or earlier version that has these bytes.
    pub(super) fn version_with(&self, name: Name, bytes: &[u8]) -> Option<String> {
        self.versions[name].iter().find(|file| file.equals(bytes)).map(Contents::to_string)
    }

    pub(super) fn may_show_part(&self, name: Name) -> bool {
        self.entries(name).any(|entry| entry.part.is_some())
    }

    pub(super) fn longest_file(&self, name: Name) -> usize {
        self.entries(name).filter_map(|entry| entry.file.as_ref()).map(Contents::length).max().unwrap_or(0)
    }

    /// Records that partial uploads may have expired.
    pub(super) fn let_parts_expire(&mut self) {
        for name in 0..2 {
            self.advance(|world| {
                let mut expired = world.clone();
                expired.entries[name].part = None;
                vec![world.clone(), expired]
            });
        }
    }

    /// Describes the possible states of a name.
    pub(super) fn expectation(&self, name: Name) -> String {
        let words = |entry: &Entry| {
            let file = entry.file.as_ref().map_or_else(|| "no file".to_owned(), Contents::to_string);
            match entry.part {
                None => file,
                Some(source) if entry.hides_file() => format!("{file}, hidden by a part of {source}"),
                Some(source) => format!("{file}, perhaps with a part of {source}"),
            }
        };
        Vec::from_iter(self.entries(name).map(words).collect::<BTreeSet<_>>()).join("; or ")
    }
}

/// The file or partial upload that SFTP and FTPS may show with this size.
fn shown_with_size(entry: &Entry, size: Option<usize>, sent: &BTreeMap<Source, usize>) -> Vec<Base> {
    let is_prefix = |source: &Source| {
        size.is_some_and(|size| size < source.length && size <= sent.get(source).copied().unwrap_or(0))
    };
    let part = entry.part.filter(is_prefix).map(Base::Part);
    let is_file = !entry.hides_file() && entry.file.as_ref().map(Contents::length) == size;
    part.into_iter().chain(is_file.then(|| Base::File(entry.file.clone()))).collect()
}
