//! The read-back beside an upload, and the order of renames.

use std::sync::atomic::Ordering::SeqCst;

use anyhow::Result;
use flotilla_sites::{Chunks, CommitError, Session, SiteError, Source, UploadJournal};
use flotilla_test_servers::habits::{Fault, FaultAnswer, Habit, HabitServer, Operation, ServerKind};
use flotilla_test_servers::sshd::Sshd;
use futures::TryStreamExt;
use futures::future::BoxFuture;

use crate::support::{CuttingRelay, TestFile, changed, config, config_of, connect, fails};

const LARGE_BYTES: usize = 1_100_000;
/// The first and the last block.
const SAMPLE_BYTES_MAX: usize = 2 * 32 * 1024;

async fn start(habits: &[Habit]) -> Result<(HabitServer, Session)> {
    let server = HabitServer::start(ServerKind::Sftp, habits).await?;
    let site = config(server.url(), HabitServer::USER, HabitServer::PASSWORD);
    let session = connect(changed(site, |site| site.settings.host_keys = server.host_keys())).await?;
    Ok((server, session))
}

#[tokio::test]
async fn a_large_file_is_read_back_beside_its_upload_or_else_afterwards() -> Result<()> {
    for (habits, is_beside) in [
        (&[Habit::ResemblesOpenSsh][..], true),
        (&[], false),
        (&[Habit::ResemblesOpenSsh, Habit::StoresAtClosing], false),
        (&[Habit::ResemblesOpenSsh, Habit::ShortReads], false),
        (&[Habit::ResemblesOpenSsh, Habit::FrozenTime], false),
        (&[Habit::ResemblesOpenSsh, Habit::LimitsHandles(1)], false),
    ] {
        let (server, session) = start(habits).await?;
        let file = TestFile::new("file", LARGE_BYTES);
        let proof = session.commit(session.stage(&file.delivery, &file).await?, &file).await?;
        let ledger = server.ledger();
        assert_eq!(proof, "size and SHA-256 compared");
        assert!(ledger.remaining[&b"box/file"[..]] == file.bytes, "{habits:?}");
        let expected = if is_beside { 1..=SAMPLE_BYTES_MAX } else { LARGE_BYTES..=LARGE_BYTES + SAMPLE_BYTES_MAX };
        assert!(expected.contains(&ledger.bytes_read_after_closing), "{habits:?}: {}", ledger.bytes_read_after_closing);
    }
    Ok(())
}

#[tokio::test]
async fn the_read_back_beside_an_upload_detects_changed_and_collected_files() -> Result<()> {
    let damaged = "does not have the expected size or checksum";
    for (habit, expected) in [
        (Habit::ConvertsLineEnds, damaged),
        (Habit::ChangesAtClosing { offset: LARGE_BYTES / 2, keeps_time: false }, damaged),
        (Habit::ChangesAtClosing { offset: 0, keeps_time: true }, damaged),
        (Habit::ChangesAtClosing { offset: LARGE_BYTES - 1, keeps_time: true }, damaged),
        (Habit::CollectsAtClosing, "the partner may have taken it"),
        (Habit::VanishesAtOpening, "the partner may have taken it"),
        (Habit::VanishesAtClosing, "the partner may have taken it"),
    ] {
        let (_server, session) = start(&[Habit::ResemblesOpenSsh, habit]).await?;
        let file = TestFile::new("file", LARGE_BYTES);
        fails(session.stage(&file.delivery, &file).await, expected);
    }
    Ok(())
}

#[tokio::test]
async fn openssh_returns_a_large_file_once_and_during_its_upload() -> Result<()> {
    let server = Sshd::start("Ciphers aes256-gcm@openssh.com").await?;
    let relay = CuttingRelay::start(server.port).await?;
    let site = config(format!("sftp://127.0.0.1:{}", relay.port), Sshd::USER, Sshd::PASSWORD);
    let session = connect(changed(site, |site| site.settings.host_keys = vec![server.fingerprint.clone()])).await?;
    let whole = TestFile::new("whole", 3_000_000);
    let cut = TestFile::new("cut", 8_000_000);
    whole.send(&session).await?;
    assert!((3_000_000..3_500_000).contains(&relay.down.bytes.swap(0, SeqCst)));
    relay.up.cut_after(7_000_000);
    assert!(session.stage(&cut.delivery, &cut).await.is_err());
    assert!(relay.down.bytes.load(SeqCst) > 3_000_000);
    Ok(())
}

#[tokio::test]
async fn files_become_visible_in_order_and_none_behind_a_name_that_is_taken() -> Result<()> {
    let (server, session) = start(&[]).await?;
    let files: Vec<_> = (0..40).rev().map(|number| TestFile::new(&format!("{number}"), 10)).collect();
    let mut staged = Vec::<(_, &dyn Source)>::new();
    for file in &files {
        staged.push((session.stage(&file.delivery, file).await?, file));
    }
    server.put("box/4", "taken");
    let outcomes = session.commit_in_order(staged).await;
    assert!(matches!(outcomes[35..], [Err(CommitError::NotDone(SiteError::Exists(_)))]), "{outcomes:?}");
    let expected: Vec<_> = (5..40).rev().map(|number| format!("box/{number}").into_bytes()).collect();
    assert_eq!(server.ledger().renamed, expected);
    Ok(())
}

