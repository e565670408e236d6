//! The tour's main page. The page also works while no node responds, because its buttons start the nodes again.

use std::time::Duration;

use askama::Template;
use flotilla_api::{ClusterStatus, NodeRole, Page, TransferView};
use serde::de::DeserializeOwned;

use super::configuration::display_name;
use super::journal::{Receiver, ReceiverCounts};
use super::nodes::DemoNode;
use super::tour::TourProgress;
use super::{Bank, BankReport};
use crate::output::or_dash;

/// A cluster without a majority responds slowly, and must not hold up the page.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Template)]
#[template(path = "demo/tour.html")]
pub(super) struct TourPage {
    bank: BankReport,
    administrator: String,
    administrator_password: String,
    progress: TourProgress,
    primary: Option<u64>,
    has_majority: bool,
    nodes: Vec<TourNode>,
    files: Vec<TourFile>,
    duplicate: Option<TourFile>,
    upload_failure: Option<String>,
    acknowledged: usize,
    host: ReceiverCounts,
    warehouse: ReceiverCounts,
    mails: usize,
}

struct TourNode {
    number: u16,
    is_running: bool,
    state: &'static str,
}

struct TourFile {
    transfer: u64,
    partner: String,
    name: String,
    node: String,
    state: String,
    is_rejected: bool,
}

impl TourPage {
    pub(super) async fn read(bank: &Bank) -> Self {
        let (status, files, duplicate) = tokio::join!(
            ask::<ClusterStatus>(bank, "cluster"),
            ask::<Page<TransferView>>(bank, "logs/transfers?limit=6"),
            read_duplicate(bank),
        );
        let progress = bank.tour.lock().clone();
        let upload_failure = bank.traffic.failure.lock().clone();
        let journal = bank.journal.lock();
        Self {
            bank: bank.report(),
            administrator: bank.administrator.clone(),
            administrator_password: bank.administrator_password.clone(),
            progress,
            primary: status.as_ref().and_then(|status| status.primary).map(|node| node.0),
            has_majority: bank.nodes.has_majority(),
            nodes: bank.nodes.all.iter().map(|node| node_row(node, status.as_ref())).collect(),
            files: files.into_iter().flat_map(|page| page.items).map(file_row).collect(),
            duplicate: duplicate.map(file_row),
            upload_failure,
            acknowledged: journal.acknowledged(),
            host: journal.counts(Receiver::Host),
            warehouse: journal.counts(Receiver::Warehouse),
            mails: bank.mailbox.newest_first().len(),
        }
    }

    /// The primary, unless the cluster still names a node that has just been killed.
    fn running_primary(&self) -> Option<u64> {
        self.primary.filter(|id| self.nodes.iter().any(|node| node.is_running && u64::from(node.number) == *id))
    }
}

async fn ask<T: DeserializeOwned>(bank: &Bank, path: &str) -> Option<T> {
    tokio::time::timeout(READ_TIMEOUT, bank.nodes.get::<T>(path)).await.ok()?.ok()
}

async fn read_duplicate(bank: &Bank) -> Option<TransferView> {
    ask(bank, &format!("logs/transfers/{}", bank.duplicate.get()?)).await
}

fn node_row(node: &DemoNode, status: Option<&ClusterStatus>) -> TourNode {
    let row = status.and_then(|status| status.nodes.iter().find(|row| row.admin_url == node.admin_url));
    let role = row.filter(|row| row.is_up).map(|row| row.role);
    let is_running = node.is_running();
    let state = if is_running { role.map_or("connecting", NodeRole::name) } else { "down" };
    TourNode { number: node.number, is_running, state }
}

fn file_row(transfer: TransferView) -> TourFile {
    TourFile {
        transfer: transfer.id.0,
        partner: display_name(&transfer.account).to_owned(),
        name: transfer.path.rsplit('/').next().unwrap_or_default().to_owned(),
        node: or_dash(transfer.worker_node),
        state: transfer.shown_state().to_owned(),
        is_rejected: transfer.is_rejected,
    }
}
