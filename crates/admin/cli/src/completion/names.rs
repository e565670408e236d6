//! Names for completion, from the cluster that the line selects. The user is typing, so every failure only means that there are no names.

use std::ffi::OsStr;
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Arg, Args, FromArgMatches};
use clap_complete::{ArgValueCompleter, CompletionCandidate};
use flotilla_api::{AccountsQuery, ExpectationsQuery};
use flotilla_client::Client;
use flotilla_model::{Integration, KindPattern};

use crate::cli::{ConnectionArguments, PROGRAM, option_named};
use crate::connection::{ConnectionMethod, connect_to_this_node, way};
use crate::profiles::{Profiles, required_file};

/// The longest time for which the shell waits for names.
const PATIENCE: Duration = Duration::from_secs(2);
/// A cluster may have 20,000 accounts; nobody reads more names than this.
const NAMES_MAX: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Account,
    Group,
    /// The integrations of these kinds.
    Integration(&'static [&'static str]),
    AnyIntegration,
    Expectation,
    Route,
    SharedRoute,
    Schedule,
    SharedSchedule,
    Administrator,
    Parameter,
    Node,
    Profile,
}

/// The kind of existing name that an argument of the command at `path` takes.
fn kind_of(path: &[&str], argument: &Arg) -> Option<Kind> {
    if !argument.get_action().takes_values() {
        return None;
    }
    // Options and positional arguments with one meaning have different ids in places, but one long name.
    Some(match (argument.get_long().unwrap_or(argument.get_id().as_str()), path) {
        ("account" | "accounts", _) => Kind::Account,
        // Most lanes have the name of their account.
        ("lane", _) => Kind::Account,
        ("group", _) => Kind::Group,
        ("site", _) => Kind::Integration(&[Integration::SITE]),
        ("node", _) => Kind::Node,
        ("profile", _) => Kind::Profile,
        ("schedule", _) => Kind::Schedule,
        // These commands make a new name.
        (_, [_, "add"]) => return None,
        ("shared", ["route", ..]) => Kind::SharedRoute,
        ("shared", ["schedule", ..]) => Kind::SharedSchedule,
        ("name", ["account", ..]) => Kind::Account,
        ("name", ["group", ..]) => Kind::Group,
        ("name", ["site", ..]) => Kind::Integration(&[Integration::SITE]),
        ("name", ["as2", ..]) => Kind::Integration(&[Integration::AS2_PARTNER, Integration::AS2_IDENTITY]),
        ("name", ["pgp", verb]) if *verb != "generate" => Kind::Integration(&[Integration::PGP_KEY]),
        ("name", ["edge", verb]) if *verb != "init" => Kind::Integration(&[Integration::EDGE]),
        ("name", ["integration", ..]) => Kind::AnyIntegration,
        ("name", ["expect", ..]) => Kind::Expectation,
        ("name", ["route", ..]) => Kind::Route,
        ("name", ["schedule", ..]) => Kind::Schedule,
        ("name", ["admin", ..]) => Kind::Administrator,
        ("name", ["param", ..]) => Kind::Parameter,
        ("name", ["profile", ..]) => Kind::Profile,
        _ => return None,
    })
}

/// The parts of a line that say where its names come from.
#[derive(Debug, Clone)]
pub(super) struct Source {
    /// The connection options with their values.
    connection: Vec<String>,
    /// The owner of routes, schedules and expectations.
    account: Option<String>,
}

impl Source {
    /// `first_argument` is the first word after the command that is no option.
    pub(super) fn of_line(words: &[String], first_argument: Option<&str>) -> Self {
        let options = connection_options();
        let mut connection = Vec::new();
        let mut account = first_argument;
        for (index, word) in words.iter().enumerate() {
            let next = words.get(index + 1).map(|value| (word.as_str(), value.as_str()));
            let Some((name, value)) = word.split_once('=').or(next) else { continue };
            if name == "--account" {
                account = Some(value);
            }
            // A look-up is no emergency, and must not be logged as one.
            if let Some(long) = option_named(&options, name).and_then(Arg::get_long).filter(|long| *long != "emergency")
            {
                connection.push(format!("--{long}={}", with_home(value)));
            }
        }
        Self { connection, account: account.map(str::to_owned) }
    }

    /// Lets the argument offer names, if it takes any.
    pub(super) fn offer(&self, path: &[String], argument: Arg) -> Arg {
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let Some(kind) = kind_of(&path, &argument) else { return argument };
        let source = self.clone();
        argument.add(ArgValueCompleter::new(move |typed: &OsStr| source.candidates(kind, &typed.to_string_lossy())))
    }

    fn candidates(&self, kind: Kind, typed: &str) -> Vec<CompletionCandidate> {
        let source = self.clone();
        let beginning = typed.to_owned();
        let (sender, receiver) = mpsc::channel();
        // Files and DNS can block too, so the time limit is outside the thread. The end of the process ends the thread.
        std::thread::spawn(move || drop(sender.send(source.look_up(kind, &beginning))));
        let names = receiver.recv_timeout(PATIENCE).ok().and_then(Result::ok).unwrap_or_default();
        offered(names, typed).into_iter().map(CompletionCandidate::new).collect()
    }

    fn look_up(&self, kind: Kind, typed: &str) -> Result<Vec<String>> {
        if kind == Kind::Profile {
            return Ok(Profiles::load(&required_file()?)?.profiles.into_keys().collect());
        }
        let matches = connection_options().try_get_matches_from(&self.connection)?;
        let connection = ConnectionArguments::from_arg_matches(&matches)?;
        ensure!(!uses_password(&connection)?, "completion uses no password");
        let _ = flotilla_http_client::ring_provider().install_default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        // A login to the other nodes could run the root key's command, and would print remarks.
        runtime.block_on(async { self.ask(&connect_to_this_node(&connection)?, kind, typed).await })
    }

