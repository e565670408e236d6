//! A copy that is restored with `--stopped` contacts no other system until an operator ends its isolation.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_model::Integration;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::as2_client::{ALICE, Draft, add_partner, partner_request, post};
use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, Scene, flotilla};
use crate::terminal::Terminal;

/// A port that counts connections and closes them.
pub(crate) struct CountingPort {
    pub(crate) port: u16,
    connections: Arc<AtomicUsize>,
}

impl CountingPort {
    /// Listens on `port`; 0 picks a free port.
    pub(crate) fn open(port: u16) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        let port = listener.local_addr()?.port();
        let connections = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&connections);
        // The thread ends with the test process.
        std::thread::spawn(move || {
            for _ in listener.incoming().flatten() {
                counted.fetch_add(1, Ordering::Relaxed);
            }
        });
        Ok(Self { port, connections })
    }

    pub(crate) fn count(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }
}

/// A cluster's backup archive, in a temporary folder.
pub(crate) struct Backup(TempDir);

impl Backup {
    pub(crate) async fn of(scene: &Scene) -> Result<Self> {
        let backup = Self(tempfile::tempdir()?);
        scene.cluster.command(0, &["backup", "--out", &backup.archive()]).await?;
        Ok(backup)
    }

    fn archive(&self) -> String {
        self.0.path().join("backup.tar").display().to_string()
    }

    /// Returns a running single-node cluster next to the original one, and the report of `restore`.
    pub(crate) async fn restore(&self, flags: &[&str], environment: &[(String, String)]) -> Result<(Scene, Value)> {
        let (mut scene, report) = self.restore_folder(flags, environment).await?;
        // The original stands for a cluster that is cut off from this node.
        if !flags.contains(&"--stopped") {
            std::fs::remove_file(scene.cluster.nodes[0].dir.join("original.json"))?;
        }
        scene.cluster.start_node(0)?;
        scene.cluster.wait_ready(0).await?;
        Ok((scene, report))
    }

    async fn restore_folder(&self, flags: &[&str], environment: &[(String, String)]) -> Result<(Scene, Value)> {
        // The scene of a new cluster supplies the folder and the ports.
        let mut scene = Scene::start_with(1, environment).await?;
        scene.cluster.nodes[0].kill()?;
        let dir = scene.cluster.nodes[0].dir.display().to_string();
        let ports = scene.cluster.nodes[0].ports;
        std::fs::remove_dir_all(&dir)?;
        let place = format!(
            "--name 127.0.0.1 --bind 127.0.0.1 --cluster-port {} --admin-port {} --transfer-port {} --sftp-port {}",
            ports.cluster, ports.admin, ports.transfer, ports.sftp
        );
        let archive = self.archive();
        let mut arguments = vec!["--json", "restore", &archive, "--dir", &dir];
        arguments.extend(place.split(' ').chain(flags.iter().copied()));
        let made = flotilla(&arguments)?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        scene.cluster.trust_all()?;
        Ok((scene, serde_json::from_slice(&made.stdout)?))
    }
}

/// Waits until a node's loops, which poll for work every second, have run twice.
pub(crate) async fn loops_have_looked(scene: &Scene, index: usize) -> Result<()> {
    let has_run = async || Ok((scene.node_status(index).await?.uptime_ms > 2_500).then_some(()));
    wait_until("the loops have looked for work", DEADLINE, has_run).await
}

/// Each command makes the cluster connect to `HOST` on its own.
const SYSTEMS: [&str; 11] = [
    "integration set site partner --server s3://files user=key endpoint=http://HOST --secret-stdin",
    "integration set site bucket --server s3://files user=key endpoint=http://HOST --secret-stdin",
    "integration set scanner av --server icap://HOST/scan",
    "integration set mail post --server smtp://HOST from=ft@example.org",
    "integration set tracking monitor --server http://HOST/events",
    "integration set tracking siem --server syslog+tls://HOST",
    "integration set tracking db --server postgres://flotilla@HOST/reports",
    "integration set-directory corp --server ldaps://HOST --bind-dn cn=ft --base-dn dc=org --partners cn=p --password-stdin",
    "integration set-sign-on sso --issuer https://HOST --client-id ft --partners banks --client-secret-stdin",
    "acme order --alias public --name ft.example.org --directory https://HOST/directory",
    "route set bob --step webhook=http://HOST/hook",
];

