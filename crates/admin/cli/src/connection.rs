//! Connects to a cluster, through a member's own folder or over the network, as given by the command line or a profile.
//!
//! If the folder's node is down, the command falls back to the other members in the node's last known list, and reports which one
//! responded.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_client::{Client, Endpoints, LocalToken, Login, MemberLogin};
use flotilla_config::NodeConfig;
use flotilla_host::addresses::OtherMembers;
use flotilla_host::root_key::open_configured_store;
use flotilla_pki::{Store, TrustStore, own_node_client_config, shown_client_config, trusting_client_config};
use rustls::ClientConfig;
use zeroize::Zeroizing;

use crate::cli::ConnectionArguments;
use crate::exit::{USAGE, coded};
use crate::node_files::{self, Search};
use crate::output::remark;
use crate::profiles::{NAME_VARIABLE, Profile, Profiles, first_line_of_secret, read_secret, required_file, usual_file};
use crate::standard_input::read_line;
use crate::system_user::system_user;

/// How the cluster is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConnectionMethod {
    /// `--url` and its related options.
    Urls,
    NodeFile(PathBuf),
    Profile {
        name: String,
        /// The option, variable or command that selected the profile.
        by: &'static str,
    },
}

/// The connection settings found in the command's environment: the profile variable and the node files.
struct ConnectionEnvironment {
    variable: Option<String>,
    near: Search,
    system: Search,
}

/// Which nodes may respond to a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeSelection {
    /// Any node can respond for the cluster.
    Cluster,
    /// A response from another node would be wrong.
    ThisNode,
}

/// Everything needed to build a client.
pub(crate) struct Access {
    endpoints: Endpoints,
    tls: ClientConfig,
    login: Login,
    /// A display name such as `profile prod`.
    pub(crate) name: Option<String>,
}

/// A client that is logged in.
pub fn connect(arguments: &ConnectionArguments) -> Result<Client> {
    access(arguments)?.client()
}

/// Like [`connect`], for a command about the local node. Never falls back to another node.
pub(crate) fn connect_to_this_node(arguments: &ConnectionArguments) -> Result<Client> {
    access_for(arguments, NodeSelection::ThisNode)?.client()
}

pub(crate) fn access(arguments: &ConnectionArguments) -> Result<Access> {
    access_for(arguments, NodeSelection::Cluster)
}

fn access_for(arguments: &ConnectionArguments, meant: NodeSelection) -> Result<Access> {
    let access = match (way(arguments)?, &arguments.emergency) {
        (ConnectionMethod::NodeFile(file), Some(reason)) => in_emergency(&file, reason),
        (_, Some(_)) => {
            Err(coded(USAGE, "--emergency works only on a node's own host: specify its node file with --config"))
        }
        (ConnectionMethod::Urls, None) => by_urls(arguments),
        (ConnectionMethod::NodeFile(file), None) => by_node_file(&file, meant),
        (ConnectionMethod::Profile { name, .. }, None) => by_profile(&name),
    }?;
    Ok(Access { endpoints: access.endpoints.with_request_reason(arguments.request_reason.clone()), ..access })
}

/// Connects to the node's own port, because the node must see that the request comes from its host and not from a proxy.
fn in_emergency(file: &Path, reason: &str) -> Result<Access> {
    let access = by_node_file(file, NodeSelection::ThisNode)?;
    let mut address = NodeConfig::load(file).map_err(|error| coded(USAGE, error))?.admin.listen;
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let endpoints = Endpoints::new([format!("https://{address}")]).for_user(Some(system_user())).in_emergency(reason);
    Ok(Access { endpoints, ..access })
}

impl Access {
    pub(crate) fn client(&self) -> Result<Client> {
        let endpoints = self.endpoints.clone().on_stale(warn_of_stale_data);
        let made = Client::through(&endpoints, self.tls.clone(), self.login.clone());
        made.map_err(|error| coded(USAGE, error))
    }

    /// A client with a short timeout, for callers that prefer retrying to waiting.
    pub(crate) fn hasty_client(&self, patience: Duration) -> Result<Client> {
        let endpoints = self.endpoints.clone().with_patience(patience);
        Client::through(&endpoints, self.tls.clone(), self.login.clone()).map_err(|error| coded(USAGE, error))
    }

