//! `flotilla edge`

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{IntegrationRequest, IntegrationView, Password};
use flotilla_config::{EdgeNetwork, EdgePort, EdgePortRange, EdgeService, EdgeSettings, HostPort};
use flotilla_edge::Folder;
use serde_json::json;

use super::call;
use super::dropped::{self, Dropped};
use super::integration::{IntegrationNoun, IntegrationTarget};
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer};

const USUAL_PORTS: [EdgePort; 2] =
    [EdgePort { port: 8443, service: EdgeService::Https }, EdgePort { port: 8022, service: EdgeService::Sftp }];

#[derive(Debug, Subcommand)]
pub(crate) enum EdgeCommand {
    /// Prepare an Edge on this DMZ host and print the command that adds it to a cluster. Run it again for a new code, for example to move the Edge to another cluster.
    Init {
        /// Folder for its key and settings.
        #[arg(long, default_value = "/var/lib/flotilla-edge")]
        dir: PathBuf,
        /// Address on which the Edge listens for the nodes.
        #[arg(long, default_value = "0.0.0.0:44432")]
        listen: SocketAddr,
        /// Host name or address that the nodes use to reach this host.
        #[arg(long)]
        name: String,
    },
    /// Run the Edge on this host until it is stopped.
    Run {
        #[arg(long, default_value = "/var/lib/flotilla-edge")]
        dir: PathBuf,
    },
    /// Add an Edge to the cluster, using the address and code printed by `flotilla edge init`. An Edge that is added again gets the
    /// new address and code, and keeps its settings.
    Add(Box<AddArguments>),
    /// Show the Edges, and whether they serve this cluster.
    List {
        #[command(flatten)]
        connection: Box<ConnectionArguments>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one Edge with its ports, limits and bans.
    Show(Box<IntegrationTarget>),
    /// Test the connection from every node to an Edge.
    Test(Box<IntegrationTarget>),
    /// Remove an Edge from the cluster. Partners can no longer connect through it.
    Remove(Box<IntegrationTarget>),
    /// After a restore, make an Edge serve this cluster instead of the original one, whose nodes must be stopped.
    #[command(alias = "takeover")]
    TakeOver(Box<IntegrationTarget>),
    /// Change the ports, allowed networks or limits of an Edge. Other settings stay as they are.
    Set(Box<EdgeSetArguments>),
    /// Refuse addresses or networks at an Edge, and close their connections.
    Ban(Box<BanArguments>),
    /// Lift bans.
    Unban(Box<BanArguments>),
}

#[derive(Debug, Args)]
pub(crate) struct EdgeSetArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Name of the Edge.
    name: String,
    #[command(flatten)]
    options: EdgeOptions,
}

#[derive(Debug, Args)]
pub(crate) struct BanArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Name of the Edge.
    name: String,
    /// Addresses or networks, such as 192.0.2.7 or 2001:db8::/32.
    #[arg(required = true, value_parser = EdgeNetwork::from_str)]
    networks: Vec<EdgeNetwork>,
}

#[derive(Debug, Args)]
pub(crate) struct AddArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Name of the Edge in this cluster.
    name: String,
    /// Host and port on which the Edge listens for the nodes.
    #[arg(value_parser = HostPort::from_str)]
    address: HostPort,
    /// The code printed by `flotilla edge init`.
    #[arg(allow_hyphen_values = true)]
    code: String,
    #[command(flatten)]
    options: EdgeOptions,
}

