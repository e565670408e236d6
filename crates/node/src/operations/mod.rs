//! Operations that this node runs for itself or for another node. There is one file per subject.
//!
//! | file | subject |
//! |---|---|
//! | `pki`, `approval` | keys and certificates, and whether a port may present one |
//! | `next_secret` | the new secret of a rotation |
//! | `hand_over`, `rebuild` | handing over the primary role; repairing the state |
//! | `connections` | connected partners |
//! | `doctor`, `log_lines` | examining the node; its recent log |

mod approval;
mod connections;
mod doctor;
mod hand_over;
mod log_lines;
mod next_secret;
mod pki;
mod rebuild;

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_actors::config_sync::ConfigSyncStatus;
use flotilla_actors::gmp::PoolStatus;
use flotilla_actors::supervision::Observer;
use flotilla_api::IntegrationCheck;
use flotilla_api::nodes::{NodeAnswer, NodeProblem, NodeRequest};
use flotilla_consensus::Consensus;
use flotilla_edge::Edges;
use flotilla_files::DiskProbe;
use flotilla_ldap::Directories;
use flotilla_mesh::Mesh;
use flotilla_model::{FailureText, IntegrationName, NodeId};
use flotilla_oidc::SignOns;
use flotilla_pki::SecretHandle;
use flotilla_telemetry::RecentLines;

pub(crate) use self::doctor::ContentCheck;
pub(crate) use self::pki::Keys;
use crate::data_dir::DataDir;
use crate::facts::Facts;
use crate::history::History;
use crate::removal::Removal;
use crate::setup::restore::OriginalCluster;
use flotilla_steps::HttpClients;

/// The components that operations use.
pub(crate) struct Operations {
    pub(crate) node: NodeId,
    pub(crate) dir: DataDir,
    pub(crate) consensus: Consensus,
    pub(crate) pool: Observer<PoolStatus>,
    pub(crate) sync: Observer<ConfigSyncStatus>,
    pub(crate) removal: Arc<Removal>,
    pub(crate) mesh: Mesh,
    pub(crate) probe: DiskProbe,
    pub(crate) secrets: SecretHandle,
    pub(crate) keys: Keys,
    /// The HTTP clients for webhooks.
    pub(crate) http: Arc<HttpClients>,
    pub(crate) recent_lines: RecentLines,
    pub(crate) history: History,
    pub(crate) facts: Arc<Facts>,
    pub(crate) directories: Arc<Directories>,
    pub(crate) sign_ons: Arc<SignOns>,
    pub(crate) edges: Arc<Edges>,
    pub(crate) services: Arc<flotilla_integrations::Services>,
    pub(crate) content_check: ContentCheck,
    /// Held while the state is being rebuilt.
    pub(crate) rebuilding: Arc<tokio::sync::Mutex<()>>,
}

impl Operations {
    /// Carries out a request.
    pub(crate) async fn carry_out(&self, request: NodeRequest) -> Result<NodeAnswer, NodeProblem> {
        match request {
            NodeRequest::HandOver { to } => self.hand_over(to).await,
            NodeRequest::Workers => {
                let pool = self.pool.get();
                let workers = u64::from(pool.workers);
                let busy = u64::from(pool.busy);
                let is_claiming = pool.claiming;
                let is_drained = pool.drained;
                Ok(NodeAnswer::Workers { workers, busy, is_claiming, is_drained })
            }
            NodeRequest::ExpectRemoval { is_expected } => {
                self.removal.expect(is_expected);
                Ok(NodeAnswer::Done)
            }
            NodeRequest::Connections { accounts, from, limit } => {
                Ok(self.list_connections(accounts.as_ref(), from, limit))
            }
            NodeRequest::EndConnection { id } => Ok(self.end_connection(id)),
            NodeRequest::CheckOriginal => self.check_original().await,
            NodeRequest::Digests => Ok(self.digests()),
            NodeRequest::Examine => Ok(NodeAnswer::Examined { examination: Box::new(self.examine().await) }),
            NodeRequest::Rebuild { from } => self.rebuild(from).await,
            NodeRequest::LogLines(request) => Ok(self.log_lines(&request)),
            NodeRequest::History { since_ms } => Ok(NodeAnswer::History(self.history.since(since_ms))),
            NodeRequest::Trend { since_ms, every_ms } => {
                Ok(NodeAnswer::History(self.history.trend(since_ms, every_ms)))
            }
            NodeRequest::Status => Ok(NodeAnswer::Status(Box::new(self.facts.status()))),
            NodeRequest::Pki(request) => self.pki(request).await.map(NodeAnswer::Pki),
            NodeRequest::TestIntegration { name } => Ok(self.test_integration(&name).await),
            NodeRequest::KeepNextSecret { secret } => self.keep_next_secret(&secret).await,
            NodeRequest::NextSecret { fingerprint } => self.next_secret(fingerprint).await,
            NodeRequest::ProbeSite { name, folder } => {
                let habits = Box::pin(self.services.probe_site(name.as_str(), &folder)).await;
                Ok(NodeAnswer::SiteProbed(habits.map_err(FailureText::of)))
            }
        }
    }

