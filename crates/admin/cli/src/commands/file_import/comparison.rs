//! Decides what an import copies and removes. Both sides may have changed since the last run, and the partner's changes here win.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{EntryProblem, FileView, ImportResultView, to_ms};

use super::source::{SourceEntry, SourceTree};

pub(super) struct Rules<'a> {
    /// The last import. `None` if files that are missing here are copied in any case.
    pub(super) previous: Option<&'a ImportResultView>,
    pub(super) has_logged_in: bool,
    pub(super) deletes: bool,
}

/// Paths in the account.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Work {
    pub(super) copy: Vec<String>,
    pub(super) remove: Vec<String>,
    pub(super) unchanged: Vec<String>,
    /// An earlier run has copied these, and they are no longer here.
    pub(super) removed_here: Vec<String>,
    pub(super) left: Vec<EntryProblem>,
}

impl Rules<'_> {
    /// Whether an entry that is missing here can only be new at the source. Sites tell whole seconds.
    pub(super) fn is_new(&self, changed_ms: Option<u64>) -> bool {
        let is_later = |previous: &ImportResultView, changed_ms: u64| match changed_ms.is_multiple_of(1000) {
            true => changed_ms + 999 >= to_ms(previous.began_at),
            false => changed_ms >= to_ms(previous.began_at),
        };
        self.previous.is_none_or(|previous| changed_ms.is_some_and(|changed_ms| is_later(previous, changed_ms)))
    }

    /// The number of files of the last import that may have been removed here. Before a login, those that it could not copy explain a gap.
    fn removals(&self, stored: &BTreeMap<String, FileView>) -> u64 {
        let imported = stored.values().filter(|file| file.is_imported).count() as u64;
        let previous = self.previous.filter(|previous| self.has_logged_in || previous.totals.missing == 0);
        previous.map_or(0, |previous| previous.totals.files.saturating_sub(imported))
    }
}

/// The size, and the time in seconds.
type Likeness = (u64, Option<u64>);

fn likeness(entry: &SourceEntry) -> Likeness {
    (entry.length, entry.modified_ms.map(|time_ms| time_ms / 1000))
}

/// A source need not tell times.
fn likenesses(file: &FileView) -> [Likeness; 2] {
    [(file.size_bytes, Some(to_ms(file.modified_at) / 1000)), (file.size_bytes, None)]
}

fn is_same(entry: &SourceEntry, stored: &FileView) -> bool {
    let stored_ms = to_ms(stored.modified_at);
    let is_exact =
        |time_ms: u64| time_ms == stored_ms || time_ms.is_multiple_of(1000) || stored_ms.is_multiple_of(1000);
    likenesses(stored).contains(&likeness(entry)) && entry.modified_ms.is_none_or(is_exact)
}

impl Work {
    fn leave(&mut self, path: &str, problem: &str) {
        self.left.push(EntryProblem { path: path.to_owned(), problem: problem.to_owned() });
    }
}

pub(super) fn compare(tree: &SourceTree, stored: &BTreeMap<String, FileView>, rules: &Rules<'_>) -> Work {
    let mut work = Work { left: tree.unreadable.clone(), ..Work::default() };
    let is_gone = |(path, file): &(&String, &FileView)| {
        file.is_imported && !tree.files.contains_key(*path) && !tree.is_unknown(path)
    };
    let gone: BTreeSet<Likeness> = stored.iter().filter(is_gone).flat_map(|(_, file)| likenesses(file)).collect();
    let (removals, mut moved, mut missing) = (rules.removals(stored), BTreeSet::new(), Vec::new());
    for (path, entry) in &tree.files {
        match stored.get(path) {
            Some(file) if is_same(entry, file) => work.unchanged.push(path.clone()),
            Some(file) if file.is_imported => work.copy.push(path.clone()),
            Some(_) => {
                work.leave(path, "the account has another file with this name, which did not come from an import")
            }
            None if rules.is_new(entry.changed_ms) => work.copy.push(path.clone()),
            None if gone.contains(&likeness(entry)) => {
                moved.insert(likeness(entry));
                work.removed_here.push(path.clone());
            }
            None if removals == 0 => work.copy.push(path.clone()),
            None => missing.push(path.clone()),
        }
    }
    if missing.len() as u64 <= removals && rules.previous.is_some_and(|previous| previous.totals.missing == 0) {
        work.removed_here.extend(missing);
        work.removed_here.sort();
    } else {
        missing.iter().for_each(|path| {
            work.leave(path, "it may have been removed here since the last import; --restore copies it")
        });
    }
    for (path, file) in stored.iter().filter(is_gone) {
        if likenesses(file).iter().any(|one| moved.contains(one)) {
            work.leave(path, "the source has such a file under another name, so it may have been moved here; it stays");
        } else if tree.is_empty() {
            work.leave(path, "the source is empty, as a disk that is not mounted would be; it stays");
        } else if rules.deletes {
            work.remove.push(file.path.clone());
        } else if tree.is_passed_on(path) {
            work.leave(
                path,
                "a schedule with passes_on fills this folder, and could bring the file again; --delete removes it",
            );
        } else {
            work.leave(path, "the source no longer has it; --delete removes it");
        }
    }
    work
}

