//! Checks the commands in the manual against the reference of the command line, which has each command in one spelling.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};

use super::command_line::{CONNECTION_LINE, GLOBAL_OPTIONS, option_of};

const REFERENCE: &str = "docs/reference/command-line.md";
/// Words after which a shell expects a command.
const BEFORE_COMMAND: [&str; 10] = ["$", "|", "&&", "||", ";", "(", "sudo", "do", "then", "exec"];
/// The first characters of words that end a command.
const ENDINGS: [char; 7] = ['|', '#', '>', '&', ';', '(', ')'];
/// Beginnings of constants in signatures and keys, which look like commands.
const LABELS: [&str; 6] = ["audit signature v1", "audit v1", "cluster secret v1", "event data", "v1 ", "v2 "];
/// The option whose values may look like options.
const TAKES_OPTIONS: &str = "--command-argument";

/// Each unknown command and option, with its page.
pub(super) fn problems() -> Result<Vec<String>> {
    let reference = std::fs::read_to_string(REFERENCE).with_context(|| format!("cannot read {REFERENCE}"))?;
    let commands = Commands::of(&reference);
    let mut paths = vec![PathBuf::from("README.md"), PathBuf::from("docs")];
    let mut problems = Vec::new();
    while let Some(path) = paths.pop() {
        let cannot = || format!("cannot read {}", path.display());
        if path.is_dir() {
            for entry in std::fs::read_dir(&path).with_context(cannot)? {
                paths.push(entry?.path());
            }
        } else if path.extension().is_some_and(|extension| extension == "md") {
            let text = std::fs::read_to_string(&path).with_context(cannot)?;
            problems.extend(commands.unknown_in(&text).iter().map(|what| format!("{}: {what}", path.display())));
        }
    }
    problems.sort();
    Ok(problems)
}

struct Commands<'a> {
    /// The options of each command, by its name without `flotilla`. A noun has `None`.
    options: BTreeMap<&'a str, Option<Vec<&'a str>>>,
}

impl<'a> Commands<'a> {
    fn of(reference: &'a str) -> Self {
        let mut sections = reference.split("## flotilla ");
        let connection: Vec<&str> = sections.next().unwrap_or_default().lines().filter_map(option_of).collect();
        let mut options = BTreeMap::new();
        for (name, text) in sections.filter_map(|section| section.split_once('\n')) {
            let mut own: Vec<&str> = text.lines().filter_map(option_of).chain(GLOBAL_OPTIONS).collect();
            if text.lines().any(|line| line.starts_with(CONNECTION_LINE)) {
                own.extend(&connection);
            }
            options.insert(name, text.contains("\nUsage:").then_some(own));
        }
        Self { options }
    }

    fn unknown_in(&self, text: &str) -> Vec<String> {
        let mut unknown = Vec::new();
        let is_label = |code: &str| LABELS.iter().any(|label| code.starts_with(&format!("flotilla {label}")));
        for code in code_in(text).into_iter().filter(|code| !is_label(code)) {
            let words = words_of(&code);
            for index in (0..words.len()).filter(|&index| is_program(&words, index)) {
                let own = words[index + 1..].iter().map(String::as_str).take_while(|word| !word.starts_with(ENDINGS));
                unknown.extend(self.unknown(&own.collect::<Vec<_>>()));
            }
        }
        unknown
    }

    /// `words` follow the program's name. A line may end with a noun or a placeholder, as running text does.
    fn unknown(&self, words: &[&str]) -> Vec<String> {
        let mut name = String::new();
        let mut rest = words.iter();
        while let Some(&word) = rest.next() {
            if word == "--profile" {
                rest.next();
            }
            if word.starts_with('-') {
                continue;
            }
            if word == "help" || !word.starts_with(|c: char| c.is_ascii_lowercase()) {
                break;
            }
            name = format!("{name} {word}").trim().to_owned();
            match self.options.get(name.as_str()) {
                None => return vec![format!("the reference has no command flotilla {name}")],
                Some(None) => {}
                Some(Some(known)) => {
                    let with_previous = words.iter().zip([""].iter().chain(words));
                    let options = with_previous.filter(|(_, previous)| **previous != TAKES_OPTIONS);
                    let options = options.filter_map(|(word, _)| long_option(word));
                    let unknown = options.filter(|option| !known.contains(option));
                    return unknown.map(|option| format!("flotilla {name} has no option {option}")).collect();
                }
            }
        }
        Vec::new()
    }
}

