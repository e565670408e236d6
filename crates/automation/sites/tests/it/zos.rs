//! Commands and data sets, against an imitation of z/OS.

use anyhow::{Context, Result};
use flotilla_sites::{CommitError, CommitOutcome, Session, Site, SiteConfig, SiteError, TransferOptions};
use flotilla_test_servers::habits::DataSetKind::{
    Library, LoadLibrary, MemberWithStatistics, Migrated, OddLine, Sequential, Vsam,
};
use flotilla_test_servers::habits::{HabitServer, ServerKind, ZosFault, ZosServer};
use futures::TryStreamExt;
use ring::digest::{SHA256, digest};

use crate::support::{TestFile, changed, config, config_of, connect, fails, test};

fn site_of(server: &ZosServer) -> SiteConfig {
    changed(config(server.url(), HabitServer::USER, HabitServer::PASSWORD), |site| {
        site.settings.certificates = server.certificates();
        site.settings.data_sets = true;
    })
}

async fn start() -> Result<(ZosServer, Session)> {
    let server = ZosServer::start().await?;
    server.define_group("PROD.IN");
    let session = connect(site_of(&server)).await?;
    Ok((server, session))
}

fn options(commands: &[&str], as_text: bool) -> TransferOptions {
    let commands = commands.iter().map(|command| (*command).to_owned()).collect();
    TransferOptions { commands, as_text, ..TransferOptions::default() }
}

fn text_file(path: &str, text: &'static str, commands: &[&str]) -> TestFile {
    let mut file = TestFile::new(path, text.len());
    file.bytes = text.into();
    file.delivery.hash.0.copy_from_slice(digest(&SHA256, &file.bytes).as_ref());
    file.delivery.options = options(commands, true);
    file
}

async fn deliver(session: &Session, file: &TestFile) -> Result<String, CommitError> {
    let staged = session.stage(&file.delivery, file).await.map_err(CommitError::NotDone)?;
    session.commit(staged, file).await
}

async fn download(session: &Session, path: &str) -> Result<String> {
    let file = session.stat(path).await?.context("the data set is missing")?;
    let chunks: Vec<_> = session.download(&file, Some(file.clone())).chunks.try_collect().await?;
    Ok(String::from_utf8(chunks.concat())?)
}

#[tokio::test]
async fn a_generation_is_sent_as_written_and_its_real_name_is_reported() -> Result<()> {
    let (server, session) = start().await?;
    let file = text_file("'PROD.IN(+1)'", "a\nbc\r\n", &["SITE RECFM=FB LRECL=3"]);
    assert!(deliver(&session, &file).await?.contains("'PROD.IN.G0001V00'"));
    assert_eq!(file.delivery.options.report.remarks(), ["200-BLOCKSIZE being set to 27918"]);
    assert_eq!(server.data_sets()["PROD.IN.G0001V00"].bytes, b"a  bc ");
    let verbs = ["SITE", "STOR", "SIZE", "MDTM", "RETR", "RNFR", "MKD", "LIST"];
    assert_eq!(server.commands(&verbs), ["SITE RECFM=FB LRECL=3", "STOR 'PROD.IN(+1)'"]);

    let binary = TestFile::new("'PROD.IN(+1)'", 256);
    deliver(&session, &binary).await?;
    assert_eq!(binary.delivery.options.report.data_set().as_deref(), Some("'PROD.IN.G0002V00'"));
    assert!(server.data_sets()["PROD.IN.G0002V00"].bytes == binary.bytes);
    assert!(test(site_of(&server)).await?.contains("begin with PARTNER"));
    fails(test(changed(site_of(&server), |site| site.settings.data_sets = false)).await, "set `data_sets`");
    Ok(())
}

#[tokio::test]
async fn parameters_reach_neither_the_next_file_nor_the_next_user_of_the_pool() -> Result<()> {
    let server = ZosServer::start().await?;
    let site = Site::new(site_of(&server))?;
    let session = site.connect().await?;
    for (name, commands) in [("A", &["SITE LRECL=80"][..]), ("B", &[][..]), ("C", &["SITE LRECL=40"][..])] {
        deliver(&session, &text_file(name, "x", commands)).await?;
    }
    drop(session);
    deliver(&site.connect().await?, &text_file("D", "x", &[])).await?;
    site.connect().await?.run_commands(&options(&["SITE LRECL=20"], false)).await?;
    deliver(&site.connect().await?, &text_file("E", "x", &[])).await?;
    let lengths: Vec<_> = server.data_sets().values().map(|entry| entry.record_length).collect();
    assert_eq!(lengths, [80, 128, 40, 128, 128]);
    Ok(())
}

