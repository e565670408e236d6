//! Refusals without a reason, files in use, and odd listings.

use anyhow::{Context, Result};
use flotilla_sites::{CommitError, CommitOutcome, Session};
use flotilla_test_servers::habits::Habit::{self, *};
use flotilla_test_servers::habits::{self, FaultAnswer, HabitServer, Operation, ServerKind};

use crate::support::{TestFile, changed, config_of, connect, fails};

const NO_MLST: Habit = Lacks("MLST MLSD");

async fn start(kind: ServerKind, habits: &[Habit]) -> Result<(HabitServer, Session)> {
    let server = HabitServer::start(kind, habits).await?;
    let session = connect(config_of(&server)).await?;
    Ok((server, session))
}

async fn deliver(session: &Session, file: &TestFile) -> Result<String> {
    Ok(session.commit(session.stage(&file.delivery, file).await?, file).await?)
}

async fn listed(session: &Session) -> Result<Vec<String>> {
    Ok(session.list("", true).await?.into_iter().map(|file| file.path).collect())
}

#[tokio::test]
async fn a_vague_refusal_does_not_make_a_name_free() -> Result<()> {
    for (kind, habits) in [
        (ServerKind::Ftps, &[NO_MLST, RefusesVaguely("SIZE")][..]),
        (ServerKind::Ftps, &[NO_MLST, RefusesVaguely("SIZE"), Forbids(Operation::List)]),
        (ServerKind::Ftps, &[NO_MLST, RefusesVaguely("SIZE"), Lacks("MDTM")]),
        (ServerKind::Ftps, &[RefusesVaguely("MLST SIZE MDTM")]),
        (ServerKind::Ftps, &[NO_MLST, VagueRefusals]),
        (ServerKind::Sftp, &[RenamesOntoFiles, VagueRefusals, Forbids(Operation::Stat)]),
    ] {
        let (server, session) = start(kind, habits).await?;
        server.put("box/taken", "theirs");
        fails(deliver(&session, &TestFile::new("taken", 10)).await, "already exists");
        let file = TestFile::new("free", 10);
        deliver(&session, &file).await.with_context(|| format!("{habits:?}"))?;
        fails(session.move_file("free", "taken").await, "already exists");
        let remaining = server.ledger().remaining;
        assert!(remaining[&b"box/taken"[..]] == b"theirs" && remaining[&b"box/free"[..]] == file.bytes, "{habits:?}");
    }
    Ok(())
}

#[tokio::test]
async fn an_ftp_server_that_hides_taken_names_is_refused() -> Result<()> {
    let mut file = TestFile::new("pay", 10);
    file.delivery.options.needs_visible_name = true;
    for habit in [Forbids(Operation::Stat), RefusesVaguely("SIZE MDTM")] {
        let (server, session) = start(ServerKind::Ftps, &[NO_MLST, Forbids(Operation::List), habit]).await?;
        server.put("box/pay", "theirs");
        fails(deliver(&session, &file).await, "could overwrite");
        assert_eq!(server.ledger().remaining[&b"box/pay"[..]], b"theirs");
    }
    for habits in [&[NO_MLST, VagueRefusals, Forbids(Operation::List)][..], &[NO_MLST, Forbids(Operation::Stat)]] {
        let (_server, session) = start(ServerKind::Ftps, habits).await?;
        deliver(&session, &file).await.with_context(|| format!("{habits:?}"))?;
    }
    Ok(())
}

#[tokio::test]
async fn a_delivery_is_found_again_at_a_server_that_is_vague_about_missing_files() -> Result<()> {
    for kind in [ServerKind::Ftps, ServerKind::Sftp] {
        let (_server, session) = start(kind, &[NO_MLST, VagueRefusals, Forbids(Operation::List)]).await?;
        let file = TestFile::new("a", 10);
        let staged = session.stage(&file.delivery, &file).await?;
        assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::NotDelivered);
        session.commit(staged, &file).await?;
        assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::Delivered);
    }
    Ok(())
}

