//! Tips for options that a command does not have, and for words that it takes only as options.

use clap::Command;

use super::distance;
use crate::cli::definition::{Located, PROGRAM, option_named};
use crate::cli::help::CONNECTION_TOPIC;

/// Options that people try, and choices for them. The tip has those of the first choice that the command has.
const OTHER_OPTIONS: &[(&str, &[&[&str]])] = &[
    ("-o --output", &[&["--out FILE", "--json", "--csv"]]),
    ("--format --yaml", &[&["--json", "--csv"]]),
    ("--search --grep --query --match --name", &[&["--filter TEXT"], &["--contains TEXT"]]),
    ("--state --status", &[&["--state STATE"], &["--filter state=STATE"]]),
    ("--failed", &[&["--state failed"]]),
    ("--disabled", &[&["--filter state=disabled"], &["--disable"]]),
    ("--all -A", &[&["--limit all"]]),
    ("-L -n --max --count --tail --lines", &[&["--limit N"]]),
    ("--from --last --start --after", &[&["--since TIME"]]),
    ("--to --end --before", &[&["--until TIME"]]),
    ("-f -w --follow --watch", &[&["--follow"], &["--watch"]]),
    ("-y --force", &[&["--yes"]]),
    ("--partner --username", &[&["--account NAME"]]),
    ("--expires --expiry --lifetime", &[&["--days N"], &["--lifetime DURATION"], &["--expires DAY"]]),
    ("--password", &[&["--password-stdin"], &["--secret-stdin"]]),
];

pub(super) fn for_option(root: &Command, line: &Located<'_>, wrong: &str) -> Option<String> {
    if line.command.has_subcommands() {
        let is_in = |command: Option<&Command>| command.and_then(|command| option_named(command, wrong)).is_some();
        if is_in(root.find_subcommand(CONNECTION_TOPIC)) {
            return Some(format!("{wrong} follows the whole command, as in '{PROGRAM} account list {wrong} ...'"));
        }
        let list = format!("did you mean '{PROGRAM} {} list {wrong}'?", line.path.join(" "));
        return is_in(line.command.find_subcommand("list")).then_some(list);
    }
    let meant = if ["-f", "--filename"].contains(&wrong) { "file" } else { wrong.trim_start_matches('-') };
    if line.command.get_positionals().any(|argument| argument.get_id().as_str().trim_end_matches('s') == meant) {
        return Some(format!("give the {meant} without '{wrong}'"));
    }
    let (_, choices) = OTHER_OPTIONS.iter().find(|(guesses, _)| guesses.split(' ').any(|guess| guess == wrong))?;
    choices.iter().find_map(|choice| {
        let existing = choice.iter().filter(|text| has(line.command, text.split(' ').next().unwrap_or_default()));
        let quoted: Vec<String> = existing.map(|text| format!("'{text}'")).collect();
        (!quoted.is_empty()).then(|| format!("did you mean {}?", quoted.join(" or ")))
    })
}

/// The tip for a word after a command that takes none, as in `transfer list acme`.
pub(super) fn for_word(command: &Command, word: &str) -> Option<String> {
    let option = ["--account", "--filter"].into_iter().find(|option| has(command, option))?;
    let takes_none = command.get_positionals().next().is_none();
    takes_none.then(|| format!("did you mean '{option} {}'?", word.escape_debug()))
}

/// Whether clap's suggestion is more than a few shared letters, as `--user` has with `--search`.
pub(super) fn is_close(wrong: &str, suggested: &str) -> bool {
    let wrong = wrong.trim_start_matches('-');
    let suggested = suggested.trim_start_matches('-');
    suggested.contains(wrong) || wrong.contains(suggested) || distance(wrong, suggested).is_some()
}

fn has(command: &Command, option: &str) -> bool {
    option_named(command, option).is_some()
}
