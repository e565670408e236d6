//! Documented errors and restrictions of S3 and WebDAV, against mock servers.

use anyhow::Result;
use flotilla_config::SiteSettings;
use flotilla_sites::{CommitError, CommitOutcome, Session, SiteConfig, SiteError, check_site};
use flotilla_test_servers::habits::FaultAnswer::{Disconnect, Embedded, Error};
use flotilla_test_servers::habits::Operation::{
    self, CompleteUpload, Delete, List, ListParts, Read, Rename, Stat, Write,
};
use flotilla_test_servers::habits::ServerKind::{self, S3, WebDav};
use flotilla_test_servers::habits::{Fault, FaultAnswer, Habit, HabitServer};

use crate::support::{TestFile, changed, config, connect, fails, read, test};

/// One byte more than a part.
const LARGE: usize = (8 << 20) + 1;
/// Enough failures to exhaust a request's retries.
const ALWAYS: u32 = 100;
const INTERNAL: FaultAnswer = Error(500, "InternalError");
const CONFLICT: FaultAnswer = Error(409, "ConditionalRequestConflict");
const WRITE_ONLY: [Habit; 3] = [Habit::Forbids(Read), Habit::Forbids(List), Habit::Forbids(ListParts)];

fn fault(operation: Operation, answer: FaultAnswer, times: u32, takes_effect: bool) -> Habit {
    Habit::Fault(Fault { operation, after: 0, times, takes_effect, answer })
}

fn site(server: &HabitServer) -> SiteConfig {
    changed(config(server.url(), HabitServer::USER, HabitServer::PASSWORD), |site| {
        site.settings.endpoint = server.endpoint()
    })
}

async fn start(kind: ServerKind, habits: &[Habit]) -> Result<(HabitServer, Session)> {
    let server = HabitServer::start(kind, habits).await?;
    let session = connect(site(&server)).await?;
    Ok((server, session))
}

async fn deliver(session: &Session, file: &TestFile) -> Result<String, CommitError> {
    session.commit(session.stage(&file.delivery, file).await.map_err(CommitError::NotDone)?, file).await
}

/// The number of complete copies that the partner has received.
fn copies(server: &HabitServer, file: &TestFile) -> usize {
    let ledger = server.ledger();
    let collected = ledger.collected.iter().map(|(_, contents)| contents);
    collected.chain(ledger.remaining.get(b"box/file".as_slice())).filter(|contents| **contents == file.bytes).count()
}

#[tokio::test]
async fn s3_retries_a_put_unless_the_first_one_succeeded() -> Result<()> {
    let passing = [Error(503, "SlowDown"), Error(400, "RequestTimeout"), CONFLICT];
    let cases = passing
        .map(|answer| (answer, false, false))
        .into_iter()
        .chain([(INTERNAL, true, false), (INTERNAL, true, true)]);
    for (answer, takes_effect, replaces) in cases {
        let (server, session) = start(S3, &[fault(Write, answer, 1, takes_effect)]).await?;
        let mut file = TestFile::new("file", 1000);
        file.delivery.replaces = replaces;
        deliver(&session, &file).await?;
        assert_eq!(
            (copies(&server, &file), server.ledger().requests[&Write]),
            (1, 2 - u32::from(takes_effect)),
            "{answer:?}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn s3_retries_a_put_that_kms_has_throttled() -> Result<()> {
    for code in ["KMS.ThrottlingException", "ThrottlingException", "Throttling"] {
        let (server, session) = start(S3, &[fault(Write, Error(400, code), 1, false)]).await?;
        let file = TestFile::new("file", 10);
        deliver(&session, &file).await?;
        assert_eq!((copies(&server, &file), server.ledger().requests[&Write]), (1, 2), "{code}");
    }
    Ok(())
}

#[tokio::test]
async fn a_put_that_may_have_stored_its_object_is_not_repeated() -> Result<()> {
    let file = TestFile::new("file", 10);
    for (answer, takes_effect) in [(INTERNAL, true), (INTERNAL, false), (Error(503, "ServiceUnavailable"), true)] {
        let (server, session) = start(S3, &[Habit::CollectsFinalNames, fault(Write, answer, 1, takes_effect)]).await?;
        fails(deliver(&session, &file).await, "outcome is unknown");
        assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::Unknown);
        assert_eq!((copies(&server, &file), server.ledger().requests[&Write]), (usize::from(takes_effect), 1));
    }

    // The store does not show who wrote the object.
    let (server, session) = start(S3, &[&WRITE_ONLY[..], &[fault(Write, INTERNAL, 1, true)]].concat()).await?;
    fails(deliver(&session, &file).await, "outcome is unknown");
    assert_eq!((session.find_out(&file.delivery).await?, copies(&server, &file)), (CommitOutcome::Unknown, 1));
    Ok(())
}

#[tokio::test]
async fn an_error_in_a_200_response_does_not_complete_an_upload() -> Result<()> {
    let file = TestFile::new("file", LARGE);
    for takes_effect in [false, true] {
        let (server, session) =
            start(S3, &[fault(CompleteUpload, Embedded(500, "InternalError"), 1, takes_effect)]).await?;
        deliver(&session, &file).await?;
        assert_eq!(
            (copies(&server, &file), server.ledger().requests[&CompleteUpload]),
            (1, 2 - u32::from(takes_effect))
        );
    }
    Ok(())
}

#[tokio::test]
async fn an_open_upload_shows_that_nothing_was_delivered() -> Result<()> {
    let file = TestFile::new("file", LARGE);
    let (server, session) = start(S3, &[fault(CompleteUpload, Disconnect, 1, false)]).await?;
    fails(deliver(&session, &file).await, "outcome is unknown");
    assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::NotDelivered);
    session.commit(session.stage_again(&file.delivery, &file).await?, &file).await?;
    assert_eq!((copies(&server, &file), server.ledger().requests[&Write]), (1, 2), "no part is sent again");
    Ok(())
}