    /// Uses this API token instead of the current login.
    pub(crate) fn with_token(self, token: Zeroizing<String>) -> Self {
        Self { login: Login::Token(token), ..self }
    }

    /// A client for one node of the cluster, given its URL.
    pub(crate) fn client_of(&self, url: &str, patience: Duration) -> Result<Client> {
        let endpoints = Endpoints::new([url]).with_patience(patience);
        Ok(Client::through(&endpoints, self.tls.clone(), self.login.clone())?)
    }

    /// Adds fallback nodes. Returns whether any of them was new.
    pub(crate) fn also(&mut self, urls: &[&str]) -> bool {
        let mut is_new = false;
        for url in urls {
            is_new |= self.endpoints.add(url);
        }
        is_new
    }

    /// Whether other nodes accept this login too. A member's own token is valid only on that member.
    pub(crate) fn is_good_everywhere(&self) -> bool {
        !matches!(self.login, Login::Local(_) | Login::Folder { .. })
    }
}

/// Determines how a command with these arguments connects.
pub(crate) fn way(arguments: &ConnectionArguments) -> Result<ConnectionMethod> {
    let default_profile = || match usual_file() {
        Some(file) => Ok(Profiles::load(&file)?.default),
        None => Ok(None),
    };
    let environment = ConnectionEnvironment {
        variable: std::env::var(NAME_VARIABLE).ok().filter(|name| !name.is_empty()),
        near: node_files::near(),
        system: node_files::of_system(),
    };
    let closed = environment.near.closed.clone().or_else(|| environment.system.closed.clone());
    choose(arguments, environment, default_profile)?.ok_or_else(|| match closed {
        Some(file) => node_files::closed(&file),
        None => {
            let text = "no node file here, in /etc/flotilla or in /var/lib/flotilla: specify a node file with --config, a node with --url, --ca and --user, --token-file or --client-cert, or a profile with --profile";
            coded(USAGE, text)
        }
    })
}

/// The command line takes precedence over the environment, and local files over system-wide ones. Profiles are read only when needed, so
/// that a broken profile file does not affect commands that do not use it.
fn choose(
    arguments: &ConnectionArguments,
    here: ConnectionEnvironment,
    default_profile: impl FnOnce() -> Result<Option<String>>,
) -> Result<Option<ConnectionMethod>> {
    let profile = |by: &'static str| move |name: String| ConnectionMethod::Profile { name, by };
    if !arguments.url.is_empty() {
        return Ok(Some(ConnectionMethod::Urls));
    }
    let named = arguments.config.clone().map(ConnectionMethod::NodeFile);
    let near = named
        .or_else(|| arguments.profile.clone().map(profile("--profile")))
        .or_else(|| here.variable.map(profile(NAME_VARIABLE)))
        .or_else(|| here.near.file.map(ConnectionMethod::NodeFile));
    if near.is_some() {
        return Ok(near);
    }
    let far = default_profile()?.map(profile("profile use"));
    Ok(far.or_else(|| here.system.file.map(ConnectionMethod::NodeFile)))
}

fn by_node_file(file: &Path, meant: NodeSelection) -> Result<Access> {
    node_files::require_readable(file)?;
    let config = NodeConfig::load(file).map_err(|error| coded(USAGE, error))?;
    node_files::require_readable(&LocalToken::path(&config.node.data_dir))?;
    let token = LocalToken::load(&config.node.data_dir)?;
    // Trust the node by its key, and any proxy in front of it by the CAs that the node trusts.
    let store = Store::open(config.node.data_dir.join("pki"))?;
    let tls = own_node_client_config(&store, &store.load_trust()?)?;
    let own = own_address(&config.admin.url, config.admin.listen);
    // A node with a root key accepts its token only from loopback or its listening address. Its name may lead to any other.
    let url = match &config.node.root_key {
        Some(_) => format!("https://{}", SocketAddr::new(local_ip(config.admin.listen), config.admin.listen.port())),
        None => config.admin.url.clone(),
    };
    let mut endpoints = Endpoints::new([&url]).for_user(Some(system_user()));
    if let Some((host, address)) = own {
        endpoints = endpoints.with_address(&host, address);
    }
    let others = OtherMembers::of_folder(&config.node.data_dir).filter(|_| meant == NodeSelection::Cluster);
    let login = match others {
        Some(others) => {
            let file = file.to_owned();
            let open = move || open_configured_store(&file, &config.node);
            let report = |reason: &str| remark(&format!("the other nodes cannot be asked: {reason}"));
            let elsewhere = MemberLogin::deferred(others.own, open, report);
            for (host, address) in &others.hosts {
                endpoints = endpoints.with_address(host, *address);
            }
            for url in &others.admin_urls {
                endpoints.add(url);
            }
            endpoints = endpoints.telling(report_other_responder);
            Login::Folder { token, elsewhere }
        }
        None => Login::Local(token),
    };
    Ok(Access { endpoints, tls, login, name: None })
}

