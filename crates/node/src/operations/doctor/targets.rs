//! The endpoints that the cluster connects to: its members, and the receivers of its webhooks.

use std::collections::BTreeSet;

use flotilla_api::Service;
use flotilla_api::nodes::TargetKind;
use flotilla_config::{DirectoryServer, HostPort};
use flotilla_integrations::SiteAvailability;
use flotilla_model::{Integration, IntegrationName, NodeId, State, Step, Webhook};

use super::receivers::Receiver;

/// Far more integrations than a cluster normally has. Any further ones are not checked.
const INTEGRATIONS_MAX: usize = 64;

/// An endpoint to check.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) kind: TargetKind,
    pub(super) node: Option<NodeId>,
    pub(super) host: String,
    pub(super) port: u16,
    /// For an integration, the settings with which webhooks connect to it.
    pub(super) receiver: Option<Receiver>,
}

/// The ports of all members, including this node, and the integrations.
pub(super) fn of(state: &State) -> Vec<Target> {
    let mut targets = Vec::new();
    for member in state.members.values() {
        let mut add = |kind, place: Option<(String, u16)>| {
            targets.extend(place.map(|(host, port)| Target {
                kind,
                node: Some(member.id),
                host,
                port,
                receiver: None,
            }));
        };
        let mesh = member.mesh_address.parse::<HostPort>().ok().map(|address| (address.host, address.port));
        add(TargetKind::Cluster, mesh);
        add(TargetKind::Administration, place_of(&member.admin_url));
        if member.is_full() {
            add(TargetKind::Partners, place_of(&member.transfer_url));
        }
    }
    if state.is_isolated() {
        return targets;
    }
    let routes = state
        .routes
        .file_routes()
        .values()
        .chain(state.routes.kind_routes().values())
        .chain(state.routes.shared_routes().values().map(|row| &row.route));
    let integrations: BTreeSet<_> =
        routes.flat_map(|route| &route.steps).filter_map(Step::webhook).filter_map(integration).collect();
    targets.extend(integrations.into_iter().take(INTEGRATIONS_MAX));
    let providers = state.integrations.values().filter(|row| row.kind == flotilla_oidc::KIND);
    targets.extend(providers.filter_map(|row| {
        let url = row.urls.first()?.clone();
        let (host, port) = place_of(&url)?;
        let authorities_pem = Some(row.authorities_pem.clone());
        let authorities_pem = authorities_pem.filter(|pem| !pem.is_empty());
        let receiver = Some(Receiver { url, authorities_pem });
        Some(Target { kind: TargetKind::Integration, node: None, host, port, receiver })
    }));
    let edges = state.integrations.values().filter(|row| row.kind == flotilla_edge::KIND).flat_map(|row| &row.urls);
    let edges = edges.filter_map(|url| url.strip_prefix("edge://")?.parse().ok());
    targets.extend(edges.map(|HostPort { host, port }| Target {
        kind: TargetKind::Integration,
        node: None,
        host,
        port,
        receiver: None,
    }));
    let servers = state.integrations.values().flat_map(|row| &row.urls).filter_map(|url| url.parse().ok());
    targets.extend(servers.map(|DirectoryServer { address: HostPort { host, port }, .. }| Target {
        kind: TargetKind::Integration,
        node: None,
        host,
        port,
        receiver: None,
    }));
    targets.extend(service_hosts(state).into_iter().map(|(host, port)| Target {
        kind: TargetKind::Integration,
        node: None,
        host,
        port,
        receiver: None,
    }));
    targets
}

fn service_hosts(state: &State) -> BTreeSet<(String, u16)> {
    let closed = closed_sites(state);
    let checked = state.integrations.iter().filter(|(name, _)| !closed.contains(name)).map(|(_, row)| row);
    // The company's own services come first, because there may be thousands of sites.
    let (sites, own): (Vec<_>, Vec<_>) = checked.partition(|row| row.kind == Integration::SITE);
    own.into_iter().chain(sites).flat_map(flotilla_integrations::hosts).take(INTEGRATIONS_MAX).collect()
}

/// The sites and AS2 partners that are paused or in maintenance. An object store uses its site nevertheless.
fn closed_sites(state: &State) -> BTreeSet<&IntegrationName> {
    let stores = state.integrations.values().filter(|row| row.kind == Integration::STORE);
    let stores: Vec<_> = stores.filter_map(Service::of).collect();
    let is_of_store = |name: &IntegrationName| {
        stores.iter().any(|store| matches!(store, Service::Store(store) if store.site == name.as_str()))
    };
    let closed = SiteAvailability::all_notable(state, flotilla_clock::now_ms()).filter(SiteAvailability::is_closed);
    closed.map(|site| site.name).filter(|name| !is_of_store(name)).collect()
}

/// This node's partner ports, which other nodes do not know about.
pub(super) fn of_partners(state: &State, node: NodeId, ports: &[u16]) -> Vec<Target> {
    let member = state.members.get(&node).filter(|member| member.is_full());
    let host = member.and_then(|member| place_of(&member.transfer_url)).map(|(host, _)| host);
    let target = |port: u16| {
        Some(Target { kind: TargetKind::Partners, node: Some(node), host: host.clone()?, port, receiver: None })
    };
    ports.iter().filter_map(|port| target(*port)).collect()
}

/// Many routes may use one receiver, each with its own path.
fn integration(webhook: &Webhook) -> Option<Target> {
    let (host, port) = place_of(&webhook.url)?;
    let mut url = reqwest::Url::parse(&webhook.url).ok()?;
    url.set_path("");
    url.set_query(None);
    url.set_fragment(None);
    let receiver = Receiver { url: url.into(), authorities_pem: webhook.authorities_pem.clone() };
    Some(Target { kind: TargetKind::Integration, node: None, host, port, receiver: Some(receiver) })
}

fn place_of(url: &str) -> Option<(String, u16)> {
    let url = reqwest::Url::parse(url).ok()?;
    let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
    Some((host, url.port_or_known_default()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn receivers_are_distinguished_by_their_connection_settings() {
        let step = |url: &str, pem: Option<&str>| {
            let webhook =
                Webhook { url: url.to_owned(), authorities_pem: pem.map(str::to_owned), ..Webhook::default() };
            integration(&webhook).unwrap()
        };
        assert_eq!(step("https://a.example.org/x?y#z", None), step("https://a.example.org:443/other", None));
        assert_ne!(step("https://a.example.org/", None), step("http://a.example.org:443/", None));
        assert_ne!(step("https://a.example.org/", None), step("https://a.example.org/", Some("PEM")));
    }

    #[test]
    fn hosts_and_ports_are_parsed_from_urls() {
        for (url, expected) in [
            ("https://a.example.org:8444", Some(("a.example.org", 8444))),
            ("http://a.example.org/x?y", Some(("a.example.org", 80))),
            ("https://[2001:db8::1]:8443/", Some(("2001:db8::1", 8443))),
            ("nonsense", None),
            ("mailto:a@b", None),
        ] {
            assert_eq!(place_of(url), expected.map(|(host, port)| (host.to_owned(), port)), "{url}");
        }
    }
}