#[derive(Debug, Args)]
struct EdgeOptions {
    /// Port for partners, such as 443=https, 22=sftp, 21=ftps or 990=ftps-implicit; may be repeated. Default for a new Edge: 8443=https and 8022=sftp.
    #[arg(long = "port", value_name = "PORT=SERVICE", value_parser = EdgePort::from_str)]
    ports: Vec<EdgePort>,
    /// Open the ports for partners only on this address of the Edge's host.
    #[arg(long, value_name = "ADDRESS")]
    listen_address: Option<IpAddr>,
    /// Open the ports for partners on all addresses, as a new Edge does.
    #[arg(long, conflicts_with = "listen_address")]
    listen_all: bool,
    /// Ports for the data connections of FTPS, such as 50000-50100. Required with an FTPS port.
    #[arg(long, value_name = "RANGE", value_parser = EdgePortRange::from_str)]
    passive_ports: Option<EdgePortRange>,
    /// IPv4 address for the data connections of FTPS, if partners reach the Edge through NAT.
    #[arg(long, value_name = "ADDRESS")]
    public_address: Option<Ipv4Addr>,
    /// Announce the address to which the partner has connected, as a new Edge does.
    #[arg(long, conflicts_with = "public_address")]
    no_public_address: bool,
    /// Accept partners only from this address or network; may be repeated.
    #[arg(long, value_name = "NETWORK", value_parser = EdgeNetwork::from_str)]
    allow: Vec<EdgeNetwork>,
    /// Accept partners from every address that is not banned, as a new Edge does.
    #[arg(long, conflicts_with = "allow")]
    allow_all: bool,
    /// Maximum number of open connections from all partners. Default for a new Edge: 20000.
    #[arg(long, value_name = "NUMBER")]
    connections: Option<u32>,
    /// Maximum number of open connections from one address. Default for a new Edge: 256.
    #[arg(long, value_name = "NUMBER")]
    connections_per_address: Option<u32>,
    /// How often the keys that the nodes and the Edge use with each other are replaced. Default for a new Edge: 90d.
    #[arg(long, value_name = "DURATION", value_parser = units::duration_s_u32)]
    renew_every: Option<u32>,
}

impl EdgeOptions {
    fn apply(self, former: EdgeSettings) -> EdgeSettings {
        EdgeSettings {
            ports: if self.ports.is_empty() { former.ports } else { self.ports },
            listen_address: self.listen_address.or(former.listen_address).filter(|_| !self.listen_all),
            passive_ports: self.passive_ports.or(former.passive_ports),
            public_address: self.public_address.or(former.public_address).filter(|_| !self.no_public_address),
            allowed: if self.allow.is_empty() && !self.allow_all { former.allowed } else { self.allow },
            connections_max: self.connections.unwrap_or(former.connections_max),
            connections_per_address_max: self.connections_per_address.unwrap_or(former.connections_per_address_max),
            renew_every_seconds: self.renew_every.unwrap_or(former.renew_every_seconds),
            ..former
        }
    }
}

/// `former` is `None` for a new Edge.
fn ask_about_lists(name: &str, former: Option<&EdgeSettings>, new: &EdgeSettings) -> Result<Dropped> {
    let mut parts = Vec::new();
    if let Some(former) = former {
        parts.extend(dropped::of_list("--port", &former.ports, &new.ports));
        parts.extend(dropped::of_list("--allow", &former.allowed, &new.allowed));
    }
    Dropped::ask(name, parts, dropped::WHOLE_LIST)
}

fn request(urls: Vec<String>, code: Option<String>, settings: EdgeSettings) -> IntegrationRequest {
    IntegrationRequest {
        urls,
        password: code.map(|code| Password::new(code.trim())),
        edge: Some(settings),
        ..IntegrationRequest::default()
    }
}

