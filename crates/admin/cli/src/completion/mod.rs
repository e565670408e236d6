//! Completion in the shells. `flotilla completions SHELL` prints a short script, which calls the program for each completion.
//!
//! clap's engine completes commands, options and paths from the definition of the command line; `names` adds the names in the cluster, and
//! `values` the rest.

mod bash;
mod names;
mod values;

use std::ffi::OsString;

use anyhow::{Context, Result};
use clap::Args;
use clap_complete::Shell;
use clap_complete::env::Shells;
use serde_json::json;

use crate::cli::{self, Located, PROGRAM};
use crate::output::{Format, answer, print};

/// The scripts set this variable to their shell's name. Variables that begin with `FLOTILLA_` belong to the node file.
pub(crate) const VARIABLE: &str = "_FLOTILLA_COMPLETE";

/// From a folder of `fpath`, zsh runs the script as the function `_flotilla`, which must also answer this first request.
const ZSH_FIRST_REQUEST: &str = r#"
if [[ $funcstack[1] == _flotilla ]]; then
    _clap_dynamic_completer_flotilla "$@"
fi
"#;

#[derive(Debug, Args)]
pub(crate) struct CompletionsArguments {
    /// The shell to print the script for.
    pub(crate) shell: Shell,
}

/// `flotilla completions`.
pub(crate) fn print_script(arguments: &CompletionsArguments, format: Format) -> Result<()> {
    let shell = arguments.shell.to_string();
    let script = match arguments.shell {
        Shell::Bash => bash::SCRIPT.to_owned(),
        Shell::Zsh => script_of_clap(&shell)? + ZSH_FIRST_REQUEST,
        _ => script_of_clap(&shell)?,
    };
    match format {
        Format::Text => print(&script),
        Format::Json => answer(format, &json!({ "shell": shell, "script": script }), |_| String::new()),
    }
}

fn script_of_clap(shell: &str) -> Result<String> {
    let shells = Shells::builtins();
    let mut script = Vec::new();
    let adapter = shells.completer(shell).with_context(|| format!("there is no completion for {shell}"))?;
    adapter.write_registration(VARIABLE, PROGRAM, PROGRAM, PROGRAM, &mut script)?;
    String::from_utf8(script).context("the script is not text")
}

/// Answers a script's request. `arguments` are the program's name, `--`, and the script's description of the line.
pub(crate) fn complete(shell: &str, arguments: &[OsString]) -> Result<()> {
    let request: Vec<String> = arguments.iter().skip(2).map(|word| word.to_string_lossy().into_owned()).collect();
    let lines = if shell == "bash" { bash::complete(&request)? } else { complete_with_clap(shell, &request)? };
    print(&lines.into_iter().map(|line| line + "\n").collect::<String>())
}

fn complete_with_clap(shell: &str, request: &[String]) -> Result<Vec<String>> {
    // zsh passes the words with their quotes. fish does so with the last word.
    let is_quoted = |index: usize| shell == "zsh" || (shell == "fish" && index + 1 == request.len());
    let unquoted = |(index, word): (usize, &String)| match bash::split(word).filter(|_| is_quoted(index)) {
        Some((mut parts, _)) if parts.len() == 1 => parts.remove(0),
        _ => word.clone(),
    };
    let words: Vec<String> = request.iter().enumerate().map(unquoted).collect();
    let index = std::env::var("_CLAP_COMPLETE_INDEX").ok().and_then(|index| index.parse().ok());
    let line = Line { current: index.unwrap_or(words.len().saturating_sub(1)), words };
    let shells = Shells::builtins();
    let mut text = Vec::new();
    let adapter = shells.completer(shell).with_context(|| format!("there is no completion for {shell}"))?;
    let folder = std::env::current_dir().ok();
    adapter.write_complete(&mut line.definition(), line.arguments(), folder.as_deref(), &mut text)?;
    Ok(String::from_utf8_lossy(&text).lines().filter(|candidate| line.wants(candidate)).map(str::to_owned).collect())
}

/// The line that is being completed.
struct Line {
    /// The words without their quotes, beginning with the program's name.
    words: Vec<String>,
    /// The index of the word at the cursor.
    current: usize,
}

impl Line {
    fn arguments(&self) -> Vec<OsString> {
        self.words.iter().map(OsString::from).collect()
    }

    /// Options are offered only after a `-`, so that they do not bury the names.
    fn wants(&self, candidate: &str) -> bool {
        !candidate.starts_with('-') || self.words.get(self.current).is_some_and(|word| word.starts_with('-'))
    }

    /// The definition of the command line, in which the line's command can look names up.
    fn definition(&self) -> clap::Command {
        let root = cli::command();
        let located = Located::in_line(&root, self.words.get(1..self.current).unwrap_or_default());
        let path: Vec<String> = located.path.iter().map(|&name| name.to_owned()).collect();
        let source = names::Source::of_line(&self.words, located.rest.first().copied());
        prepared(root, &path, 0, &source)
    }
}

/// Prepares `command`, which has the first `depth` words of `path`, and the commands on the rest of the path.
fn prepared(command: clap::Command, path: &[String], depth: usize, source: &names::Source) -> clap::Command {
    // The help hides the connection options, and the engine would follow it.
    let connection = cli::connection_options(&command);
    let command = command.mut_args(|argument| {
        let argument = if connection.contains(argument.get_id()) { argument.hide(false) } else { argument };
        source.offer(&path[..depth], values::offer(path.first().map_or("", String::as_str), argument))
    });
    match path.get(depth) {
        Some(name) => command.mut_subcommand(name, |child| prepared(child, path, depth + 1, source)),
        None => command,
    }
}