fn warn_of_stale_data(url: &str, age_s: Option<u64>) {
    let changes =
        age_s.map_or_else(|| "recent changes".to_owned(), |age_s| format!("the changes of the last {age_s} seconds"));
    remark(&format!("{url} is busy or cannot reach a majority, and may lack {changes}"));
}

fn report_other_responder(meant: &str, other: &str) {
    remark(&format!("{meant} is not responding; this response is from {other}"));
}

/// The address on which the local node listens, so that it can be reached without DNS.
fn own_address(url: &str, listen: SocketAddr) -> Option<(String, IpAddr)> {
    let url = reqwest::Url::parse(url).ok()?;
    // A different port belongs to a proxy in front of the node.
    let host = url.domain().filter(|_| url.port_or_known_default() == Some(listen.port()))?;
    Some((host.to_owned(), local_ip(listen)))
}

fn local_ip(listen: SocketAddr) -> IpAddr {
    if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() }
}

fn by_urls(arguments: &ConnectionArguments) -> Result<Access> {
    let authority = arguments.ca.clone().context("--url needs --ca")?;
    let endpoints = Endpoints::new(&arguments.url);
    if let (Some(certificate), Some(key)) = (&arguments.client_cert, &arguments.client_key) {
        return Ok(Access { endpoints, tls: showing(&authority, certificate, key)?, login: Login::None, name: None });
    }
    let tls = trusting(&authority)?;
    if let Some(file) = &arguments.token_file {
        return Ok(Access { endpoints, tls, login: Login::Token(first_line_of_secret(file)?), name: None });
    }
    let name =
        arguments.user.clone().ok_or_else(|| coded(USAGE, "--url needs --user, --token-file or --client-cert"))?;
    let password = match &arguments.password_file {
        Some(file) => first_line_of_secret(file)?,
        None => asked_password()?,
    };
    Ok(Access { endpoints, tls, login: Login::Password { name, password }, name: None })
}

fn by_profile(name: &str) -> Result<Access> {
    let file = required_file()?;
    let profile = Profiles::load(&file)?.get(name, &file)?.clone();
    access_of(name, &profile).with_context(|| format!("profile {name}"))
}

/// Builds the `Access` for a profile. The client's errors include the profile's name.
pub(crate) fn access_of(name: &str, profile: &Profile) -> Result<Access> {
    let tls = match (&profile.certificate_file, &profile.key_file) {
        (Some(certificate), Some(key)) => showing(&profile.ca_file, certificate, key)?,
        _ => trusting(&profile.ca_file)?,
    };
    let login = match (&profile.token_file, &profile.user) {
        (Some(file), _) => Login::Token(first_line_of_secret(file)?),
        (None, Some(user)) => {
            let password = match &profile.password_file {
                Some(file) => first_line_of_secret(file)?,
                None => asked_password()?,
            };
            Login::Password { name: user.clone(), password }
        }
        (None, None) => Login::None,
    };
    let name = format!("profile {name}");
    Ok(Access { endpoints: Endpoints::new(&profile.urls).named(&name), tls, login, name: Some(name) })
}

/// Checks offline that the URLs are valid and that the file contains CAs.
pub(crate) fn check_nodes(urls: &[String], ca_file: &Path) -> Result<()> {
    let made = Client::through(&Endpoints::new(urls), trusting(ca_file)?, Login::None);
    made.map(drop).map_err(|error| coded(USAGE, error))
}

fn asked_password() -> Result<Zeroizing<String>> {
    Ok(read_line("the administrator's password")?.into())
}

