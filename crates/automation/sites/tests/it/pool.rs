//! The reuse of connections, counted in front of OpenSSH.

use std::io;
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use flotilla_sites::{Chunks, ConnectionPool, Site, SiteConfig, Source};
use flotilla_test_servers::counting_relay::CountingRelay;
use flotilla_test_servers::sshd::Sshd;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use tokio::sync::Notify;

use crate::support::{TestFile, changed, config, read};

async fn start() -> Result<(Sshd, CountingRelay, SiteConfig)> {
    let sshd = Sshd::start("").await?;
    let relay = CountingRelay::start(sshd.port).await?;
    let mut site = config(format!("sftp://127.0.0.1:{}", relay.port), Sshd::USER, Sshd::PASSWORD);
    site.settings.host_keys = vec![sshd.fingerprint.clone()];
    Ok((sshd, relay, site))
}

#[tokio::test]
async fn steps_share_one_login_unless_the_idle_timeout_is_zero() -> Result<()> {
    for (idle_timeout, logins) in [(None, 1), (Some("0s".parse().unwrap()), 9)] {
        let (_sshd, relay, site) = start().await?;
        let site = Site::new(changed(site, |site| site.settings.idle_timeout = idle_timeout))?;
        assert!(site.has_login_turns());
        site.overlap_unpooled_logins(true);
        assert_eq!(site.has_login_turns(), logins == 1);
        for (name, length) in [("a", 0), ("b", 1000), ("c", 3_000_000)] {
            let sent = TestFile::new(name, length).send(&site.connect().await?).await?;
            assert!(site.connect().await?.list("", false).await?.contains(&sent));
            let chunks = site.connect().await?.download(&sent, None).chunks;
            assert_eq!(chunks.try_collect::<Vec<_>>().await?.concat().len(), length);
        }
        assert_eq!(relay.counts().total, logins);
    }
    Ok(())
}

#[tokio::test]
async fn a_silently_dropped_connection_is_replaced_before_it_is_used() -> Result<()> {
    let (_sshd, relay, site) = start().await?;
    // The test would run into its own timeout if a request waited for this one.
    let site = Site::new(changed(site, |site| site.settings.timeout = Some("1h".parse().unwrap())))?;
    drop((site.connect().await?, site.connect().await?));
    relay.silence_connections();
    let session = site.connect().await?;
    let file = TestFile::new("a", 10);
    assert_eq!(read(&session, &file.send(&session).await?, 0..10).await?, file.bytes);
    assert_eq!((relay.counts().total, relay.counts().open), (3, 1));
    Ok(())
}

/// Provides one byte, and then stalls.
struct StallingSource(std::sync::Arc<Notify>);

impl Source for StallingSource {
    fn read_from(&self, _: u64) -> BoxFuture<'_, io::Result<Chunks>> {
        Box::pin(async move {
            let stalled = self.0.clone();
            let rest = stream::once(async move {
                stalled.notify_one();
                std::future::pending().await
            });
            Ok(stream::iter([Ok(Bytes::from_static(b"x"))]).chain(rest).boxed())
        })
    }

    fn advanced(&self) {}
}

#[tokio::test]
async fn the_connection_of_an_interrupted_step_is_not_reused() -> Result<()> {
    let (_sshd, relay, site) = start().await?;
    let site = Site::new(site)?;
    let file = TestFile::new("a", 10);
    assert!(site.connect().await?.stat("a").now_or_never().is_none(), "the request has been sent, and has no answer");
    let session = site.connect().await?;
    let source = StallingSource(Default::default());
    assert_eq!(relay.counts().total, 2);
    tokio::select! {
        _ = session.stage(&file.delivery, &source) => panic!("the source stalls"),
        () = source.0.notified() => {}
    }
    drop(session);
    file.send(&site.connect().await?).await?;
    assert_eq!(relay.counts().total, 3);
    Ok(())
}

#[tokio::test]
async fn idle_connections_count_against_the_capacity_and_belong_to_their_settings() -> Result<()> {
    let (sshd, _relay, site) = start().await?;
    let pool = ConnectionPool::new(2, || ());
    let site = Site::new(site)?;
    let connect = async || site.connect_in(pool.slot().await).await;
    let sessions = (connect().await?, connect().await?);
    assert!(pool.slot_within(Duration::ZERO).await.is_none() && pool.is_congested());
    drop(sessions);
    assert_eq!((pool.usage().idle, pool.is_congested(), pool.peak_demand(Duration::MAX)), (2, false, 3));
    pool.set_capacity(1);
    assert_eq!(pool.usage().idle, 1);
    let other = Site::new(config(format!("sftp://127.0.0.1:{}", sshd.port), Sshd::USER, "another"))?;
    assert!(!other.check_idle_connection(&mut pool.slot().await).await);
    assert_eq!(pool.usage().idle, 0);
    let session = connect().await?;
    pool.retire_connections();
    drop(session);
    assert_eq!((pool.usage().idle, pool.usage().logins_total), (0, 3));
    Ok(())
}