#[cfg(test)]
mod tests {
    use flotilla_api::{ImportTotals, from_ms};

    use super::*;

    const LAST_IMPORT_MS: u64 = 5000;

    /// Each file has its path and its time, which is also its size.
    fn compared(source: &[(&str, u64)], here: &[(&str, u64, bool)], rules: &Rules<'_>) -> [Vec<String>; 5] {
        let mut tree = SourceTree::default();
        for &(origin, time_ms) in source {
            let (origin, time) = (origin.to_owned(), Some(time_ms));
            tree.add(
                SourceEntry { origin, path: String::new(), length: time_ms, modified_ms: time, changed_ms: time },
                false,
            );
        }
        let stored = here.iter().map(|&(path, time_ms, is_imported)| {
            let (path, modified_at) = (path.to_owned(), from_ms(time_ms));
            (path.clone(), FileView { path, size_bytes: time_ms, modified_at, is_imported, ..FileView::default() })
        });
        let Work { copy, remove, unchanged, removed_here, left } = compare(&tree, &stored.collect(), rules);
        [copy, remove, unchanged, removed_here, left.into_iter().map(|entry| entry.path).collect()]
    }

    #[test]
    fn a_second_run_takes_what_has_changed_and_replaces_no_upload() {
        let source = [("changed", 2), ("new", 3), ("same", 1), ("uploaded", 4)];
        let here =
            [("changed", 1, true), ("gone", 7, true), ("own", 8, false), ("same", 1, true), ("uploaded", 9, false)];
        let rules = |deletes| Rules { previous: None, has_logged_in: false, deletes };
        assert_eq!(
            compared(&source, &here, &rules(true)),
            [vec!["changed", "new"], vec!["gone"], vec!["same"], vec![], vec!["uploaded"]]
        );
        assert_eq!(compared(&source, &here, &rules(false))[4], ["uploaded", "gone"]);
    }

    #[test]
    fn what_the_partner_has_removed_or_moved_here_stays_so() {
        let mut previous = ImportResultView {
            site: None,
            folder: String::new(),
            began_at: from_ms(LAST_IMPORT_MS),
            ended_at: from_ms(LAST_IMPORT_MS),
            totals: ImportTotals { files: 2, ..ImportTotals::default() },
        };
        let source = [("out/collected", 1), ("out/moved", 2), ("out/new", LAST_IMPORT_MS + 1)];
        let here = [("done/moved", 2, true)];
        let with = |previous: &ImportResultView| {
            compared(&source, &here, &Rules { previous: Some(previous), has_logged_in: true, deletes: true })
        };
        assert_eq!(
            with(&previous),
            [vec!["out/new"], vec![], vec![], vec!["out/collected", "out/moved"], vec!["done/moved"]]
        );
        previous.totals.missing = 1;
        assert_eq!(with(&previous)[4], ["out/collected", "done/moved"], "the last run may not have copied it");
        previous.totals = ImportTotals { files: 1, ..ImportTotals::default() };
        assert_eq!(
            with(&previous)[0],
            ["out/collected", "out/new"],
            "nothing was removed here, so the file has come with an old time"
        );
    }

    #[test]
    fn an_empty_source_removes_nothing() {
        let rules = Rules { previous: None, has_logged_in: false, deletes: true };
        assert_eq!(compared(&[], &[("a", 1, true)], &rules)[4], ["a"]);
    }
}
