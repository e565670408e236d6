//! Checks that a subject of the model uses only those below it, apart from the listed uses. The order is that of the table in
//! `ARCHITECTURE.md`, which also tells what this check cannot see.

use std::collections::{BTreeMap, BTreeSet};

use super::source::{Token, TokenKind, after_bracket};
use super::{Finding, SourceFile};

pub(super) const PAGE: &str = "ARCHITECTURE.md";
pub(super) const LIST: &str = "xtask/src/tidy/upward_uses.txt";

const HEADING: &str = "## Floors of the model";
const MODEL: &str = "crates/cluster/model/src/";

/// The folders that serve all subjects, and have no floor.
const SHARED: [&str; 6] = ["change", "command", "formats", "legacy", "ordered_map", "snapshot"];

/// The module behind each name that can follow `crate::`.
type Owners<'a> = BTreeMap<&'a str, &'a str>;

pub(super) fn wrong_directions(page: &str, list: &str, files: &[SourceFile<'_>]) -> Vec<Finding> {
    let subjects = subjects_from_top(page);
    let owners = owners(files);
    let listed = listed_uses(list);
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for file in files {
        let Some(path) = file.path.strip_prefix(MODEL) else { continue };
        let module = module_of(path);
        let Some(position) = subjects.iter().position(|subject| *subject == module) else {
            if path.ends_with("/mod.rs") && !SHARED.contains(&module) {
                let text = format!("`{module}` has no floor in {PAGE}");
                found.push(Finding { path: file.path.clone(), line: 1, text });
            }
            continue;
        };
        for (used, line) in used_modules(file, &owners) {
            let is_upward = subjects[..position].contains(&used);
            if is_upward && seen.insert((path, used)) && !listed.contains_key(&(path, used)) {
                let text = format!("`{module}` uses the higher subject `{used}`: see the floors in {PAGE}");
                found.push(Finding { path: file.path.clone(), line, text });
            }
        }
    }
    for ((path, used), line) in listed {
        if !seen.contains(&(path, used)) {
            let text = format!("{path} has no upward use of `{used}`: remove it from this list");
            found.push(Finding { path: LIST.to_owned(), line, text });
        }
    }
    found
}

fn subjects_from_top(page: &str) -> Vec<&str> {
    let section = page.lines().skip_while(|line| *line != HEADING);
    let rows = section.skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|'));
    rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect()
}

/// The line of each file and subject in the list.
fn listed_uses(list: &str) -> BTreeMap<(&str, &str), usize> {
    let mut listed = BTreeMap::new();
    for (index, line) in list.lines().enumerate().filter(|(_, line)| !line.starts_with('#')) {
        let Some((path, subjects)) = line.split_once(':') else { continue };
        for subject in subjects.split_whitespace() {
            listed.insert((path, subject), index + 1);
        }
    }
    listed
}

fn module_of(path: &str) -> &str {
    path.split(['/', '.']).next().unwrap_or(path)
}

fn owners<'a>(files: &'a [SourceFile<'_>]) -> Owners<'a> {
    let mut owners = Owners::new();
    let Some(root) = files.iter().find(|file| file.path.strip_prefix(MODEL) == Some("lib.rs")) else { return owners };
    let mut exported_enums = BTreeSet::new();
    for at in 0..root.tokens.len() {
        let [keyword, module, _, _, rest @ ..] = &root.tokens[at..] else { break };
        if keyword.is("use") && begins_with(rest, &["*"]) {
            exported_enums.insert(module.text);
        } else if keyword.is("use") {
            owners.extend(first_words(rest).into_iter().map(|name| (name, module.text)));
        }
    }
    for file in files {
        let Some(module) = file.path.strip_prefix(MODEL).map(module_of) else { continue };
        owners.insert(module, module);
        for at in 0..file.tokens.len() {
            let [keyword, name, body @ ..] = &file.tokens[at..] else { break };
            if keyword.is("enum") && exported_enums.contains(name.text) {
                for variant in first_words(body) {
                    owners.entry(variant).or_insert(module);
                }
            }
        }
    }
    owners
}

/// The modules that the file names by a path or as a field of `state`, each with its line. A `pub use` only keeps a public path.
fn used_modules<'a>(file: &SourceFile<'a>, owners: &Owners<'a>) -> Vec<(&'a str, usize)> {
    let mut used = Vec::new();
    for at in (0..file.tokens.len()).filter(|at| !file.is_test(*at)) {
        let rest = &file.tokens[at..];
        let line = rest[0].line;
        if begins_with(rest, &["crate", ":", ":"])
            && !begins_with(&file.tokens[at.saturating_sub(2)..], &["pub", "use"])
        {
            for name in first_words(&rest[3..]) {
                used.extend(owners.get(name).map(|module| (*module, line)));
            }
        } else if begins_with(rest, &["state", "."])
            && let [_, _, field, next, ..] = rest
            && !next.is("(")
        {
            used.push((if field.is("archive") { "file_archive" } else { field.text }, line));
        }
    }
    used
}

fn begins_with(tokens: &[Token<'_>], texts: &[&str]) -> bool {
    tokens.len() >= texts.len() && tokens.iter().zip(texts).all(|(token, text)| token.is(text))
}

/// The first word of each element of a list in braces. Without braces, the first token.
fn first_words<'a>(tokens: &[Token<'a>]) -> Vec<&'a str> {
    if !begins_with(tokens, &["{"]) {
        return tokens.iter().take(1).map(|token| token.text).collect();
    }
    let end = after_bracket(tokens, 0);
    let mut words = Vec::new();
    let mut is_first = true;
    let mut at = 1;
    while at < end {
        let token = &tokens[at];
        if is_first && token.kind == TokenKind::Word {
            words.push(token.text);
            is_first = false;
        }
        is_first |= token.is(",");
        at = if token.is("{") || token.is("(") || token.is("[") { after_bracket(tokens, at) } else { at + 1 };
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths_of_findings(path: &str, source: &str, list: &str) -> Vec<String> {
        let page = format!("{HEADING}\n\n| 2 | `runs` |\n| 1 | `queue`, `files` |\n");
        let sources = [
            ("lib.rs", "pub use RunCommand::*; pub use runs::{RunCommand, WorkFile};"),
            ("runs/mod.rs", "pub enum RunCommand { Begin { a: A, b: B }, #[serde(c)] End(D) }"),
            ("files/mod.rs", ""),
            (path, source),
        ];
        let files = sources.map(|(path, source)| SourceFile::new(&format!("{MODEL}{path}"), source));
        wrong_directions(&page, list, &files).into_iter().map(|finding| finding.path).collect()
    }

    #[test]
    fn each_form_of_an_upward_use_is_reported() {
        for (source, expected) in [
            ("use crate::runs::a;", 1),
            ("use crate::{files::{a, b}, WorkFile};", 1),
            ("fn a() { crate::End(b) }", 1),
            ("fn a() { state.runs.b() }", 1),
            ("fn a() { state.runs(); state.files.b() }", 0),
            ("use crate::files::{a, runs};", 0),
            ("pub use crate::runs::a;", 0),
            ("#[cfg(test)] mod tests { use crate::runs; }", 0),
        ] {
            assert_eq!(paths_of_findings("queue/a.rs", source, "").len(), expected, "{source}");
        }
    }

    #[test]
    fn the_list_excuses_only_uses_that_exist() {
        let list = "queue/a.rs: runs";
        assert!(paths_of_findings("queue/a.rs", "use crate::runs;", list).is_empty());
        assert_eq!(paths_of_findings("queue/a.rs", "", list), [LIST]);
        assert_eq!(paths_of_findings("queue/b.rs", "use crate::runs;", list).len(), 2);
    }

    #[test]
    fn a_new_subject_needs_a_floor() {
        assert_eq!(paths_of_findings("invoices/mod.rs", "", "").len(), 1);
    }
}
