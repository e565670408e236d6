//! Reads the zones, policies and direct rules of firewalld.

use roxmltree::Node;

use super::chains::{RuleVerdict, SavedChains};
use super::iptables;
use super::ports::{ServerPorts, are_other_protocols, has_tcp};
use super::replies::Direction;
use crate::openssh::host::{self, HostFiles, values_of};
use crate::report::Obstacle;

const NODES_MAX: u32 = 1_000_000;
const SETTINGS: &str = "/etc/firewalld/firewalld.conf";
/// The zones that firewalld ships with the service `ssh`.
const ZONES_WITH_SSH: [&str; 6] = ["public", "external", "dmz", "work", "home", "internal"];
const DIRECT_RULES: &str = "/etc/firewalld/direct.xml";
/// NetworkManager puts an interface into a zone without changing the zone's file.
const CONNECTION_FOLDERS: [&str; 2] = ["/etc/NetworkManager/system-connections", "/etc/sysconfig/network-scripts"];
/// Elements that concern no incoming TCP connection.
const WITHOUT_EFFECT: [&str; 8] =
    ["short", "description", "forward", "masquerade", "icmp-block", "icmp-block-inversion", "icmp-type", "helper"];
/// Elements that test only the kind of traffic, or that act.
const NEUTRAL: [&str; 10] =
    ["service", "port", "protocol", "accept", "reject", "drop", "log", "nflog", "audit", "tcp-mss-clamp"];

fn elements<'a, 'input>(parent: Node<'a, 'input>) -> impl Iterator<Item = Node<'a, 'input>> {
    parent.children().filter(Node::is_element)
}

fn name_of<'a>(element: Node<'a, '_>) -> &'a str {
    element.tag_name().name()
}

fn arguments_of(direct_rule: Node<'_, '_>) -> String {
    direct_rule.children().filter(Node::is_text).filter_map(|text| text.text()).collect()
}

/// The order of direct rules with one priority is undefined, so they are read in this order, which opens the fewest ports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DirectEffect {
    Refuse,
    Other,
    Return,
    Accept,
    Passthrough,
}

/// A passthrough follows all rules.
fn position_of(direct_rule: Node<'_, '_>) -> (i64, DirectEffect) {
    if name_of(direct_rule) != "rule" {
        return (i64::MAX, DirectEffect::Passthrough);
    }
    let priority = direct_rule.attribute("priority").and_then(|text| text.parse().ok()).unwrap_or(0);
    let arguments = arguments_of(direct_rule);
    let target = arguments.split_whitespace().skip_while(|word| !["-j", "--jump"].contains(word)).nth(1);
    let effect = match target.and_then(RuleVerdict::of) {
        Some(RuleVerdict::Refuse) => DirectEffect::Refuse,
        None => DirectEffect::Other,
        Some(RuleVerdict::Return) => DirectEffect::Return,
        Some(RuleVerdict::Accept) => DirectEffect::Accept,
    };
    (priority, effect)
}

struct Firewalld<'a> {
    files: &'a dyn HostFiles,
    ports: &'a ServerPorts,
}