#[tokio::test]
async fn an_upload_is_not_repeated_if_the_receiver_already_picked_it_up() -> Result<()> {
    let file = TestFile::new("file", LARGE);
    let habits = [Habit::CollectsFinalNames, Habit::Forbids(ListParts), fault(CompleteUpload, Disconnect, 1, true)];
    let (server, session) = start(S3, &habits).await?;
    fails(deliver(&session, &file).await, "outcome is unknown");
    assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::NotDelivered);
    fails(session.commit(session.stage_again(&file.delivery, &file).await?, &file).await, "outcome is unknown");
    assert_eq!((session.find_out(&file.delivery).await?, copies(&server, &file)), (CommitOutcome::Unknown, 1));
    Ok(())
}

#[tokio::test]
async fn a_conflict_at_completion_leads_to_a_new_upload() -> Result<()> {
    let file = TestFile::new("file", LARGE);
    let (server, session) = start(S3, &[fault(CompleteUpload, CONFLICT, 1, false)]).await?;
    assert!(matches!(deliver(&session, &file).await, Err(CommitError::NotDone(error)) if error.is_retryable()));
    deliver(&session, &file).await?;
    assert_eq!((copies(&server, &file), server.ledger().open_uploads), (1, 0));
    Ok(())
}

#[tokio::test]
async fn a_write_only_bucket_receives_files_without_overwriting() -> Result<()> {
    let (server, session) = start(S3, &WRITE_ONLY).await?;
    assert!(test(site(&server)).await?.contains("denies listing"));
    let file = TestFile::new("file", 10);
    assert!(deliver(&session, &file).await?.starts_with("confirmed by the server"));
    assert!(matches!(
        deliver(&session, &TestFile::new("file", 11)).await,
        Err(CommitError::NotDone(SiteError::Exists(_)))
    ));
    assert_eq!(copies(&server, &file), 1);
    Ok(())
}

#[tokio::test]
async fn uploads_work_with_object_lock_and_a_kms_policy() -> Result<()> {
    for file in [0, 10, LARGE].map(|length| TestFile::new("file", length)) {
        let (server, session) = start(S3, &[Habit::ObjectLock, Habit::RequiresKms]).await?;
        let refusal = deliver(&session, &file).await.unwrap_err().to_string();
        assert!(refusal.contains("the policy of the bucket denies") && refusal.contains("set `kms_key`"), "{refusal}");
        let with_key = changed(site(&server), |site| site.settings.kms_key = Some(HabitServer::KMS_KEY.into()));
        deliver(&connect(with_key).await?, &file).await?;
        assert_eq!(copies(&server, &file), 1);
    }
    Ok(())
}

#[test]
fn encryption_settings_are_checked() {
    for (url, encryption, kms_key, wrong) in [
        ("s3://b", Some("aws:kms:dsse"), Some("alias/a"), None),
        ("s3://b", Some("AES256"), None, None),
        ("s3://b", Some("kms"), None, Some("encryption")),
        ("s3://b", Some("AES256"), Some("alias/a"), Some("kms_key")),
        ("s3://b", None, Some("two\nlines"), Some("kms_key")),
        ("https://b", None, Some("alias/a"), Some("kms_key")),
    ] {
        let encryption = encryption.map(str::to_owned);
        let kms_key = kms_key.map(str::to_owned);
        let settings = SiteSettings { user: Some("id".into()), encryption, kms_key, ..SiteSettings::default() };
        assert_eq!(check_site(&[url.into()], &settings).err().map(|(field, _)| field), wrong, "{settings:?}");
    }
}

