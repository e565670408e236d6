//! Judges one rule of nftables. A set in braces is one of its words.

use std::collections::BTreeMap;

use super::chains::{RuleFacts, RuleVerdict};
use super::ports::{ServerPorts, are_other_protocols, has_new_state, has_tcp, is_link_local, is_loopback};
use super::replies::Direction;

/// Words of statements that treat every client alike.
const NEUTRAL_WORDS: &str = "accept drop reject return continue counter log limit over packets bytes tcp reset";
/// Such words that are followed by a value.
const NEUTRAL_PAIRS: &str = "comment prefix level group rate burst with type name";
const REDIRECTIONS: [&str; 3] = ["redirect", "dnat", "tproxy"];
/// Behind a value, these words make it part of a larger expression.
const OPERATORS: [&str; 11] = [".", "&", "|", "^", "<<", ">>", "and", "or", "xor", "map", "vmap"];
/// The flags of TCP, from the lowest bit.
const TCP_FLAGS: [&str; 8] = ["fin", "syn", "rst", "psh", "ack", "urg", "ecn", "cwr"];
/// The flags of a connection's first packet.
const SYN: u8 = 0x2;

/// Reads `syn`, `(syn|ack)`, `0x12` or `0`.
fn flags_of(value: &str) -> Option<u8> {
    value.trim_matches(['(', ')']).split('|').try_fold(0, |flags, word| {
        let named = TCP_FLAGS.iter().position(|name| *name == word).map(|bit| 1_u8 << bit);
        let number = || match word.strip_prefix("0x") {
            Some(digits) => u8::from_str_radix(digits, 16).ok(),
            None => word.parse().ok().filter(|_| word == "0" || !word.starts_with('0')),
        };
        Some(flags | named.or_else(number)?)
    })
}

fn is_among(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|known| known == word)
}

/// The elements of a set or a single value, with commas between them.
pub(super) fn elements_of(value: &str) -> String {
    let elements = value.split(',').map(|element| element.trim_matches([' ', '\n', '{', '}', '"']));
    elements.filter(|element| !element.is_empty()).collect::<Vec<_>>().join(",")
}

/// The right side of a test such as `tcp dport != 22`.
struct Comparison<'a> {
    value: &'a str,
    is_negated: bool,
    rest: &'a [&'a str],
}

/// `None` unless the words begin with a plain comparison.
fn comparison<'a>(words: &'a [&'a str]) -> Option<Comparison<'a>> {
    let (is_negated, words) = match words {
        ["!=" | "ne", rest @ ..] => (true, rest),
        ["=", "=", rest @ ..] | ["eq", rest @ ..] => (false, rest),
        _ => (false, words),
    };
    let (value, rest) = words.split_first()?;
    let is_plain = !OPERATORS.contains(value) && rest.first().is_none_or(|next| !OPERATORS.contains(next));
    is_plain.then_some(Comparison { value, is_negated, rest })
}

struct RuleReader<'a> {
    facts: RuleFacts,
    sets: &'a BTreeMap<String, Vec<String>>,
    ports: &'a ServerPorts,
    direction: Direction,
}

