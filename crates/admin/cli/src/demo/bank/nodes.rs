//! REST requests to any running node. Starting the command line for each request would cost more than the idle cluster.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use flotilla_api::{BASE_PATH, ClusterStatus};
use flotilla_client::LocalToken;
use flotilla_local_cluster::LocalCluster;
use reqwest::{Method, RequestBuilder};
use serde::de::DeserializeOwned;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct DemoNode {
    pub(super) number: u16,
    pub(super) admin_url: String,
    pub(super) transfer_url: String,
    is_full: bool,
    token: LocalToken,
    is_running: AtomicBool,
}

impl DemoNode {
    pub(super) fn is_running(&self) -> bool {
        self.is_running.load(Ordering::Relaxed)
    }
}

pub(in crate::demo) struct DemoNodes {
    pub(super) all: Vec<DemoNode>,
    pub(super) client: reqwest::Client,
}

impl DemoNodes {
    pub(in crate::demo) fn of(cluster: &LocalCluster) -> Result<Self> {
        let mut all = Vec::new();
        for node in &cluster.nodes {
            all.push(DemoNode {
                number: node.number,
                admin_url: node.admin_url(),
                transfer_url: node.transfer_url(),
                is_full: node.place.is_full(),
                token: LocalToken::load(&node.dir)?,
                is_running: AtomicBool::new(true),
            });
        }
        Ok(Self { all, client: cluster.client().clone() })
    }

    /// Records which processes are running. A visitor may also kill one from a shell.
    pub(in crate::demo) fn observe(&self, cluster: &mut LocalCluster) {
        for (node, local) in self.all.iter().zip(&mut cluster.nodes) {
            let is_running = local.process_id().is_some() && matches!(local.has_ended(), Ok(None));
            node.is_running.store(is_running, Ordering::Relaxed);
        }
    }

    pub(in crate::demo) async fn status(&self) -> Result<ClusterStatus> {
        self.get("cluster").await
    }

    pub(super) fn has_majority(&self) -> bool {
        self.all.iter().filter(|node| node.is_running()).count() * 2 > self.all.len()
    }

    /// The running nodes, without the witness.
    pub(super) fn serving(&self) -> Vec<&DemoNode> {
        self.all.iter().filter(|node| node.is_full && node.is_running()).collect()
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        Ok(serde_json::from_str(&self.send_to_any(Method::GET, path, |request| request).await?)?)
    }

    /// Only for a request that may be repeated. A node that was just started does not listen yet.
    pub(super) async fn send_to_any(
        &self,
        method: Method,
        path: &str,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<String> {
        let mut failure = anyhow!("no node is running");
        for node in self.serving() {
            match send(complete(self.request_to(node, method.clone(), path))).await {
                Ok(text) => return Ok(text),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Begins a change, which goes to one node only.
    pub(super) fn request(&self, method: Method, path: &str) -> Result<RequestBuilder> {
        let node = self.serving().into_iter().next().context("no node is running")?;
        Ok(self.request_to(node, method, path))
    }

    fn request_to(&self, node: &DemoNode, method: Method, path: &str) -> RequestBuilder {
        let request = self.client.request(method, format!("{}{BASE_PATH}/{path}", node.admin_url));
        request.bearer_auth(node.token.expose()).timeout(REQUEST_TIMEOUT)
    }
}

/// Returns the body of a successful response.
pub(super) async fn send(request: RequestBuilder) -> Result<String> {
    let response = request.send().await?;
    let status = response.status();
    let text = response.text().await?;
    ensure!(status.is_success(), "the node responded with {status}: {text}");
    Ok(text)
}
