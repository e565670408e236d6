//! Finds the repository's scripts by extension or by `#!` line, including those that Git does not track yet.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{SCRATCH, SETTINGS};
use crate::skipped::LeftOut;
use crate::step::{describe, works};

pub(super) const EXEMPT_LIST: &str = "exempt.txt";

/// Linux reads at most this many bytes of a `#!` line.
const HEAD_BYTES: u64 = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    JavaScript(Runtime),
    Python,
    Shell,
    /// No tool here can check the file. Holds the suggested remedy.
    Refused(&'static str),
}

/// The environment that JavaScript runs in, which determines the globals that it may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Runtime {
    Browser,
    Node,
}

const NOT_JAVASCRIPT: Language =
    Language::Refused("TypeScript and JSX are not compiled in this repository; write JavaScript with JSDoc types");
const NO_EXTENSION: Language = Language::Refused("tsc cannot read this script; give it the extension .mjs or .cjs");

#[derive(Debug)]
pub(super) struct Script {
    /// Relative to the root of the repository.
    pub(super) path: PathBuf,
    pub(super) language: Language,
}

impl Script {
    /// Recognises a file as a script. `head` is the beginning of its contents.
    pub(super) fn recognise(path: &Path, head: &str) -> Option<Self> {
        let by_interpreter = interpreter(head).and_then(|name| match name {
            "node" | "nodejs" => Some(NO_EXTENSION),
            "python" => Some(Language::Python),
            "sh" | "ash" | "bash" | "dash" | "ksh" | "zsh" => Some(Language::Shell),
            _ => None,
        });
        let language = match path.extension().and_then(OsStr::to_str) {
            Some("js" | "mjs") if is_below(path, "assets") => Language::JavaScript(Runtime::Browser),
            // The product does not use Node.js, so its plain scripts run in the browser.
            Some("js") if !is_below(path, "tests") && !head.starts_with("#!") => Language::JavaScript(Runtime::Browser),
            Some("js" | "mjs" | "cjs") => Language::JavaScript(Runtime::Node),
            Some("ts" | "mts" | "cts" | "tsx" | "jsx") => NOT_JAVASCRIPT,
            Some("py" | "pyi") => Language::Python,
            Some("sh" | "bash") => Language::Shell,
            _ => by_interpreter?,
        };
        Some(Self { path: path.to_owned(), language })
    }

    pub(super) fn is_test(&self) -> bool {
        is_below(&self.path, "tests")
    }
}

fn is_below(path: &Path, folder: &str) -> bool {
    path.parent().is_some_and(|parent| parent.iter().any(|part| part == folder))
}

/// The program that a `#!` line starts, without its folder and its version.
fn interpreter(head: &str) -> Option<&str> {
    let words = head.lines().next()?.strip_prefix("#!")?.split_whitespace();
    let mut names =
        words.filter(|word| !word.starts_with('-') && !word.contains('=')).filter_map(|word| word.rsplit('/').next());
    let name = names.find(|name| *name != "env")?;
    Some(name.trim_end_matches(|character: char| character.is_ascii_digit() || character == '.'))
}

/// All scripts that Git does not ignore.
pub(super) fn find_scripts() -> Result<Vec<Script>> {
    let mut scripts = Vec::new();
    // Git also lists deleted files and symbolic links. The target of a link is checked under its own name.
    for path in list_files()?.iter().filter(|path| path.is_file() && !path.is_symlink()) {
        let mut head = Vec::new();
        let read = std::fs::File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
        read.with_context(|| format!("cannot read {}", path.display()))?;
        scripts.extend(Script::recognise(path, &String::from_utf8_lossy(&head)));
    }
    Ok(scripts)
}

