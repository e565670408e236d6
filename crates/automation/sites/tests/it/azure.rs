//! Azure Blob Storage against Azurite.

use anyhow::Result;
use flotilla_sites::{CommitError, CommitOutcome, EntryMark, SiteConfig, SiteError};
use flotilla_test_servers::azurite::Azurite;
use flotilla_test_servers::nginx::Nginx;
use futures::TryStreamExt;

use crate::conformance;
use crate::support::{CuttingRelay, TestFile, changed, config, connect, fails, test};

fn site(port: u16, prefix: &str, secret: &str) -> SiteConfig {
    let site = config(format!("azure://{}/{prefix}", Azurite::CONTAINER), Azurite::ACCOUNT, secret);
    changed(site, |site| site.settings.endpoint = Some(Azurite::endpoint(port)))
}

/// One test has all cases, because Azurite takes long to start.
#[tokio::test]
async fn azurite_conforms_with_a_key_and_with_a_signature() -> Result<()> {
    let server = Azurite::start().await?;
    let port = server.port;
    let relay = CuttingRelay::start(server.port).await?;
    let session = connect(site(relay.port, "by key", Azurite::KEY)).await?;
    conformance::check(&session, CommitOutcome::Unknown).await?;
    conformance::check_cuts(&session, &relay, true).await?;
    let empty = TestFile::new("growing", 0).send(&session).await?;
    assert_eq!(session.unfinished(&empty, false).await?, None);
    assert_eq!(session.unfinished(&empty, true).await?, Some(EntryMark::NewAndEmpty));
    let mut rest = TestFile::new("growing", (8 << 20) + 1);
    rest.delivery.replaces = true;
    session.stage(&rest.delivery, &rest).await?;
    assert_eq!(session.unfinished(&empty, false).await?, Some(EntryMark::Uploading));
    fails(TestFile::new("a.", 1).send(&session).await, "dot at the end");
    conformance::check(&connect(site(port, "sas", &Azurite::signature("rwdlc")?)).await?, CommitOutcome::Unknown)
        .await?;

    let removal = flotilla_sites::SiteUse::Remove(String::new());
    let reader = connect(site(port, "sas", &Azurite::signature("rl")?)).await?;
    reader.check_reading().await?;
    fails(reader.check_use(&removal).await, "does not allow deleting");
    let cleaner = connect(site(port, "sas", &Azurite::signature("dl")?)).await?;
    cleaner.check_use(&removal).await?;
    fails(cleaner.check_reading().await, "does not allow reading");
    let mover = connect(site(port, "sas", &Azurite::signature("rcdl")?)).await?;
    for folder in [Some("done".to_owned()), None] {
        let moving = flotilla_sites::SiteUse::MoveTo(folder);
        fails(cleaner.check_use(&moving).await, "neither writing nor creating");
        mover.check_use(&moving).await?;
    }

    // Without the right to read, only the condition protects a taken name.
    let blind = || Azurite::signature("wc").map(|signature| site(port, "by key", &signature));
    assert!(test(blind()?).await?.contains("until 2099-01-01T00:00:00Z, but denies listing"));
    let session = connect(blind()?).await?;
    let new = TestFile::new("new", 7);
    let taken = TestFile::new("large", 7);
    assert!(session.commit(session.stage(&new.delivery, &new).await?, &new).await?.contains("not compared"));
    let refused = session.commit(session.stage(&taken.delivery, &taken).await?, &taken).await;
    assert!(matches!(refused, Err(CommitError::NotDone(SiteError::Exists(_)))), "{refused:?}");

    for (secret, refusal) in
        [("d3Jvbmc=", "403"), ("", "requires the site's secret"), ("se=2020-01-01&sig=x", "expired at 2020")]
    {
        fails(test(site(port, "", secret)).await, refusal);
    }
    fails(
        test(changed(site(port, "", Azurite::KEY), |site| site.urls[0] = "azure://none".into())).await,
        "create the container",
    );
    drop(server);
    let down = test(blind()?).await.unwrap_err().to_string();
    assert!(down.contains("cannot connect") && !down.contains("sig="), "{down}");
    Ok(())
}

/// Azurite finishes each copy immediately, so nginx gives these answers.
#[tokio::test]
async fn a_pending_copy_and_a_folder_mark_are_no_empty_files() -> Result<()> {
    let blob = |name, header| {
        format!("location /files/{name} {{ add_header x-ms-request-id 1; add_header {header}; return 200 ''; }}")
    };
    let server =
        Nginx::start(&(blob("copy", "x-ms-copy-status pending") + &blob("folder", "x-ms-meta-Hdi_isfolder True")))
            .await?;
    let mut config = SiteConfig { tls: crate::http::site(&server, 0).tls, ..site(0, "", Azurite::KEY) };
    config.settings.endpoint = Some(format!("https://127.0.0.1:{}", server.port));
    let session = connect(config).await?;
    assert_eq!(session.stat("folder").await?, None);
    fails(session.download(&session.stat("copy").await?.unwrap(), None).chunks.try_next().await, "still being copied");
    Ok(())
}
