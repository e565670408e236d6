//! The cluster that a run uses: either a new one or an existing one.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result};
use flotilla_api::NodeRole;
use flotilla_client::{Client, Login};
use flotilla_local_cluster::{LocalCluster, NodeNetwork, free_base_port, tls_client_config};
use tokio::sync::watch;

use super::RunScenarioArguments;
use super::actions::ActionRunner;
use crate::collector::progress;
use crate::driver::{OwnCluster, Processes, Target, settled};
use crate::report::run::Mark;
use crate::scenario::{Scenario, TimedAction, TimelineAction};

pub(crate) struct RunCluster {
    pub(crate) target: Arc<Target>,
    /// Set if the harness started the cluster.
    pub(crate) cluster: Option<OwnCluster>,
    /// The program that the nodes run after an upgrade.
    pub(crate) binary: Option<PathBuf>,
    /// The program that the nodes started with, if it is a different one.
    pub(crate) previous: Option<PathBuf>,
    pub(crate) processes: Processes,
    /// The original parameter values of an existing cluster, restored after the run.
    former: Vec<(String, Option<String>)>,
    /// Removed on drop.
    _folder: Option<tempfile::TempDir>,
}

impl RunCluster {
    pub(crate) async fn open(arguments: &RunScenarioArguments, scenario: &Scenario) -> Result<Self> {
        let mut site = match &arguments.admin_url {
            Some(url) => Self::given(arguments, url).await?,
            None => Self::start(arguments, scenario).await?,
        };
        // Parameters are not restored on the harness's own cluster, so do not read them there: an older program may not have them yet.
        let touched = if site.cluster.is_none() { scenario.parameters_touched() } else { Default::default() };
        for name in touched {
            let known = site.target.ask(|client| client.parameter(name)).await;
            let known = known.with_context(|| format!("cannot read {name}"))?;
            site.former.push((name.to_owned(), (!known.is_default).then_some(known.value)));
        }
        match site.set_parameters(scenario).await {
            Ok(()) => Ok(site),
            Err(error) => {
                // Some parameters may already be set. The original error is more informative than a failure to restore them.
                let _ = site.close().await;
                Err(error)
            }
        }
    }

    /// The version of the first member. If the harness started that node, the path of its program follows, which names the build.
    pub(crate) async fn describe_program(&self) -> Result<String> {
        let status = self.target.ask(Client::cluster).await?;
        let member = status.nodes.first().context("the cluster has no members")?;
        let with_path = |cluster: &mut LocalCluster| {
            let node = cluster.nodes.iter().find(|node| node.admin_url() == member.admin_url)?;
            Some(format!("{} ({})", member.version, node.program().display()))
        };
        Ok(self.cluster.as_ref().and_then(|own| own.with(with_path)).unwrap_or_else(|| member.version.clone()))
    }

    pub(crate) async fn set_parameters(&self, scenario: &Scenario) -> Result<()> {
        for (name, value) in &scenario.cluster.parameters {
            let set = self.target.ask(|client| client.set_parameter(name, Some(value), None)).await;
            set.with_context(|| format!("cannot set {name}"))?;
        }
        Ok(())
    }

    async fn start(arguments: &RunScenarioArguments, scenario: &Scenario) -> Result<Self> {
        let folder = if arguments.dir.is_none() { Some(tempfile::tempdir()?) } else { None };
        let dir = match (&arguments.dir, &folder) {
            (Some(dir), _) => dir.clone(),
            (None, folder) => folder.as_ref().context("no folder")?.path().join("cluster"),
        };
        let nodes = scenario.cluster.nodes;
        progress(format!("starting a cluster of {nodes} nodes"));
        let binary = arguments.binary.path()?;
        let needs = |what: fn(&TimelineAction) -> bool| scenario.timeline.iter().any(|moment| what(&moment.action));
        let network = match (needs(TimelineAction::needs_names), needs(TimelineAction::needs_namespaces)) {
            (true, _) => NodeNetwork::named_namespaces(nodes)?,
            (false, true) => NodeNetwork::namespaces(nodes)?,
            (false, false) => NodeNetwork::Loopback,
        };
        let first = arguments.previous.as_ref().unwrap_or(&binary);
        let mut site = Self::start_own(network, first, &dir, nodes).await?;
        site.binary = Some(binary);
        site.previous.clone_from(&arguments.previous);
        site._folder = folder;
        Ok(site)
    }

    /// Starts a cluster for the harness's exclusive use, and waits until all nodes are full members.
    pub(crate) async fn start_own(network: NodeNetwork, binary: &Path, dir: &Path, nodes: u16) -> Result<Self> {
        let outside = network.outside();
        let port = free_base_port(nodes)?;
        Self::adopt(LocalCluster::start_at(network, binary, dir, nodes, port, &[], |_| {}).await?, outside).await
    }

    /// Takes over running nodes, which reach this machine at `outside`, and waits until all are full members.
    pub(crate) async fn adopt(cluster: LocalCluster, outside: IpAddr) -> Result<Self> {
        let processes = Processes::default();
        let own = OwnCluster::new(cluster, Arc::clone(&processes));
        let target = own.connect(outside)?;
        settled(&target).await?;
        Ok(Self {
            target,
            cluster: Some(own),
            binary: None,
            previous: None,
            processes,
            former: Vec::new(),
            _folder: None,
        })
    }

    async fn given(arguments: &RunScenarioArguments, url: &str) -> Result<Self> {
        let name = arguments.user.clone().context("--user is missing")?;
        let file = arguments.password_file.as_ref().context("--password-file is missing")?;
        let password = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
        let administrator = |url: &str| {
            let tls = tls_client_config(&arguments.ca_file)?;
            let login = Login::Password { name: name.clone(), password: password.trim_end().to_owned().into() };
            anyhow::Ok(Client::new(url, tls, login)?)
        };
        let status = administrator(url)?.cluster().await?;
        let nodes: Vec<_> = status.nodes.iter().filter(|node| node.role != NodeRole::Witness).collect();
        let target = Target::new(&arguments.ca_file.iter().cloned().collect())?;
        for (number, node) in (1..).zip(&nodes) {
            target.open(number, node.transfer_url.clone(), None, administrator(&node.admin_url)?)?;
        }
        let target = Arc::new(target);
        let processes = Processes::default();
        Ok(Self { target, cluster: None, binary: None, previous: None, processes, former: Vec::new(), _folder: None })
    }

    /// Performs a timeline without a scenario's loads, and returns what was done.
    pub(crate) async fn perform(&self, timeline: &[TimedAction]) -> Result<Vec<Mark>> {
        let binary = self.binary.clone();
        let previous = self.previous.clone();
        let action_runner = ActionRunner::new(
            Arc::clone(&self.target),
            self.cluster.clone(),
            binary,
            previous,
            Vec::new(),
            Instant::now(),
        );
        let (_never_stopped, stop) = watch::channel(false);
        let (marks, done) = action_runner.run(timeline, stop).await;
        done.map(|()| marks)
    }

    /// Stops a cluster that the harness started, or restores the settings of an existing one.
    pub(crate) async fn close(&mut self) -> Result<()> {
        if let Some(cluster) = self.cluster.take() {
            return cluster.close().await;
        }
        for (name, value) in &self.former {
            let set = self.target.ask(|client| client.set_parameter(name, value.as_deref(), None)).await;
            set.with_context(|| format!("cannot restore {name}"))?;
        }
        Ok(())
    }
}
