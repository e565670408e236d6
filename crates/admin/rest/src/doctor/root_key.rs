//! Warns if a copy of a node's data folder would include the key to it.

use flotilla_api::Finding;
use flotilla_api::nodes::RootKeyFacts;
use flotilla_model::NodeId;

use super::{fine, warning};

const CHECK: &str = "root key";

pub(super) fn judge(node: NodeId, facts: &RootKeyFacts) -> Finding {
    let remedy = Some("run flotilla root-key set on the node's host, and restart the node");
    match facts {
        RootKeyFacts::Unset => {
            warning(node, CHECK, "no root key: the cluster secret lies unprotected beside the data".to_owned(), remedy)
        }
        RootKeyFacts::InDataFolder { file } => {
            warning(node, CHECK, format!("{file} gives access to the root key, and lies in the data folder"), remedy)
        }
        RootKeyFacts::Outside { source } => fine(node, CHECK, format!("the node started with {source}")),
    }
}
