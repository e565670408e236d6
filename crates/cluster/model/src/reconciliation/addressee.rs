//! The destinations by which a reconciliation is divided.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::routes::{ActionKind, Destination, Step};
use crate::state::State;

/// The place to which a file is owed. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Addressee {
    /// The file has no route yet, or a step has yet to find its receiver.
    Undecided,
    /// The file stays in the account that has received it.
    Mailbox,
    Site(String),
    Account(String),
    /// Only the host, because the rest of a URL may contain a secret.
    Webhook(String),
    Program(String),
    Links,
}

impl Addressee {
    /// The name of the variant in JSON and CSV.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Undecided => "undecided",
            Self::Mailbox => "mailbox",
            Self::Site(_) => "site",
            Self::Account(_) => "account",
            Self::Webhook(_) => "webhook",
            Self::Program(_) => "program",
            Self::Links => "link",
        }
    }

    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Site(name) | Self::Account(name) | Self::Webhook(name) | Self::Program(name) => Some(name),
            Self::Undecided | Self::Mailbox | Self::Links => None,
        }
    }

    /// Reads the displayed form. Any other text names a site.
    pub fn parse(text: &str) -> Self {
        match (text, text.split_once(':')) {
            ("(undecided)", _) => Self::Undecided,
            ("(mailbox)", _) => Self::Mailbox,
            ("(links)", _) => Self::Links,
            (_, Some(("account", name))) => Self::Account(name.to_owned()),
            (_, Some(("webhook", name))) => Self::Webhook(name.to_owned()),
            (_, Some(("program", name))) => Self::Program(name.to_owned()),
            _ => Self::Site(text.to_owned()),
        }
    }

    /// The destinations of a step in a route of this account.
    pub(crate) fn all_of(state: &State, account: &AccountName, step: &Step) -> Vec<Self> {
        if !step.passes_file_on() || step.makes_members() {
            return Vec::new();
        }
        let destinations: Vec<Destination> = match step {
            Step::Webhook(webhook) => return vec![Self::Webhook(host_of(&webhook.url).to_owned())],
            Step::Command { program, .. } => return vec![Self::Program(program.clone())],
            Step::Action { kind: ActionKind::Share, .. } => return vec![Self::Links],
            Step::Action { kind: ActionKind::Publish, settings } => {
                let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
                let Some(name) = settings["account"].as_str() else { return vec![Self::Undecided] };
                vec![Destination::account(name)]
            }
            _ => step.destinations().into_iter().map(|(one, _)| one).chain(step.receiving_account()).collect(),
        };
        destinations.into_iter().map(|one| one.for_partner(state, account).into()).collect()
    }
}

fn host_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

impl From<Destination> for Addressee {
    fn from(destination: Destination) -> Self {
        if destination.name.is_empty() || destination.name.contains('{') {
            Self::Undecided
        } else if destination.is_account {
            Self::Account(destination.name)
        } else {
            Self::Site(destination.name)
        }
    }
}

impl fmt::Display for Addressee {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Undecided => formatter.pad("(undecided)"),
            Self::Mailbox => formatter.pad("(mailbox)"),
            Self::Links => formatter.pad("(links)"),
            Self::Site(name) => formatter.pad(name),
            Self::Account(name) | Self::Webhook(name) | Self::Program(name) => {
                formatter.pad(&format!("{}:{name}", self.kind()))
            }
        }
    }
}
