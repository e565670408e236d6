//! Walks a tree depth first: a folder is immediately followed by its entries.

use std::ops::Bound;

use super::{Entry, Folder};
use crate::files::file::FileRecord;
use crate::ids::BlobId;
use crate::ordered_map::{Iter, OrderedMap};

/// Iterates over all entries below a folder. A single buffer holds the path of the current entry.
pub(crate) struct Walk<'a> {
    /// The open folders, each with the length of the path before its entries' names.
    levels: Vec<(usize, Iter<'a, Box<str>, Entry>)>,
    path: String,
    depth: usize,
}

impl<'a> Walk<'a> {
    pub(crate) fn of(folder: &'a Folder) -> Self {
        Self::after(folder, None)
    }

    /// Starts after a path, which need not exist.
    pub(crate) fn after(top: &'a Folder, after: Option<&str>) -> Self {
        let mut walk = Self { levels: Vec::new(), path: after.unwrap_or_default().to_owned(), depth: 0 };
        let mut folder = top;
        let mut start = 0;
        for name in after.into_iter().flat_map(|path| path.split('/')) {
            walk.levels.push((start, folder.iter_from(Bound::Excluded(name.into()))));
            let Some(Entry::Folder(next)) = folder.entries.get(name) else { return walk };
            folder = next;
            start = start + name.len() + 1;
        }
        walk.levels.push((start, folder.iter_from(Bound::Unbounded)));
        walk
    }

    /// The path of the current entry.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The number of components in the current path.
    pub(crate) fn depth(&self) -> usize {
        self.depth
    }

    /// Only the files, with their paths.
    pub(crate) fn files(mut self) -> impl Iterator<Item = (String, &'a FileRecord)> {
        std::iter::from_fn(move || self.find_map(Entry::file).map(|file| (self.path.clone(), file)))
    }
}

impl<'a> Iterator for Walk<'a> {
    type Item = &'a Entry;

    fn next(&mut self) -> Option<&'a Entry> {
        loop {
            let (start, entries) = self.levels.last_mut()?;
            let Some((name, entry)) = entries.next() else {
                self.levels.pop();
                continue;
            };
            if *start > self.path.len() {
                self.path.push('/');
            }
            self.path.truncate(*start);
            self.path.push_str(name);
            self.depth = self.levels.len();
            if let Entry::Folder(folder) = entry {
                self.levels.push((self.path.len() + 1, folder.entries.iter()));
            }
            return Some(entry);
        }
    }
}

/// Iterates over the blobs of a tree's files. Unlike a [`Walk`], it owns the tree, so it can pause between commands and free what it has
/// visited.
#[derive(Clone)]
pub(crate) struct OwnedBlobWalk(Vec<OrderedMap<Box<str>, Entry>>);

impl OwnedBlobWalk {
    pub(crate) fn of(folder: &Folder) -> Self {
        Self(vec![folder.entries.clone()])
    }
}

impl Iterator for OwnedBlobWalk {
    type Item = BlobId;

    fn next(&mut self) -> Option<BlobId> {
        loop {
            let entries = self.0.last_mut()?;
            let entry = entries.remove_first();
            if entries.is_empty() {
                self.0.pop();
            }
            match entry {
                Some((_, Entry::File(file))) => return Some(file.blob),
                Some((_, Entry::Folder(folder))) if folder.usage().files > 0 => self.0.push(folder.entries.clone()),
                _ => {}
            }
        }
    }
}
