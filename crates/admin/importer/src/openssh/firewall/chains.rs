//! Follows the jumps between chains, to find the rules that a connection to the server may meet.

use std::collections::{BTreeMap, BTreeSet};

use super::ports::ServerPorts;
use super::replies::Direction;

/// Parts of the names of chains that other programs attach to forwarded or outgoing traffic.
const OTHER_CHAINS: [&str; 5] = ["forward", "output", "postrouting", "docker", "libvirt"];

/// Deeper jumps count as a refusal. nftables has the same limit.
const JUMP_DEPTH_MAX: usize = 16;
/// Chains that jump to each other many times would otherwise take exponential time.
const RULES_FOLLOWED_MAX: usize = 1_000_000;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum RuleVerdict {
    Accept,
    Refuse,
    Return,
}

impl RuleVerdict {
    /// Reads a target of iptables, or a statement of nftables.
    pub(super) fn of(word: &str) -> Option<Self> {
        match word {
            "ACCEPT" | "accept" => Some(Self::Accept),
            "DROP" | "REJECT" | "TARPIT" | "drop" | "reject" => Some(Self::Refuse),
            "RETURN" | "return" => Some(Self::Return),
            _ => None,
        }
    }
}

/// The findings about one rule. The default treats every client alike.
#[derive(Default)]
pub(super) struct RuleFacts {
    /// The protocol or the port provably differs from the server's.
    pub(super) is_for_other_traffic: bool,
    pub(super) may_redirect_to_server: bool,
    /// A part tests the source or the interface, or is not understood.
    pub(super) may_select_clients: bool,
    pub(super) is_for_loopback: bool,
    pub(super) names_port: bool,
    /// The chains in which the rule continues.
    pub(super) jumps: Vec<String>,
    /// The chain of the jump does not return to this one.
    pub(super) is_goto: bool,
    pub(super) verdict: Option<RuleVerdict>,
    /// The rule concerns only later packets, odd ones, or those above a rate.
    pub(super) spares_new_connections: bool,
    /// The protocol or the port may differ from the server's, so the rule proves no access.
    pub(super) may_miss_server: bool,
}

impl RuleFacts {
    pub(super) fn unknown() -> Self {
        Self { may_select_clients: true, ..Self::default() }
    }

    /// Notes a test of the port to which a reply goes.
    pub(super) fn test_client_port(&mut self, list: &str, is_negated: bool) {
        let ports = ServerPorts::of_clients();
        self.is_for_other_traffic |= ports.never_match(list, is_negated);
        self.may_select_clients |= !ports.always_match(list, is_negated);
    }

    fn may_apply(&self) -> bool {
        self.may_redirect_to_server || !self.is_for_other_traffic
    }

    fn may_meet_new_connection(&self) -> bool {
        !(self.is_for_other_traffic || self.is_for_loopback || self.spares_new_connections)
    }

