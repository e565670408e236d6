//! A site that is down or paused: waiting files, few connections, and one mail for each cause.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::{smtp::SmtpServer, sshd::Sshd};
use tokio::net::{TcpListener, TcpStream};

use crate::common::{DEADLINE, Scene};

/// A port in front of a server, which drops all connections until it is opened.
#[derive(Default)]
pub(super) struct Switch {
    pub(super) is_open: AtomicBool,
    dropped: AtomicUsize,
}

impl Switch {
    pub(super) async fn start(target: u16) -> Result<(Arc<Self>, u16)> {
        let switch = Arc::new(Self::default());
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let shared = Arc::clone(&switch);
        let port = listener.local_addr()?.port();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                if !shared.is_open.load(Ordering::SeqCst) {
                    shared.dropped.fetch_add(1, Ordering::SeqCst);
                } else if let Ok(mut server) = TcpStream::connect(("127.0.0.1", target)).await {
                    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
                }
            }
        });
        Ok((switch, port))
    }
}

#[tokio::test]
async fn an_outage_causes_few_connections_and_one_mail_for_each_cause() -> Result<()> {
    const FILES: usize = 30;
    let (scene, sshd, smtp) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""), SmtpServer::start())?;
    let (switch, port) = Switch::start(sshd.port).await?;
    let key = &sshd.fingerprint;
    let folder = sshd.folder.path().display();
    let site = format!("--server sftp://127.0.0.1:{port} --secret-file {folder}/client user=partner host_keys={key}");
    scene.run(&format!("site add bank {site} retry_for=1s")).await?;
    scene
        .run(&format!("integration set mail relay --server {} from=files@example.org without_tls", smtp.plain_url))
        .await?;
    let notify = "--step 'notify mail=relay to=ops@example.org'";
    scene.run(&format!("route set alice --step 'send site=bank' --step on-failure {notify}")).await?;
    for kind in ["site.down", "site.up"] {
        scene.run(&format!("route add alice --kind {kind} {notify}")).await?;
    }
    assert!(scene.refusal("site set bank 'maintenance=Sun 02:00'").await?.contains("not a valid window"));

    scene.run("site pause bank --reason moving").await?;
    for number in 0..FILES {
        scene.upload(0, "alice", &format!("{number}.csv"), vec![1]).await?;
    }
    scene.shows("site show bank", &format!("moving; {FILES} files wait")).await?;
    scene.shows("transfer list", "for bank, paused by").await?;
    scene.shows("audit list", "integration.pause").await?;
    assert!(scene.metrics(0).await?.contains(&format!("flotilla_site_waiting_files{{integration=\"bank\"}} {FILES}")));
    assert_eq!(scene.run("doctor").await?.to_string().matches("bank: paused by").count(), 1);
    assert_eq!(switch.dropped.load(Ordering::SeqCst), 0, "nothing contacts a paused site");

    scene.run("site resume bank").await?;
    assert_eq!(scene.drained(0).await?.queue.dead, FILES as u64);
    assert!(switch.dropped.load(Ordering::SeqCst) < 25, "only the first released events connect");
    scene.shows("transfer list", "covers this outage of bank").await?;

    // New settings end an outage that has not been reported yet.
    let mails_with = async |subject: &str| {
        let has_come = |mails: &Vec<String>| mails.iter().any(|mail| mail.contains(subject));
        wait_until(&format!("a mail says '{subject}'"), DEADLINE, async || Ok(Some(smtp.mails()).filter(has_come)))
            .await
    };
    mails_with("bank is down").await?;

    switch.is_open.store(true, Ordering::SeqCst);
    scene.run("site set bank retry_for=1h").await?;
    scene.run("queue retry --all --state dead --yes").await?;
    let are_delivered = async || Ok((std::fs::read_dir(&sshd.root)?.count() == FILES).then_some(()));
    wait_until("all files are delivered", DEADLINE, are_delivered).await?;
    let mails = mails_with("bank answers again").await?;
    assert!(mails.iter().any(|mail| mail.contains("/console/integrations")), "{mails:?}");
    for subject in ["Flotilla: bank is down", "Flotilla: a route of alice has failed", "Flotilla: bank answers again"] {
        assert_eq!(mails.iter().filter(|mail| mail.contains(subject)).count(), 1, "{subject}: {mails:?}");
    }
    Ok(())
}