pub(super) async fn run(command: EdgeCommand, format: Format) -> Result<()> {
    let noun = IntegrationNoun::Edge;
    match command {
        EdgeCommand::Init { dir, listen, name } => {
            let code = Folder::init(&dir, listen)?;
            let address = HostPort { host: name, port: listen.port() };
            let made = json!({ "address": address.to_string(), "code": code.to_string() });
            answer(format, &made, |_| {
                let start = format!("Start it here:           flotilla edge run --dir {}", dir.display());
                format!("{start}\nAdd it, in your cluster: flotilla edge add edge1 {address} {code}")
            })
        }
        // Handled elsewhere, on its own runtime.
        EdgeCommand::Run { .. } => unreachable!("the program runs this command"),
        EdgeCommand::Add(arguments) => {
            let AddArguments { connection, name, address, code, options } = *arguments;
            let client = connect(&connection)?;
            // An Edge that is added again keeps its bans and limits.
            let former = call(client.integrations().await)?.into_iter().find(|row| row.name == name);
            let stored = former.as_ref().and_then(|row| row.edge.clone());
            let new = || EdgeSettings { ports: USUAL_PORTS.into(), ..EdgeSettings::default() };
            let former = former.map_or_else(|| Some(new()), |row| row.edge);
            let former = former
                .with_context(|| format!("{name} is already used by another integration: choose another name"))?;
            let settings = options.apply(former);
            let loss = ask_about_lists(&name, stored.as_ref(), &settings)?;
            let request = request(vec![format!("edge://{address}")], Some(code), settings);
            let done = loss.report(call(client.put_integration(&name, &request).await))?;
            answer(format, &done, |_| format!("{name} added; check it with 'flotilla edge test {name}'"))
        }
        EdgeCommand::List { connection, list } => list.print(format, noun.rows(&connection).await?, table_of),
        EdgeCommand::Show(edge) => noun.show(&edge, format).await,
        EdgeCommand::Test(edge) => noun.test(&edge, format).await,
        EdgeCommand::Remove(edge) => noun.remove(&edge, format).await,
        EdgeCommand::TakeOver(arguments) => {
            let name = &arguments.name;
            let done = call(connect(&arguments.connection)?.take_over_edge(name).await)?;
            answer(format, &done, |_| format!("{name} taken over; check it with 'flotilla edge test {name}'"))
        }
        EdgeCommand::Set(arguments) => {
            let EdgeSetArguments { connection, name, options } = *arguments;
            change(&connection, &name, format, |former| Ok(options.apply(former))).await
        }
        EdgeCommand::Ban(ban) => {
            let add = |mut settings: EdgeSettings| {
                settings.banned.extend(&ban.networks);
                settings.banned.sort_unstable();
                settings.banned.dedup();
                Ok(settings)
            };
            change(&ban.connection, &ban.name, format, add).await
        }
        EdgeCommand::Unban(ban) => {
            let lift = |mut settings: EdgeSettings| {
                for network in &ban.networks {
                    let is_listed = settings.banned.contains(network);
                    ensure!(is_listed, "{network} is not banned: see 'flotilla edge show {}'", ban.name);
                }
                settings.banned.retain(|network| !ban.networks.contains(network));
                Ok(settings)
            };
            change(&ban.connection, &ban.name, format, lift).await
        }
    }
}

fn table_of(rows: &[IntegrationView]) -> Table {
    let lines = rows.iter().map(|row| [row.name.clone(), row.urls.join(" "), row.state().to_owned()]);
    Table::new(["edge", "address", "state"], lines)
}

async fn change(
    connection: &ConnectionArguments,
    name: &str,
    format: Format,
    edit: impl FnOnce(EdgeSettings) -> Result<EdgeSettings>,
) -> Result<()> {
    let client = connect(connection)?;
    let row = call(client.integration(name).await)?;
    let former = row.edge.with_context(|| format!("{name} is not an Edge: see 'flotilla edge list'"))?;
    let settings = edit(former.clone())?;
    let loss = ask_about_lists(name, Some(&former), &settings)?;
    let result = client.replace_integration(name, &request(row.urls, None, settings), row.version).await;
    let done = loss.report(call(result))?;
    answer(format, &done, |_| format!("{name} changed"))
}

/// The lines that `flotilla edge show` prints for an Edge.
pub(super) fn describe(edge: &EdgeSettings) -> Vec<(&'static str, String)> {
    let mut lines: Vec<_> = edge.ports.iter().map(|port| ("port", port.to_string())).collect();
    lines.extend(edge.listen_address.map(|address| ("listens on", address.to_string())));
    lines.extend(edge.passive_ports.map(|range| ("passive ports", range.to_string())));
    lines.extend(edge.public_address.map(|address| ("public address", address.to_string())));
    lines.extend(edge.allowed.iter().map(|network| ("allowed", network.to_string())));
    lines.extend(edge.banned.iter().map(|network| ("banned", network.to_string())));
    let all = edge.connections_max;
    let each = edge.connections_per_address_max;
    lines.push(("limits", format!("{all} connections, {each} per address")));
    lines
}
