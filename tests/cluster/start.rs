//! `flotilla start`: empty nodes form one cluster, and a node that has lost its disk returns as a new member.

use std::fs::{self, File, Permissions};
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use flotilla_api::{ClusterStatus, NodeRole};
use flotilla_client::{Client, Login};
use flotilla_local_cluster::{NodePorts, free_base_port, https_client, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::common::{DEADLINE, binary, flotilla};

const FIRST_PASSWORD: &str = "the first password";

/// Three hosts that differ in their ports. Their processes are killed when this is dropped.
struct Hosts {
    folder: TempDir,
    ports: [NodePorts; 3],
    /// The number of hosts in `--peers`.
    listed: usize,
    processes: [Option<Child>; 3],
}

impl Hosts {
    fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let base_port = free_base_port(3)?;
        fs::write(folder.path().join("secret"), "6f1c0e8a4b7d2c9e5a3f8b1d7e4c2a90\n")?;
        fs::write(folder.path().join("other-secret"), "0000e8a4b7d2c9e5a3f8b1d7e4c2a906f\n")?;
        fs::write(folder.path().join("password"), FIRST_PASSWORD)?;
        for file in ["secret", "other-secret", "password"] {
            fs::set_permissions(folder.path().join(file), Permissions::from_mode(0o600))?;
        }
        Ok(Self {
            folder,
            ports: [1, 2, 3].map(|number| NodePorts::of(base_port, number)),
            listed: 3,
            processes: [None, None, None],
        })
    }

    fn dir(&self, host: usize) -> PathBuf {
        self.folder.path().join(format!("node-{host}"))
    }

    fn command(&self, host: usize, folder_of: usize, secret: &str) -> Command {
        self.command_at(host, folder_of, secret, "127.0.0.1")
    }

    fn command_at(&self, host: usize, folder_of: usize, secret: &str, bind: &str) -> Command {
        let NodePorts { cluster, admin, transfer, sftp } = self.ports[host];
        let peers = self.ports[..self.listed].iter().map(|ports| format!("127.0.0.1:{}", ports.admin));
        let peers = peers.collect::<Vec<_>>().join(",");
        let words = format!(
            "start --name 127.0.0.1 --bind {bind} --peers {peers} --join-secret-file {secret} --admin-password-file password \
             --dir node-{folder_of} --cluster-port {cluster} --admin-port {admin} --transfer-port {transfer} --sftp-port {sftp}"
        );
        let mut command = Command::new(binary());
        command.args(words.split(' ')).current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }

    fn start(&mut self, host: usize, secret: &str) -> Result<()> {
        let log = File::create(self.dir(host).with_extension("log"))?;
        self.processes[host] = Some(self.command(host, host, secret).stdout(log.try_clone()?).stderr(log).spawn()?);
        Ok(())
    }

    fn kill(&mut self, host: usize) -> Result<()> {
        if let Some(mut process) = self.processes[host].take() {
            process.kill()?;
            process.wait()?;
        }
        Ok(())
    }

    fn lose_disk(&mut self, host: usize) -> Result<()> {
        self.kill(host)?;
        Ok(fs::remove_dir_all(self.dir(host))?)
    }

    fn log(&self, host: usize) -> String {
        fs::read_to_string(self.dir(host).with_extension("log")).unwrap_or_default()
    }

    /// Waits until the host gives this reason for not being ready, and checks that it has no node.
    async fn waits(&self, host: usize, reason: &str) -> Result<()> {
        let url = format!("https://127.0.0.1:{}", self.ports[host].admin);
        let client = Client::new(&url, flotilla_pki::discovery_client_config()?, Login::None)?;
        let has_reason = async || Ok(client.ready().await?.reasons.concat().contains(reason).then_some(()));
        wait_until(reason, DEADLINE, has_reason).await.with_context(|| self.log(host))?;
        ensure!(self.log(host).contains(reason) && !self.dir(host).join("flotilla.toml").exists());
        Ok(())
    }

    fn run(&self, host: usize, arguments: &[&str]) -> Result<String> {
        let config = self.dir(host).join("flotilla.toml").display().to_string();
        let output = flotilla(&[arguments, &["--json", "--config", &config]].concat())?;
        ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Waits until the host sees exactly these nodes, and all of them vote.
    async fn has_voters(&self, host: usize, wanted: [u64; 3]) -> Result<()> {
        let looks = async || {
            let status: ClusterStatus = serde_json::from_str(&self.run(host, &["status"])?)?;
            let votes = |role| matches!(role, NodeRole::Primary | NodeRole::Secondary);
            let mut nodes: Vec<_> =
                status.nodes.iter().map(|node| (node.node.0, node.is_up && votes(node.role))).collect();
            nodes.sort_unstable();
            Ok((nodes == wanted.map(|node| (node, true))).then_some(()))
        };
        wait_until(&format!("{wanted:?} vote"), DEADLINE, looks).await.with_context(|| self.log(host))
    }

    fn file(&self, host: usize, method: reqwest::Method, password: &str) -> Result<reqwest::RequestBuilder> {
        let url = format!("https://127.0.0.1:{}/files/payment.xml", self.ports[host].transfer);
        let client = https_client(&[self.dir(host).join("pki/ca.pem")])?;
        Ok(client.request(method, url).basic_auth("acme", Some(password)))
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        (0..3).for_each(|host| drop(self.kill(host)));
    }
}

#[tokio::test]
async fn empty_nodes_form_one_cluster_and_a_lost_disk_returns_as_a_new_member() -> Result<()> {
    let mut hosts = Hosts::new()?;
    hosts.start(0, "secret")?;
    hosts.start(1, "secret")?;
    hosts.waits(0, &format!("{} cannot be reached", hosts.ports[2].admin)).await?;
    hosts.start(2, "other-secret")?;
    hosts.waits(0, "the join secrets differ").await?;
    hosts.waits(2, "the join secrets differ").await?;
    let mut stopped = hosts.processes[2].take().context("no process")?;
    kill_process(Pid::from_child(&stopped), Signal::TERM)?;
    assert!(stopped.wait()?.success());
    hosts.start(2, "secret")?;
    hosts.has_voters(0, [1, 2, 3]).await?;

    assert!(!hosts.log(0).contains(FIRST_PASSWORD));
    let url = format!("https://127.0.0.1:{}/api/v2.0/accounts", hosts.ports[0].admin);
    let login = https_client(&[hosts.dir(0).join("pki/ca.pem")])?.get(url).basic_auth("admin", Some(FIRST_PASSWORD));
    let refusal = login.send().await?.text().await?;
    assert!(refusal.contains("password-change-required"), "{refusal}");
    let account: serde_json::Value = serde_json::from_str(&hosts.run(0, &["account", "add", "acme"])?)?;
    let password = account["password"].as_str().context("no password")?;
    let contents = vec![7; 100_000];
    let upload = async || {
        Ok(Some(
            hosts.file(0, reqwest::Method::PUT, password)?.body(contents.clone()).send().await?.error_for_status()?,
        ))
    };
    wait_until("the file is stored", DEADLINE, upload).await?;

    // The first peer has created the cluster once, and must not do it again.
    hosts.lose_disk(0)?;
    hosts.start(0, "secret")?;
    hosts.has_voters(0, [2, 3, 4]).await?;
    let download = async || {
        Ok(Some(hosts.file(0, reqwest::Method::GET, password)?.send().await?.error_for_status()?.bytes().await?))
    };
    assert_eq!(wait_until("the file is served", DEADLINE, download).await?, contents);

    // A second process under the name of a member that is down.
    hosts.kill(2)?;
    let mut twin = hosts.command_at(2, 9, "secret", "127.0.0.2").stderr(Stdio::piped()).spawn()?;
    let first_line = twin.stderr.take().and_then(|log| BufReader::new(log).lines().next());
    twin.kill()?;
    twin.wait()?;
    let first_line = first_line.context("no log")??;
    assert!(first_line.contains("does not lead to this process"), "{first_line}");

    hosts.lose_disk(1)?;
    hosts.lose_disk(0)?;
    let mixed_up = hosts.command(0, 2, "secret").output()?;
    assert!(String::from_utf8_lossy(&mixed_up.stderr).contains("mount this node's own volume"), "{mixed_up:?}");
    hosts.start(0, "secret")?;
    hosts.start(1, "secret")?;
    hosts.waits(0, &format!("{} cannot be reached", hosts.ports[2].admin)).await?;
    hosts.start(2, "secret")?;
    hosts.waits(0, "cannot join yet").await?;

    hosts.kill(2)?;
    fs::remove_file(hosts.dir(2).join("flotilla.toml"))?;
    let damaged = hosts.command(2, 2, "secret").output()?;
    assert!(String::from_utf8_lossy(&damaged.stderr).contains("contains data of a node"), "{damaged:?}");
    Ok(())
}

#[tokio::test]
async fn a_stop_signal_between_the_creation_and_the_start_ends_the_node() -> Result<()> {
    let mut hosts = Hosts::new()?;
    hosts.listed = 1;
    let mut process = hosts.command(0, 0, "secret").stderr(Stdio::piped()).spawn()?;
    let pid = Pid::from_child(&process);
    let log = process.stderr.take().context("no log")?;
    let process = hosts.processes[0].insert(process);
    let mut lines = BufReader::new(log).lines().map_while(Result::ok);
    ensure!(lines.any(|line| line.contains("created cluster")), "no cluster was created");
    kill_process(pid, Signal::TERM)?;
    let status = wait_until("the node has ended", DEADLINE, async || Ok(process.try_wait()?)).await?;
    assert!(status.success(), "{status}");

    fs::remove_dir_all(hosts.dir(0))?;
    for file in ["password", "secret"] {
        fs::set_permissions(hosts.folder.path().join(file), Permissions::from_mode(0o644))?;
        let refusal = String::from_utf8(hosts.command(0, 0, "secret").output()?.stderr)?;
        assert!(refusal.contains(file) && refusal.contains("accessible to other users"), "{refusal}");
    }
    Ok(())
}
