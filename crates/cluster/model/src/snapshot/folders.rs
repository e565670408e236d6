//! Encodes the trees of all accounts as rows: each folder, then its files, then its subfolders in the same way.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::SnapshotError;
use super::rows::{Reader, Writer};
use crate::files::{Entry, FileRecord, FileTree, Folder, FolderRecord, Walk};
use crate::legacy;
use crate::names::{AccountName, FilePath};
use crate::properties::Properties;

/// How many distinct property sets the reader interns. Copies of a folder share their properties, and must still do so after a restart.
const KNOWN_PROPERTIES_MAX: usize = 100_000;

/// A folder and the number of files that follow it. An account's top folder has the depth 0 and no name.
#[derive(Serialize, Deserialize)]
struct FolderRow<Name> {
    account: AccountName,
    depth: u64,
    name: Name,
    record: FolderRecord,
    files: u64,
}

impl Writer<'_, '_> {
    pub(crate) fn files(&mut self, tree: &FileTree) -> Result<(), SnapshotError> {
        self.count(tree.tops().map(|(_, top)| top.usage().folders + 1).sum())?;
        for (account, top) in tree.tops() {
            let mut walk = Walk::of(top);
            self.folder(account, &walk, top)?;
            while let Some(folder) = walk.find_map(Entry::folder) {
                self.folder(account, &walk, folder)?;
            }
        }
        Ok(())
    }

    fn folder(&mut self, account: &AccountName, at: &Walk<'_>, folder: &Folder) -> Result<(), SnapshotError> {
        let files = || folder.entries(None).filter_map(|(name, entry)| Some((name, entry.file()?)));
        let account = account.clone();
        let record = folder.record().clone();
        let count = files().count() as u64;
        let name = at.path().rsplit('/').next().unwrap_or_default();
        self.row(&FolderRow { account, depth: at.depth() as u64, name, record, files: count })?;
        files().try_for_each(|file| self.row(&file))
    }
}

impl Reader<'_, '_> {
    pub(crate) fn files(&mut self) -> Result<FileTree, SnapshotError> {
        if self.version < 11 {
            return legacy::snapshots::flat_files(self);
        }
        let mut builder = TreeBuilder {
            keeps_entries: self.keeps_rows,
            earlier: FileTree::clone(&self.earlier.files),
            ..TreeBuilder::default()
        };
        for _ in 0..self.count()? {
            let (record, files) = if self.version < 17 {
                legacy::snapshots::folder(self, &mut builder)?
            } else {
                let row: FolderRow<String> = self.row()?;
                builder.begin_account(row.account);
                builder.open_at(row.depth as usize, row.name)?;
                (row.record, row.files)
            };
            let properties = builder.shared(record.properties);
            builder.current().record = FolderRecord { properties, ..record };
            for _ in 0..files {
                let (name, mut file): (String, FileRecord) = self.row()?;
                file.properties = builder.shared(file.properties);
                builder.put_file(&name, file);
            }
        }
        builder.end_account();
        Ok(builder.tree)
    }
}

/// Builds the trees from their rows.
///
/// Up to version 16, names deeper than 500 levels contain slashes, and a move may have brought them to any depth. They are split into
/// folders. If such a name collides with an ordinary one, folders are merged and a file gets a number.
#[derive(Default)]
pub(crate) struct TreeBuilder {
    tree: FileTree,
    account: Option<AccountName>,
    top: Folder,
    /// The open folders, from the top to the current one. Each is added to its parent when it is closed.
    open: Vec<(String, Folder)>,
    /// A folder that is closed shares its unchanged files with the folder at the same place in these trees.
    earlier: FileTree,
    /// That folder for each open one.
    earlier_open: Vec<Option<Arc<Folder>>>,
    keeps_entries: bool,
    known: HashSet<Arc<BTreeMap<String, String>>>,
}

