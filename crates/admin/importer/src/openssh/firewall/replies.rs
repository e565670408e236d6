//! A rule that drops the server's replies limits its clients too. With each word replaced by its counterpart, such a rule reads like one
//! for new connections.

/// The packets for which the rules are read.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Direction {
    #[default]
    Inbound,
    Replies,
}

const COUNTERPARTS: [[&str; 2]; 11] = [
    ["--sport", "--dport"],
    ["--sports", "--dports"],
    ["--source-port", "--destination-port"],
    ["--source-ports", "--destination-ports"],
    ["-o", "-i"],
    ["--out-interface", "--in-interface"],
    ["ESTABLISHED", "NEW"],
    ["sport", "dport"],
    ["oif", "iif"],
    ["oifname", "iifname"],
    ["established", "new"],
];
/// These tests are understood only for a connection's first packet.
const FLAG_TESTS: [&str; 3] = ["--syn", "--tcp-flags", "flags"];

impl Direction {
    pub(super) const BOTH: [Self; 2] = [Self::Inbound, Self::Replies];

    /// The text of a rule, as it reads for these packets.
    pub(super) fn view(self, text: &str) -> String {
        if self == Self::Inbound {
            return text.to_owned();
        }
        let is_separator = |one: char| one.is_whitespace() || "{},:".contains(one);
        let mut mirrored = String::new();
        for piece in text.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let pair = COUNTERPARTS.iter().find(|pair| pair.contains(&word));
            mirrored += pair.map_or(word, |pair| pair[usize::from(pair[0] == word)]);
            if FLAG_TESTS.contains(&word) {
                mirrored += "-of-reply";
            }
            mirrored += &piece[word.len()..];
        }
        mirrored
    }

    /// Whether the packets pass this hook of nftables.
    pub(super) fn passes_hook(self, hook: &str) -> bool {
        let is_outbound = ["output", "postrouting", "egress"].contains(&hook);
        hook != "forward" && is_outbound == (self == Self::Replies)
    }

    /// The chains of iptables at which the packets start.
    pub(super) fn first_chains(self) -> [&'static str; 2] {
        match self {
            Self::Inbound => ["INPUT", "PREROUTING"],
            Self::Replies => ["OUTPUT", "POSTROUTING"],
        }
    }
}