    async fn ask(&self, client: &Client, kind: Kind, typed: &str) -> Result<Vec<String>> {
        let account = || self.account.as_deref().context("the line names no account");
        let named = |prefix: &str, kind: String| kind.strip_prefix(prefix).map(str::to_owned);
        Ok(match kind {
            Kind::Account => {
                let query = AccountsQuery {
                    contains: Some(typed.to_owned()),
                    after: just_before(typed),
                    limit: Some(NAMES_MAX + 1),
                };
                client.find_accounts(&query).await?.into_iter().map(|row| row.name).collect()
            }
            Kind::Group => client.groups().await?.into_iter().map(|row| row.name).collect(),
            Kind::Integration(kinds) => {
                let rows = client.integrations().await?.into_iter();
                rows.filter(|row| kinds.contains(&row.kind.as_str())).map(|row| row.name).collect()
            }
            Kind::AnyIntegration => client.integrations().await?.into_iter().map(|row| row.name).collect(),
            Kind::Expectation => {
                let query = ExpectationsQuery { account: Some(account()?.to_owned()), ..ExpectationsQuery::default() };
                client.expectations(&query).await?.items.into_iter().map(|row| row.name).collect()
            }
            Kind::Route => {
                let rows = client.routes(Some(account()?)).await?.into_iter();
                rows.filter_map(|row| named(KindPattern::NAMED_ROUTE, row.kind)).collect()
            }
            Kind::Schedule => {
                client.schedules(Some(account()?.to_owned())).await?.into_iter().map(|row| row.name).collect()
            }
            Kind::SharedRoute | Kind::SharedSchedule => {
                let prefix = if kind == Kind::SharedRoute { KindPattern::NAMED_ROUTE } else { KindPattern::SCHEDULE };
                client.shared_routes(None).await?.into_iter().filter_map(|row| named(prefix, row.kind)).collect()
            }
            Kind::Administrator => client.administrators().await?.into_iter().map(|row| row.name).collect(),
            Kind::Parameter => client.parameters().await?.into_iter().map(|row| row.name).collect(),
            Kind::Node => client.servers().await?.into_iter().map(|row| row.node.0.to_string()).collect(),
            Kind::Profile => Vec::new(),
        })
    }
}

fn connection_options() -> clap::Command {
    ConnectionArguments::augment_args(clap::Command::new(PROGRAM)).no_binary_name(true)
}

/// The shell has not expanded the line yet.
fn with_home(value: &str) -> String {
    let below = ["~/", "$HOME/", "${HOME}/"].into_iter().find_map(|home| value.strip_prefix(home));
    below
        .zip(std::env::home_dir())
        .map_or_else(|| value.to_owned(), |(below, home)| home.join(below).display().to_string())
}

/// A password may need a prompt. If it is in a file and outdated, each Tab would be a failed login that brings a lock-out nearer.
fn uses_password(connection: &ConnectionArguments) -> Result<bool> {
    Ok(match way(connection)? {
        ConnectionMethod::Urls => connection.user.is_some(),
        ConnectionMethod::NodeFile(_) => false,
        ConnectionMethod::Profile { name, .. } => {
            let file = required_file()?;
            Profiles::load(&file)?.get(&name, &file)?.user.is_some()
        }
    })
}

/// A text that sorts immediately before all names that begin with `typed`.
fn just_before(typed: &str) -> Option<String> {
    let mut text = typed.to_owned();
    let last = char::from_u32(u32::from(text.pop()?).checked_sub(1)?)?;
    text.extend([last, char::MAX]);
    Some(text)
}

fn offered(mut names: Vec<String>, typed: &str) -> Vec<String> {
    names.retain(|name| name.starts_with(typed) && !name.contains(char::is_control));
    if names.len() > NAMES_MAX {
        names.truncate(NAMES_MAX);
        // The shell would insert the beginning that the listed names share, which the other names may lack. This entry prevents that.
        names.push(format!("{typed}..."));
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connection_options_are_taken_from_the_whole_line() {
        let line = "flotilla route show -c a.toml --emergency why --url=https://a:1 --step x=y --account ann --ca";
        let source = Source::of_line(&line.split(' ').map(str::to_owned).collect::<Vec<_>>(), None);
        assert_eq!(source.connection, ["--config=a.toml", "--url=https://a:1"]);
        assert_eq!(source.account.as_deref(), Some("ann"));
    }

    #[test]
    fn a_login_with_a_password_is_not_tried() {
        for login in ["--user ada", "--user ada --password-file password"] {
            let line = format!("--url https://127.0.0.1:1 --ca ca.pem {login}");
            let source = Source::of_line(&line.split(' ').map(str::to_owned).collect::<Vec<_>>(), None);
            assert_eq!(source.look_up(Kind::Account, "").unwrap_err().to_string(), "completion uses no password");
        }
    }

    #[test]
    fn the_page_of_accounts_begins_at_the_typed_text() {
        let after = just_before("bo").unwrap();
        assert!("bnzzz" < after.as_str() && after.as_str() < "bo");
        assert_eq!(just_before(""), None);
    }

    #[test]
    fn a_cut_list_shares_no_more_than_the_typed_text() {
        let names = |count: usize| (0..count).map(|number| format!("partner-{number:05}")).collect::<Vec<_>>();
        assert_eq!(offered(names(NAMES_MAX), "pa"), names(NAMES_MAX));
        assert_eq!(offered(names(NAMES_MAX + 1), "pa").last().map(String::as_str), Some("pa..."));
        assert_eq!(offered(["ab", "b", "a\u{1b}[2J"].map(str::to_owned).into(), "a"), ["ab"]);
    }
}
