//! Finds saved firewall rules that may limit who reaches a server. A copy of the host may lack these files.
//!
//! A rule is harmless only if it provably concerns other traffic, or if all its parts are known to treat every client alike.
//! The server must also listen on all addresses, and its ports must be provably open.
//!
//! | file | subject |
//! |---|---|
//! | `ports` | the ports of a server, and those of a rule |
//! | `chains` | the rules that a connection may meet |
//! | `replies` | the same rules, read for the server's replies |
//! | `iptables` | the rules of iptables and ufw |
//! | `nftables`, `nftables_rule` | the scripts of nftables, and one of their rules |
//! | `firewalld` | zones, policies and direct rules |
//! | `scripts` | other firewalls, and scripts that set rules |

mod chains;
mod firewalld;
mod iptables;
mod nftables;
mod nftables_rule;
mod ports;
mod replies;
mod scripts;

use self::ports::split_address;
pub(super) use self::ports::{ServerPorts, is_wildcard};
use super::config::Config;
use super::host::{self, HostFiles};
use super::units::{self, UnitSetting};
use crate::report::{Obstacle, undecided};

const SSH_PORT: u16 = 22;
const SSH_UNITS: [&str; 6] =
    ["ssh.service", "sshd.service", "ssh@.service", "sshd@.service", "ssh.socket", "sshd.socket"];
/// The settings with which systemd filters a unit's traffic.
const UNIT_FILTERS: [&str; 6] = [
    "IPAddressDeny",
    "IPIngressFilterPath",
    "RestrictNetworkInterfaces",
    "BindToDevice",
    "PrivateNetwork",
    "NetworkNamespacePath",
];
const ONE_ADDRESS_ADVICE: &str = "in the written file, narrow the account's `networks` to those that can reach it there, unless \
    the whole internet can. Then set `is_enabled` to true, if the report has no other reason to disable the account";

/// `settings` are those of the server's units.
fn check_sockets(settings: &[UnitSetting], server: &str) -> Result<(), Obstacle> {
    for UnitSetting { path, value, .. } in settings.iter().filter(|setting| setting.name == "ListenStream") {
        if !is_wildcard(split_address(value).0) {
            return undecided(format!("{path} lets {server} listen only on {value}: {ONE_ADDRESS_ADVICE}"));
        }
    }
    Ok(())
}