impl RuleReader<'_> {
    fn test_port(&mut self, test: &Comparison<'_>) {
        self.facts.names_port = true;
        let set = test.value.strip_prefix('@').and_then(|name| self.sets.get(name));
        let listed = set.map_or_else(|| elements_of(test.value), |all| all.join(","));
        self.facts.may_miss_server |= !self.ports.always_match(&listed, test.is_negated);
        self.facts.is_for_other_traffic |= match test.value.strip_prefix('@') {
            Some(name) => {
                !test.is_negated && self.sets.get(name).is_some_and(|all| self.ports.are_outside(&all.join(",")))
            }
            None => self.ports.never_match(&elements_of(test.value), test.is_negated),
        };
    }

    fn test_loopback(&mut self, test: &Comparison<'_>) {
        let value = elements_of(test.value);
        let is_local = !test.is_negated && (value == "lo" || is_loopback(&value));
        self.facts.is_for_loopback |= is_local;
        self.facts.may_select_clients |= !is_local;
    }

    /// Keeps the verdict that a map of states or ports has for a new connection.
    fn read_verdict_map(&mut self, map: &str, is_of_states: bool) {
        let elements = elements_of(map);
        let mut entries = elements.split(',').filter_map(|entry| entry.split_once(':'));
        self.facts.may_select_clients |=
            is_of_states && entries.clone().any(|(key, _)| has_new_state(key.trim()).is_none());
        let entry = entries.find(|(key, _)| {
            if is_of_states { has_new_state(key.trim()) == Some(true) } else { !self.ports.are_outside(key.trim()) }
        });
        let Some((key, action)) = entry else {
            self.facts.spares_new_connections = true;
            return;
        };
        self.facts.verdict = RuleVerdict::of(action.trim());
        self.facts.is_goto = action.trim().starts_with("goto");
        let has_other_jumps = map.matches("jump").count() + map.matches("goto").count() > 1;
        self.facts.may_miss_server |= (has_other_jumps && self.facts.verdict.is_none())
            || !(is_of_states || self.ports.always_match(key.trim(), false));
    }

    /// Reads one test or statement, and returns the words behind it. `None` if it is not understood.
    fn read_part<'w>(&mut self, words: &'w [&'w str]) -> Option<&'w [&'w str]> {
        match words {
            // A verdict map may have any key, but only its jumps matter if the key is neutral.
            ["ct", "state", "vmap", map, rest @ ..] | ["tcp" | "th", "dport", "vmap", map, rest @ ..] => {
                self.read_verdict_map(map, words[0] == "ct");
                map.starts_with('{').then_some(rest)
            }
            ["tcp" | "th", "dport", rest @ ..] => {
                comparison(rest).inspect(|test| self.test_port(test)).map(|test| test.rest)
            }
            ["tcp" | "th", "sport", rest @ ..] if self.direction == Direction::Replies => {
                let test = comparison(rest)?;
                self.facts.test_client_port(&elements_of(test.value), test.is_negated);
                Some(test.rest)
            }
            ["ip", "daddr", address, rest @ ..] if self.direction == Direction::Replies && is_link_local(address) => {
                self.facts.is_for_other_traffic = true;
                Some(rest)
            }
            ["iif" | "iifname", rest @ ..]
            | ["meta", "iif" | "iifname", rest @ ..]
            | ["ip" | "ip6", "saddr" | "daddr", rest @ ..] => {
                comparison(rest).inspect(|test| self.test_loopback(test)).map(|test| test.rest)
            }
            ["meta", "l4proto", rest @ ..] | ["ip", "protocol", rest @ ..] | ["ip6", "nexthdr", rest @ ..] => {
                let test = comparison(rest)?;
                self.facts.is_for_other_traffic |= !test.is_negated && are_other_protocols(&elements_of(test.value));
                self.facts.may_miss_server |=
                    words[0] == "ip6" || test.is_negated || !has_tcp(&elements_of(test.value));
                Some(test.rest)
            }
            ["udp" | "icmp" | "icmpv6" | "igmp" | "sctp", "dport" | "sport" | "type" | "code", rest @ ..] => {
                self.facts.is_for_other_traffic = true;
                Some(rest)
            }
            ["ct", "state", rest @ ..] => {
                let test = comparison(rest)?;
                let has_new = has_new_state(&elements_of(test.value))?;
                // Behind an operator, a list without braces is the sum of its bits, which no packet has as its state.
                let has_operator = test.is_negated || ["=", "eq"].contains(&rest[0]);
                if has_new && has_operator && test.value.contains(',') && !test.value.starts_with('{') {
                    return None;
                }
                self.facts.spares_new_connections |= has_new == test.is_negated;
                Some(test.rest)
            }
            // Without parentheses, `&` takes only the first flag as its mask.
            ["tcp", "flags", "&", mask, ..] if mask.contains('|') && !mask.starts_with('(') => None,
            ["tcp", "flags", "&", mask, rest @ ..] => {
                let test = comparison(rest)?;
                self.facts.spares_new_connections |=
                    (flags_of(test.value)? == flags_of(mask)? & SYN) == test.is_negated;
                Some(test.rest)
            }
            // Without `==`, several flags may mean any of them.
            ["tcp", "flags", rest @ ..] => {
                let test = comparison(rest)?;
                let flags =
                    flags_of(test.value).filter(|flags| flags.count_ones() <= 1 || ["=", "eq"].contains(&rest[0]))?;
                self.facts.spares_new_connections |= (flags == SYN) == test.is_negated;
                Some(test.rest)
            }
            [verb @ ("jump" | "goto"), chain, rest @ ..] => {
                self.facts.is_goto = *verb == "goto";
                (!chain.starts_with(['{', '$'])).then_some(rest)
            }
            ["rate", "over", _, rest @ ..] => {
                self.facts.spares_new_connections = true;
                Some(rest)
            }
            ["with", "icmp" | "icmpv6" | "icmpx", "type", _, rest @ ..]
            | ["with", "icmp" | "icmpv6" | "icmpx", _, rest @ ..] => Some(rest),
            [word, _, rest @ ..] if is_among(NEUTRAL_PAIRS, word) => Some(rest),
            ["packets" | "bytes", count, rest @ ..] if count.parse::<u64>().is_ok() => Some(rest),
            [word, rest @ ..] if is_among(NEUTRAL_WORDS, word) => {
                self.facts.verdict = self.facts.verdict.or(RuleVerdict::of(word));
                Some(rest)
            }
            _ => None,
        }
    }
}

pub(super) fn facts_of(
    words: &[String],
    sets: &BTreeMap<String, Vec<String>>,
    ports: &ServerPorts,
    direction: Direction,
) -> RuleFacts {
    let words: Vec<String> = words.iter().map(|word| direction.view(word)).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut reader = RuleReader { facts: RuleFacts::default(), sets, ports, direction };
    let mut rest = words.as_slice();
    while let [first, behind @ ..] = rest {
        rest = reader.read_part(rest).unwrap_or_else(|| {
            reader.facts.may_select_clients = true;
            // The word behind an operator continues the expression, and so does not begin a test.
            if OPERATORS.contains(first) { behind.get(1..).unwrap_or_default() } else { behind }
        });
    }
    let mut facts = reader.facts;
    let unquoted = words.iter().filter(|word| !word.starts_with('"'));
    let all: Vec<&str> = unquoted.flat_map(|word| word.split_whitespace()).collect();
    let jumps = all.windows(2).filter(|pair| ["jump", "goto"].contains(&pair[0]));
    facts.jumps = jumps.map(|pair| pair[1].trim_matches('"').to_owned()).collect();
    if all.iter().any(|word| REDIRECTIONS.contains(word)) {
        facts.may_redirect_to_server = all.windows(2).any(|pair| pair[0] == "to" && ports.may_be_target(pair[1]));
    }
    facts
}
