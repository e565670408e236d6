//! `flotilla man`: the man pages, generated from the definition of the command line.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use serde_json::json;

use crate::cli::examples::{self, Example};
use crate::cli::{self, CONNECTION_TOPIC, PROGRAM};
use crate::exit::CODES;
use crate::output::{Format, answer};

#[derive(Debug, Args)]
pub(crate) struct ManArguments {
    /// Folder for the pages, such as /usr/local/share/man/man1. It is created if it is missing.
    #[arg(long)]
    pub(crate) out: PathBuf,
}

pub(super) fn run(arguments: &ManArguments, format: Format) -> Result<()> {
    let dir = &arguments.out;
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let mut all = cli::command().disable_help_subcommand(true);
    all.build();
    let mut pages = Vec::new();
    write_pages(&all, 0, &examples::all(), dir, &mut pages)?;
    pages.sort();
    answer(format, &json!({ "pages": pages }), |_| format!("{} pages written to {}", pages.len(), dir.display()))
}

/// `examples` are those of the command and its subcommands. The command's path has `depth` words.
fn write_pages(
    command: &clap::Command,
    depth: usize,
    examples: &[Example],
    dir: &Path,
    pages: &mut Vec<PathBuf>,
) -> Result<()> {
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        write_pages(child, depth + 1, &examples::below(examples, depth, child.get_name()), dir, pages)?;
    }
    let page = Man::new(command.clone()).source(format!("flotilla {}", env!("CARGO_PKG_VERSION"))).manual("Flotilla");
    let file = dir.join(page.get_filename());
    std::fs::write(&file, render(command, examples, &page)?)
        .with_context(|| format!("cannot write {}", file.display()))?;
    pages.push(file);
    Ok(())
}

/// Renders the page, with the customary section on exit codes.
fn render(command: &clap::Command, examples: &[Example], page: &Man) -> Result<String> {
    let mut text = Vec::new();
    page.render_title(&mut text)?;
    page.render_name_section(&mut text)?;
    let mut synopsis = Vec::new();
    page.render_synopsis_section(&mut synopsis)?;
    // A list of alternatives can fill a line, so it may break after each one, and is not justified.
    let synopsis = String::from_utf8(synopsis).context("the synopsis is not text")?;
    text.extend(synopsis.replace('|', "|\\:").replace(".SH SYNOPSIS\n", ".SH SYNOPSIS\n.na\n").as_bytes());
    text.extend(b".ad\n");
    page.render_description_section(&mut text)?;
    if !command.has_subcommands() && !examples.is_empty() {
        examples_section(examples).to_writer(&mut text)?;
    }
    if command.get_arguments().next().is_some() {
        page.render_options_section(&mut text)?;
    }
    if command.has_subcommands() {
        page.render_subcommands_section(&mut text)?;
    }
    if command.get_name() != CONNECTION_TOPIC && !cli::connection_options(command).is_empty() {
        connection_section().to_writer(&mut text)?;
    }
    exit_status(command).to_writer(&mut text)?;
    Ok(plain(&String::from_utf8(text).context("the page is not text")?))
}

/// Uses only characters that every roff implementation can read, whatever encoding it assumes.
fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii() { plain.push(c) } else { plain.push_str(&format!("\\[u{:04X}]", u32::from(c))) }
    }
    plain
}

fn examples_section(examples: &[Example]) -> Roff {
    let mut section = Roff::new();
    section.control("SH", ["EXAMPLES"]).control("nf", []);
    for line in examples.iter().flat_map(Example::lines) {
        section.text([roman(line)]);
    }
    section.control("fi", []);
    section
}

fn connection_section() -> Roff {
    let mut section = Roff::new();
    section.control("SH", ["CONNECTION"]).text([
        roman("The options --config, --profile, --url and more select the cluster: see "),
        bold(format!("{PROGRAM}-{CONNECTION_TOPIC}")),
        roman("(1)."),
    ]);
    section
}

fn exit_status(command: &clap::Command) -> Roff {
    let mut section = Roff::new();
    section.control("SH", ["EXIT STATUS"]);
    for (code, meaning) in CODES {
        section.control("TP", []);
        section.text([roman(code.to_string())]);
        section.text([roman(meaning)]);
    }
    // The program's own help text lists the same codes.
    let own = command.get_after_help().map(ToString::to_string).filter(|_| command.get_name() != PROGRAM);
    if let Some(own) = own {
        section.control("PP", []);
        section.text([roman(own)]);
    }
    section
}
