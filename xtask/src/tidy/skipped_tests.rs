//! Finds tests that would never run: unit tests in a crate whose manifest says `test = false`, and Rust examples in doc comments.
//!
//! A crate without unit tests may not say `test = false` either, because clippy reads a library only in its test program.

use anyhow::{Context, Result};
use toml::{Table, Value};

use super::{Finding, SourceFile};

pub(super) fn never_run(
    files: &[SourceFile<'_>],
    read: impl Fn(&str) -> std::io::Result<String>,
) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for file in files {
        let Some(folder) = file.path.strip_suffix("/src/lib.rs") else { continue };
        let path = format!("{folder}/Cargo.toml");
        let manifest: Table = read(&path).with_context(|| format!("cannot read {path}"))?.parse()?;
        if manifest.get("lib").and_then(|lib| lib.get("test")).and_then(Value::as_bool) == Some(false) {
            let text = format!("this library is neither linted nor tested: remove `test = false` from {path}");
            findings.push(Finding { path: file.path.clone(), line: 1, text });
        }
    }
    Ok(findings)
}

/// The suite has no step for doctests, because it would read every crate once more.
pub(super) fn examples(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| !file.is_test) {
        let fences = file.source.lines().zip(1..).filter_map(|(text, line)| {
            let comment = ["///", "//!"].iter().find_map(|start| text.trim_start().strip_prefix(start))?;
            Some((comment.trim().strip_prefix("```")?, line))
        });
        for (_, line) in fences.step_by(2).filter(|(language, _)| matches!(*language, "" | "rust")) {
            let text = "this example never runs: make it a test, or name its language, such as `text`".to_owned();
            findings.push(Finding { path: file.path.clone(), line, text });
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_without_a_test_program_is_reported() {
        let files = ["off/src/lib.rs", "off/src/b.rs", "on/src/lib.rs"].map(|path| SourceFile::new(path, ""));
        let findings = never_run(&files, |path| Ok(format!("[lib]\ntest = {}\n", path.starts_with("on/")))).unwrap();
        assert_eq!(findings.iter().map(|finding| finding.path.as_str()).collect::<Vec<_>>(), ["off/src/lib.rs"]);
    }

    #[test]
    fn rust_examples_in_comments_are_reported() {
        let source = "//! ```text\n//! a\n//! ```\n/// ```\n/// b();\n/// ```\nfn b() {}\n";
        let findings = examples(&[SourceFile::new("src/a.rs", source)]);
        assert_eq!(findings.iter().map(|finding| finding.line).collect::<Vec<_>>(), [4]);
    }
}
