//! `THIRD-PARTY-LICENSES`: the licence texts and copyright notices from the sources of the crates and of the toolchain.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Write;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context, Result};

use super::crates::{Crate, linked};
use super::embedded::embedded;
use crate::skipped::LeftOut;
use crate::step::output_of;

pub(crate) const NOTICES: &str = "THIRD-PARTY-LICENSES";

const INTRODUCTION: &str = "\
The program flotilla contains the third-party work listed in this file. All crates are unchanged.
The source code of each crate, including those under the Mozilla Public License, is available at the address in its entry.
";

/// Folders of a crate whose contents are not in the program.
const NOT_LINKED: &[&str] = &["tests", "test", "benches", "examples", "fuzz", ".github"];
const LICENCE_NAMES: &[&str] = &["license", "licenses", "licence", "unlicense", "copying", "copyright", "notice"];
const CODE_EXTENSIONS: &[&str] = &["rs", "c", "h", "S", "pl"];
/// Copyright notices appear within this many bytes of the start of a source file.
const HEAD_BYTES: u64 = 1024;

/// The contents of `THIRD-PARTY-LICENSES`, collected once for all packages.
pub(crate) fn notices() -> Result<&'static str> {
    static COLLECTED: OnceLock<String> = OnceLock::new();
    if let Some(text) = COLLECTED.get() {
        return Ok(text);
    }
    let text = collect()?;
    Ok(COLLECTED.get_or_init(|| text))
}

fn collect() -> Result<String> {
    let crates = linked()?;
    let mut file = INTRODUCTION.to_owned() + &heading("Embedded code and data");
    for row in embedded(&crates)? {
        writeln!(file, "{}\n    Comes with: {}\n    Terms: {}\n", row.subject, row.origin(), row.terms)?;
    }
    file += &heading("Crates");
    let mut texts = Texts::default();
    for package in &crates {
        file += &entry(package, &mut texts)?;
    }
    for (index, text) in texts.in_order.iter().enumerate() {
        writeln!(file, "{}{}", heading(&format!("Text {}", index + 1)), text.trim_end())?;
    }
    Ok(file + &heading("Rust's standard library") + &standard_library()?)
}

fn heading(title: &str) -> String {
    format!("\n{0}\n{title}\n{0}\n\n", "=".repeat(80))
}

/// Licence texts, numbered from 1. Texts that differ only in white space share a number.
#[derive(Default)]
struct Texts {
    in_order: Vec<String>,
    numbers: HashMap<String, usize>,
}

impl Texts {
    fn number(&mut self, text: String) -> usize {
        *self.numbers.entry(one_line(&text)).or_insert_with(|| {
            self.in_order.push(text);
            self.in_order.len()
        })
    }
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The paragraph about one crate. Its licence files are added to `texts`.
fn entry(package: &Crate, texts: &mut Texts) -> Result<String> {
    let mut entry = format!("{}\n    Licence: {}\n", package.label(), package.licence()?);
    writeln!(entry, "    Source: {}", package.source_url())?;
    let folder = package.folder()?;
    let mut has_text = false;
    let mut copyrights = BTreeSet::new();
    for path in files(folder)? {
        let name = path.strip_prefix(folder)?;
        if is_code(name) {
            copyrights.extend(read(&path, HEAD_BYTES)?.lines().filter_map(copyright));
        } else if is_licence(name) {
            writeln!(entry, "    {}: text {}", name.display(), texts.number(read(&path, u64::MAX)?))?;
            has_text = true;
        }
    }
    if !has_text {
        entry
            .push_str("    The crate contains no licence file. The standard texts are at https://spdx.org/licenses/\n");
        if !package.authors.is_empty() {
            writeln!(entry, "    Authors: {}", package.authors.join(", "))?;
        }
    }
    for line in copyrights {
        writeln!(entry, "    {line}")?;
    }
    Ok(entry + "\n")
}

/// The files below a folder, sorted.
fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for item in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let item = item?;
        if !item.file_type()?.is_dir() {
            found.push(item.path());
        } else if !NOT_LINKED.iter().any(|name| item.file_name() == *name) {
            found.extend(files(&item.path())?);
        }
    }
    found.sort();
    Ok(found)
}

fn read(path: &Path, bytes_max: u64) -> Result<String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(bytes_max).read_to_end(&mut bytes));
    if read.with_context(|| format!("cannot read {}", path.display()))? as u64 == bytes_max {
        // The limit has truncated the last line.
        bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').unwrap_or(0));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn is_code(path: &Path) -> bool {
    path.extension().is_some_and(|extension| CODE_EXTENSIONS.iter().any(|code| extension == *code))
}

