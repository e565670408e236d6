//! Decides what an import copies and removes. Both sides may have changed since the last run, and the partner's changes here win.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{EntryProblem, FileView, ImportResultView, to_ms};

use super::source::{SourceEntry, SourceTree};

pub(super) const NOT_IMPORTED: &str = "the account has another file with this name, which did not come from an import";

/// How a file at the source compares with the one that an import has stored at its path.
#[derive(Clone, Copy)]
pub(super) enum EarlierCopy {
    Same,
    /// The time differs or is unknown, so the file may have been made again.
    SameContents,
    Different,
    Unreadable,
}

#[derive(Default)]
pub(super) struct Rules<'a> {
    /// Only has files that the account lacks.
    pub(super) earlier: BTreeMap<String, EarlierCopy>,
    /// Whether each other file that the account lacks is known to be new.
    pub(super) is_fully_recorded: bool,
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
    /// These seem unchanged, but only their contents can prove that.
    pub(super) unproven: Vec<String>,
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

    /// Whether an equal size and time show that the stored file is a copy of the entry.
    fn trusts_time(&self, entry: &SourceEntry, stored: &FileView) -> bool {
        stored.is_imported && entry.modified_ms.is_some() && (self.previous.is_none() || !self.is_new(entry.changed_ms))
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
    /// Notes a file that is not copied. Only a proven earlier copy needs no person.
    fn hold_back(&mut self, path: &str, earlier: Option<EarlierCopy>) {
        let problem = match earlier {
            Some(EarlierCopy::Same) => return self.removed_here.push(path.to_owned()),
            Some(EarlierCopy::SameContents) => {
                "these contents were imported before, and removed here; --restore copies it"
            }
            Some(EarlierCopy::Unreadable) => "it cannot be read, so it was not compared with the file imported before",
            _ => "it may have been removed here since the last import; --restore copies it",
        };
        self.leave(path, problem);
    }

    pub(super) fn leave(&mut self, path: &str, problem: &str) {
        self.left.push(EntryProblem { path: path.to_owned(), problem: problem.to_owned() });
    }
}

pub(super) fn compare(tree: &SourceTree, stored: &BTreeMap<String, FileView>, rules: &Rules<'_>) -> Work {
    let mut work = Work { left: tree.unreadable.clone(), ..Work::default() };
    let is_gone = |(path, file): &(&String, &FileView)| {
        file.is_imported && !tree.files.contains_key(*path) && !tree.is_unknown(path)
    };
    let gone: BTreeSet<Likeness> = stored.iter().filter(is_gone).flat_map(|(_, file)| likenesses(file)).collect();
    let removals = rules.removals(stored);
    let mut moved = BTreeSet::new();
    for (path, entry) in &tree.files {
        let is_new = rules.is_fully_recorded
            || rules.is_new(entry.changed_ms)
            || (removals == 0 && !gone.contains(&likeness(entry)));
        match (stored.get(path), rules.earlier.get(path)) {
            (Some(file), _) if is_same(entry, file) && rules.trusts_time(entry, file) => {
                work.unchanged.push(path.clone())
            }
            (Some(file), _) if is_same(entry, file) => work.unproven.push(path.clone()),
            (Some(file), _) if file.is_imported => work.copy.push(path.clone()),
            (Some(_), _) => work.leave(path, NOT_IMPORTED),
            (None, Some(EarlierCopy::Different)) => work.copy.push(path.clone()),
            (None, None) if is_new => work.copy.push(path.clone()),
            (None, earlier) => {
                moved.insert(likeness(entry));
                work.hold_back(path, earlier.copied());
            }
        }
    }
    // A subfolder of the former source has none of the imported paths, but some of their ends.
    let is_in_subfolder = |path: &str| path.match_indices('/').any(|(at, _)| tree.files.contains_key(&path[at + 1..]));
    let imported = || stored.iter().filter(|(_, file)| file.is_imported);
    let is_other_source = imported().all(|one| is_gone(&one)) && imported().any(|(path, _)| is_in_subfolder(path));
    for (path, file) in stored.iter().filter(is_gone) {
        if likenesses(file).iter().any(|one| moved.contains(one)) {
            work.leave(path, "the source has such a file under another name, so it may have been moved here; it stays");
        } else if tree.is_empty() {
            work.leave(path, "the source is empty, as a disk that is not mounted would be; it stays");
        } else if is_other_source {
            work.leave(path, "the source looks like a subfolder of the one that was imported before; it stays");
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
            let origin = origin.to_owned();
            let time = Some(time_ms);
            tree.add(
                SourceEntry { origin, path: String::new(), length: time_ms, modified_ms: time, changed_ms: time },
                false,
            );
        }
        let stored = here.iter().map(|&(path, time_ms, is_imported)| {
            let path = path.to_owned();
            let modified_at = from_ms(time_ms);
            (path.clone(), FileView { path, size_bytes: time_ms, modified_at, is_imported, ..FileView::default() })
        });
        let Work { copy, remove, unchanged, removed_here, left, .. } = compare(&tree, &stored.collect(), rules);
        [copy, remove, unchanged, removed_here, left.into_iter().map(|entry| entry.path).collect()]
    }

    #[test]
    fn a_second_run_takes_what_has_changed_and_replaces_no_upload() {
        let source = [("changed", 2), ("new", 3), ("same", 1), ("uploaded", 4)];
        let here =
            [("changed", 1, true), ("gone", 7, true), ("own", 8, false), ("same", 1, true), ("uploaded", 9, false)];
        let rules = |deletes| Rules { deletes, ..Rules::default() };
        assert_eq!(
            compared(&source, &here, &rules(true)),
            [vec!["changed", "new"], vec!["gone"], vec!["same"], vec![], vec!["uploaded"]]
        );
        assert_eq!(compared(&source, &here, &rules(false))[4], ["uploaded", "gone"]);
    }

    #[test]
    fn only_a_proven_earlier_copy_is_no_difference() {
        let earlier = [
            ("collected", EarlierCopy::Same),
            ("other", EarlierCopy::Different),
            ("touched", EarlierCopy::SameContents),
        ];
        let earlier = earlier.into_iter().map(|(path, copy)| (path.to_owned(), copy)).collect();
        let rules = Rules { earlier, is_fully_recorded: true, ..Rules::default() };
        assert_eq!(
            compared(&[("collected", 1), ("new", 1), ("other", 1), ("touched", 1)], &[], &rules),
            [vec!["new", "other"], vec![], vec![], vec!["collected"], vec!["touched"]]
        );
    }

    #[test]
    fn without_a_record_a_file_that_may_have_been_removed_here_is_a_difference() {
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
            compared(
                &source,
                &here,
                &Rules { previous: Some(previous), has_logged_in: true, deletes: true, ..Rules::default() },
            )
        };
        assert_eq!(
            with(&previous),
            [vec!["out/new"], vec![], vec![], vec![], vec!["out/collected", "out/moved", "done/moved"]]
        );
        previous.totals = ImportTotals { files: 1, ..ImportTotals::default() };
        assert_eq!(
            with(&previous)[0],
            ["out/collected", "out/new"],
            "nothing was removed here, so the file has come with an old time"
        );
    }

    #[test]
    fn an_empty_source_removes_nothing() {
        let rules = Rules { deletes: true, ..Rules::default() };
        assert_eq!(compared(&[], &[("a", 1, true)], &rules)[4], ["a"]);
    }
}