    async fn check_original(&self) -> Result<NodeAnswer, NodeProblem> {
        let state = self.consensus.view().state.clone();
        let secrets = self.secrets.current();
        let checked = OriginalCluster::check_for_copy(&self.dir, &secrets, &state).await;
        checked.map(|()| NodeAnswer::Done).map_err(|error| NodeProblem::wrong_state(error.to_string()))
    }

    /// Logs in to every server of an integration.
    async fn test_integration(&self, name: &IntegrationName) -> NodeAnswer {
        let check = |server: String, result: Result<String, FailureText>, took_ms: u64| IntegrationCheck {
            node: self.node,
            server,
            succeeded: result.is_ok(),
            detail: result.unwrap_or_else(|reason| reason.to_string()),
            took_ms,
        };
        // The settings may have been changed through another node a moment ago.
        let state = self.consensus.linearizable_view().await.unwrap_or_else(|_| self.consensus.view()).state.clone();
        let is_edge = |row: &flotilla_model::Integration| row.kind == flotilla_edge::KIND;
        if let Some(row) = state.integrations.get(name).filter(|row| is_edge(row) || row.kind == flotilla_oidc::KIND) {
            let started = std::time::Instant::now();
            let result = if is_edge(row) {
                self.edges.test(name).await.map_err(FailureText::of)
            } else {
                self.sign_ons.test(name).await.map_err(FailureText::of)
            };
            let took_ms = started.elapsed().as_millis() as u64;
            return NodeAnswer::IntegrationTested { checks: vec![check(row.urls.join(" "), result, took_ms)] };
        }
        let service = state.integrations.get(name).filter(|row| flotilla_api::Service::of(row).is_some());
        let checks = match (service, self.directories.named(name)) {
            (Some(row), _) => {
                let mut checks = self.services.test(name, row).await;
                // The way from an Edge to the server is the same for all nodes, and partners count rejected logins.
                if self.consensus.status().leader == Some(self.node) {
                    let further = Box::pin(self.services.test_each_edge(name, row, &checks)).await;
                    checks.extend(further);
                }
                checks
            }
            (None, Ok(directory)) => directory.test().await,
            (None, Err(error)) => {
                return NodeAnswer::IntegrationTested {
                    checks: vec![check(String::new(), Err(FailureText::of(error)), 0)],
                };
            }
        };
        let checks = checks.into_iter().map(|found| check(found.server, found.result, found.took_ms)).collect();
        NodeAnswer::IntegrationTested { checks }
    }

    /// The digests at common indexes and at the current one. In an idle cluster, all nodes are at the same index.
    fn digests(&self) -> NodeAnswer {
        let view = self.consensus.view();
        let recent = self.consensus.recent_digests().into_iter().map(|one| (one.index, one.digest));
        let mut digests: BTreeMap<u64, u64> = recent.collect();
        digests.insert(view.index, view.digest);
        NodeAnswer::Digests {
            digests: digests.into_iter().map(|(at, digest)| (at, format!("{digest:016x}"))).collect(),
        }
    }
}