    /// Nearly every firewall accepts all local traffic, but a local rule for the server's port suggests that others are refused.
    fn may_limit(&self) -> bool {
        self.may_redirect_to_server || if self.is_for_loopback { self.names_port } else { self.may_select_clients }
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct ChainName {
    pub(super) table: String,
    pub(super) chain: String,
}

impl ChainName {
    pub(super) fn new(table: &str, chain: &str) -> Self {
        Self { table: table.to_owned(), chain: chain.to_owned() }
    }
}

#[derive(Default)]
struct SavedChain {
    /// Whether the packets pass the chain's hook. `None` without a hook.
    is_on_path: Option<bool>,
    /// Each rule with its file.
    rules: Vec<(String, RuleFacts)>,
    /// The file whose policy refuses all traffic that no rule accepts.
    refusing_policy: Option<String>,
}

pub(super) struct SavedChains {
    pub(super) direction: Direction,
    chains: BTreeMap<ChainName, SavedChain>,
}

impl SavedChains {
    pub(super) fn new(direction: Direction) -> Self {
        Self { direction, chains: BTreeMap::new() }
    }

    /// A rule that accepts the replies to some clients leaves the others to the next rules.
    fn judged(&self, mut rule: RuleFacts) -> RuleFacts {
        rule.may_miss_server |= self.direction == Direction::Replies && rule.may_select_clients;
        rule
    }

    fn is_first(&self, name: &ChainName, chain: &SavedChain) -> bool {
        chain.is_on_path.unwrap_or_else(|| self.direction.first_chains().contains(&name.chain.as_str()))
    }

    /// A chain may be declared twice, so one hook on the packets' path is enough.
    pub(super) fn hook(&mut self, name: &ChainName, hook: &str) {
        let is_on_path = self.direction.passes_hook(hook);
        let chain = self.chains.entry(name.clone()).or_default();
        chain.is_on_path = chain.is_on_path.max(Some(is_on_path));
    }

    pub(super) fn add(&mut self, name: &ChainName, path: &str, rule: RuleFacts) {
        let rule = self.judged(rule);
        self.chains.entry(name.clone()).or_default().rules.push((path.to_owned(), rule));
    }

    pub(super) fn insert(&mut self, name: &ChainName, path: &str, rule: RuleFacts) {
        let rule = self.judged(rule);
        self.chains.entry(name.clone()).or_default().rules.insert(0, (path.to_owned(), rule));
    }

    /// Notes that a command may have removed the table's rules so far. They then prove no access, but may still limit it.
    pub(super) fn flush(&mut self, table: &str) {
        let chains = self.chains.iter_mut().filter(|(name, _)| name.table == table);
        chains.flat_map(|(_, chain)| &mut chain.rules).for_each(|(_, rule)| rule.may_miss_server = true);
    }

    pub(super) fn tables(&self) -> BTreeSet<String> {
        self.chains.keys().map(|name| name.table.clone()).collect()
    }

    pub(super) fn remove_tables(&mut self, is_removed: impl Fn(&str) -> bool) {
        self.chains.retain(|name, _| !is_removed(&name.table));
    }

    pub(super) fn set_policy(&mut self, name: &ChainName, path: &str, policy: &str) {
        if RuleVerdict::of(policy) == Some(RuleVerdict::Refuse) {
            self.chains.entry(name.clone()).or_default().refusing_policy = Some(path.to_owned());
        }
    }

    /// Returns `Accept` or `Refuse` with its file, or `None` if a new connection leaves the chain without a verdict.
    fn follow(&self, name: &ChainName, depth: usize, budget: &mut usize) -> Option<(RuleVerdict, &str)> {
        for (path, rule) in &self.chains.get(name)?.rules {
            *budget = budget.saturating_sub(1);
            if depth > JUMP_DEPTH_MAX || *budget == 0 {
                return Some((RuleVerdict::Refuse, path));
            }
            if !rule.may_meet_new_connection() {
                continue;
            }
            let mut ends = rule.verdict.map(|verdict| (verdict, path.as_str())).into_iter().chain(
                rule.jumps.iter().filter_map(|to| self.follow(&ChainName::new(&name.table, to), depth + 1, budget)),
            );
            match ends.find(|(verdict, _)| *verdict == RuleVerdict::Refuse || !rule.may_miss_server) {
                Some((RuleVerdict::Return, _)) => return None,
                None if rule.is_goto && !rule.may_miss_server => return None,
                None => {}
                end => return end,
            }
        }
        None
    }

    /// The file of a rule or a policy that may refuse every new connection. The rules must have been read for a single port.
    pub(super) fn find_refusal(&self) -> Option<String> {
        let mut budget = RULES_FOLLOWED_MAX;
        let mut first = self.chains.iter().filter(|(name, chain)| self.is_first(name, chain));
        first.find_map(|(name, chain)| match self.follow(name, 0, &mut budget) {
            Some((verdict, path)) => (verdict == RuleVerdict::Refuse).then(|| path.to_owned()),
            None => chain.refusing_policy.clone(),
        })
    }

    /// The chains at which incoming traffic may start. Another program may jump to a chain that no saved rule leads to.
    fn entrances(&self) -> Vec<ChainName> {
        let mut targets = BTreeSet::new();
        for (name, chain) in &self.chains {
            let jumps = chain.rules.iter().flat_map(|(_, rule)| &rule.jumps);
            targets.extend(jumps.map(|target| ChainName::new(&name.table, target)));
        }
        let may_be_attached = |name: &ChainName| {
            !targets.contains(name) && !OTHER_CHAINS.iter().any(|part| name.chain.to_lowercase().contains(part))
        };
        let entrances = self.chains.iter().filter(|(name, chain)| match self.direction {
            Direction::Inbound => chain.is_on_path.unwrap_or_else(|| may_be_attached(name)),
            Direction::Replies => self.is_first(name, chain),
        });
        entrances.map(|(name, _)| name.clone()).collect()
    }

    /// The file of a rule that may limit the server's clients.
    pub(super) fn find_limit(&self) -> Option<String> {
        // Many hosts limit only the connections that they open themselves.
        if self.direction == Direction::Replies {
            self.find_refusal()?;
        }
        let mut pending = self.entrances();
        let mut seen = BTreeSet::new();
        while let Some(name) = pending.pop() {
            let Some(chain) = self.chains.get(&name).filter(|_| seen.insert(name.clone())) else { continue };
            for (path, rule) in chain.rules.iter().filter(|(_, rule)| rule.may_apply()) {
                if rule.may_limit() {
                    return Some(path.clone());
                }
                pending.extend(rule.jumps.iter().map(|target| ChainName::new(&name.table, target)));
            }
        }
        None
    }
}
