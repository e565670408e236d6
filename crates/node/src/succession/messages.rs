//! The requests between an old and a new site. They travel as JSON outside TLS, because the sites no longer trust each other's CAs.

use std::io;
use std::time::Duration;

use flotilla_mesh::{TcpNetwork, plain_call};
use flotilla_model::PromotionNotice;
use flotilla_tcp::Dialler;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// Asks what the receiver knows of the cluster with this id.
    Inquiry { cluster: String },
    Notice { notice: PromotionNotice },
    /// From an old node that has stopped.
    Receipt { receipts: Vec<String> },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Answer {
    /// The receiver belongs to the cluster in question. `is_closed`: a hand-over has closed that cluster.
    Member { has_primary: bool, is_closed: bool },
    /// The cluster in question was replaced.
    Replaced { notice: PromotionNotice },
    /// The receiver is stopping. There are no receipts if it could not record the notice.
    Stopping { receipts: Vec<String> },
    /// None of the receiver's secrets proves the notice.
    Unproven,
    /// The receiver belongs to another cluster.
    Stranger,
    Noted,
}

/// Sends a request to a cluster port.
pub(crate) async fn ask(dialler: &Dialler, address: &str, request: &Request, limit: Duration) -> io::Result<Answer> {
    let network = TcpNetwork::new(dialler.clone());
    let answer = plain_call(&network, address, &serde_json::to_vec(request)?, limit).await?;
    Ok(serde_json::from_slice(&answer)?)
}