/// Trusts only the CAs in this file.
fn trusting(file: &Path) -> Result<ClientConfig> {
    Ok(trusting_client_config(&trust_of(file)?)?)
}

/// Like [`trusting`], and presents a client certificate.
fn showing(authority: &Path, certificate: &Path, key: &Path) -> Result<ClientConfig> {
    let chain = std::fs::read(certificate).with_context(|| format!("cannot read {}", certificate.display()))?;
    let made = shown_client_config(&trust_of(authority)?, &chain, &read_secret(key)?);
    made.map_err(|error| coded(USAGE, format!("{} and {}: {error}", certificate.display(), key.display())))
}

fn trust_of(file: &Path) -> Result<TrustStore> {
    let pem = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let mut trust = TrustStore::new();
    trust.add_file(&pem).with_context(|| file.display().to_string())?;
    Ok(trust)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sets every source; each test case removes those with higher precedence.
    fn everything() -> (ConnectionArguments, ConnectionEnvironment) {
        let arguments = ConnectionArguments {
            config: Some("given.toml".into()),
            url: vec!["https://a".to_owned()],
            profile: Some("given".to_owned()),
            ..ConnectionArguments::default()
        };
        let here = ConnectionEnvironment {
            variable: Some("variable".to_owned()),
            near: Search { file: Some("flotilla.toml".into()), closed: None },
            system: Search { file: Some("/etc/flotilla/flotilla.toml".into()), closed: None },
        };
        (arguments, here)
    }

    #[test]
    fn the_local_node_is_reached_without_dns() {
        let own = |url, listen: &str| own_address(url, listen.parse().unwrap()).map(|(_, address)| address.to_string());
        for (url, listen, expected) in [
            ("https://ft1.example.org:8444", "0.0.0.0:8444", Some("127.0.0.1")),
            ("https://ft1.example.org:8444", "[::]:8444", Some("127.0.0.1")),
            ("https://ft1.example.org:8444", "10.0.0.1:8444", Some("10.0.0.1")),
            ("https://ft1.example.org", "0.0.0.0:8444", None),
            ("https://10.0.0.1:8444", "0.0.0.0:8444", None),
        ] {
            assert_eq!(own(url, listen).as_deref(), expected, "{url} {listen}");
        }
    }

    #[test]
    fn connection_sources_are_chosen_in_order_of_precedence() {
        type Change = fn(&mut ConnectionArguments, &mut ConnectionEnvironment);
        type Default = fn() -> Result<Option<String>>;
        let profile = |name: &str, by| Some(ConnectionMethod::Profile { name: name.to_owned(), by });
        let nothing: Change = |_, _| {};
        let ways: [(Change, Option<ConnectionMethod>); 7] = [
            (nothing, Some(ConnectionMethod::Urls)),
            (|arguments, _| arguments.url.clear(), Some(ConnectionMethod::NodeFile("given.toml".into()))),
            (|arguments, _| arguments.config = None, profile("given", "--profile")),
            (|arguments, _| arguments.profile = None, profile("variable", NAME_VARIABLE)),
            (|_, here| here.variable = None, Some(ConnectionMethod::NodeFile("flotilla.toml".into()))),
            (|_, here| here.near.file = None, Some(ConnectionMethod::NodeFile("/etc/flotilla/flotilla.toml".into()))),
            (|_, here| here.system.file = None, None),
        ];
        let none: Default = || Ok(None);
        let damaged: Default = || anyhow::bail!("the profiles are damaged");
        for count in 1..=ways.len() {
            let chosen = |default_profile| {
                let (mut arguments, mut here) = everything();
                ways[..count].iter().for_each(|(change, _)| change(&mut arguments, &mut here));
                choose(&arguments, here, default_profile)
            };
            assert_eq!(chosen(none).unwrap(), ways[count - 1].1, "case {count}");
            // Damaged profiles do not matter when a source with higher precedence applies.
            assert_eq!(chosen(damaged).is_ok(), count <= 5, "case {count}");
            let default = if count <= 5 { ways[count - 1].1.clone() } else { profile("default", "profile use") };
            assert_eq!(chosen(|| Ok(Some("default".to_owned()))).unwrap(), default, "case {count}");
        }
    }
}
