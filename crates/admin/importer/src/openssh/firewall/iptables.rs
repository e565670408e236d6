//! Reads rules in the format of `iptables-save`, which ufw and firewalld's direct rules also use.

use super::chains::{ChainName, RuleFacts, RuleVerdict, SavedChains};
use super::ports::{ServerPorts, are_other_protocols, has_new_state, has_tcp, is_link_local, is_loopback};
use super::replies::Direction;
use crate::openssh::host::{self, HostFiles};
use crate::report::Obstacle;

const IPV4_RULES: [&str; 11] = [
    "/etc/iptables/rules.v4",
    "/etc/iptables/iptables.rules",
    "/etc/sysconfig/iptables",
    "/etc/iptables/rules",
    "/etc/iptables/rules-save",
    "/var/lib/iptables/rules-save",
    "/etc/iptables.rules",
    "/etc/iptables.conf",
    "/etc/iptables.up.rules",
    "/etc/network/iptables.up.rules",
    "/etc/systemd/scripts/ip4save",
];
const UFW_IPV4_RULES: [&str; 3] = ["/etc/ufw/before.rules", "/etc/ufw/user.rules", "/etc/ufw/after.rules"];
const IPV6_RULES: [&str; 12] = [
    "/etc/iptables/rules6-save",
    "/var/lib/ip6tables/rules-save",
    "/etc/ip6tables.rules",
    "/etc/ip6tables.up.rules",
    "/etc/network/ip6tables.up.rules",
    "/etc/systemd/scripts/ip6save",
    "/etc/iptables/rules.v6",
    "/etc/iptables/ip6tables.rules",
    "/etc/sysconfig/ip6tables",
    "/etc/ufw/before6.rules",
    "/etc/ufw/user6.rules",
    "/etc/ufw/after6.rules",
];
const UFW_SETTINGS: &str = "/etc/ufw/ufw.conf";
/// Options that treat every client alike. Most modules do nothing without their own options.
const NEUTRAL_OPTIONS: &str = "-m --match -c -4 -6 -f --comment --state --ctstate --syn --tcp-flags --dst-type --rt-type \
    --limit --limit-burst --reject-with --log-prefix --log-level --set --name --mask --rsource --seconds --hitcount";
/// Modules that test a packet without any option.
const TESTING_MODULES: [&str; 2] = ["socket", "rpfilter"];
/// Targets that are not chains, and that may send a packet anywhere or change its state.
const DIVERTING_TARGETS: [&str; 7] = ["REDIRECT", "DNAT", "NETMAP", "TPROXY", "QUEUE", "NFQUEUE", "NOTRACK"];

/// An option with its values.
struct RuleOption<'a> {
    name: &'a str,
    values: Vec<&'a str>,
    is_negated: bool,
}

/// A quoted text keeps its quotes, so it is never taken for an option.
fn words_of(line: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let is_gap = |one: char| {
        is_quoted ^= one == '"' && !is_escaped;
        is_escaped = one == '\\' && !is_escaped;
        one.is_whitespace() && !is_quoted
    };
    line.split(is_gap).filter(|word| !word.is_empty()).collect()
}

/// `None` if the line does not begin with an option.
fn options_of(line: &str) -> Option<Vec<RuleOption<'_>>> {
    let mut options: Vec<RuleOption<'_>> = Vec::new();
    let mut is_negated = false;
    for word in words_of(line) {
        if word == "!" {
            is_negated = true;
        } else if word.starts_with('-') {
            options.push(RuleOption { name: word, values: Vec::new(), is_negated: std::mem::take(&mut is_negated) });
        } else {
            let option = options.last_mut()?;
            // Old versions write the negation behind the option's name.
            option.is_negated |= std::mem::take(&mut is_negated);
            option.values.push(word);
        }
    }
    Some(options)
}

/// Whether a packet with only SYN has the flags of the second value among those of the first.
fn matches_first_packet(values: &[&str]) -> bool {
    let [mask, flags] = values else { return true };
    let has_syn = mask.to_ascii_uppercase().split(',').any(|flag| ["SYN", "ALL"].contains(&flag));
    flags.eq_ignore_ascii_case(if has_syn { "SYN" } else { "NONE" })
}