impl Firewalld<'_> {
    fn is_other_port(&self, element: Node<'_, '_>, attribute: &str) -> bool {
        element.attribute("protocol").is_some_and(are_other_protocols)
            || element.attribute(attribute).is_some_and(|port| self.ports.are_outside(port))
    }

    fn is_other_service(&self, name: &str) -> bool {
        for top in ["/etc", "/usr/lib"] {
            let Ok(found) = host::read(self.files, &format!("{top}/firewalld/services/{name}.xml")) else {
                return false;
            };
            let Some(text) = found else { continue };
            // A service that includes another is not followed.
            let is_other = |part: Node<'_, '_>| name_of(part) != "service" && self.is_other_traffic(part);
            return flotilla_xml::parse(&text, NODES_MAX)
                .is_ok_and(|service| elements(service.root_element()).all(is_other));
        }
        self.ports.are_outside(name)
    }

    /// Whether the element provably concerns no connection to the server.
    fn is_other_traffic(&self, element: Node<'_, '_>) -> bool {
        match name_of(element) {
            "port" => self.is_other_port(element, "port"),
            "forward-port" => {
                self.is_other_port(element, "port")
                    && (!element.has_attribute("to-port") || self.is_other_port(element, "to-port"))
            }
            "protocol" => element.attribute("value").is_some_and(are_other_protocols),
            "service" => element.attribute("name").is_some_and(|name| self.is_other_service(name)),
            "rule" => elements(element).any(|part| name_of(part) != "rule" && self.is_other_traffic(part)),
            name => WITHOUT_EFFECT.contains(&name),
        }
    }

    /// Whether the element treats all clients of its zone or policy alike.
    fn is_harmless(&self, element: Node<'_, '_>) -> bool {
        let is_neutral = |part| NEUTRAL.contains(&name_of(part));
        self.is_other_traffic(element)
            || is_neutral(element)
            || (name_of(element) == "rule" && elements(element).all(is_neutral))
    }

    /// The default zone also gets all clients that no zone lists, so its own list selects nobody.
    fn is_harmless_zone(&self, zone: Node<'_, '_>, is_default: bool) -> bool {
        elements(zone)
            .all(|part| self.is_harmless(part) || (is_default && ["interface", "source"].contains(&name_of(part))))
    }

    fn is_harmless_policy(&self, policy: Node<'_, '_>) -> bool {
        let zones = |kind: &str| -> Vec<&str> {
            elements(policy).filter(|part| name_of(*part) == kind).filter_map(|part| part.attribute("name")).collect()
        };
        let egress = zones("egress-zone");
        let redirects = policy.descendants().any(|part| name_of(part) == "forward-port");
        if !egress.is_empty() && !egress.contains(&"HOST") && !redirects {
            return true;
        }
        let mut parts = elements(policy).filter(|part| !["ingress-zone", "egress-zone"].contains(&name_of(*part)));
        if zones("ingress-zone").iter().all(|zone| *zone == "ANY") {
            return parts.all(|part| self.is_harmless(part));
        }
        policy.attribute("target").is_none_or(|target| target == "CONTINUE")
            && parts.all(|part| self.is_other_traffic(part))
    }

    fn service_opens_port(&self, name: &str) -> bool {
        let mut texts = ["/etc", "/usr/lib"].into_iter().map(|top| format!("{top}/firewalld/services/{name}.xml"));
        let Some(text) = texts.find_map(|path| host::read(self.files, &path).ok()?) else {
            return self.ports.always_match(name, false);
        };
        let opens = |part: Node<'_, '_>| name_of(part) == "port" && self.opens_port(part);
        flotilla_xml::parse(&text, NODES_MAX).is_ok_and(|service| {
            let root = service.root_element();
            elements(root).any(opens) && elements(root).all(|part| name_of(part) != "destination")
        })
    }

    /// Whether the element provably accepts connections to the port.
    fn opens_port(&self, element: Node<'_, '_>) -> bool {
        match name_of(element) {
            "port" => {
                element.attribute("protocol").is_some_and(has_tcp)
                    && element.attribute("port").is_some_and(|port| self.ports.always_match(port, false))
            }
            "protocol" => element.attribute("value").is_some_and(has_tcp),
            "service" => element.attribute("name").is_some_and(|name| self.service_opens_port(name)),
            "rule" => {
                element.attribute("family") != Some("ipv6")
                    && elements(element).any(|part| name_of(part) == "accept")
                    && elements(element).any(|part| name_of(part) != "rule" && self.opens_port(part))
            }
            _ => false,
        }
    }

    /// Whether the default zone, a policy or the direct rules may refuse every connection to the port.
    fn may_refuse(&self, root: Node<'_, '_>) -> bool {
        let target = root.attribute("target").unwrap_or_default();
        let is_closed = match name_of(root) {
            "zone" => target != "ACCEPT",
            "policy"
                if elements(root)
                    .any(|part| name_of(part) == "egress-zone" && part.attribute("name") == Some("HOST")) =>
            {
                ["DROP", "REJECT"].contains(&target)
            }
            "policy" => return false,
            _ => return Direction::BOTH.iter().any(|way| self.direct_rules(root, *way).find_refusal().is_some()),
        };
        let refuses = |rule: Node<'_, '_>| {
            !self.is_other_traffic(rule) && elements(rule).any(|part| ["drop", "reject"].contains(&name_of(part)))
        };
        elements(root).any(refuses) || (is_closed && !elements(root).any(|part| self.opens_port(part)))
    }

    fn direct_rules(&self, direct: Node<'_, '_>, direction: Direction) -> SavedChains {
        let mut chains = SavedChains::new(direction);
        let mut rules: Vec<_> = elements(direct).filter(|element| name_of(*element) != "chain").collect();
        rules.sort_by_cached_key(|element| position_of(*element));
        let places: Vec<_> = rules.iter().map(|rule| (rule.attribute("chain"), position_of(*rule))).collect();
        for (element, place) in rules.into_iter().zip(&places) {
            let mut arguments = arguments_of(element);
            let (_, (_, effect)) = place;
            let is_unordered =
                *effect == DirectEffect::Other && places.iter().filter(|other| *other == place).count() > 1;
            // With this option, a rule may still refuse a connection, but proves no access.
            if is_unordered || element.attribute("ipv").is_some_and(|family| family != "ipv4") {
                arguments += " -6";
            }
            let command =
                element.attribute("chain").map(|chain| format!("-A {chain} {arguments}")).unwrap_or(arguments);
            let table = element.attribute("table").unwrap_or("filter");
            iptables::add_command(&mut chains, DIRECT_RULES, table, &command, self.ports);
        }
        chains
    }
}