impl TreeBuilder {
    pub(crate) fn begin_account(&mut self, account: AccountName) {
        if self.account.as_ref() != Some(&account) {
            self.end_account();
            self.account = Some(account);
        }
    }

    fn end_account(&mut self) {
        self.close_to(0);
        let mut top = std::mem::take(&mut self.top);
        if let Some(earlier) = self.earlier_current() {
            top.share_with(earlier);
        }
        match self.account.take() {
            Some(account) if self.keeps_entries => self.tree.put_top(&account, top),
            Some(account) => self.tree.count_in(&account, &top),
            None => {}
        }
    }

    fn current(&mut self) -> &mut Folder {
        self.open.last_mut().map_or(&mut self.top, |(_, folder)| folder)
    }

    fn earlier_current(&self) -> Option<&Folder> {
        match self.earlier_open.last() {
            Some(folder) => folder.as_deref(),
            None => self.earlier.top(self.account.as_ref()?),
        }
    }

    fn open_at(&mut self, depth: usize, name: String) -> Result<(), SnapshotError> {
        if depth > self.open.len() + 1 || (depth > 0) == name.is_empty() || name.contains('/') {
            return Err(SnapshotError::Reference("a folder"));
        }
        self.close_to(depth.saturating_sub(1));
        if depth > 0 {
            self.open_folder(name);
        }
        Ok(())
    }

    pub(crate) fn go_to<'a>(&mut self, names: impl Iterator<Item = &'a str> + Clone) {
        let common = self.open.iter().zip(names.clone()).take_while(|((open, _), name)| open == name).count();
        self.close_to(common);
        names.skip(common).for_each(|name| self.open_folder(name.to_owned()));
    }

    fn open_folder(&mut self, name: String) {
        let folder = match self.current().set(&name, None) {
            Some(Entry::Folder(folder)) => Arc::unwrap_or_clone(folder),
            Some(file) => {
                self.put_numbered(&name, file);
                Folder::default()
            }
            None => Folder::default(),
        };
        let earlier = match self.earlier_current().and_then(|parent| parent.entry(&name)) {
            Some(Entry::Folder(earlier)) => Some(Arc::clone(earlier)),
            _ => None,
        };
        self.earlier_open.push(earlier);
        self.open.push((name, folder));
    }

    fn close_to(&mut self, depth: usize) {
        while self.open.len() > depth
            && let Some((name, mut folder)) = self.open.pop()
        {
            if let Some(earlier) = self.earlier_open.pop().flatten() {
                folder.share_with(&earlier);
            }
            self.put(&name, Entry::Folder(Arc::new(folder)));
        }
    }

    fn put_file(&mut self, name: &str, file: FileRecord) {
        let depth = self.open.len();
        let mut names = name.split('/').filter(|name| !name.is_empty());
        let last = names.next_back().unwrap_or("unnamed");
        names.for_each(|folder| self.open_folder(folder.to_owned()));
        self.put(last, Entry::File(file));
        self.close_to(depth);
    }

    fn put(&mut self, name: &str, entry: Entry) {
        if !self.keeps_entries {
            self.current().count_in(name, &entry);
        } else if self.current().entry(name).is_some() {
            self.put_numbered(name, entry);
        } else {
            self.current().set(name, Some(entry));
        }
    }

    fn put_numbered(&mut self, name: &str, entry: Entry) {
        let folder = self.current();
        let name = FilePath::unchecked(name.to_owned());
        let mut numbered = (2..).map(|number| name.numbered(number));
        if let Some(free) = numbered.find(|name| folder.entry(name.as_str()).is_none()) {
            folder.set(free.as_str(), Some(entry));
        }
    }

    fn shared(&mut self, properties: Properties) -> Properties {
        let properties = properties?;
        if let Some(known) = self.known.get(&properties) {
            return Some(Arc::clone(known));
        }
        if self.keeps_entries && self.known.len() < KNOWN_PROPERTIES_MAX {
            self.known.insert(Arc::clone(&properties));
        }
        Some(properties)
    }
}