#[tokio::test]
async fn a_refusal_before_the_transfer_delivers_nothing() -> Result<()> {
    let (server, session) = start().await?;
    for (fault, command, expected, is_retryable) in [
        (None, "SITE LRCEL=80", "Unrecognized parameter", false),
        (None, "SITE LRECL=99999", "Lrecl ignored", false),
        (None, "ALLO 1", "500 unknown command", false),
        (Some(("SITE", ZosFault::LostReply)), "SITE LRECL=80", "", true),
        (
            Some(("STOR", ZosFault::Reply("550-Code 913\r\n550 User not authorized"))),
            "SITE LRECL=80",
            "not authorized",
            false,
        ),
        (Some(("STOR", ZosFault::HeldByJob)), "SITE LRECL=80", "another job", true),
    ] {
        if let Some((start, fault)) = fault {
            server.arm(start, fault);
        }
        let outcome = deliver(&session, &text_file("'PROD.IN(+1)'", "x", &[command])).await;
        let is_expected =
            |error: &SiteError| error.to_string().contains(expected) && error.is_retryable() == is_retryable;
        assert!(matches!(&outcome, Err(CommitError::NotDone(error)) if is_expected(error)), "{command}: {outcome:?}");
    }
    assert!(server.data_sets().is_empty());
    Ok(())
}

#[tokio::test]
async fn a_lost_reply_and_truncated_records_are_unknown_outcomes_that_name_the_generation() -> Result<()> {
    let (server, session) = start().await?;
    server.arm("STOR", ZosFault::LostReply);
    for (text, expected) in [("ab", "G0001V00"), ("abcde", "data was truncated")] {
        let file = text_file("'PROD.IN(+1)'", text, &["SITE LRECL=4"]);
        let outcome = deliver(&session, &file).await;
        let is_final =
            matches!(&outcome, Err(CommitError::Unknown(SiteError::Incomplete(why))) if why.contains(expected));
        assert!(is_final, "{outcome:?}");
        assert_eq!(session.find_out(&file.delivery).await?, CommitOutcome::Unknown);
    }
    assert_eq!(server.commands(&["STOR"]).len(), 2);
    Ok(())
}

#[tokio::test]
async fn a_taken_name_is_replaced_only_on_request() -> Result<()> {
    let (server, session) = start().await?;
    server.put("PROD.LIB", Library, "");
    server.put("PROD.OLD", Migrated, "old");
    for (path, name) in
        [("'PROD.LIB'/pay1", "PROD.LIB(PAY1)"), ("'PROD.LIB.'/pay1", "PROD.LIB.PAY1"), ("in/a.b", "PARTNER.IN.A.B")]
    {
        let mut file = text_file(path, "x", &[]);
        deliver(&session, &file).await?;
        assert!(server.data_sets().contains_key(name), "{name}");
        fails(deliver(&session, &file).await, "already exists");
        file.delivery.replaces = true;
        deliver(&session, &file).await?;
    }
    for (path, expected) in [
        ("'PROD.LIB(PAY1)'", "already exists"),
        ("'PROD.OLD'", "already exists"),
        ("'PROD.LIB'", "already exists"),
        ("'PROD.IN(0)'", "already exists"),
        ("'PROD.LIB'/pay.xml", "not a member's name"),
        ("'PROD.2027'", "not a valid data set name"),
    ] {
        fails(deliver(&session, &text_file(path, "x", &[])).await, expected);
    }
    server.arm("LIST", ZosFault::Reply("550 Not authorized"));
    server.arm("LIST", ZosFault::Reply("550 Not authorized"));
    fails(deliver(&session, &text_file("'PROD.OLD'", "x", &[])).await, "needs `replaces`");
    Ok(())
}

