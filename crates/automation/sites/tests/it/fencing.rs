//! A step that loses its run in the middle of a poll, and requests that arrive late.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;

use anyhow::Result;
use flotilla_sites::{Session, Site, SiteConfig};
use flotilla_supervised_tasks::WorkPermit;
use flotilla_test_servers::habits::{Habit, HabitServer, HeldPart, ServerKind};
use futures::FutureExt;

use crate::support::{TestFile, changed, config, config_of, connect};

const KINDS: [ServerKind; 4] = [ServerKind::Sftp, ServerKind::Ftps, ServerKind::WebDav, ServerKind::S3];

async fn deliver(session: &Session, file: &TestFile) -> Result<String> {
    Ok(session.commit(session.stage(&file.delivery, file).await?, file).await?)
}

/// Tries each kind of change after the permit has lapsed, as a poll does that a freeze has interrupted. The connection is a reused one.
async fn change_without_permit(config: SiteConfig) -> Result<()> {
    let site = Site::new(config)?;
    let file = TestFile::new("new", 10);
    drop(site.connect().await?);
    for change in 0..3 {
        // The worker's own check is made here, and passes: only the checks of the clients remain.
        let lapses = Arc::new(AtomicU32::new(0));
        let shared = Arc::clone(&lapses);
        let polling = Arc::new(AtomicU32::new(0));
        let in_poll = Arc::clone(&polling);
        let permit = WorkPermit::new(move || in_poll.swap(0, SeqCst) == 1 || shared.load(SeqCst) == 0);
        let mut step = std::pin::pin!(permit.run(async {
            let session = site.connect().await?;
            lapses.store(1, SeqCst);
            match change {
                0 => session.remove("theirs").await?,
                1 => session.move_file("theirs", "moved").await?,
                _ => drop(deliver(&session, &file).await?),
            }
            anyhow::Ok(())
        }));
        let outcome = std::future::poll_fn(|context| {
            polling.store(1, SeqCst);
            step.poll_unpin(context)
        });
        assert!(matches!(outcome.await, Some(Err(_))), "change {change}");
    }
    Ok(())
}

fn files_in(folder: &Path) -> Result<Vec<String>> {
    std::fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

#[tokio::test]
async fn no_client_sends_a_request_without_a_permit() -> Result<()> {
    for kind in KINDS {
        let server = HabitServer::start(kind, &[]).await?;
        server.put("box/theirs", "theirs");
        change_without_permit(config_of(&server)).await?;
        assert_eq!(server.ledger().requests, BTreeMap::new(), "{kind:?}");
    }
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("theirs"), "theirs")?;
    let site = config(format!("file://{}", folder.path().display()), "", "");
    change_without_permit(changed(site, |site| {
        (site.local_roots, site.settings.user) = (vec![folder.path().into()], None)
    }))
    .await?;
    assert_eq!(files_in(folder.path())?, ["theirs"]);
    Ok(())
}

/// Runs `work` until the server holds one of its requests. Returns false if the work has ended before.
async fn until_held<T>(server: &HabitServer, work: impl Future<Output = T>) -> bool {
    let held = async {
        while !server.is_holding() {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = held => true,
        _ = work => false,
    }
}

#[tokio::test]
async fn a_late_deletion_over_http_spares_the_next_file() -> Result<()> {
    for kind in [ServerKind::WebDav, ServerKind::S3] {
        let server = HabitServer::start(kind, &[]).await?;
        let session = connect(config_of(&server)).await?;
        server.put("box/a", "first");
        server.hold(1, HeldPart::Request);
        let mut removal = std::pin::pin!(session.remove("a"));
        assert!(until_held(&server, &mut removal).await);
        server.put("box/a", "next");
        server.release().await;
        removal.await?;
        assert_eq!(server.ledger().remaining[&b"box/a"[..]], b"next", "{kind:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_late_move_over_webdav_spares_the_next_file() -> Result<()> {
    let server = HabitServer::start(ServerKind::WebDav, &[]).await?;
    let session = connect(config_of(&server)).await?;
    server.put("box/a", "first");
    // The move first asks about both names.
    server.hold(2, HeldPart::Request);
    let mut moving = std::pin::pin!(session.move_file("a", "b"));
    assert!(until_held(&server, &mut moving).await);
    server.put("box/a", "next");
    server.release().await;
    moving.await?;
    assert_eq!(server.ledger().remaining[&b"box/a"[..]], b"next");
    Ok(())
}

#[tokio::test]
async fn a_server_without_conditions_still_deletes_and_replaces() -> Result<()> {
    for kind in [ServerKind::WebDav, ServerKind::S3] {
        let server = HabitServer::start(kind, &[Habit::RejectsConditions]).await?;
        let session = connect(config_of(&server)).await?;
        let mut file = TestFile::new("a", 10);
        server.put("box/a", "old");
        file.delivery.replaces = true;
        assert_eq!(file.send(&session).await?.length, 10);
        if kind == ServerKind::WebDav {
            session.move_file("a", "b").await?;
            session.move_file("b", "a").await?;
        }
        session.remove("a").await?;
        assert!(server.ledger().remaining.is_empty(), "{kind:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_late_completion_of_an_upload_to_a_bucket_spares_a_newer_object() -> Result<()> {
    let server = HabitServer::start(ServerKind::S3, &[]).await?;
    let session = connect(config_of(&server)).await?;
    let mut file = TestFile::new("a", (8 << 20) + 1);
    server.put("box/a", "old");
    file.delivery.replaces = true;
    let staged = session.stage(&file.delivery, &file).await?;
    // The commit first asks for the ETag.
    server.hold(server.requests_total() + 1, HeldPart::Request);
    assert!(until_held(&server, session.commit(staged, &file)).await);
    server.put("box/a", "newer");
    server.release().await;
    assert!(server.ledger().remaining[&b"box/a"[..]] == b"newer");
    Ok(())
}