#[tokio::test]
async fn a_temporary_file_that_no_answer_shows_counts_as_collected() -> Result<()> {
    // Both servers give the same answers, but only the first one still has the file.
    for (habit, remaining) in [(RefusesVaguely("SIZE MDTM"), 1), (CollectsAtClosing, 0)] {
        let habits = [NO_MLST, VagueRefusals, MisreadsListOption(550), habit];
        let server = HabitServer::start(ServerKind::Ftps, &habits).await?;
        let session = connect(changed(config_of(&server), |site| site.settings.skip_checksum = true)).await?;
        fails(deliver(&session, &TestFile::new("a", 10)).await, "hides such files, set `skip_temporary_name`");
        assert_eq!(server.ledger().remaining.len(), remaining, "{habit:?}");
        let session = connect(changed(config_of(&server), |site| site.settings.skip_temporary_name = true)).await?;
        deliver(&session, &TestFile::new("a", 10)).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_file_in_use_is_tried_again_and_needs_no_setting() -> Result<()> {
    let in_use = |operation, after, times| {
        Fault(habits::Fault { operation, after, times, takes_effect: false, answer: FaultAnswer::InUse })
    };
    for (operation, after) in
        [(Operation::Read, 0), (Operation::Rename, 0), (Operation::Rename, 1), (Operation::Delete, 0)]
    {
        let (server, session) = start(ServerKind::Ftps, &[in_use(operation, after, 1)]).await?;
        deliver(&session, &TestFile::new("a", 10)).await?;
        session.remove("a").await?;
        assert_eq!((server.ledger().faults, server.ledger().remaining.len()), (1, 0), "{operation:?}");
    }
    let (_server, session) = start(ServerKind::Sftp, &[in_use(Operation::Rename, 0, 1)]).await?;
    let file = TestFile::new("a", 10);
    let error = deliver(&session, &file).await.err().context("the rename has worked")?.to_string();
    assert!(error.contains("may have the file open") && !error.contains("skip_"), "{error}");
    deliver(&session, &file).await.map(drop)
}

fn storage_away(operation: Operation) -> Habit {
    Fault(habits::Fault { operation, after: 0, times: 100, takes_effect: false, answer: FaultAnswer::StorageAway })
}

#[tokio::test]
async fn a_share_that_is_away_has_no_free_names_and_no_empty_folders() -> Result<()> {
    for (kind, habits) in [
        (ServerKind::Ftps, &[NO_MLST, storage_away(Operation::Stat), storage_away(Operation::List)][..]),
        (ServerKind::Sftp, &[RenamesOntoFiles, storage_away(Operation::Stat), storage_away(Operation::List)]),
        (ServerKind::Sftp, &[RenamesOntoFiles, Forbids(Operation::Stat), storage_away(Operation::List)]),
    ] {
        let server = HabitServer::start(kind, habits).await?;
        server.put("box/taken", "theirs");
        let session = connect(config_of(&server)).await?;
        fails(deliver(&session, &TestFile::new("taken", 10)).await, "storage may be unavailable");
        assert!(session.list("", false).await.is_err_and(|error| error.is_retryable()), "{habits:?}");
        assert_eq!(server.ledger().remaining[&b"box/taken"[..]], b"theirs");
    }
    Ok(())
}

#[tokio::test]
async fn a_failed_listing_does_not_make_a_name_free() -> Result<()> {
    let answer = FaultAnswer::Error(0, "");
    let failure = |operation| Fault(habits::Fault { operation, after: 0, times: 100, takes_effect: false, answer });
    let habits = [RenamesOntoFiles, failure(Operation::Stat), failure(Operation::List)];
    let (server, session) = start(ServerKind::Sftp, &habits).await?;
    server.put("box/taken", "theirs");
    fails(deliver(&session, &TestFile::new("taken", 10)).await, "does not show whether");
    assert_eq!(server.ledger().remaining[&b"box/taken"[..]], b"theirs");
    Ok(())
}

#[tokio::test]
async fn a_web_page_does_not_confirm_an_upload() -> Result<()> {
    for kind in [ServerKind::S3, ServerKind::WebDav] {
        let server = HabitServer::start(kind, &[storage_away(Operation::Write)]).await?;
        let file = TestFile::new("a", 10);
        let site = changed(config_of(&server), |site| site.settings.skip_temporary_name = kind == ServerKind::WebDav);
        let session = connect(site).await?;
        let outcome = session.commit(session.stage(&file.delivery, &file).await?, &file).await;
        assert!(matches!(outcome, Err(CommitError::Unknown(_))), "{kind:?}: {outcome:?}");
        assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::Unknown);
    }
    Ok(())
}

#[tokio::test]
async fn a_completion_without_an_etag_does_not_confirm_an_upload() -> Result<()> {
    let (_server, session) = start(ServerKind::S3, &[Pretends(Operation::CompleteUpload)]).await?;
    fails(deliver(&session, &TestFile::new("a", (8 << 20) + 1)).await, "has no ETag");
    Ok(())
}

#[tokio::test]
async fn a_download_is_repeated_if_only_its_request_does_not_find_the_file() -> Result<()> {
    let answer = FaultAnswer::Error(404, "");
    let fault = habits::Fault { operation: Operation::Read, after: 0, times: 1, takes_effect: false, answer };
    let (server, session) = start(ServerKind::WebDav, &[Fault(fault)]).await?;
    assert_eq!(deliver(&session, &TestFile::new("a", 10)).await?, "size and SHA-256 compared");
    assert_eq!(server.ledger().faults, 1);
    Ok(())
}

#[tokio::test]
async fn listings_work_without_the_option_and_with_padded_names() -> Result<()> {
    let names = [" a", " only", ".hidden", "a", "b c", "sub/d"];
    for (habits, shows_hidden) in [
        (&[NO_MLST][..], true),
        (&[NO_MLST, PadsNames], true),
        (&[NO_MLST, PadsNames, Lacks("NLST")], true),
        (&[NO_MLST, MisreadsListOption(451)], false),
        (&[NO_MLST, MisreadsListOption(226), RequiresHost], false),
    ] {
        let (server, session) = start(ServerKind::Ftps, habits).await?;
        names.iter().for_each(|name| server.put(format!("box/{name}"), *name));
        let expected: Vec<_> = names.into_iter().filter(|name| shows_hidden || !name.starts_with('.')).collect();
        assert_eq!(listed(&session).await?, expected, "{habits:?}");
        assert_eq!(session.list("", false).await?[0].length, 2, "{habits:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_refused_listing_is_empty_only_if_the_server_shows_that() -> Result<()> {
    for (habits, is_empty) in [
        (&[RefusesEmptyListing("Keine Dateien gefunden"), Lacks("NLST")][..], true),
        (&[RefusesEmptyListing("Tiedostoja ei ole")], true),
        (&[RefusesEmptyListing("Tiedostoja ei ole"), Lacks("NLST")], false),
        (&[RefusesEmptyListing("File not found, or access denied"), Lacks("NLST")], false),
        (&[VagueRefusals, Forbids(Operation::List)], false),
    ] {
        let (_server, session) = start(ServerKind::Ftps, habits).await?;
        assert_eq!(listed(&session).await.ok(), is_empty.then(Vec::new), "{habits:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_test_reports_hidden_names_without_an_upload() -> Result<()> {
    let (_server, open) =
        start(ServerKind::Ftps, &[NO_MLST, Forbids(Operation::List), Forbids(Operation::Stat)]).await?;
    assert!(open.test_visible_name("pay").await.is_err_and(|error| error.to_string().contains("could overwrite")));

    let (server, vague) =
        start(ServerKind::Ftps, &[NO_MLST, Forbids(Operation::List), RefusesVaguely("SIZE MDTM")]).await?;
    server.put("box/pay", "theirs");
    assert!(vague.test_visible_name("pay").await?.is_some());

    let (_server, listing) = start(ServerKind::Ftps, &[NO_MLST, VagueRefusals]).await?;
    assert_eq!(listing.test_visible_name("pay").await?, None);
    Ok(())
}