#[tokio::test]
async fn listings_name_everything_that_cannot_be_fetched() -> Result<()> {
    let (server, session) = start().await?;
    for (name, kind, text) in [
        ("PROD.IN.G0001V00", Sequential, "one"),
        ("PROD.OLD", Migrated, "old"),
        ("PROD.KSDS", Vsam, ""),
        ("PROD.ODD", OddLine, "the catalog is damaged"),
        ("PROD.EMPTY", Library, ""),
        ("PROD.LIB", Library, ""),
        ("PROD.LIB(PAY1)", MemberWithStatistics, "pay"),
        ("PROD.LIB(TOTAL)", Sequential, "sum"),
        ("PROD.LOAD", LoadLibrary, ""),
        ("PROD.LOAD(PGM)", Sequential, ""),
    ] {
        server.put(name, kind, text);
    }
    let listing = session.listing("'PROD'", true).await?;
    let files: Vec<_> = listing.files.iter().map(|file| file.path.as_str()).collect();
    assert_eq!(files, ["'PROD'/IN.G0001V00", "'PROD'/LIB/PAY1", "'PROD'/LIB/TOTAL", "'PROD'/OLD"]);
    let left_out: Vec<_> = listing.left_out.iter().map(|one| (one.path.as_str(), one.is_unreadable_line())).collect();
    assert_eq!(left_out, [("'PROD'/KSDS", false), ("'PROD'/LOAD/PGM", false), ("'PROD'/the catalog is damaged", true)]);
    assert!(session.list("'NOTHING'", false).await?.is_empty());

    let as_text = session.clone().downloading_with(options(&[], true))?;
    for (path, text) in files.iter().zip(["one\r\n", "pay\r\n", "sum\r\n", "old\r\n"]) {
        assert_eq!(download(&as_text, path).await?, text);
    }
    assert_eq!(session.list("'PROD'", true).await?[..3], listing.files[..3]);
    let padded = session.clone().downloading_with(options(&["SITE TRAILINGBLANKS"], true))?;
    assert_eq!((download(&padded, files[0]).await?.len(), download(&session, files[0]).await?.len()), (82, 80));

    fails(session.move_file(files[3], "'PROD.DONE'/OLD").await, "would be fetched again");
    session.move_file(files[3], "'DONE'/OLD").await?;
    for _ in 0..2 {
        session.remove(files[1]).await?;
    }
    let names: Vec<_> = server.data_sets().into_keys().collect();
    assert_eq!(names, ["DONE.OLD", "PROD.IN.G0001V00", "PROD.LIB(TOTAL)", "PROD.LOAD(PGM)"]);
    Ok(())
}

#[tokio::test]
async fn other_sites_never_ignore_a_command_or_the_type() -> Result<()> {
    for (kind, commands, as_text, expected) in [
        (ServerKind::Sftp, &["SITE A"][..], false, "only to an FTPS site"),
        (ServerKind::Ftps, &["SITE A"][..], false, "500 Unknown command"),
        (ServerKind::Ftps, &[][..], true, "needs a site with `data_sets`"),
    ] {
        let server = HabitServer::start(kind, &[]).await?;
        let mut file = TestFile::new("a", 10);
        server.put("box/other", "");
        file.delivery.options = options(commands, as_text);
        fails(deliver(&connect(config_of(&server)).await?, &file).await, expected);
    }
    Ok(())
}

#[tokio::test]
async fn utf8_is_never_converted_byte_by_byte_in_silence() -> Result<()> {
    let (server, session) = start().await?;
    let declared = text_file("A", "Müller", &["SITE SBDATACONN=(IBM-1141,ISO8859-1)"]);
    fails(deliver(&session, &declared).await, "byte by byte");
    assert!(server.commands(&["STOR"]).is_empty());
    assert!(deliver(&session, &text_file("B", "Müller", &[])).await?.contains("UTF-8"));
    assert!(!deliver(&session, &text_file("C", "Mueller", &[])).await?.contains("UTF-8"));
    let multibyte = text_file("D", "Müller", &["SITE SBDATACONN=(IBM-1141,ISO8859-1)", "SITE ENCODING=MBCS"]);
    session.stage(&multibyte.delivery, &multibyte).await?;
    let unconverted = text_file("E", "Müller", &["SITE SBDATACONN=(ISO8859-1,ISO8859-1) LRECL=80"]);
    session.stage(&unconverted.delivery, &unconverted).await?;
    Ok(())
}
