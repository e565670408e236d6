//! Resolves the member that a command refers to.

use anyhow::Result;
use flotilla_api::{NodeId, ServerView};
use flotilla_client::Client;

use super::call;
use crate::cli::NodeName;
use crate::exit::{USAGE, coded};
use crate::output::list;

/// Returns the member's id. Hosts are looked up in the `servers` list, since a replaced host gets a new id.
pub(super) async fn member(client: &Client, name: &NodeName) -> Result<NodeId> {
    match name {
        NodeName::Id(id) => Ok(NodeId(*id)),
        NodeName::Host(host) => on_host(&call(client.servers().await)?, host),
    }
}

/// Like [`member`], for an optional name.
pub(super) async fn member_if_named(client: &Client, name: Option<&NodeName>) -> Result<Option<NodeId>> {
    match name {
        Some(name) => member(client, name).await.map(Some),
        None => Ok(None),
    }
}

fn on_host(rows: &[ServerView], host: &str) -> Result<NodeId> {
    let there: Vec<NodeId> =
        rows.iter().filter(|row| row.host.eq_ignore_ascii_case(host)).map(|row| row.node).collect();
    match there[..] {
        [node] => Ok(node),
        [] => {
            let hosts: Vec<&str> = rows.iter().map(|row| row.host.as_str()).collect();
            Err(coded(USAGE, format!("no node runs on host {host:?}: the nodes run on {}", list(&hosts))))
        }
        _ => Err(coded(USAGE, format!("nodes {} are on the host {host}: select one by its id", list(&there)))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_name_identifies_a_node_only_if_it_is_unambiguous() {
        let row = |node, host: &str| ServerView {
            position: 0,
            node: NodeId(node),
            host: host.to_owned(),
            admin_url: format!("https://{host}:8444"),
            leaving: None,
            zone: None,
        };
        let rows = [row(1, "ft1.example.org"), row(4, "ft2.example.org"), row(5, "ft2.example.org")];
        assert_eq!(on_host(&rows, "FT1.example.org").unwrap(), NodeId(1));
        let several = on_host(&rows, "ft2.example.org").unwrap_err().to_string();
        assert!(several.contains("nodes 4, 5"), "{several}");
        assert!(on_host(&rows, "ft3").unwrap_err().to_string().contains("ft1.example.org"));
    }
}