#[tokio::test]
async fn a_folder_that_the_partner_has_removed_is_created_again() -> Result<()> {
    let server = Sshd::start("").await?;
    let site = config(format!("sftp://127.0.0.1:{}", server.port), Sshd::USER, Sshd::PASSWORD);
    let session = connect(changed(site, |site| site.settings.host_keys = vec![server.fingerprint.clone()])).await?;
    TestFile::new("in/a", 10).send(&session).await?;
    std::fs::remove_dir_all(server.root.join("in"))?;
    TestFile::new("in/b", 10).send(&session).await.map(drop)
}

#[tokio::test]
async fn a_server_that_takes_one_request_at_a_time_works_with_the_settings_for_it() -> Result<()> {
    let server = HabitServer::start(ServerKind::Sftp, &[Habit::ResemblesOpenSsh, Habit::OneRequestAtATime]).await?;
    let mut site = config(server.url(), HabitServer::USER, HabitServer::PASSWORD);
    site.settings.host_keys = server.host_keys();
    site.settings.files_in_flight = Some(1);
    site.settings.ordered_reads = true;
    let session = connect(site).await?;
    let file = TestFile::new("file", 100_000);
    let sent = file.send(&session).await?;
    assert!(session.list("", false).await?.contains(&sent));
    assert!(session.download(&sent, None).chunks.try_collect::<Vec<_>>().await?.concat() == file.bytes);
    session.remove("file").await?;
    assert_eq!(server.ledger().logins, 1);
    Ok(())
}

#[tokio::test]
async fn with_in_order_the_time_of_a_large_file_is_not_set_back() -> Result<()> {
    let server = HabitServer::start(ServerKind::Sftp, &[Habit::ResemblesOpenSsh]).await?;
    let mut site = config(server.url(), HabitServer::USER, HabitServer::PASSWORD);
    site.settings.host_keys = server.host_keys();
    site.settings.in_order = true;
    let session = connect(site).await?;
    let first = TestFile::new("first", 10).send(&session).await?;
    let second = TestFile::new("second", LARGE_BYTES).send(&session).await?;
    assert!(first.modified_ms < second.modified_ms, "{first:?} {second:?}");
    Ok(())
}

struct RecordedFile {
    file: TestFile,
    begun: parking_lot::Mutex<Option<u32>>,
}

impl Source for RecordedFile {
    fn read_from(&self, offset: u64) -> BoxFuture<'_, std::io::Result<Chunks>> {
        self.file.read_from(offset)
    }

    fn advanced(&self) {}

    fn journal(&self) -> Option<&dyn UploadJournal> {
        Some(self)
    }
}

impl UploadJournal for RecordedFile {
    fn begun(&self) -> Option<u32> {
        *self.begun.lock()
    }

    fn note_begun(&self) -> BoxFuture<'_, bool> {
        *self.begun.lock() = Some(self.file.delivery.generation);
        Box::pin(async { true })
    }

    fn note_unclaimed(&self) {
        *self.begun.lock() = None;
    }
}

#[tokio::test]
async fn a_recorded_upload_is_continued_unless_its_temporary_file_is_gone() -> Result<()> {
    let (_server, session) = start(&[]).await?;
    let mut source = RecordedFile { file: TestFile::new("pay", 1000), begun: parking_lot::Mutex::new(None) };
    for (generation, is_new) in [(1, true), (40, false)] {
        source.file.delivery.generation = generation;
        assert_eq!(session.stage(&source.file.delivery, &source).await?.is_new_upload, is_new);
        assert_eq!(source.begun(), Some(generation));
    }
    session.withdraw(&source.file.delivery).await?;
    source.file.delivery.generation += 1;
    fails(session.stage(&source.file.delivery, &source).await, "the partner may have taken it");
    Ok(())
}

#[tokio::test]
async fn a_full_webdav_server_leaves_no_doubt_about_a_recorded_upload() -> Result<()> {
    let answer = FaultAnswer::Error(507, "");
    let fault = Fault { operation: Operation::Write, after: 0, times: 1, takes_effect: false, answer };
    let server = HabitServer::start(ServerKind::WebDav, &[Habit::Fault(fault)]).await?;
    let session = connect(config_of(&server)).await?;
    let source = RecordedFile { file: TestFile::new("pay", 1000), begun: parking_lot::Mutex::new(None) };
    fails(session.stage(&source.file.delivery, &source).await, "507");
    assert_eq!(source.begun(), None);
    Ok(())
}