fn find_interface_in_other_zone(files: &dyn HostFiles, default_zone: &str) -> Result<Option<String>, Obstacle> {
    for folder in CONNECTION_FOLDERS {
        let is_connection = |name: &String| !folder.ends_with("scripts") || name.starts_with("ifcfg-");
        for name in host::list(files, folder)?.into_iter().filter(is_connection) {
            let path = format!("{folder}/{name}");
            let text = host::read(files, &path)?.unwrap_or_default();
            if values_of(&text, "zone").any(|zone| !zone.is_empty() && zone != default_zone) {
                return Ok(Some(path));
            }
        }
    }
    Ok(None)
}

fn xml_files(files: &dyn HostFiles, folder: &str) -> Result<Vec<String>, Obstacle> {
    let names = host::list(files, folder)?.into_iter().filter(|name| name.ends_with(".xml"));
    Ok(names.map(|name| format!("{folder}/{name}")).collect())
}

pub(super) fn find_refusal(files: &dyn HostFiles, port: &ServerPorts) -> Result<Option<String>, Obstacle> {
    let firewalld = Firewalld { files, ports: port };
    let settings = host::read(files, SETTINGS)?;
    let zone = settings.as_deref().and_then(|text| values_of(text, "DefaultZone").last()).unwrap_or("public");
    let own_zone = format!("/etc/firewalld/zones/{zone}.xml");
    let is_open_as_shipped =
        zone == "trusted" || (ZONES_WITH_SSH.contains(&zone) && firewalld.service_opens_port("ssh"));
    if settings.is_some() && !is_open_as_shipped && host::read(files, &own_zone)?.is_none() {
        return Ok(Some(SETTINGS.to_owned()));
    }
    for path in [own_zone, DIRECT_RULES.to_owned()].into_iter().chain(xml_files(files, "/etc/firewalld/policies")?) {
        let Some(text) = host::read(files, &path)? else { continue };
        if !flotilla_xml::parse(&text, NODES_MAX).is_ok_and(|document| !firewalld.may_refuse(document.root_element())) {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

pub(super) fn find_limit(files: &dyn HostFiles, ports: &ServerPorts) -> Result<Option<String>, Obstacle> {
    let firewalld = Firewalld { files, ports };
    let settings = host::read(files, SETTINGS)?.unwrap_or_default();
    let default_zone = values_of(&settings, "DefaultZone").last().unwrap_or("public");
    let mut paths = vec![DIRECT_RULES.to_owned()];
    for folder in ["/etc/firewalld/zones", "/etc/firewalld/policies"] {
        paths.extend(xml_files(files, folder)?);
    }
    for path in paths {
        let Some(text) = host::read(files, &path)? else { continue };
        let is_harmless = flotilla_xml::parse(&text, NODES_MAX).is_ok_and(|document| {
            let root = document.root_element();
            match name_of(root) {
                "zone" => firewalld.is_harmless_zone(root, path.ends_with(&format!("/{default_zone}.xml"))),
                "policy" => firewalld.is_harmless_policy(root),
                "direct" => Direction::BOTH.iter().all(|way| firewalld.direct_rules(root, *way).find_limit().is_none()),
                _ => false,
            }
        });
        if !is_harmless {
            return Ok(Some(path));
        }
    }
    find_interface_in_other_zone(files, default_zone)
}