/// Notes what the option does to the first packet of an ordinary connection.
fn note_effect(facts: &mut RuleFacts, option: &RuleOption<'_>, ports: &ServerPorts) {
    let is_negated = option.is_negated;
    let value = option.values.last().copied().unwrap_or_default();
    match option.name {
        "-p" | "--protocol" if is_negated => facts.may_miss_server |= !are_other_protocols(value),
        "-p" | "--protocol" => facts.may_miss_server |= !has_tcp(value),
        "--dport" | "--dports" | "--destination-port" | "--destination-ports" => {
            facts.may_miss_server |= !ports.always_match(value, is_negated);
        }
        "--state" | "--ctstate" => match has_new_state(value) {
            Some(has_new) => facts.spares_new_connections |= has_new == is_negated,
            None => facts.may_select_clients = true,
        },
        "--tcp-flags" => facts.spares_new_connections |= matches_first_packet(&option.values) == is_negated,
        "--dst-type" => facts.spares_new_connections |= value.to_ascii_uppercase().contains("LOCAL") == is_negated,
        "-6" => facts.may_miss_server = true,
        "--syn" => facts.spares_new_connections |= is_negated,
        "-f" | "--rt-type" | "--hitcount" => facts.spares_new_connections |= !is_negated,
        "-j" | "--jump" => facts.verdict = RuleVerdict::of(value),
        "-g" | "--goto" => facts.is_goto = true,
        _ => {}
    }
}

fn facts_of(options: &[RuleOption<'_>], ports: &ServerPorts, direction: Direction) -> RuleFacts {
    let mut facts = RuleFacts::default();
    let limits_rate = options.iter().any(|option| option.name == "--hitcount" && option.values != ["1"])
        && options.iter().all(|option| option.values != ["ACCEPT"]);
    for option @ RuleOption { name, values, is_negated } in options {
        note_effect(&mut facts, option, ports);
        let value = values.first().copied().unwrap_or_default();
        match *name {
            // A rule in the middle of its chain may come before or behind any other.
            "-I" | "--insert" => facts.may_select_clients |= values.get(1).is_some_and(|position| *position != "1"),
            "-m" | "--match" if TESTING_MODULES.contains(&value) => facts.may_select_clients = true,
            "-A" | "--append" | "-t" | "--table" => {}
            "-p" | "--protocol" if *is_negated => facts.is_for_other_traffic |= value == "tcp",
            "-p" | "--protocol" => facts.is_for_other_traffic |= are_other_protocols(value),
            "--dport" | "--dports" | "--destination-port" | "--destination-ports" => {
                facts.names_port = true;
                facts.is_for_other_traffic |= ports.never_match(value, *is_negated);
            }
            "--sport" | "--sports" | "--source-port" | "--source-ports" if direction == Direction::Replies => {
                facts.test_client_port(value, *is_negated);
            }
            "-d" | "--destination" if direction == Direction::Replies && !is_negated && is_link_local(value) => {
                facts.is_for_other_traffic = true;
            }
            "-i" | "--in-interface" if value == "lo" && !is_negated => facts.is_for_loopback = true,
            "-s" | "--source" | "-d" | "--destination" if !is_negated && is_loopback(value) => {
                facts.is_for_loopback = true;
            }
            "-s" | "--source" | "-d" | "--destination" if !is_negated && ["0.0.0.0/0", "::/0"].contains(&value) => {}
            "--update" | "--rcheck" if limits_rate && !is_negated => {}
            "--to" | "--to-port" | "--to-ports" | "--to-destination" | "--on-port" => {
                facts.may_redirect_to_server |= ports.may_be_target(value);
            }
            "-j" | "--jump" | "-g" | "--goto" => {
                facts.may_select_clients |= DIVERTING_TARGETS.contains(&value);
                facts.jumps.push(value.to_owned());
            }
            _ => facts.may_select_clients |= !NEUTRAL_OPTIONS.split_whitespace().any(|known| known == *name),
        }
    }
    facts
}

/// Adds a command such as `-A INPUT -j DROP`. `table` applies unless the command names another.
pub(super) fn add_command(chains: &mut SavedChains, path: &str, table: &str, command: &str, ports: &ServerPorts) {
    let direction = chains.direction;
    let command = direction.view(command);
    let options = options_of(&command).unwrap_or_default();
    let value_of = |names: &[&str]| options.iter().find(|option| names.contains(&option.name))?.values.first().copied();
    let table = value_of(&["-t", "--table"]).unwrap_or(table);
    match value_of(&["-A", "-I", "--append", "--insert"]) {
        // Docker exempts its own bridges from the forwarding of published ports.
        Some("DOCKER") if table == "nat" && value_of(&["-j"]) == Some("RETURN") => {}
        Some(chain) if value_of(&["-I", "--insert"]).is_some() => {
            chains.insert(&ChainName::new(table, chain), path, facts_of(&options, ports, direction));
        }
        Some(chain) => chains.add(&ChainName::new(table, chain), path, facts_of(&options, ports, direction)),
        None if let Some(policy) = options.iter().find(|option| option.name == "-P") => {
            if let [chain, target] = policy.values[..] {
                chains.set_policy(&ChainName::new(table, chain), path, target);
            }
        }
        None if options.iter().any(|option| option.name == "-F") => chains.flush(table),
        None if options.iter().any(|option| ["-N", "-X"].contains(&option.name)) => {}
        None => chains.add(&ChainName::default(), path, RuleFacts::unknown()),
    }
}

fn read(
    files: &dyn HostFiles,
    paths: &[&str],
    ports: &ServerPorts,
    direction: Direction,
) -> Result<SavedChains, Obstacle> {
    let mut chains = SavedChains::new(direction);
    for path in paths {
        let text = host::read(files, path)?.unwrap_or_default();
        let mut table = "filter";
        for line in text.lines().map(str::trim).filter(|line| host::is_rule(line)) {
            if let Some(name) = line.strip_prefix('*') {
                table = name;
                // Only ufw loads its files with `--noflush`.
                if !path.starts_with("/etc/ufw/") {
                    chains.flush(table);
                }
            } else if let Some(declaration) = line.strip_prefix(':') {
                if let [chain, policy, ..] = words_of(declaration)[..] {
                    chains.set_policy(&ChainName::new(table, chain), path, policy);
                }
            } else if line != "COMMIT" {
                let behind_counters = line.strip_prefix('[').and_then(|rest| rest.split_once(']'));
                add_command(&mut chains, path, table, behind_counters.map_or(line, |(_, rest)| rest), ports);
            }
        }
    }
    Ok(chains)
}

pub(super) fn rule_files() -> Vec<&'static str> {
    [&IPV4_RULES[..], &UFW_IPV4_RULES, &IPV6_RULES].concat()
}

