//! The layout of a command's help: examples first, then its own options, and the connection options in one line.

use std::fmt::Write;

use clap::builder::Styles;
use clap::{Args, Command, Id};

use super::ConnectionArguments;
use super::examples::Example;

/// `flotilla help connection` describes the connection options.
pub(crate) const CONNECTION_TOPIC: &str = "connection";
/// The line that replaces the connection options. The generator of the reference recognises its first word.
const CONNECTION_LINE: &str = "--config, --profile, --url and more: see 'flotilla help connection'";
/// A noun shows the first examples of its verbs.
const NOUN_EXAMPLES_MAX: usize = 3;

const CONNECTION_ABOUT: &str = "\
Options that select a cluster. They follow the command, as in 'flotilla status --profile production'.

On a node's host, root and the node's user need none of them. From another computer, give --url and --ca with a login, or save these \
with 'flotilla profile add'.";

pub(super) fn connection_topic() -> Command {
    // The options bring their own description, so the topic's must follow them.
    ConnectionArguments::augment_args(Command::new(CONNECTION_TOPIC))
        .about(CONNECTION_ABOUT)
        .help_template(format!("{{about-with-newline}}\n{}\n{{options}}", heading("Options")))
}

/// The ids of the command's connection options; none if it does not connect to a cluster.
pub(crate) fn connection_options(command: &Command) -> Vec<Id> {
    let wanted = ConnectionArguments::group_id();
    let groups = command.get_groups().filter(|group| Some(group.get_id()) == wanted.as_ref());
    groups.flat_map(|group| group.get_args().cloned()).collect()
}

pub(super) fn heading(text: &str) -> String {
    let styles = Styles::default();
    let style = styles.get_header();
    format!("{style}{text}:{style:#}")
}

/// The examples are part of the template, because clap would wrap any other text, and a wrapped command cannot be copied.
pub(super) fn laid_out(command: Command, is_top_level: bool, examples: &[Example]) -> Command {
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    let shown = if command.has_subcommands() { NOUN_EXAMPLES_MAX } else { examples.len() };
    if !examples.is_empty() {
        let _ = writeln!(template, "{}", heading("Examples"));
        for line in examples.iter().take(shown).flat_map(Example::lines) {
            let _ = writeln!(template, "  {line}");
        }
        template.push('\n');
    }
    template.push_str("{all-args}");
    let connection = connection_options(&command);
    if !connection.is_empty() {
        let _ = write!(template, "\n\n{} {CONNECTION_LINE}", heading("Connection"));
    }
    template.push_str("{after-help}");
    let aliases: Vec<&str> = command.get_all_aliases().collect();
    if is_top_level && !aliases.is_empty() {
        let _ = write!(template, "\n\n{} {}", heading("Other spellings"), aliases.join(", "));
    }
    let hide = |option: clap::Arg| if connection.contains(option.get_id()) { option.hide(true) } else { option };
    command.mut_args(hide).help_template(template)
}
