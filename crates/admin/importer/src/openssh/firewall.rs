//! Finds saved firewall rules that may limit the addresses which reach sshd. A copy of the host may lack these files.

use std::collections::BTreeSet;

use super::config::Config;
use super::host::{self, HostFiles};
use crate::report::{Obstacle, undecided};
use crate::wildcards;

const SAVED_RULES: [&str; 8] = [
    "/etc/iptables/rules.v4",
    "/etc/iptables/rules.v6",
    "/etc/sysconfig/iptables",
    "/etc/sysconfig/ip6tables",
    "/etc/nftables.conf",
    "/etc/sysconfig/nftables.conf",
    "/etc/ufw/user.rules",
    "/etc/ufw/user6.rules",
];
const ZONES: &str = "/etc/firewalld/zones";

fn has_word(line: &str, wanted: &[&str]) -> bool {
    line.split([' ', '\t', ',', '{', '}']).any(|word| wanted.contains(&word))
}

/// The place of a rule in its file.
#[derive(Default)]
struct RulePlace {
    is_in_nat_table: bool,
    is_in_other_chain: bool,
}

impl RulePlace {
    /// Reads the next line, and returns whether it may apply to connections to the host itself.
    fn is_inbound(&mut self, line: &str) -> bool {
        const OTHER_CHAINS: [&str; 5] = ["forward", "output", "postrouting", "docker", "libvirt"];
        if line.starts_with('*') {
            self.is_in_nat_table = line.trim() == "*nat";
        }
        let words: Vec<_> = line.split_whitespace().collect();
        if let Some(pair) = words.windows(2).rfind(|pair| ["-A", "-I", "chain", "hook"].contains(&pair[0])) {
            self.is_in_other_chain = OTHER_CHAINS.iter().any(|name| pair[1].to_lowercase().contains(name));
        }
        !self.is_in_nat_table && !self.is_in_other_chain
    }
}

/// A rule without a port applies to all ports, or leads to a chain that may open sshd's.
fn limits_ssh(line: &str, ports: &[&str]) -> bool {
    let names_port = has_word(line, &["dport", "--dport", "--dports", "--destination-port"]);
    let is_other_protocol = has_word(line, &["udp", "icmp", "icmpv6", "ipv6-icmp"]) && !has_word(line, &["tcp"]);
    let is_local = has_word(line, &["127.0.0.0/8", "127.0.0.1/8", "127.0.0.1/32", "127.0.0.1", "::1", "::1/128"]);
    has_word(line, &["-s", "--source", "saddr", "--match-set"])
        && (has_word(line, ports) || !(names_port || is_other_protocol || is_local))
}

/// The files that a line of nftables includes.
fn included(files: &dyn HostFiles, line: &str) -> Result<Vec<String>, Obstacle> {
    let Some(named) = line.trim().strip_prefix("include ").and_then(|rest| rest.split('"').nth(1)) else {
        return Ok(Vec::new());
    };
    let path = if named.starts_with('/') { named.to_owned() } else { format!("/etc/{named}") };
    let (folder, pattern) = path.rsplit_once('/').unwrap_or_default();
    let names = host::list(files, folder)?.into_iter().filter(|name| wildcards::matches(pattern, name));
    Ok(names.map(|name| format!("{folder}/{name}")).collect())
}

fn refusal(path: &str) -> Result<(), Obstacle> {
    undecided(format!("{path} may limit the addresses that reach sshd: give the accounts these networks"))
}

pub(super) fn check(files: &dyn HostFiles, config: &Config) -> Result<(), Obstacle> {
    let addresses = config.directives().filter(|one| ["port", "listenaddress"].contains(&one.keyword.as_str()));
    let named = addresses.filter_map(|one| one.words.first()?.rsplit(':').next());
    let ports: Vec<_> = named.chain(["22", "ssh"]).collect();

    let mut paths = SAVED_RULES.map(str::to_owned).to_vec();
    let mut seen = BTreeSet::new();
    while let Some(path) = paths.pop() {
        if !seen.insert(path.clone()) {
            continue;
        }
        let mut place = RulePlace::default();
        for line in host::read(files, &path)?.unwrap_or_default().lines().filter(|line| host::is_rule(line)) {
            if place.is_inbound(line) && limits_ssh(line, &ports) {
                return refusal(&path);
            }
            paths.extend(included(files, line)?);
        }
    }

    for name in host::list(files, ZONES)?.into_iter().filter(|name| wildcards::matches("*.xml", name)) {
        let path = format!("{ZONES}/{name}");
        if host::read(files, &path)?.is_some_and(|text| text.contains("<source ")) {
            return refusal(&path);
        }
    }
    Ok(())
}