#[tokio::test]
async fn the_error_for_an_archived_object_explains_the_cause() -> Result<()> {
    let (server, session) = start(S3, &[Habit::Archived]).await?;
    server.put("box/file", "x");
    fails(read(&session, &session.stat("file").await?.unwrap(), 0..1).await, "archive storage class");
    Ok(())
}

#[tokio::test]
async fn only_wrong_credentials_count_as_a_rejected_login() -> Result<()> {
    for (kind, answer, is_login) in [
        (S3, Error(400, "ExpiredToken"), true),
        (S3, Error(403, "InvalidAccessKeyId"), true),
        (S3, Error(403, "SignatureDoesNotMatch"), true),
        (S3, Error(403, "AccessDenied"), false),
        (WebDav, Error(401, ""), true),
        (WebDav, Error(403, ""), false),
        (WebDav, Embedded(401, ""), false),
    ] {
        let (server, session) =
            start(kind, &[Stat, Read].map(|operation| fault(operation, answer, ALWAYS, false))).await?;
        let error = session.stat("file").await.unwrap_err();
        assert_eq!((matches!(error, SiteError::LoginRejected(_)), error.is_retryable()), (is_login, false), "{error}");
        assert_eq!(server.ledger().requests[&Stat], 1, "{answer:?} is not repeated");
    }
    Ok(())
}

#[tokio::test]
async fn webdav_retries_only_requests_that_cannot_take_effect_twice() -> Result<()> {
    let file = TestFile::new("file", 10);
    for (operation, status) in [(Stat, 429), (Stat, 502), (Stat, 503), (Rename, 423), (Rename, 429)] {
        let (server, session) = start(WebDav, &[fault(operation, Error(status, ""), 1, false)]).await?;
        deliver(&session, &file).await?;
        assert_eq!((copies(&server, &file), server.ledger().faults), (1, 1));
    }
    let (server, session) = start(WebDav, &[fault(Rename, Error(502, ""), 1, true)]).await?;
    fails(deliver(&session, &file).await, "outcome is unknown");
    assert_eq!(
        (session.find_out(&file.delivery).await?, server.ledger().requests[&Rename]),
        (CommitOutcome::Delivered, 1)
    );

    for (status, is_known) in [(423, true), (429, true), (502, false), (507, false)] {
        let server = HabitServer::start(WebDav, &[fault(Write, Error(status, ""), 1, false)]).await?;
        let session = connect(changed(site(&server), |site| site.settings.skip_temporary_name = true)).await?;
        let error = deliver(&session, &file).await.unwrap_err();
        assert_eq!(matches!(&error, CommitError::NotDone(error) if error.is_retryable()), is_known, "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn an_error_in_a_207_response_fails_the_request() -> Result<()> {
    let habits = [List, Rename, Delete].map(|operation| fault(operation, Embedded(403, ""), ALWAYS, false));
    let (server, session) = start(WebDav, &habits).await?;
    ["box/a", "box/b"].iter().for_each(|path| server.put(path, "x"));
    let listing = session.listing("", false).await?;
    assert_eq!((listing.files.len(), listing.left_out[0].path.as_str()), (1, "b"));
    fails(session.remove("a").await, "403");
    assert!(matches!(
        deliver(&session, &TestFile::new("file", 1)).await,
        Err(CommitError::NotDone(SiteError::Refused(_)))
    ));

    let (server, session) =
        start(WebDav, &[List, Stat].map(|operation| fault(operation, Embedded(500, ""), 1, false))).await?;
    server.put("box/a", "x");
    assert_eq!(session.list("", false).await?, [session.stat("a").await?.unwrap()]);
    Ok(())
}

#[tokio::test]
async fn nextcloud_receives_files_and_its_refusals_are_explained() -> Result<()> {
    let (server, session) = start(WebDav, &[Habit::NextcloudNames]).await?;
    let file = TestFile::new("file", 10);
    deliver(&session, &file).await?;
    assert_eq!(copies(&server, &file), 1);
    fails(deliver(&session, &TestFile::new("a.filepart", 10)).await, "(forbidden name)");
    Ok(())
}