fn list_files() -> Result<BTreeSet<PathBuf>> {
    if !works(git(&["--version"])) {
        let checks = "the check of new scripts".to_owned();
        let cause = "git is not installed".to_owned();
        return Err(LeftOut { checks, cause, remedy: "sudo apt-get install git".to_owned() }.into());
    }
    let mut list = git(&["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    if !Path::new(".git").exists() {
        // An unpacked source archive: with an empty repository, every file is untracked and `.gitignore` still applies.
        let empty = format!("{SCRATCH}/empty.git");
        output(git(&["init", "--quiet", "--bare", &empty]))?;
        list.env("GIT_DIR", empty).env("GIT_WORK_TREE", ".");
    }
    let names = output(list)?;
    Ok(names.split(|byte| *byte == 0).map(|name| OsStr::from_bytes(name).into()).collect())
}

fn git(arguments: &[&str]) -> Command {
    let mut command = Command::new("git");
    command.args(arguments);
    command
}

fn output(mut command: Command) -> Result<Vec<u8>> {
    let line = describe(&command);
    let output = command.output().with_context(|| format!("cannot start {line}"))?;
    ensure!(output.status.success(), "{line} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}

/// The entries of the list of exempt files.
pub(super) fn exempt(list: &str) -> Vec<&str> {
    list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// The scripts that are not exempt, and the findings that need no tool: stale entries and refused files.
pub(super) fn select_new(mut scripts: Vec<Script>, exempt: &[&str]) -> (Vec<Script>, Vec<String>) {
    let stale = exempt.iter().filter(|entry| !scripts.iter().any(|script| script.path == Path::new(entry)));
    let mut findings: Vec<_> =
        stale.map(|entry| format!("{SETTINGS}/{EXEMPT_LIST}: there is no script {entry}; remove its line")).collect();
    scripts.retain(|script| !exempt.iter().any(|entry| script.path == Path::new(entry)));
    for script in &scripts {
        if let Language::Refused(remedy) = script.language {
            findings.push(format!("{}: {remedy}", script.path.display()));
        }
    }
    (scripts, findings)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BROWSER: Language = Language::JavaScript(Runtime::Browser);
    const NODE: Language = Language::JavaScript(Runtime::Node);

    fn script(path: &str) -> Script {
        Script::recognise(Path::new(path), "").unwrap()
    }

    #[test]
    fn the_language_is_detected_from_the_path_and_the_first_line() {
        let cases = [
            ("crates/admin/console/assets/a.js", "", Some(BROWSER)),
            ("tests/assets/a.mjs", "", Some(BROWSER)),
            ("loadtest/src/page/a.js", "", Some(BROWSER)),
            ("tools/a.js", "#!/usr/bin/env node\n", Some(NODE)),
            ("tools/a.mjs", "", Some(NODE)),
            ("tools/a.cjs", "", Some(NODE)),
            ("crates/admin/rest/tests/a.js", "", Some(NODE)),
            ("tools/a", "#!/usr/bin/node\n", Some(NO_EXTENSION)),
            ("a.ts", "", Some(NOT_JAVASCRIPT)),
            ("-a b.py", "", Some(Language::Python)),
            ("a", "#!/usr/bin/env -S PYTHONPATH=/a/b python3.11 -u\n", Some(Language::Python)),
            ("a.bash", "", Some(Language::Shell)),
            ("a.in", "#! /bin/sh -e\r\n", Some(Language::Shell)),
            ("a", "#!/usr/bin/perl\n", None),
            ("a.rs", "#![forbid(unsafe_code)]\n", None),
            ("a.md", "Example:\n#!/bin/sh\n", None),
            ("a.json", "", None),
        ];
        for (path, head, expected) in cases {
            assert_eq!(
                Script::recognise(Path::new(path), head).map(|script| script.language),
                expected,
                "{path} {head}"
            );
        }
    }

    #[test]
    fn only_scripts_in_a_folder_named_tests_count_as_tests() {
        let paths = ["tests/a.py", "crates/a/tests/b/c.py", "tests.py", "contests/a.py"];
        assert_eq!(paths.map(|path| script(path).is_test()), [true, true, false, false]);
    }

    #[test]
    fn stale_entries_and_refused_files_are_reported() {
        let scripts = ["old.py", "a/old.py", "new.ts"].map(script).into();
        let (new, findings) = select_new(scripts, &exempt("# A comment.\n\nold.py\ngone.sh\n"));
        assert_eq!(new.iter().map(|script| &script.path).collect::<Vec<_>>(), ["a/old.py", "new.ts"].map(Path::new));
        assert_eq!(findings.len(), 2, "{findings:?}");
        assert!(findings[0].contains("no script gone.sh") && findings[1].starts_with("new.ts: "), "{findings:?}");
    }
}
