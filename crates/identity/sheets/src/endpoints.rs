//! The addresses at which partners reach the cluster. The parameters come first, then the Edges, and the nodes only if there is no Edge.

use flotilla_config::parameters::Parameters;
use flotilla_config::{EdgeService, EdgeSettings, HostPort};
use flotilla_model::{Integration, Protocol, State, grants};

/// The ports from this node's file. All nodes are assumed to use the same ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeAddresses {
    pub sftp_port: Option<u16>,
    pub ftps_port: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// HTTPS, SFTP or FTPS.
    pub protocol: Protocol,
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
    /// FTPS: TLS starts with the first byte.
    pub is_implicit: bool,
    /// No parameter names the host, so it may be one that partners cannot reach.
    pub is_guessed: bool,
}

impl Endpoint {
    /// Such as `https://files.example.org` or `sftp://files.example.org:2222`.
    pub fn url(&self) -> String {
        let address = HostPort { host: self.host.clone(), port: self.port }.to_string();
        match self.protocol {
            Protocol::Https => format!("https://{}", address.strip_suffix(":443").unwrap_or(&address)),
            Protocol::Ftps if !self.is_implicit => format!("ftpes://{address}"),
            protocol => format!("{}://{address}", protocol.name()),
        }
    }
}

fn address_of(url: &str) -> Option<HostPort> {
    let authority = url.split_once("://")?.1.split('/').next()?;
    authority.parse().or_else(|_| format!("{authority}:443").parse()).ok()
}

fn of_edges(state: &State) -> Vec<Endpoint> {
    let mut found = Vec::new();
    for (_, row) in state.integrations.of_kind(Integration::EDGE) {
        let settings: EdgeSettings = serde_json::from_str(&row.settings).unwrap_or_default();
        let outer = settings.public_address.map(Into::into).or(settings.listen_address);
        let outer = outer.filter(|address| !address.is_unspecified()).map(|address| address.to_string());
        let Some(host) = outer.or_else(|| Some(address_of(row.urls.first()?)?.host)) else { continue };
        for port in &settings.ports {
            let protocol = match port.service {
                EdgeService::Https => Protocol::Https,
                EdgeService::Sftp => Protocol::Sftp,
                EdgeService::Ftps | EdgeService::FtpsImplicit => Protocol::Ftps,
            };
            let is_implicit = port.service == EdgeService::FtpsImplicit;
            found.push(Endpoint { protocol, host: host.clone(), port: port.port, is_implicit, is_guessed: true });
        }
    }
    found
}

fn of_nodes(state: &State, nodes: &NodeAddresses) -> Vec<Endpoint> {
    let mut found = Vec::new();
    for own in state.members.values().filter(|row| row.is_full()).filter_map(|row| address_of(&row.transfer_url)) {
        let ports =
            [(Protocol::Https, Some(own.port)), (Protocol::Sftp, nodes.sftp_port), (Protocol::Ftps, nodes.ftps_port)];
        found.extend(ports.into_iter().filter_map(|(protocol, port)| {
            Some(Endpoint { protocol, host: own.host.clone(), port: port?, is_implicit: false, is_guessed: true })
        }));
    }
    found
}

/// Each address once, by protocol.
pub fn endpoints(state: &State, nodes: &NodeAddresses) -> Vec<Endpoint> {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let public = grants::public_url(state).and_then(address_of);
    let of_edges = of_edges(state);
    let listening = if of_edges.is_empty() { of_nodes(state, nodes) } else { of_edges };
    let mut found = Vec::new();
    for (protocol, given) in [
        (Protocol::Https, public.clone()),
        (Protocol::Sftp, parameters.sheet_sftp_address()),
        (Protocol::Ftps, parameters.sheet_ftps_address()),
    ] {
        if let Some(HostPort { host, port }) = given {
            // Port 990 is reserved for implicit TLS.
            let is_implicit = protocol == Protocol::Ftps && port == 990;
            found.push(Endpoint { protocol, host, port, is_implicit, is_guessed: false });
            continue;
        }
        for mut endpoint in listening.iter().filter(|one| one.protocol == protocol).cloned() {
            if let Some(public) = &public {
                endpoint.host = public.host.clone();
                endpoint.is_guessed = false;
            }
            if !found.contains(&endpoint) {
                found.push(endpoint);
            }
        }
    }
    found
}
