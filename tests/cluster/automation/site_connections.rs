//! Logins and simultaneous connections of three nodes, counted in front of the site.

use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::{counting_relay::CountingRelay, sshd::Sshd};
use futures::future::try_join_all;

use crate::common::{DEADLINE, Scene};

/// A cluster whose account `alice` sends each file to the site `bank`.
struct Bank {
    scene: Scene,
    sshd: Sshd,
    relay: CountingRelay,
}

impl Bank {
    async fn start(nodes: u16, settings: &str) -> Result<Self> {
        let (scene, sshd) = tokio::try_join!(Scene::automated(nodes, &[]), Sshd::start(""))?;
        let relay = CountingRelay::start(sshd.port).await?;
        let key = &sshd.fingerprint;
        let folder = sshd.folder.path().display();
        let site = format!("--server sftp://127.0.0.1:{} --secret-file {folder}/client user=partner", relay.port);
        scene.run(&format!("integration set site bank {site} host_keys={key} {settings}")).await?;
        scene.run("route set alice --step 'send site=bank'").await?;
        Ok(Self { scene, sshd, relay })
    }

    /// Uploads files through all three nodes at the same time, and waits until they are delivered.
    async fn send_from_all(&self, prefix: &str, count_each: usize) -> Result<()> {
        let upload = async |index: usize| {
            for number in 0..count_each {
                self.scene.upload(index, "alice", &format!("{prefix}-{index}-{number}"), vec![1]).await?;
            }
            assert_eq!(self.scene.drained(index).await?.queue.dead, 0);
            anyhow::Ok(())
        };
        try_join_all((0..3).map(upload)).await.map(drop)
    }

    fn delivered(&self) -> Result<usize> {
        Ok(std::fs::read_dir(&self.sshd.root)?.count())
    }

    async fn wait_for_open(&self, count: usize) -> Result<()> {
        let has_count = async || Ok((self.relay.counts().open == count).then_some(()));
        wait_until("the site has the expected connections", DEADLINE, has_count).await
    }

    /// The sum of a metric of the site on one node.
    async fn metric(&self, index: usize, name: &str) -> Result<usize> {
        let text = self.scene.metrics(index).await?;
        let start = format!("flotilla_integration_{name}{{");
        let lines = text.lines().filter(|line| line.starts_with(&start));
        Ok(lines.filter_map(|line| line.rsplit(' ').next()?.parse::<usize>().ok()).sum())
    }
}

#[tokio::test]
async fn a_route_needs_few_logins_and_idle_connections_are_closed() -> Result<()> {
    let bank = Bank::start(3, "").await?;
    let mut batches = 0;
    // The first batches open the connections. A stalled machine may cost further logins, because the check before a reuse times out.
    let logins = loop {
        let before = bank.relay.counts().total;
        batches += 1;
        bank.send_from_all(&format!("a{batches}"), 4).await?;
        if bank.relay.counts().total == before {
            break before;
        }
        assert!(batches < 25, "no twelve files in a row were sent without a login");
    };
    assert_eq!(bank.delivered()?, 12 * batches);
    assert!(bank.relay.counts().open <= 12, "each node has four connections");
    let counted = try_join_all((0..3).map(|index| bank.metric(index, "logins_total"))).await?;
    assert_eq!(counted.iter().sum::<usize>(), logins);

    bank.scene.run("integration test bank").await?;
    assert_eq!(bank.relay.counts().total, logins + 3, "a test always logs in");
    bank.scene.run("integration change bank idle_timeout=1s").await?;
    bank.wait_for_open(0).await?;
    bank.send_from_all("b", 1).await?;
    bank.wait_for_open(0).await?;

    bank.scene.run("integration change bank idle_timeout=15m").await?;
    bank.relay.admit_only_one();
    let uploads = AtomicUsize::new(0);
    wait_until("a node that an idle connection has locked out delivers in its first attempt", DEADLINE, async || {
        let number = uploads.fetch_add(1, Ordering::Relaxed);
        let refused = bank.relay.counts().refused;
        let transfer = bank.scene.upload(number % 3, "alice", &format!("c{number}"), vec![1]).await?;
        let ended = bank.scene.ended(number % 3, transfer).await?;
        let is_first_attempt = ended.failure.is_none() && ended.steps.len() == 1;
        Ok((is_first_attempt && bank.relay.counts().refused > refused).then_some(()))
    })
    .await
}

#[tokio::test]
async fn three_nodes_share_a_single_connection_and_outlive_its_holder() -> Result<()> {
    let mut bank = Bank::start(3, "max_connections=1").await?;
    bank.scene.run("integration test bank").await?;
    bank.send_from_all("a", 5).await?;
    // The node that has delivered a file keeps the slot, unless another node is still asking for it.
    bank.scene.process("last", "x").await?;
    let open = try_join_all((0..3).map(|index| bank.metric(index, "connections"))).await?;
    let holder = open.iter().position(|count| *count == 1).unwrap_or(0);
    bank.scene.cluster.nodes[holder].kill()?;
    let survivor = (holder + 1) % 3;
    let transfer = wait_until("the other nodes accept a file", DEADLINE, async || {
        bank.scene.upload(survivor, "alice", "b", vec![1]).await.map(Some)
    });
    bank.scene.ended(survivor, transfer.await?).await?;
    assert_eq!((bank.delivered()?, bank.relay.counts().open_max), (17, 1));
    Ok(())
}

#[tokio::test]
async fn steps_that_wait_for_a_connection_leave_the_workers_to_other_events() -> Result<()> {
    let bank = Bank::start(1, "max_connections=1 max_rate=1kB").await?;
    // This upload keeps the connection for longer than the test runs.
    bank.scene.upload(0, "alice", "slow", vec![1; 1_000_000]).await?;
    bank.wait_for_open(1).await?;
    for number in 0..8 {
        bank.scene.upload(0, "alice", &format!("waiting{number}"), vec![1]).await?;
    }
    bank.scene.partner("bob", &[]).await?;
    bank.scene.ended(0, bank.scene.upload(0, "bob", "other", vec![1]).await?).await?;
    bank.scene.shows("queue list", "waiting for a free connection to bank").await?;
    assert_eq!(bank.relay.counts().total, 1);
    Ok(())
}
