//! A client's read position in each node's log.

use std::collections::BTreeMap;
use std::fmt;

use flotilla_model::NodeId;

/// The maximum number of nodes in a position, which is the maximum size of a cluster.
const NODES_MAX: usize = 100;

/// The time of the last line seen from each node, in microseconds since the Unix epoch. Its text form looks like `1-1795861442838123_2-…`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Position(BTreeMap<NodeId, u64>);

impl Position {
    /// The position at the given time on all nodes.
    pub(crate) fn at(now_us: u64, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        Self(nodes.into_iter().map(|node| (node, now_us)).collect())
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.split('_').take(NODES_MAX + 1).collect();
        if parts.len() > NODES_MAX {
            return None;
        }
        let of_one = |part: &str| {
            let (node, at_us) = part.split_once('-')?;
            Some((NodeId(node.parse().ok()?), at_us.parse().ok()?))
        };
        parts.into_iter().map(of_one).collect::<Option<_>>().map(Self)
    }

    /// The position of a node. An unlisted node, such as one that has just joined, gets the earliest position of the others.
    pub(crate) fn of(&self, node: NodeId) -> u64 {
        let named = self.0.get(&node).or_else(|| self.0.values().min());
        named.copied().unwrap_or(0)
    }

    pub(crate) fn advance(&mut self, node: NodeId, at_us: u64) {
        self.0.insert(node, at_us);
    }
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (node, at_us)) in self.0.iter().enumerate() {
            let separator = if index > 0 { "_" } else { "" };
            write!(formatter, "{separator}{node}-{at_us}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_round_trip_and_invalid_text_is_rejected() {
        let mut position = Position::at(17, [NodeId(1), NodeId(3)]);
        position.advance(NodeId(3), 20);
        assert_eq!(position.to_string(), "1-17_3-20");
        assert_eq!(Position::parse("1-17_3-20"), Some(position.clone()));
        assert_eq!([position.of(NodeId(3)), position.of(NodeId(2))], [20, 17], "one that is new");
        for text in ["", "1", "1-", "a-1", "1-2_", "1-2,3-4", &"1-1_".repeat(200)] {
            assert_eq!(Position::parse(text), None, "{text}");
        }
    }
}
