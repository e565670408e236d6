//! Rules of this repository that clippy cannot check.
//!
//! | file | subject |
//! |---|---|
//! | `claims` | claims about security whose test does not exist |
//! | `comments` | comments that do not begin with their subject |
//! | `determinism` | random selects in code that the simulation runs |
//! | `floors` | the direction of uses between the subjects of the model |
//! | `folders` | large folders without a table of their files |
//! | `functions` | long functions, and public ones that only tests use |
//! | `layers` | the direction of dependencies between crates |
//! | `shortcuts` | strings as errors, and `cfg!(test)`, in product code |
//! | `skipped_tests` | unit tests and examples that never run |
//! | `source` | the tokens of a Rust file |
//! | `tuples` | tuples that join bindings or parameters |

mod claims;
mod comments;
mod determinism;
mod floors;
mod folders;
mod functions;
mod layers;
mod shortcuts;
mod skipped_tests;
mod source;
mod tuples;

use std::ops::Range;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail};

use source::Token;

struct SourceFile<'a> {
    path: String,
    source: &'a str,
    tokens: Vec<Token<'a>>,
    tests: Vec<Range<usize>>,
    /// The whole file is compiled for tests only.
    is_test: bool,
}

impl<'a> SourceFile<'a> {
    fn new(path: &str, source: &'a str) -> Self {
        let tokens = source::tokens(source);
        let tests = source::tests(&tokens);
        let is_test = path.split('/').any(|part| matches!(part, "tests" | "tests.rs" | "benches"));
        Self { path: path.to_owned(), source, tokens, tests, is_test }
    }

    /// Whether the token at this index is compiled for tests only.
    fn is_test(&self, at: usize) -> bool {
        self.is_test || self.tests.iter().any(|range| range.contains(&at))
    }
}

struct Finding {
    path: String,
    line: usize,
    text: String,
}

pub(crate) fn check() -> Result<()> {
    println!("\n==> tidy");
    let started = Instant::now();
    let mut sources = Vec::new();
    collect(Path::new("."), &mut sources)?;
    let (code, templates): (Vec<_>, Vec<_>) = sources.iter().partition(|(path, _)| path.ends_with(".rs"));
    let templates: Vec<&str> = templates.iter().map(|(_, source)| source.as_str()).collect();
    let mut files: Vec<SourceFile<'_>> = code.iter().map(|(path, source)| SourceFile::new(path, source)).collect();
    mark_test_modules(&mut files);
    let findings = [
        claims::without_test(&std::fs::read_to_string(claims::PAGE)?, &files),
        comments::without_noun(&files),
        determinism::unbiased_selects(&files),
        floors::wrong_directions(
            &std::fs::read_to_string(floors::PAGE)?,
            &std::fs::read_to_string(floors::LIST)?,
            &files,
        ),
        folders::without_table(&files),
        functions::too_long(&files),
        functions::only_tested(&files, &templates),
        layers::wrong_directions()?,
        layers::stray_administration(&files),
        shortcuts::in_product(&files),
        skipped_tests::examples(&files),
        skipped_tests::never_run(&files, |path| std::fs::read_to_string(path))?,
        tuples::joined_bindings(&files),
        tuples::in_parameters(&files),
    ];
    let lines: Vec<_> =
        findings.iter().flatten().map(|Finding { path, line, text }| format!("{path}:{line}: {text}")).collect();
    if !lines.is_empty() {
        bail!("tidy: see the rules in CONTRIBUTING.md\n{}", lines.join("\n"));
    }
    println!("==> tidy: passed in {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

/// Marks files declared by `#[cfg(test)] mod name;`, and the files below them, as tests.
fn mark_test_modules(files: &mut [SourceFile<'_>]) {
    let mut modules = Vec::new();
    for file in files.iter() {
        let (folder, name) = file.path.rsplit_once('/').unwrap_or(("", &file.path));
        let folder = match name {
            "mod.rs" | "lib.rs" | "main.rs" => folder,
            _ => file.path.trim_end_matches(".rs"),
        };
        for item in file.tests.iter().map(|range| &file.tokens[range.clone()]) {
            if let [.., keyword, name, end] = item
                && keyword.is("mod")
                && end.is(";")
            {
                modules.push(format!("{folder}/{}", name.text));
            }
        }
    }
    for file in files {
        let is_below =
            |module: &String| file.path.strip_prefix(module).is_some_and(|rest| rest.starts_with(['/', '.']));
        file.is_test |= modules.iter().any(is_below);
    }
}

/// Collects all Rust files and templates below a folder, except build output.
fn collect(folder: &Path, found: &mut Vec<(String, String)>) -> Result<()> {
    for entry in std::fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            if !name.starts_with('.') && name != "target" {
                collect(&path, found)?;
            }
        } else if name.ends_with(".rs") || (name.ends_with(".html") && folder.iter().any(|part| part == "templates")) {
            let source = std::fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
            found.push((path.strip_prefix(".").unwrap_or(&path).to_string_lossy().into_owned(), source));
        }
    }
    Ok(())
}
