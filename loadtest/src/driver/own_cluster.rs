//! The cluster that the harness started, shared by overlapping actions. Its lock is held only briefly, never during a wait.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use flotilla_client::{Client, LocalToken, Login};
use flotilla_local_cluster::{LocalCluster, LocalNode, tls_client_config, wait_until};
use parking_lot::Mutex;

use super::target::{FilePorts, Target};

/// The manual's systemd unit, which lists the exit codes that prevent a restart.
const UNIT: &str = include_str!("../../../docs/examples/flotilla.service");

/// The nodes' process ids, in node order; `None` while a node is not running.
pub(crate) type Processes = Arc<Mutex<Vec<Option<u32>>>>;

#[derive(Clone)]
pub(crate) struct OwnCluster {
    cluster: Arc<Mutex<LocalCluster>>,
    processes: Processes,
}

impl OwnCluster {
    pub(crate) fn new(cluster: LocalCluster, processes: Processes) -> Self {
        let own = Self { cluster: Arc::new(Mutex::new(cluster)), processes };
        own.with(|_| ());
        own
    }

    /// Runs `act` on the cluster, then updates the sampler's list of processes.
    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut LocalCluster) -> T) -> T {
        let mut cluster = self.cluster.lock();
        let outcome = act(&mut cluster);
        *self.processes.lock() = cluster.nodes.iter().map(LocalNode::process_id).collect();
        outcome
    }

    /// Like [`Self::with`], for the node with this number.
    pub(crate) fn node<T>(&self, number: u16, act: impl FnOnce(&mut LocalNode) -> Result<T>) -> Result<T> {
        self.with(|cluster| {
            let node = cluster.nodes.iter_mut().find(|node| node.number == number);
            act(node.with_context(|| format!("there is no node {number}"))?)
        })
    }

    /// A node's index in the cluster's list.
    pub(crate) fn index(&self, number: u16) -> Result<usize> {
        let index = self.with(|cluster| cluster.nodes.iter().position(|node| node.number == number));
        index.with_context(|| format!("there is no node {number}"))
    }

    /// Starts a node, with `environment` added to the cluster's environment.
    pub(crate) fn start(&self, number: u16, environment: &[(String, String)]) -> Result<()> {
        let index = self.index(number)?;
        self.with(|cluster| cluster.start_node_with(index, environment))
    }

    /// Waits until a node exits, and returns its exit status.
    pub(crate) async fn ended(&self, number: u16, deadline: Duration) -> Result<ExitStatus> {
        let what = format!("the process of node {number} exits");
        wait_until(&what, deadline, async || self.node(number, LocalNode::has_ended)).await
    }

    /// Stops a node gracefully.
    pub(crate) async fn stop(&self, number: u16, deadline: Duration) -> Result<()> {
        self.node(number, |node| node.terminate())?;
        let status = self.ended(number, deadline).await?;
        anyhow::ensure!(status.success(), "node {number} exited with {status}");
        Ok(())
    }

    /// Kills the nodes. They are frozen first, so that none outlives another by the time that a process needs to exit.
    pub(crate) fn kill_together(&self, nodes: &[u16]) -> Result<()> {
        nodes.iter().try_for_each(|node| self.node(*node, |node| node.pause()))?;
        nodes.iter().try_for_each(|node| self.node(*node, LocalNode::kill))
    }

    /// Fails if a node has exited by itself.
    pub(crate) fn check_processes(&self) -> Result<()> {
        self.with(|cluster| {
            for node in &mut cluster.nodes {
                if let Some(status) = node.has_ended()? {
                    bail!(
                        "node {} exited with {status}; the last lines of its log:\n{}",
                        node.number,
                        node.log_tail(5)
                    );
                }
            }
            Ok(())
        })
    }

    /// Copies the nodes' logs into `dir`.
    pub(crate) fn keep_logs(&self, dir: &Path) -> Result<()> {
        self.with(|cluster| {
            // A node that never started has no log.
            for node in cluster.nodes.iter().filter(|node| node.log_file().exists()) {
                let copy = dir.join(format!("node-{}.log", node.number));
                std::fs::copy(node.log_file(), &copy).with_context(|| format!("cannot write {}", copy.display()))?;
            }
            Ok(())
        })
    }

    /// Restarts a node that exited on its own, as the service manager would, and returns its exit status. Fails if the service manager
    /// would not restart it.
    pub(crate) fn revive(&self, number: u16) -> Result<Option<ExitStatus>> {
        let Some(status) = self.node(number, LocalNode::has_ended)? else { return Ok(None) };
        if stays_ended(status) {
            let log = self.node(number, |node| Ok(node.log_tail(5)))?;
            bail!("node {number} exited with {status}, which prevents a restart; its log:\n{log}");
        }
        self.start(number, &[])?;
        Ok(Some(status))
    }

    /// The files of all CAs that the cluster's nodes currently trust.
    pub(crate) fn authorities(&self) -> BTreeSet<PathBuf> {
        let folders = self.with(|cluster| cluster.nodes.iter().map(|node| node.dir.join("pki")).collect::<Vec<_>>());
        let is_certificate = |file: &PathBuf| file.extension().is_some_and(|extension| extension == "pem");
        let trusted = |folder: &PathBuf| {
            // A node that has not been set up yet has no trusted CAs.
            let entries = std::fs::read_dir(folder.join("trust")).into_iter().flatten();
            entries.filter_map(|entry| Some(entry.ok()?.path())).filter(is_certificate).collect::<Vec<_>>()
        };
        let own = folders.iter().map(|folder| folder.join("ca.pem")).filter(|file| file.exists());
        own.chain(folders.iter().flat_map(trusted)).collect()
    }

    /// Makes all nodes available to clients. The nodes reach this machine at `outside`.
    pub(crate) fn connect(&self, outside: IpAddr) -> Result<Arc<Target>> {
        let count = u16::try_from(self.with(|cluster| cluster.nodes.len()))?;
        let mut target = Target::new(&self.authorities())?;
        target.outside = outside;
        (1..=count).try_for_each(|number| self.open(number, &target))?;
        Ok(Arc::new(target))
    }

    /// Makes a node available to clients, with the CAs that the cluster currently trusts.
    pub(crate) fn open(&self, number: u16, target: &Target) -> Result<()> {
        let authorities = self.authorities();
        let (gateway, url, dir) =
            self.node(number, |node| Ok((node.transfer_url(), node.admin_url(), node.dir.clone())))?;
        let tls = tls_client_config(&authorities.iter().collect::<Vec<_>>())?;
        let administrator = Client::new(&url, tls, Login::Local(LocalToken::load(&dir)?))?;
        target.trust(&authorities)?;
        let (host, ports) = self.node(number, |node| Ok((node.host(), node.ports)))?;
        let file_ports = FilePorts { sftp: (host, ports.sftp).into(), ftps: (host, ports.ftps()).into() };
        target.open(number, gateway, Some(file_ports), administrator)
    }

    /// The cluster's folder, where a test may keep its own files next to the nodes' folders.
    pub(crate) fn dir(&self) -> PathBuf {
        self.with(|cluster| cluster.dir.clone())
    }

    pub(crate) fn use_program(&self, number: u16, binary: &Path) -> Result<()> {
        self.node(number, |node| {
            node.use_program(binary);
            Ok(())
        })
    }

    /// Stops all nodes gracefully.
    pub(crate) async fn close(self) -> Result<()> {
        let cluster = Arc::into_inner(self.cluster).context("an action on the cluster is still running")?;
        cluster.into_inner().stop().await
    }
}

/// Whether systemd would leave a node stopped after this exit status.
pub(crate) fn stays_ended(status: ExitStatus) -> bool {
    let codes = UNIT.lines().find_map(|line| line.strip_prefix("RestartPreventExitStatus="));
    let mut codes = codes.unwrap_or_default().split(' ').filter_map(|code| code.parse::<i32>().ok());
    codes.any(|code| status.code() == Some(code))
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[test]
    fn a_removed_node_stays_down_and_a_killed_node_is_restarted() {
        let after = |code: i32| stays_ended(ExitStatus::from_raw(code << 8));
        assert!(after(2) && after(71));
        assert!(!after(0) && !after(70) && !stays_ended(ExitStatus::from_raw(9)));
    }
}
