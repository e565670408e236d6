//! `flotilla --help` with the usual commands, and `flotilla help commands` with all of them. A command's own help has its full description.

use std::fmt::Write;

use clap::Command;
use clap::builder::Styles;

use super::help::heading;

/// A command's name and its line, which fits 80 columns.
type Entry = (&'static str, &'static str);

pub(super) const COMMANDS_TOPIC: &str = "commands";

/// One command for each usual task.
pub(super) const FIRST_PAGE: &[(&str, &[Entry])] = &[
    (
        "Daily work",
        &[
            ("status", "See whether the cluster is healthy"),
            ("transfer", "Find a file, and see what happened to it"),
            ("queue", "Retry, release or cancel what has not been delivered"),
            ("file", "List, put and get the files in accounts"),
            ("doctor", "Check the cluster, and get remedies"),
        ],
    ),
    (
        "Configuration",
        &[
            ("account", "Partners' accounts, passwords and SSH keys"),
            ("site", "Servers and buckets to send files to or fetch them from"),
            ("route", "Steps that process arriving files"),
            ("schedule", "Steps that run at fixed times"),
            ("expect", "Deadlines for files"),
            ("admin", "Administrators and their roles"),
            ("param", "The cluster's parameters"),
            ("export", "Write the configuration as one file"),
            ("apply", "Import a configuration file"),
        ],
    ),
    (
        "Nodes",
        &[
            ("demo", "Try a cluster on this machine"),
            ("init", "Create the first node of a cluster"),
            ("join", "Create a further node"),
            ("run", "Run a node"),
            ("backup", "Back up the cluster, or verify a backup"),
            ("restore", "Create a cluster from a backup"),
        ],
    ),
];

/// All commands.
pub(super) const HEADINGS: &[(&str, &[Entry])] = &[
    (
        "Daily work",
        &[
            ("status", "Show the nodes, the queue and the workers"),
            ("top", "Watch the cluster live in the terminal"),
            ("transfer", "Find transfers, and see what happened to a file"),
            ("queue", "Retry or resolve waiting and failed work"),
            ("file", "List, put, get, move, import and remove the files in accounts"),
            ("who", "Show the partners that are connected now"),
            ("activity", "Show partners' logins, downloads and changes"),
            ("log", "Show the server log of all nodes"),
            ("doctor", "Check the cluster, and get remedies"),
        ],
    ),
    (
        "Partners",
        &[
            ("account", "Partners' accounts, passwords and SSH keys"),
            ("group", "Settings that several accounts share"),
            ("grant", "Mailed invitations, password resets and links"),
            ("link", "Links to files and file requests, for people without a login"),
            ("site", "Servers and buckets to send files to or fetch them from"),
            ("as2", "AS2 partners and your AS2 identities"),
            ("pgp", "OpenPGP keys"),
            ("import", "Translate another server's configuration for `apply`"),
            ("migration", "See how far partners have moved in from another server"),
            ("host-key", "The cluster's SSH host keys"),
        ],
    ),
    (
        "Automation",
        &[
            ("route", "Steps that process arriving files and events"),
            ("schedule", "Steps that run at fixed times"),
            ("expect", "Deadlines for files"),
            ("guard", "The memory of guards: earlier files, sequences and sizes"),
            ("integration", "Directories, scanners, mail, databases and object stores"),
            ("quarantine", "Files that a virus scanner has refused"),
            ("processing", "Start and stop processing on nodes"),
        ],
    ),
    (
        "Reports and records",
        &[
            ("reconcile", "Check that every file of a day left once"),
            ("report", "Report on a partner's month"),
            ("review", "See what expires, and who can log in"),
            ("statistics", "Count files and events by hour or day"),
            ("archive", "Find and download files as they were received and sent"),
            ("receipt", "Save signed receipts of transfers"),
            ("audit", "See and verify who changed what"),
            ("record", "Erase the records of an account"),
            ("tracking", "Read the feed of transfer updates"),
            ("metrics", "Print a node's metrics for Prometheus"),
            ("history", "Show the metrics of the last hour"),
        ],
    ),
    (
        "Administrators and settings",
        &[
            ("admin", "Administrators and their roles"),
            ("api-token", "Tokens for programs"),
            ("session", "Administrators' browser sessions"),
            ("approval", "Changes that wait for a second administrator"),
            ("profile", "Saved connections to clusters"),
            ("param", "The cluster's parameters"),
            ("export", "Write the configuration as one file"),
            ("apply", "Make the cluster match a configuration file"),
        ],
    ),
    (
        "Nodes",
        &[
            ("demo", "Try a cluster on this machine"),
            ("init", "Create the first node of a cluster"),
            ("join-token", "Let one more node join"),
            ("join", "Create a further node"),
            ("run", "Run a node"),
            ("start", "Run a node; first join or create the cluster if needed"),
            ("node", "List, add and remove nodes"),
            ("primary", "Show the primary, or hand its role over"),
            ("edge", "Relays in the DMZ"),
            ("upgrade", "Check and finish an upgrade"),
            ("clock", "Check and confirm the cluster's time"),
            ("sync", "Check that all nodes have the same state"),
        ],
    ),
    (
        "Backup and disaster recovery",
        &[
            ("backup", "Back up the cluster, or verify a backup"),
            ("restore", "Create a cluster from a backup"),
            ("recover", "Create a cluster from a surviving node's folder"),
            ("zones", "Show what the loss of a zone would mean"),
            ("reserve", "Check the reserve, and switch to it"),
        ],
    ),
    (
        "Certificates and encryption",
        &[
            ("cert", "The nodes' certificates"),
            ("acme", "Certificates from public CAs, such as Let's Encrypt"),
            ("ca", "The nodes' CAs, and trusted CAs"),
            ("secret", "The cluster secret"),
            ("root-key", "The key that protects the cluster secret on this host"),
            ("encryption", "The encryption of stored data"),
            ("erase", "Erase the remains of deleted data now"),
        ],
    ),
    (
        "Help",
        &[
            ("manual", "Read the manual, or write it as a static site"),
            ("connection", "Show the options that select a cluster"),
            ("completions", "Print a completion script for your shell"),
            ("man", "Write the man pages"),
        ],
    ),
];

const FOOT: &str = "\
'flotilla COMMAND --help' shows a command's examples and options.
Every node serves the manual on its admin port, at /manual/.";

const MORE: &str = "'flotilla help commands' lists all commands, such as those for keys and reports.";

fn listed(headings: &[(&str, &[Entry])]) -> String {
    let style = *Styles::default().get_literal();
    let mut text = String::new();
    for (title, entries) in headings {
        let _ = writeln!(text, "{}", heading(title));
        for (name, line) in *entries {
            let _ = writeln!(text, "  {style}{name:<13}{style:#}{line}");
        }
        text.push('\n');
    }
    text
}

/// The topic is hidden, because the man page of the program lists all commands itself.
pub(super) fn commands_topic() -> Command {
    Command::new(COMMANDS_TOPIC).about("List all commands").hide(true).help_template(listed(HEADINGS) + FOOT)
}

pub(super) fn laid_out(root: Command) -> Command {
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    template.push_str(&listed(FIRST_PAGE));
    let _ = write!(template, "{MORE}\n\n{}\n{{options}}{{after-help}}\n\n{FOOT}", heading("Options"));
    root.help_template(template)
}
