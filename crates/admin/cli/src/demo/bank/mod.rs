//! The example bank at work. The demo's process plays everybody around the cluster, over the same ports as real partners and sites.
//!
//! | file | subject |
//! |---|---|
//! | `configuration` | the example bank, adapted to this machine |
//! | `identity`, `ports` | the demo's secrets, certificate and listeners |
//! | `nodes`, `balancer` | requests and connections to any running node |
//! | `traffic`, `incidents` | the customers' files; the duplicate and the missed deadline |
//! | `receiver`, `journal` | the two sites, and their count of payments |
//! | `mailbox`, `mail` | the mail server, and one decoded mail |
//! | `tour`, `tour_page` | the tour's addresses and controls, and its main page |

mod balancer;
mod configuration;
mod identity;
mod incidents;
mod journal;
mod mail;
mod mailbox;
mod nodes;
mod ports;
mod receiver;
mod tour;
mod tour_page;
mod traffic;

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::{Context, Result};
use flotilla_local_cluster::LocalCluster;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use crate::output::remark;
use crate::progress::Progress;
use identity::BankIdentity;
use journal::{PaymentJournal, Receiver};
use mailbox::Mailbox;
pub(super) use nodes::DemoNodes;
pub(super) use ports::Ports;
use tour::TourProgress;
use traffic::BankTraffic;

const FOLDER: &str = "bank";

/// The bank's part of the demo's report.
#[derive(Debug, Serialize)]
pub(crate) struct BankReport {
    pub(super) tour_url: String,
    pub(super) console_url: String,
    pub(super) partner_url: String,
    /// The certificate of these three addresses.
    certificate_file: PathBuf,
    pub(super) partner_password: String,
}

/// A button's effect on the node with this index.
#[derive(Clone, Copy)]
pub(super) enum ProcessAction {
    Kill(usize),
    Start(usize),
}

/// A request of the tour to the demo's foreground, which owns the processes.
pub(super) struct NodeOrder {
    pub(super) action: ProcessAction,
    pub(super) done: oneshot::Sender<Result<()>>,
}

/// The state that the bank's servers share. The servers end with the process, so deliveries can finish while the nodes shut down.
pub(super) struct Bank {
    folder: PathBuf,
    identity: BankIdentity,
    ports: Ports,
    nodes: Arc<DemoNodes>,
    orders: mpsc::Sender<NodeOrder>,
    administrator: String,
    administrator_password: String,
    journal: Mutex<PaymentJournal>,
    mailbox: Arc<Mailbox>,
    traffic: BankTraffic,
    /// The transfer that the tour asks the visitor to decide.
    duplicate: OnceLock<u64>,
    tour: Mutex<TourProgress>,
}

/// The mail server of a bank that has run before. The nodes check it as soon as they start.
pub(super) struct EarlyMailbox(Arc<Mailbox>);

impl EarlyMailbox {
    pub(super) fn open(dir: &Path, base_port: u16) -> Result<Option<Self>> {
        let folder = dir.join(FOLDER).join("mail");
        let ports = Ports::of(base_port);
        if !folder.exists() || ports.first_busy().is_some() {
            return Ok(None);
        }
        serve_mailbox(folder, &ports).map(|mailbox| Some(Self(mailbox)))
    }
}

fn serve_mailbox(folder: PathBuf, ports: &Ports) -> Result<Arc<Mailbox>> {
    let mailbox = Arc::new(Mailbox::open(folder)?);
    mailbox::serve(ports.mail, mailbox.clone())?;
    Ok(mailbox)
}

impl Bank {
    /// Sets up or resumes the bank. Returns `None` if the cluster has to run without it.
    pub(super) async fn open(
        cluster: &LocalCluster,
        nodes: Arc<DemoNodes>,
        orders: mpsc::Sender<NodeOrder>,
        early: Option<EarlyMailbox>,
        progress: &Progress,
    ) -> Result<Option<Arc<Self>>> {
        let folder = cluster.dir.join(FOLDER);
        if !folder.exists() {
            remark("the example bank is left out, because it would change this cluster's settings; use a new --dir");
            return Ok(None);
        }
        let ports = Ports::of(cluster.layout.base_port);
        if let Some(address) = ports.first_busy().filter(|_| early.is_none()) {
            remark(&format!("the example bank is left out, because {address} is in use; free it, and start again"));
            return Ok(None);
        }
        progress.say("opening the example bank");
        let mailbox = early.map_or_else(|| serve_mailbox(folder.join("mail"), &ports), |early| Ok(early.0))?;
        let bank = Arc::new(Self {
            identity: BankIdentity::load_or_create(&folder)?,
            ports,
            nodes,
            orders,
            administrator: cluster.layout.administrator.clone(),
            administrator_password: cluster.layout.administrator_password.clone(),
            journal: Mutex::new(PaymentJournal::open(&folder.join("journal.jsonl"))?),
            mailbox,
            traffic: BankTraffic::default(),
            duplicate: OnceLock::new(),
            tour: Mutex::default(),
            folder,
        });
        receiver::serve(&bank, Receiver::Host)?;
        balancer::serve(&bank, cluster, bank.ports.console, |ports| ports.admin)?;
        balancer::serve(&bank, cluster, bank.ports.partners, |ports| ports.transfer)?;
        tour::serve(&bank)?;
        configuration::apply_once(&bank, cluster).await?;
        progress.say("sending the first payments");
        // A visitor may have changed the bank in an earlier run, which must not keep the demo from starting.
        if let Err(error) = incidents::cause(&bank, cluster).await {
            remark(&format!("the tour is incomplete: {error:#}; use a new --dir for an unchanged bank"));
        }
        Ok(Some(bank))
    }

    pub(super) fn report(&self) -> BankReport {
        BankReport {
            tour_url: format!("https://{}/{}/", self.ports.tour, self.identity.tour_key),
            console_url: format!("https://{}/console", self.ports.console),
            partner_url: format!("https://{}", self.ports.partners),
            certificate_file: self.folder.join(identity::CERTIFICATE_FILE),
            partner_password: self.identity.partner_password.clone(),
        }
    }

    /// Sends the customers' files until the future is dropped.
    pub(super) async fn send_files(self: Arc<Self>) {
        traffic::run(&self).await;
    }
}

/// Marks a new cluster as the bank's. Any other cluster may have settings of its own, or the formats of an earlier release.
pub(super) fn reserve(dir: &Path) -> Result<()> {
    let folder = dir.join(FOLDER);
    std::fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))
}

/// Leaves the cluster to its user, unless the bank has already been set up.
pub(super) fn cancel_reservation(dir: &Path) {
    // Only an empty folder can be removed.
    let _ = std::fs::remove_dir(dir.join(FOLDER));
}
