//! The overview, the examples, and the layout of a command's help.

use std::collections::BTreeSet;
use std::ffi::OsString;

use super::{commands_below, parsed};
use crate::cli::overview::{COMMANDS_TOPIC, FIRST_PAGE, HEADINGS};
use crate::cli::{Located, PROGRAM, command, connection_options, examples, parse};

fn help_of(line: &str) -> String {
    let arguments: Vec<OsString> = [PROGRAM].into_iter().chain(line.split(' ')).map(OsString::from).collect();
    let help = parse(&arguments).unwrap_err();
    assert!(!help.use_stderr(), "{help}");
    help.to_string()
}

#[test]
fn every_command_has_one_short_line_under_a_heading() {
    let root = command();
    let mut existing: Vec<&str> = root.get_subcommands().map(clap::Command::get_name).collect();
    let entries = || HEADINGS.iter().flat_map(|(_, entries)| entries.iter());
    let mut listed: Vec<&str> = entries().map(|(name, _)| *name).chain([COMMANDS_TOPIC]).collect();
    existing.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, existing, "crates/admin/cli/src/cli/overview.rs must list each command once");
    let help = help_of("help commands");
    assert_eq!(help_of("commands"), help);
    for (name, text) in entries() {
        let line = help.lines().find(|line| line.starts_with(&format!("  {name} "))).unwrap();
        assert!(line.ends_with(text) && line.len() <= 80, "{line}");
    }
}

#[test]
fn the_first_page_has_few_commands_and_leads_to_the_others() {
    let root = command();
    let help = help_of("--help");
    let entries: Vec<_> = FIRST_PAGE.iter().flat_map(|(_, entries)| entries.iter()).collect();
    assert!(entries.len() <= 20 && help.contains("'flotilla help commands'"), "{help}");
    for (name, text) in entries {
        assert!(root.find_subcommand(name).is_some() && help.contains(*text), "{name}");
    }
    for name in ["activity", "history", "tracking", "import", "quarantine"] {
        assert!(!help.contains(&format!("\n  {name} ")), "{help}");
        assert!(!root.find_subcommand(name).unwrap().is_hide_set(), "completion and the man pages would omit {name}");
    }
}

#[test]
fn every_command_has_an_example_and_every_example_parses() {
    let definition = command();
    let mut root = command();
    let mut covered = BTreeSet::new();
    let mut problems = Vec::new();
    for example in examples::all() {
        let line = example.arguments.replace("\\\n", "");
        assert!(!line.is_empty() && !line.contains('\n'), "an example must have one command: {example:?}");
        assert!(example.lines().all(|line| line.len() <= 98), "the help would be too wide: {example:?}");
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let located = Located::in_line(&definition, &words);
        let path = located.path.join(" ");
        match parsed(&mut root, &line) {
            Err(error) => problems.push(format!("{line}: {error}")),
            Ok(_) if !line.starts_with(&path) => problems.push(format!("{line}: write {path}")),
            Ok(cli) => assert!(cli.command.takes_profile() || connection_options(located.command).is_empty(), "{line}"),
        }
        // The template of the help has placeholders, such as `{name}`, which an example must avoid.
        let help = located.command.clone().render_help().to_string();
        if !example.lines().all(|line| help.contains(line)) {
            problems.push(format!("{line}: the help does not show it unchanged"));
        }
        covered.insert(path);
    }
    let runnable = commands_below(&definition, "").into_iter().filter(|(_, command)| !command.has_subcommands());
    let lacking = runnable.filter(|(path, _)| !covered.contains(path));
    problems.extend(lacking.map(|(path, _)| format!("{path} has no example in crates/admin/cli/src/cli/examples")));
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn every_argument_has_a_description() {
    let root = command();
    let mut lacking = Vec::new();
    for (path, command) in commands_below(&root, "") {
        let bare = command.get_arguments().filter(|argument| !argument.is_hide_set() && argument.get_help().is_none());
        lacking.extend(bare.map(|argument| format!("{path}: {}", argument.get_id())));
    }
    assert!(
        lacking.is_empty(),
        "add a doc comment, or a row in crates/admin/cli/src/cli/descriptions.rs: {lacking:#?}"
    );
}

#[test]
fn examples_and_own_options_precede_one_line_for_the_connection() {
    let help = help_of("account add --help");
    let places = ["Examples:", "  flotilla account add acme", "--quota-bytes <", "--json", "\nConnection: --config"];
    let places = places.map(|part| help.find(part).unwrap_or_else(|| panic!("{part} is missing in:\n{help}")));
    assert!(places.is_sorted() && !help.contains("--token-file"), "{help}");
    // These commands have options with the same names, which are their own.
    for (line, own) in [("profile add --help", "--token-file <"), ("run --help", "--config <")] {
        let help = help_of(line);
        assert!(help.contains(own) && !help.contains("Connection:"), "{help}");
    }
}

#[test]
fn a_missing_owner_shows_the_usage_of_its_command() {
    let error = parse(&[PROGRAM, "expect", "show", "daily"].map(OsString::from)).unwrap_err().to_string();
    assert!(error.contains("Usage: flotilla expect show"), "{error}");
}

#[test]
fn the_connection_options_are_described_in_their_topic() {
    let help = help_of("help connection");
    assert!(["--config <", "--token-file <", "--emergency <"].iter().all(|option| help.contains(option)), "{help}");
    assert_eq!(help_of("connection"), help);
}