/// Extracts `--watch` from `[--watch=5]`.
fn long_option(word: &str) -> Option<&str> {
    let word = word.trim_start_matches('[');
    let end = word.find(|c: char| !c.is_ascii_alphanumeric() && c != '-').unwrap_or(word.len());
    Some(&word[..end]).filter(|option| option.len() > 2 && option.starts_with("--"))
}

/// Whether the word is the program, and not the user or a folder with its name.
fn is_program(words: &[String], index: usize) -> bool {
    let before = |distance: usize| index.checked_sub(distance).map(|index| words[index].as_str());
    let follows_sudo = before(3) == Some("sudo") && before(2) == Some("-u");
    words[index] == "flotilla" && (follows_sudo || before(1).is_none_or(|word| BEFORE_COMMAND.contains(&word)))
}

/// The lines of the code blocks, each with its continuation lines, and the code spans.
fn code_in(text: &str) -> Vec<String> {
    let mut code = Vec::new();
    let mut is_fenced = false;
    for line in text.replace("\\\n", " ").lines() {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
            continue;
        }
        if is_fenced || line.starts_with("    ") {
            code.push(line.to_owned());
        }
        if !is_fenced {
            // In a table, a pipe is escaped.
            code.extend(line.split('`').skip(1).step_by(2).map(|span| span.replace("\\|", "|")));
        }
    }
    code
}

/// Splits at spaces outside quotes. Quotes stay in their words, so that a quoted value is never an option.
fn words_of(code: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quote = None;
    for c in code.chars() {
        match (quote, c) {
            (None, ' ' | '\t') => words.push(String::new()),
            (None, '(' | ')' | ';') => words.extend([c.to_string(), String::new()]),
            _ => {
                if matches!(c, '\'' | '"') && quote.is_none_or(|open| open == c) {
                    quote = quote.xor(Some(c));
                }
                if let Some(word) = words.last_mut() {
                    word.push(c);
                }
            }
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "      --url <URL>  Admin URL\n      --profile <NAME>  Profile\n\n## flotilla queue\n\nEvents.\n\n\
                        ### flotilla queue list\n\nUsage: x\n      --state <STATE>  Like --stat\n\nConnection: --config\n\n\
                        ## flotilla run\n\nUsage: x\n  -c, --config <FILE>  Node file\n      --command-argument <A>  Argument\n";

    #[test]
    fn known_commands_and_running_text_pass() {
        let good = "Text flotilla nothing, `flotilla v1 key`, `flotilla queue`, `flotilla COMMAND --help`, `flotilla run --json`.\n\n    \
                    flotilla --profile prod queue list --state=dead --url 'a --b' | jq --raw\n    \
                    flotilla run --config x --command-argument --deep   # --never\n    chown flotilla folder\n";
        let found = Commands::of(PAGE).unknown_in(good);
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn unknown_commands_and_options_are_reported() {
        let commands = Commands::of(PAGE);
        for (line, part) in [
            ("flotilla queue lists", "no command flotilla queue lists"),
            ("flotilla events list", "no command flotilla events"),
            ("flotilla run --state dead", "run has no option --state"),
            ("flotilla run --url x", "run has no option --url"),
            ("flotilla queue list \\\n  --stat dead", "no option --stat"),
            ("$ echo x | sudo -u flotilla flotilla walk", "no command flotilla walk"),
            ("a=$(flotilla run --fast)", "no option --fast"),
        ] {
            for text in [format!("    {line}\n"), format!("```sh\n{line}\n```\n"), format!("Run `{line}`.")] {
                let found = commands.unknown_in(&text);
                assert!(found.len() == 1 && found[0].contains(part), "{text}: {found:?}");
            }
        }
    }
}