/// Returns the port to which the receipt will be sent.
async fn queue_as2_receipt(scene: &Scene) -> Result<CountingPort> {
    let port = CountingPort::open(0)?;
    let url = format!("http://127.0.0.1:{}/as2", port.port);
    scene.partner("shop", &[]).await?;
    add_partner(scene, "shop", json!({"receipt_urls": [url]})).await?;
    let message = Draft { receipt_url: Some(&url), ..Draft::new(ALICE, "1", "order.edi") }.seal(b"ISA*00*")?;
    post(scene, 0, &message).await?.error_for_status()?;
    Ok(port)
}

/// Returns the port to which the message will be sent. Call it after [`queue_as2_receipt`], which creates our identity.
async fn queue_as2_message(scene: &Scene) -> Result<CountingPort> {
    let port = CountingPort::open(0)?;
    let mut request = partner_request("store", "shop", json!({}))?;
    request["urls"] = json!([format!("http://127.0.0.1:{}/as2", port.port)]);
    crate::as2_sending::put_integration(scene, "store", &request).await?;
    scene.partner("orders", &["send site=store"]).await?;
    scene.upload(0, "orders", "order.edi", b"ISA*00*".to_vec()).await?;
    Ok(port)
}

/// A cluster that has every kind of integration, with work pending for each. Also returns each system's port.
pub(crate) async fn production() -> Result<(Scene, Vec<(&'static str, CountingPort)>)> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let mut ports = Vec::new();
    scene.run("tm stop --all").await?;
    for name in ["alice", "bob"] {
        scene.partner(name, &[]).await?;
    }
    for line in SYSTEMS {
        let port = CountingPort::open(0)?;
        scene.run_with_secret(&line.replace("HOST", &format!("127.0.0.1:{}", port.port)), "a secret").await?;
        ports.push((line, port));
    }
    scene.run("integration set store cold site=bucket larger_than=1kB").await?;
    scene.run("route set alice --step 'send site=partner'").await?;
    for name in ["alice", "bob"] {
        scene.upload(0, name, "before", vec![1; 100_000]).await?;
    }
    ports.push(("an AS2 receipt", queue_as2_receipt(&scene).await?));
    ports.push(("an AS2 message", queue_as2_message(&scene).await?));
    let rows = scene.run("integration list").await?;
    let kinds: BTreeSet<_> =
        rows.as_array().context("no list")?.iter().filter_map(|row| row["kind"].as_str()).collect();
    let without_server = [Integration::PGP_KEY, Integration::CALENDAR];
    for kind in Integration::SERVICES {
        ensure!(
            kinds.contains(kind) || without_server.contains(&kind),
            "add an integration of the kind {kind} to SYSTEMS"
        );
    }
    Ok((scene, ports))
}

#[tokio::test]
async fn a_stopped_copy_contacts_no_other_system_until_it_is_started() -> Result<()> {
    let (mut former, mut ports) = production().await?;
    let backup = Backup::of(&former).await?;
    former.cluster.nodes[0].kill()?;
    let former_node = CountingPort::open(former.cluster.nodes[0].ports.cluster)?;
    let traces = CountingPort::open(0)?;
    let environment = [
        ("FLOTILLA_TELEMETRY__OTLP_ENDPOINT".to_owned(), format!("http://127.0.0.1:{}", traces.port)),
        ("FLOTILLA_TELEMETRY__SAMPLE_RATIO".to_owned(), "1.0".to_owned()),
    ];
    ports.push(("traces", traces));
    let before: Vec<_> = ports.iter().map(|(_, port)| port.count()).collect();
    let contacted = || ports.iter().zip(&before).map(|((line, port), before)| (*line, port.count() > *before));

    let (mut copy, report) = backup.restore(&["--stopped", "--run-pending-steps"], &environment).await?;
    assert_eq!(report["is_isolated"], true);
    copy.cluster.nodes[0].kill()?;
    copy.cluster.start_node(0)?;
    copy.cluster.wait_ready(0).await?;
    let joined = copy.cluster.add_node().await?;
    assert_eq!(copy.get(joined, "alice", "before").await?.1.len(), 100_000);
    // Existing clusters accept uploads in a copy.
    copy.run("param set Delivery.whenInDoubt deliver").await?;
    copy.upload(joined, "bob", "since", vec![2]).await?;
    copy.run("acme renew public").await?;
    for name in ["partner", "av", "post", "db", "cold", "corp", "sso"] {
        assert!(copy.refusal(&format!("integration test {name}")).await?.contains("isolated copy"), "{name}");
    }
    assert!(copy.status_of(joined).await?.isolated_since.is_some());
    let config = copy.cluster.nodes[joined].config_file().display().to_string();
    for command in ["status", "doctor"] {
        let shown = String::from_utf8(flotilla(&[command, "--config", &config])?.stdout)?;
        assert!(shown.contains("flotilla processing start --all"), "{shown}");
    }
    let mut terminal = Terminal::typed(&["processing", "start", "--all", "--config", &config])?;
    terminal.shows("the question", |text| text.contains("End the isolation?")).await?;
    terminal.press("n\r")?;
    assert_eq!(terminal.ended().await?, Some(1), "{}", terminal.text());
    let login = copy.cluster.client().get(format!("{}/api/v2.0/cluster", copy.cluster.nodes[0].admin_url()));
    login.basic_auth(ADA, Some(ADAS_PASSWORD)).send().await?.error_for_status()?;
    loops_have_looked(&copy, joined).await?;
    assert_eq!(contacted().filter(|(_, is_contacted)| *is_contacted).collect::<Vec<_>>(), []);
    assert_eq!(copy.status_of(0).await?.queue.ready, 5);
    assert_eq!(former_node.count(), 0);

    copy.run("tm start --all").await?;
    wait_until("every system is contacted", DEADLINE, async || {
        let silent: Vec<_> = contacted().filter(|(_, is_contacted)| !is_contacted).collect();
        ensure!(silent.is_empty(), "{silent:?}");
        Ok(Some(()))
    })
    .await?;
    assert_eq!(copy.status_of(0).await?.isolated_since, None);
    // The first connection was the question whether the original works.
    wait_until("the copy announces itself", DEADLINE, async || Ok((former_node.count() > 1).then_some(()))).await
}

#[tokio::test]
async fn a_restored_node_starts_only_after_its_original_has_stopped() -> Result<()> {
    let mut original = Scene::start_with(1, &[]).await?;
    let (mut copy, _) = Backup::of(&original).await?.restore_folder(&[], &[]).await?;
    let config = copy.cluster.nodes[0].config_file().display().to_string();
    let refused = flotilla(&["run", "--config", &config])?;
    ensure!(
        refused.status.code() == Some(2) && String::from_utf8_lossy(&refused.stderr).contains("still works at"),
        "{refused:?}"
    );

    let (waived, _) = Backup::of(&original).await?.restore_folder(&["--run-pending-steps"], &[]).await?;
    let waived_config = waived.cluster.nodes[0].config_file().display().to_string();
    ensure!(flotilla(&["run", "--config", &waived_config])?.status.code() == Some(2));

    // The original refuses the inquiry, as it does after a change of its secret.
    let note = copy.cluster.nodes[0].dir.join("original.json");
    let mut members: serde_json::Value = serde_json::from_slice(&std::fs::read(&note)?)?;
    members["cluster_id"] = "0".repeat(32).into();
    std::fs::write(&note, members.to_string())?;
    let refused = flotilla(&["run", "--config", &config])?;
    ensure!(
        refused.status.code() == Some(2) && String::from_utf8_lossy(&refused.stderr).contains("a node answers at"),
        "{refused:?}"
    );

    // Without its time, the restore counts as an old one.
    members["restored_ms"].take().as_u64().context("the note has the time of the restore")?;
    let second = jiff::Timestamp::now().as_second();
    wait_until("the next second", DEADLINE, async || Ok((jiff::Timestamp::now().as_second() > second).then_some(())))
        .await?;
    std::fs::write(&note, members.to_string())?;
    original.cluster.nodes[0].kill()?;
    let refused = flotilla(&["run", "--config", &waived_config])?;
    ensure!(String::from_utf8_lossy(&refused.stderr).contains("has worked since this restore"), "{refused:?}");
    copy.cluster.start_node(0)?;
    copy.cluster.wait_ready(0).await?;
    ensure!(!note.exists());
    let shown = String::from_utf8(flotilla(&["doctor", "--json", "--config", &config])?.stdout)?;
    let continued =
        shown.split_once("restore at ").and_then(|(_, rest)| rest.split_once(',')).context(shown.clone())?.0;
    ensure!(continued.parse::<jiff::Timestamp>()?.as_second() > second, "the lost period ends at {continued}");
    Ok(())
}

#[tokio::test]
async fn an_original_that_returns_after_a_restore_stops_for_good() -> Result<()> {
    let mut original = Scene::start_with(1, &[]).await?;
    original.partner("alice", &[]).await?;
    original.partner("host", &[]).await?;
    original.run("route set alice --step publish=host").await?;
    let backup = Backup::of(&original).await?;
    original.cluster.nodes[0].kill()?;
    let (mut restored, _) = backup.restore_folder(&[], &[]).await?;
    restored.cluster.start_node(0)?;
    restored.cluster.wait_ready(0).await?;
    restored.shows("reserve old-site", "announced_at").await?;

    // The second restore knows the original only from the state of the first.
    let second = Backup::of(&restored).await?;
    restored.cluster.nodes[0].kill()?;
    let (mut restored, _) = second.restore_folder(&[], &[]).await?;
    restored.cluster.start_node(0)?;
    restored.cluster.wait_ready(0).await?;

    let config = original.cluster.nodes[0].config_file().display().to_string();
    let check_refusal = || {
        let refused = flotilla(&["run", "--config", &config])?;
        let reason = String::from_utf8_lossy(&refused.stderr);
        ensure!(refused.status.code() == Some(71) && reason.contains("has continued this cluster"), "{refused:?}");
        Ok(())
    };
    check_refusal()?;
    assert!(restored.run("reserve old-site --end-notices").await?["announced_at"].is_null());
    restored.cluster.nodes[0].kill()?;
    check_refusal()?;

    std::fs::remove_file(original.cluster.nodes[0].dir.join("continued.json"))?;
    original.cluster.start_node(0)?;
    original.cluster.wait_ready(0).await?;
    Ok(())
}

#[tokio::test]
async fn an_isolated_copy_acknowledges_no_upload() -> Result<()> {
    let original = Scene::start_with(1, &[]).await?;
    original.partner("alice", &[]).await?;
    let (copy, _) = Backup::of(&original).await?.restore(&["--stopped"], &[]).await?;
    let refusal = copy.upload(0, "alice", "pay.xml", b"100".to_vec()).await.err().context("the copy took the file")?;
    ensure!(format!("{refusal:#}").contains("accepts no uploads"), "{refusal:#}");
    Ok(())
}

#[tokio::test]
async fn a_second_restore_cannot_run_the_pending_steps_without_asking() -> Result<()> {
    let original = Scene::start_with(1, &[]).await?;
    let backup = Backup::of(&original).await?;
    backup.restore_folder(&["--run-pending-steps"], &[]).await?;
    let refusal = backup.restore_folder(&["--run-pending-steps"], &[]).await.err().context("restored twice")?;
    ensure!(refusal.to_string().contains("an earlier recovery has continued this cluster"), "{refusal}");
    Ok(())
}

#[tokio::test]
async fn a_backup_folder_takes_no_archive_of_an_isolated_copy() -> Result<()> {
    let original = Scene::start_with(1, &[]).await?;
    let folder = tempfile::tempdir()?;
    let command = format!("backup --out {}/", folder.path().display());
    original.run(&command).await?;
    let (copy, _) = Backup::of(&original).await?.restore(&["--stopped"], &[]).await?;
    let refusal = copy.refusal(&command).await?;
    ensure!(refusal.contains("backups of another cluster"), "{refusal}");
    Ok(())
}
