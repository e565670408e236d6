//! Events with the same ordering key run one at a time across the cluster, whatever happens to the node that runs the first of them.

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use serde_json::json;
use tempfile::TempDir;

use crate::common::{DEADLINE, PASSWORD, Scene};

/// Each run writes its process id to `turns` for as long as it can act. A lock would not do: a killed process keeps it until the kernel
/// schedules its exit, which is late for a program with a low priority.
const SCRIPT: &str = "echo $$ >> turns\n\
    echo $FLOTILLA_EVENT >> runs\n\
    while [ -e hold ]; do sleep 0.05; echo $$ >> turns; done\n\
    echo $FLOTILLA_EVENT >> ends";

/// Three nodes on this machine, and a folder shared by the programs that they run.
struct Stage {
    scene: Scene,
    _commands: TempDir,
    seen: TempDir,
}

impl Stage {
    /// Node 3 runs the first of three events. That event does not finish until [`Stage::release`] is called.
    async fn start(is_apart: bool) -> Result<Self> {
        Self::start_with(is_apart, &["--command-idempotent"]).await
    }

    async fn start_with(is_apart: bool, options: &[&str]) -> Result<Self> {
        let commands = tempfile::tempdir()?;
        let seen = tempfile::tempdir()?;
        std::os::unix::fs::symlink("/bin/sh", commands.path().join("sh"))?;
        let variable = ("FLOTILLA_NODE__COMMANDS_DIR".to_owned(), commands.path().display().to_string());
        let scene = match is_apart {
            true => Scene::start_apart_with(3, &[variable]).await?,
            false => Scene::start_with(3, &[variable]).await?,
        };
        scene.partner("alice", &[]).await?;
        let script = format!("cd {}\n{SCRIPT}", seen.path().display());
        let route = ["route", "set", "alice", "--kind", "note.*", "--step", "command=sh"];
        let arguments = ["--command-argument", "-c", "--command-argument", &script];
        scene.cluster.command(0, &[&route[..], options, &arguments].concat()).await?;
        let stage = Self { scene, _commands: commands, seen };
        std::fs::write(stage.seen.path().join("hold"), "")?;
        for node in ["1", "2"] {
            stage.scene.cluster.command(0, &["tm", "stop", node]).await?;
        }
        for _ in 0..3 {
            stage.publish().await?;
        }
        stage.has_run(1).await?;
        for node in ["1", "2"] {
            stage.scene.cluster.command(0, &["tm", "start", node]).await?;
        }
        Ok(stage)
    }

    async fn publish(&self) -> Result<()> {
        let url = format!("{}/events", self.scene.cluster.nodes[2].transfer_url());
        let note = json!({ "kind": "note.new", "data": {}, "ordering_key": "k" });
        let request = self.scene.cluster.client().post(url).basic_auth("alice", Some(PASSWORD)).json(&note);
        let answer = request.send().await?;
        ensure!(answer.status().is_success(), "{}", answer.text().await?);
        Ok(())
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(self.seen.path().join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    async fn has_run(&self, times: usize) -> Result<()> {
        let what = format!("programs have begun {times} times");
        wait_until(&what, DEADLINE, async || Ok((self.lines("runs").len() >= times).then_some(()))).await
    }

    /// Another node has restarted the first event, which must have ended on node 3 by then. Now the remaining events may run.
    async fn others_go_on(&self) -> Result<()> {
        self.has_run(2).await?;
        std::fs::remove_file(self.seen.path().join("hold"))?;
        self.has_run(4).await
    }

    async fn check(self) -> Result<()> {
        self.scene.settled().await?;
        self.scene.drained(0).await?;
        let runs = self.lines("runs");
        let mut turns = self.lines("turns");
        turns.dedup();
        assert_eq!(turns.len(), runs.len(), "two ran at the same time; processes: {turns:?}, events: {runs:?}");
        assert!(runs.is_sorted() && runs.len() == 4, "{runs:?}");
        Ok(())
    }
}

#[tokio::test]
async fn a_node_whose_cable_is_pulled_stops_before_other_nodes_take_over() -> Result<()> {
    let stage = Stage::start(true).await?;
    stage.scene.cluster.nodes[2].cut()?;
    stage.others_go_on().await?;
    stage.scene.cluster.nodes[2].join()?;
    stage.check().await
}

#[tokio::test]
async fn programs_on_a_frozen_node_exit_before_other_nodes_take_over() -> Result<()> {
    let stage = Stage::start(false).await?;
    stage.scene.cluster.nodes[2].pause()?;
    stage.others_go_on().await?;
    stage.scene.cluster.nodes[2].resume()?;
    stage.check().await
}

#[tokio::test]
async fn programs_on_a_killed_node_exit_before_other_nodes_take_over() -> Result<()> {
    let mut stage = Stage::start(false).await?;
    stage.scene.cluster.nodes[2].kill()?;
    stage.others_go_on().await?;
    stage.scene.cluster.start_node(2)?;
    stage.scene.cluster.wait_ready(2).await?;
    stage.check().await
}

#[tokio::test]
async fn a_program_that_must_not_be_repeated_does_not_finish_on_a_frozen_node() -> Result<()> {
    let stage = Stage::start_with(false, &[]).await?;
    stage.scene.cluster.nodes[2].pause()?;
    let held = stage.scene.shows("queue list --state outcome-unknown", "may still take effect").await?;
    std::fs::remove_file(stage.seen.path().join("hold"))?;
    stage.scene.run(&format!("queue resolve {} --do-it-again", held["items"][0]["id"])).await?;
    stage.scene.drained(0).await?;
    stage.scene.cluster.nodes[2].resume()?;
    let is_idle = async || Ok((stage.scene.node_status(2).await?.gmp.busy == 0).then_some(()));
    wait_until("the node has dropped its run", DEADLINE, is_idle).await?;
    assert_eq!(stage.lines("ends"), stage.lines("runs")[1..]);
    Ok(())
}