/// Whether the name of the file, or of one of its folders, contains a word such as `LICENSE`.
fn is_licence(path: &Path) -> bool {
    path.to_string_lossy().to_lowercase().split(['/', '-', '_', '.']).any(|word| LICENCE_NAMES.contains(&word))
}

/// The copyright notice in a line of source code, without the comment's markers.
fn copyright(line: &str) -> Option<String> {
    let text = line.trim_start_matches(['/', '*', '!', '#', ' ', '\t']);
    let is_notice = ["Copyright ", "Portions Copyright ", "SPDX-FileCopyrightText:"];
    is_notice.iter().any(|start| text.starts_with(start)).then(|| one_line(text.trim_end_matches(['/', '*', ' '])))
}

/// The notices that the Rust project ships with the compiler.
fn standard_library() -> Result<String> {
    let sysroot = String::from_utf8(output_of(Command::new("rustc").args(["--print", "sysroot"]))?)?;
    let path = Path::new(sysroot.trim()).join("share/doc/rust/COPYRIGHT-library.html");
    let html = fs::read_to_string(&path).map_err(|error| LeftOut {
        checks: "the packages and their licence notices".to_owned(),
        cause: format!("cannot read {}: {error}", path.display()),
        remedy: "rustup toolchain install stable".to_owned(),
    })?;
    Ok(plain_text(&html))
}

/// The text of the toolchain's HTML page, which uses only numeric character references.
fn plain_text(html: &str) -> String {
    let text: String = html.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text)).collect();
    let references = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")];
    let text = references.iter().fold(text, |text, (reference, character)| text.replace(reference, character));
    let mut lines: Vec<&str> = text.trim().lines().map(str::trim).collect();
    lines.dedup_by(|line, previous| line.is_empty() && previous.is_empty());
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The entry of a crate that consists of these files.
    fn entry_of(name: &str, files: &[(&str, &str)], texts: &mut Texts) -> String {
        let folder = std::env::temp_dir().join(format!("flotilla-notices-{}-{name}", std::process::id()));
        for (path, text) in files {
            fs::create_dir_all(folder.join(path).parent().unwrap()).unwrap();
            fs::write(folder.join(path), text).unwrap();
        }
        let package = Crate {
            name: name.into(),
            version: "1.0.0".into(),
            authors: vec!["Ann".into()],
            license: Some("MPL-2.0".into()),
            manifest_path: folder.join("Cargo.toml"),
            ..Crate::default()
        };
        let entry = entry(&package, texts).unwrap();
        fs::remove_dir_all(folder).unwrap();
        entry
    }

    #[test]
    fn nested_licence_files_are_found_and_equal_texts_appear_once() {
        let mut texts = Texts::default();
        let files = [
            ("LICENSE-MIT", "Use it\nfreely."),
            ("c/zstd/COPYING", "Other terms."),
            ("licenserc.toml", "settings"),
            ("src/license.rs", "fn main() {}"),
            ("tests/LICENSE", "Terms of test data."),
        ];
        let first = entry_of("first", &files, &mut texts);
        let second = entry_of("second", &[("LICENSES/MIT.txt", "  Use it freely.\r\n")], &mut texts);
        assert!(first.ends_with("    LICENSE-MIT: text 1\n    c/zstd/COPYING: text 2\n\n"), "{first}");
        assert!(second.ends_with("    LICENSES/MIT.txt: text 1\n\n"), "{second}");
        assert_eq!(texts.in_order, ["Use it\nfreely.", "Other terms."]);
    }

    #[test]
    fn a_crate_without_a_licence_file_still_gets_a_full_entry() {
        let files = [("src/lib.rs", "// Copyright 2016 Bob\n// Code follows.\n"), ("a.c", "/* Copyright 2016 Bob */")];
        let entry = entry_of("bare", &files, &mut Texts::default());
        assert!(
            entry.starts_with("bare 1.0.0\n    Licence: MPL-2.0\n    Source: https://crates.io/crates/bare/1.0.0\n")
        );
        assert!(entry.ends_with("    Authors: Ann\n    Copyright 2016 Bob\n\n"), "{entry}");
    }

    #[test]
    fn html_becomes_plain_text() {
        assert_eq!(
            plain_text("<p>\n  <b>By:</b> Ann &#60;a@b&#62;</p>\n\n \n<pre>Terms</pre>"),
            "By: Ann <a@b>\n\nTerms\n"
        );
    }
}
