//! Finds folders that have many files and no table that describes them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, SourceFile};

const FILES_MAX: usize = 6;

/// Files that a table need not list, because their names are self-explanatory.
const UNNAMED: &[&str] = &["mod", "lib", "main", "tests", "error"];

pub(super) fn without_table(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let by_path: BTreeMap<&str, &SourceFile<'_>> = files.iter().map(|file| (file.path.as_str(), file)).collect();
    let mut folders: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for path in by_path.keys() {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        folders.entry(folder).or_default().insert(name.trim_end_matches(".rs"));
    }
    let mut found = Vec::new();
    for (folder, names) in folders.iter().filter(|(_, names)| names.len() > FILES_MAX) {
        let heads = [
            format!("{folder}/mod.rs"),
            format!("{folder}/lib.rs"),
            format!("{folder}/main.rs"),
            format!("{folder}.rs"),
        ];
        // A folder without a module root holds standalone programs or tests.
        let Some(head) = heads.iter().find_map(|path| by_path.get(path.as_str())) else { continue };
        let table = table(head.source);
        let missing: Vec<_> =
            names.iter().filter(|name| !UNNAMED.contains(name) && !table.contains(**name)).copied().collect();
        if !missing.is_empty() {
            let text =
                format!("the folder has {} files, but its table has no row for {}", names.len(), missing.join(", "));
            found.push(Finding { path: head.path.clone(), line: 1, text });
        }
    }
    found
}

/// The names in the tables of a file's top comment.
fn table(source: &str) -> BTreeSet<&str> {
    let head = source.lines().take_while(|line| line.starts_with("//!"));
    let rows = head.filter_map(|line| line.strip_prefix("//! |"));
    rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect()
}

#[cfg(test)]
mod unit_tests {
    use super::*;

    #[test]
    fn the_table_must_list_each_file() {
        let files = |head: &'static str| -> Vec<SourceFile<'static>> {
            let others =
                ["b", "c", "d", "e", "error", "tests"].map(|name| SourceFile::new(&format!("a/{name}.rs"), ""));
            [SourceFile::new("a/mod.rs", head)].into_iter().chain(others).collect()
        };
        let whole =
            "//! | file | subject |\n//! |---|---|\n//! | `b`, `c` | letters |\n//! | `d`, `e` | others |\nmod b;";
        assert!(without_table(&files(whole)).is_empty());
        let found = without_table(&files("//! | `b`, `c` | letters |\n//! `d`\nmod b;"));
        assert!(found[0].text.ends_with("for d, e"), "{}", found[0].text);
        assert!(without_table(&files("")[1..]).is_empty());
    }
}
