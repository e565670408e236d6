//! Descriptions of arguments that mean the same in all commands of a noun. An argument's own doc comment takes precedence.

use clap::Arg;

/// The top-level command, the argument's id, and its description.
const DESCRIPTIONS: &[(&str, &str, &str)] = &[
    ("account", "name", "The account's name"),
    ("acme", "alias", "The certificate name, as shown by `list`"),
    ("admin", "name", "The administrator's name"),
    ("api-token", "name", "The token's name"),
    ("as2", "name", "The name of the partner or identity in Flotilla"),
    ("audit", "id", "The row's id, as shown by `list`"),
    ("cert", "format", "The file's format"),
    ("edge", "dir", "The Edge's folder"),
    ("edge", "name", "The Edge's name"),
    ("group", "name", "The group's name"),
    ("integration", "client_id", "The id under which the provider has registered Flotilla"),
    ("integration", "kind", "The kind of integration"),
    ("integration", "name", "The integration's name"),
    ("param", "name", "The parameter's name, as shown by `list`"),
    ("param", "value", "The new value"),
    ("pgp", "name", "The key's name, which steps use"),
    ("profile", "name", "The profile's name"),
    ("quarantine", "id", "The file's id, as shown by `list`"),
    ("queue", "id", "The event's id, as shown by `list`"),
    ("queue", "ids", "The events' ids, as shown by `list`"),
    ("queue", "lane", "The lane's name; by default, each account has a lane with its own name"),
    ("route", "account", "The account that has the route"),
    ("route", "kind", "The kind of step"),
    ("route", "name", "The route's name"),
    ("schedule", "account", "The account that has the schedule"),
    ("schedule", "name", "The schedule's name"),
    ("session", "id", "The session's id, as shown by `list`"),
    ("site", "name", "The site's name, which steps use as `site=NAME`"),
    ("transfer", "id", "The transfer's id, as shown by `list`"),
];

pub(super) fn added_to(argument: Arg, noun: &str) -> Arg {
    if argument.get_help().is_some() {
        return argument;
    }
    match DESCRIPTIONS.iter().find(|(of, id, _)| *of == noun && *id == argument.get_id().as_str()) {
        Some((_, _, text)) => argument.help(*text),
        None => argument,
    }
}