pub(super) fn find_limit(files: &dyn HostFiles, ports: &ServerPorts) -> Result<Option<String>, Obstacle> {
    // The rules of one file may accept the replies that another refuses.
    for path in rule_files() {
        if let Some(path) = read(files, &[path], ports, Direction::Replies)?.find_limit() {
            return Ok(Some(path));
        }
    }
    Ok(read(files, &rule_files(), ports, Direction::Inbound)?.find_limit())
}

/// A port that only IPv6 cannot reach is still open to everybody.
pub(super) fn find_refusal(files: &dyn HostFiles, port: &ServerPorts) -> Result<Option<String>, Obstacle> {
    for direction in Direction::BOTH {
        for path in IPV4_RULES {
            if let Some(path) = read(files, &[path], port, direction)?.find_refusal() {
                return Ok(Some(path));
            }
        }
        if let Some(path) = find_refusal_by_ufw(files, port, direction)? {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

fn find_refusal_by_ufw(
    files: &dyn HostFiles,
    port: &ServerPorts,
    direction: Direction,
) -> Result<Option<String>, Obstacle> {
    let settings = host::read(files, UFW_SETTINGS)?.unwrap_or_default();
    if !host::values_of(&settings, "ENABLED").any(|value| value.eq_ignore_ascii_case("yes")) {
        return Ok(None);
    }

    // ufw makes these jumps and its policy when it starts.
    let [first, _] = direction.first_chains();
    let mut chains = read(files, &UFW_IPV4_RULES, port, direction)?;
    for part in ["before", "user", "after"] {
        let jump = format!("-A {first} -j ufw-{part}-{}", first.to_ascii_lowercase());
        add_command(&mut chains, UFW_SETTINGS, "filter", &jump, port);
    }
    let defaults = host::read(files, "/etc/default/ufw")?.unwrap_or_default();
    let name = format!("DEFAULT_{first}_POLICY");
    let usual = if direction == Direction::Inbound { "DROP" } else { "ACCEPT" };
    let policy = host::values_of(&defaults, &name).last().unwrap_or(usual);
    chains.set_policy(&ChainName::new("filter", first), UFW_SETTINGS, policy);
    Ok(chains.find_refusal())
}
