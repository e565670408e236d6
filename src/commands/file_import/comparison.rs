//! Decides what an import copies and removes. Both sides may have changed since the last run, and the partner's changes here win.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{EntryProblem, FileView, ImportResultView, to_ms};

use super::source::{SourceEntry, SourceTree};

pub(super) struct Rules<'a> {
    /// The last import, if the partner may have removed its files since.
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
    /// Whether an entry that is missing here can only be new at the source.
    pub(super) fn is_new(&self, changed_ms: Option<u64>) -> bool {
        self.previous.is_none_or(|previous| changed_ms.is_some_and(|changed_ms| changed_ms >= to_ms(previous.began_at)))
    }
}

fn is_same(entry: &SourceEntry, stored: &FileView) -> bool {
    entry.length == stored.size_bytes
        && entry.modified_ms.is_none_or(|modified_ms| modified_ms == to_ms(stored.modified_at))
}

impl Work {
    fn leave(&mut self, path: &str, problem: &str) {
        self.left.push(EntryProblem { path: path.to_owned(), problem: problem.to_owned() });
    }
}

pub(super) fn compare(tree: &SourceTree, stored: &BTreeMap<String, FileView>, rules: &Rules<'_>) -> Work {
    let mut work = Work { left: tree.unreadable.clone(), ..Work::default() };
    for (path, entry) in &tree.files {
        match stored.get(path) {
            Some(file) if is_same(entry, file) => work.unchanged.push(path.clone()),
            Some(file) if file.is_imported => work.copy.push(path.clone()),
            Some(_) => {
                work.leave(path, "the account has another file with this name, which did not come from an import")
            }
            None if rules.is_new(entry.changed_ms) => work.copy.push(path.clone()),
            None if rules.previous.is_some_and(|previous| previous.totals.missing == 0)
                && entry.changed_ms.is_some() =>
            {
                work.removed_here.push(path.clone());
            }
            None => work.leave(path, "the partner may have removed it here since the last import; --restore copies it"),
        }
    }
    let sizes_and_times: BTreeSet<_> = tree.files.values().map(|entry| (entry.length, entry.modified_ms)).collect();
    let is_gone = |(path, file): &(&String, &FileView)| {
        file.is_imported && !tree.files.contains_key(*path) && !tree.is_unknown(path)
    };
    for (path, file) in stored.iter().filter(is_gone) {
        let may_be_moved = [Some(to_ms(file.modified_at)), None]
            .iter()
            .any(|time| sizes_and_times.contains(&(file.size_bytes, *time)));
        if rules.has_logged_in && may_be_moved {
            work.leave(
                path,
                "the source has such a file under another name, so the partner may have moved it here; it stays",
            );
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
            totals: ImportTotals::default(),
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
        assert_eq!(
            with(&previous)[4],
            ["out/collected", "out/moved", "done/moved"],
            "the last run may not have copied them"
        );
    }
}
