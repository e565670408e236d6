//! The finished definition of the command line. Parsing, the help, the man pages and completion all start from [`command`].

use std::ffi::OsString;

use clap::{CommandFactory, FromArgMatches};

use super::examples::{self, Example};
use super::{Cli, descriptions, help, overview, plurals, replacing, tips, verbs};

pub(crate) const PROGRAM: &str = "flotilla";
/// Subcommands that only show a page of the help.
pub(super) const TOPICS: [&str; 2] = [help::CONNECTION_TOPIC, overview::COMMANDS_TOPIC];

/// The commands as their files declare them, with their other spellings and the layout of their help.
pub(crate) fn command() -> clap::Command {
    finished_where(|_| true)
}

/// Like [`command`], but finishes only the top-level commands that a word of the line names. Finishing all of them would nearly double
/// the work of parsing.
fn command_for(arguments: &[OsString]) -> clap::Command {
    finished_where(|command| {
        let mut spellings = command.get_all_aliases().chain([command.get_name()]);
        spellings.any(|spelling| arguments.iter().any(|word| word == spelling))
    })
}

fn finished_where(is_needed: impl Fn(&clap::Command) -> bool) -> clap::Command {
    let declared = Cli::command().subcommand(help::connection_topic()).subcommand(overview::commands_topic());
    let examples = examples::all();
    overview::laid_out(plurals::added_below(declared).mut_subcommands(|child| {
        if !TOPICS.contains(&child.get_name()) && is_needed(&child) { finished(child, &[], &examples) } else { child }
    }))
}

/// `parent` is the path of the command's parent, and `examples` are the parent's.
fn finished(command: clap::Command, parent: &[String], examples: &[Example]) -> clap::Command {
    let own = examples::below(examples, parent.len(), command.get_name());
    let path = [parent, &[command.get_name().to_owned()]].concat();
    let command = verbs::added_below(command).mut_args(|argument| descriptions::added_to(argument, &path[0]));
    let command = plurals::added_below(command).mut_subcommands(|child| finished(child, &path, &own));
    help::laid_out(replacing::with_yes(command, &path), parent.is_empty(), &own)
}

/// `arguments` begin with the program's name. As always in clap, a request for help is an error too.
pub(crate) fn parse(arguments: &[OsString]) -> Result<Cli, clap::Error> {
    // The tip for a mistake may name any command.
    parse_with(command_for(arguments), arguments)
        .or_else(|error| if error.use_stderr() { parse_with(command(), arguments) } else { Err(error) })
}

fn parse_with(mut root: clap::Command, arguments: &[OsString]) -> Result<Cli, clap::Error> {
    let mut matches = match root.try_get_matches_from_mut(arguments) {
        Ok(matches) => matches,
        Err(error) => return Err(tips::added_to(error, &root, arguments)),
    };
    if let Some(topic) = matches.subcommand_name().filter(|name| TOPICS.contains(name)) {
        return parse(&[PROGRAM, "help", topic].map(OsString::from));
    }
    let levels = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
    let path: Vec<String> = levels.map(|(name, _)| name.to_owned()).collect();
    let is_confirmed = replacing::has_yes(&matches, &path);
    Cli::from_arg_matches_mut(&mut matches).map(|cli| Cli { is_confirmed, ..cli }).map_err(|error| {
        match path.iter().try_fold(&mut root, |parent, name| parent.find_subcommand_mut(name)) {
            Some(command) => error.format(command),
            None => error,
        }
    })
}

/// The command that a line names. The line may be incomplete or wrong.
pub(crate) struct Located<'a> {
    pub(crate) command: &'a clap::Command,
    /// The command's words, in the manual's spelling.
    pub(crate) path: Vec<&'a str>,
    /// The later words, without options and their values.
    pub(crate) rest: Vec<&'a str>,
}

impl<'a> Located<'a> {
    /// `words` follow the program's name.
    pub(crate) fn in_line(root: &'a clap::Command, words: &'a [String]) -> Self {
        let mut found = Self { command: root, path: Vec::new(), rest: Vec::new() };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            if word.starts_with('-') {
                if is_followed_by_value(found.command, word) || is_followed_by_value(root, word) {
                    words.next();
                }
            } else if let Some(child) = found.command.find_subcommand(word).filter(|_| found.rest.is_empty()) {
                found.path.push(child.get_name());
                found.command = child;
            } else {
                found.rest.push(word);
            }
        }
        found
    }
}

/// The option that `--long` or `-s` names.
pub(crate) fn option_named<'a>(command: &'a clap::Command, word: &str) -> Option<&'a clap::Arg> {
    command.get_arguments().find(|argument| match word.strip_prefix("--") {
        Some(long) => argument.get_long() == Some(long),
        None => argument.get_short().is_some_and(|short| word.chars().eq(['-', short])),
    })
}

fn is_followed_by_value(command: &clap::Command, word: &str) -> bool {
    option_named(command, word)
        .is_some_and(|option| option.get_action().takes_values() && !option.is_require_equals_set())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_needs_only_the_commands_that_it_names() {
        let outcome = |parsed: Result<Cli, clap::Error>| format!("{:?}", parsed.map_err(|error| error.to_string()));
        for line in [
            "accounts keys list ann",
            "--profile site --json groups get route",
            "administrators delete ann",
            "--help",
            "help sites",
            "account get --help",
            "help connection",
        ] {
            let words: Vec<_> = [PROGRAM].into_iter().chain(line.split(' ')).map(OsString::from).collect();
            let partly = parse_with(command_for(&words), &words);
            let wholly = parse_with(command(), &words);
            assert!(!partly.as_ref().is_err_and(clap::Error::use_stderr), "{line}: {partly:?}");
            assert_eq!(outcome(partly), outcome(wholly), "{line}");
        }
    }
}