/// The first file with a rule that may limit the clients of these ports or units.
fn find_limit(
    files: &dyn HostFiles,
    mut ports: ServerPorts,
    settings: &[UnitSetting],
) -> Result<Option<String>, Obstacle> {
    let own_slices = settings.iter().filter(|setting| setting.name == "Slice").map(|setting| setting.value.as_str());
    let slices: Vec<&str> = own_slices.chain(["system.slice", "-.slice"]).collect();
    for setting in settings.iter().chain(&units::settings(files, &slices)?) {
        if UNIT_FILTERS.contains(&setting.name.as_str()) && !["", "no", "false", "off", "0"].contains(&&*setting.value)
        {
            return Ok(Some(setting.path.clone()));
        }
        if setting.name == "ListenStream" {
            ports.add_address(&setting.value);
        }
    }
    for find in [iptables::find_limit, nftables::find_limit, firewalld::find_limit] {
        if let Some(path) = find(files, &ports)? {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// A server as the firewall sees it.
pub(super) struct OldServer<'a> {
    /// The name for the report.
    pub(super) name: &'a str,
    /// All ports that the server may use.
    pub(super) ports: ServerPorts,
    /// The ports for logins that its configuration names.
    pub(super) login_ports: Vec<u16>,
    pub(super) default_port: u16,
    pub(super) units: &'a [&'a str],
}

pub(super) fn check(files: &dyn HostFiles, server: OldServer<'_>) -> Result<(), Obstacle> {
    let settings = units::settings(files, server.units)?;
    let of_sockets = check_sockets(&settings, server.name);
    match (check_rules(files, server, &settings), of_sockets) {
        (Err(of_rules), Err(of_sockets)) => undecided(format!("{of_rules}; {of_sockets}")),
        (of_rules, of_sockets) => of_rules.and(of_sockets),
    }
}

fn check_rules(files: &dyn HostFiles, server: OldServer<'_>, settings: &[UnitSetting]) -> Result<(), Obstacle> {
    let OldServer { name, ports, mut login_ports, default_port, .. } = server;
    if let Some(path) = find_limit(files, ports, settings)? {
        return undecided(format!(
            "{path} may limit the addresses that reach {name}: give the accounts these networks"
        ));
    }

    // The socket of a package has the default port, and is often not in use.
    let sockets = settings.iter().filter(|one| one.name == "ListenStream" && one.path.starts_with("/etc/"));
    login_ports.extend(sockets.filter_map(|socket| split_address(&socket.value).1));
    if login_ports.is_empty() {
        login_ports.push(default_port);
    }
    for port in login_ports {
        for find in [iptables::find_refusal, nftables::find_refusal, firewalld::find_refusal] {
            if let Some(path) = find(files, &ServerPorts::of(&[port]))? {
                return undecided(format!(
                    "{path} may close port {port} of {name}: find out who reaches it, and give the accounts these networks"
                ));
            }
        }
    }
    Ok(())
}

/// The report's notice about the places in which the import has found saved rules.
pub(super) fn notice(files: &dyn HostFiles) -> String {
    let places = iptables::rule_files().into_iter().chain(nftables::SCRIPTS).chain(["/etc/firewalld"]);
    let found: Vec<_> = places.filter(|path| matches!(host::locate(files, "", path), Ok(Some(_)))).collect();
    let read = if found.is_empty() {
        "No saved firewall rules were found in the usual places.".to_owned()
    } else {
        format!("Firewall rules were read only from {}.", found.join(", "))
    };
    format!("{read} Compare with `nft list ruleset` and `iptables-save` on the old host.")
}

/// sshd's sockets for IPv6 accept no IPv4, unlike those of systemd.
fn check_family(config: &Config) -> Result<(), Obstacle> {
    let first_words = |keyword: &'static str| {
        config.directives().filter(move |line| line.keyword == keyword).filter_map(|line| line.words.first())
    };
    let addresses: Vec<_> = first_words("listenaddress").map(|word| split_address(word).0).collect();
    let has_only_ipv6 = first_words("addressfamily").next().is_some_and(|family| family.eq_ignore_ascii_case("inet6"))
        || (!addresses.is_empty() && addresses.iter().all(|address| ["::", "[::]"].contains(address)));
    if has_only_ipv6 {
        return undecided(format!("sshd_config lets sshd listen only on IPv6: {ONE_ADDRESS_ADVICE}"));
    }
    Ok(())
}

/// Each obstacle is reported, because an operator who has settled one would otherwise enable the accounts despite the next.
pub(super) fn check_sshd(files: &dyn HostFiles, config: &Config) -> [Result<(), Obstacle>; 3] {
    let mut of_addresses = check_family(config);
    let mut ports = ServerPorts::of(&[SSH_PORT]);
    let mut login_ports = Vec::new();
    for line in config.directives().filter(|one| ["port", "listenaddress"].contains(&one.keyword.as_str())) {
        let Some((first, routing_domain)) = line.words.split_first() else { continue };
        let (address, port) = split_address(first);
        if !is_wildcard(address) || !routing_domain.is_empty() {
            let named = line.words.join(" ");
            let obstacle = undecided(format!("{} lets sshd listen only on {named}: {ONE_ADDRESS_ADVICE}", line.place));
            of_addresses = of_addresses.and(obstacle);
        }
        ports.add_address(first);
        login_ports.extend(port);
    }
    let server = OldServer { name: "sshd", ports, login_ports, default_port: SSH_PORT, units: &SSH_UNITS };
    [of_addresses, check(files, server), scripts::check(files)]
}
