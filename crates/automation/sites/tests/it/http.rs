//! WebDAV against nginx, and S3 against moto.

use anyhow::Result;
use flotilla_sites::{CommitOutcome, SiteConfig};
use ring::digest::{SHA256, digest};

use crate::conformance;
use crate::support::{CuttingRelay, TestFile, changed, config, connect, fails, read, test, tls};
use flotilla_test_servers::{moto::Moto, nginx::Nginx, tinyproxy::Tinyproxy};

fn untrusting(port: u16) -> SiteConfig {
    config(format!("https://127.0.0.1:{port}"), Nginx::USER, Nginx::PASSWORD)
}

pub(crate) fn site(server: &Nginx, port: u16) -> SiteConfig {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates([server.certificate.der().clone()]);
    SiteConfig { tls: tls(roots), ..untrusting(port) }
}

#[tokio::test]
async fn nginx_passes_conformance_including_resumed_downloads() -> Result<()> {
    let server = Nginx::start("").await?;
    std::fs::write(server.root.join("bell\x07"), "x")?;
    let relay = CuttingRelay::start(server.port).await?;
    let session = connect(site(&server, relay.port)).await?;
    conformance::check(&session, CommitOutcome::NotDelivered).await?;
    conformance::check_cuts(&session, &relay, false).await
}

#[tokio::test]
async fn nginx_conforms_behind_a_proxy_without_ranges_or_temporary_names() -> Result<()> {
    let server = Nginx::start("max_ranges 0;").await?;
    std::fs::create_dir(server.root.join("in box"))?;
    let proxy = Tinyproxy::start(server.port).await?;
    let forbidden = CuttingRelay::start(server.port).await?;
    let mut config = site(&server, server.port);
    config.urls = vec![format!("https://127.0.0.1:{}/none", forbidden.port), format!("{}/in box/", config.urls[0])];
    config.settings.proxy = Some(format!("http://127.0.0.1:{}", proxy.port));
    config.settings.skip_temporary_name = true;
    config.settings.read_back = true;
    conformance::check(&connect(config).await?, CommitOutcome::Unknown).await
}

#[tokio::test]
async fn certificate_and_password_are_checked() -> Result<()> {
    let server = Nginx::start("").await?;
    let pin: String =
        digest(&SHA256, server.certificate.der()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    fails(test(untrusting(server.port)).await, "not trusted");
    test(changed(untrusting(server.port), |site| site.settings.certificates = vec![pin.to_uppercase()])).await?;
    fails(
        test(changed(site(&server, server.port), |site| site.settings.certificates = vec!["0".repeat(64)])).await,
        &pin,
    );
    fails(test(changed(site(&server, server.port), |site| site.secret.push('x'))).await, "401");
    fails(test(changed(site(&server, server.port), |site| site.urls[0] += "/none")).await, "does not exist");
    Ok(())
}

#[tokio::test]
async fn wrong_checksums_and_deep_xml_are_rejected() -> Result<()> {
    let wrong = "A".repeat(43);
    let open = "<a b='/>'>".repeat(100);
    let close = "</a>".repeat(100);
    let server = Nginx::start(&format!(
        "add_header Repr-Digest sha-256=:{wrong}=:;
         location /deep {{ return 207 \"<multistatus>{open}{close}</multistatus>\"; }}"
    ))
    .await?;
    std::fs::write(server.root.join("file"), "x")?;
    let session = connect(site(&server, server.port)).await?;
    fails(read(&session, &session.stat("file").await?.unwrap(), 0..1).await, "checksum");
    fails(session.list("deep", false).await, "not valid XML");
    Ok(())
}

#[tokio::test]
async fn a_server_without_webdav_receives_files() -> Result<()> {
    let server = Nginx::start("if ($request_method !~ ^(GET|HEAD|PUT)$) { return 405; }").await?;
    let session = connect(changed(site(&server, server.port), |site| site.settings.skip_temporary_name = true)).await?;
    TestFile::new("file", 1000).send(&session).await?;
    fails(session.list("", false).await, "cannot list");
    Ok(())
}

#[tokio::test]
async fn moto_conforms_and_transfers_resume() -> Result<()> {
    let server = Moto::start().await?;
    let relay = CuttingRelay::start(server.port).await?;
    let endpoint = format!("http://127.0.0.1:{}", relay.port);
    let site = |bucket, secret| {
        changed(config(format!("s3://{bucket}/in/box"), "id", secret), |site| {
            site.settings.endpoint = Some(endpoint.clone())
        })
    };
    test(site(Moto::BUCKET, Moto::SECRET)).await?;
    fails(test(site("none", Moto::SECRET)).await, "bucket does not exist");
    fails(test(site(Moto::BUCKET, "")).await, "secret access key");
    fails(test(site(Moto::BUCKET, "wrong")).await, "SignatureDoesNotMatch");
    let elsewhere = changed(site(Moto::BUCKET, Moto::SECRET), |site| site.settings.region = Some("eu-west-1".into()));
    fails(test(elsewhere).await, "SignatureDoesNotMatch");
    #[expect(clippy::disallowed_methods, reason = "a client for tests")]
    let client = reqwest::Client::builder().no_proxy().tls_backend_preconfigured(site("", "").tls).build()?;
    let put = async |key: &str| {
        client.put(format!("{endpoint}/{}/in/box/{key}", Moto::BUCKET)).body("x").send().await?.error_for_status()
    };
    for key in ["a//b", "marker/", "back%5Cslash"] {
        put(key).await?;
    }
    let session = connect(site(Moto::BUCKET, Moto::SECRET)).await?;
    conformance::check(&session, CommitOutcome::Unknown).await?;
    conformance::check_cuts(&session, &relay, true).await?;
    // Without a tunnel, tinyproxy closes each connection after one response.
    let proxy = Tinyproxy::start(relay.port).await?;
    let mut proxied = site(Moto::BUCKET, Moto::SECRET);
    proxied.settings.proxy = Some(format!("http://127.0.0.1:{}", proxy.port));
    let proxied = connect(proxied).await?;
    for number in 0..10 {
        TestFile::new(&format!("proxied-{number}"), 1000).send(&proxied).await?;
    }
    for number in 0..1001 {
        put(&format!("many/{number}")).await?;
    }
    assert_eq!(session.list("many", false).await?.len(), 1001);
    Ok(())
}

#[tokio::test]
async fn listings_of_any_shape_are_bounded() -> Result<()> {
    let server = Nginx::start("location /shaped { error_page 418 =200 /answer; return 418; }").await?;
    let session = connect(site(&server, server.port)).await?;
    let list = async |entries: String| {
        std::fs::write(server.root.join("answer"), format!("<multistatus>{entries}</multistatus>")).unwrap();
        session.list("shaped", false).await
    };
    let attributes: String = (0..100_000).map(|number| format!(" a{number}=''")).collect();
    fails(list(format!("<response{attributes}/>")).await, "more than 32 attributes");
    fails(list("<![CDATA[x]]>".repeat(100_000)).await, "CDATA sections");
    // Request more large responses than can be held at a time, to show that each one releases its permit.
    let entry = "<response><href>/shaped/a</href><getcontentlength>1</getcontentlength></response>";
    for _ in 0..5 {
        assert_eq!(list(format!("{entry}{}", " ".repeat(1 << 20))).await?.len(), 1);
    }
    Ok(())
}

#[tokio::test]
async fn a_forbidden_method_is_told_from_a_forbidden_login() -> Result<()> {
    let file = TestFile::new("a", 1);
    for status in [403, 405] {
        let server = Nginx::start(&format!("if ($request_method = PROPFIND) {{ return {status}; }}")).await?;
        let session = connect(site(&server, server.port)).await?;
        session.probe().await?;
        session.check_use(&flotilla_sites::SiteUse::Send(String::new())).await?;
        let staged = session.stage(&file.delivery, &file).await?;
        session.commit(staged, &file).await?;
        assert!(server.root.join("a").is_file());
    }
    let server = Nginx::start("return 403;").await?;
    let session = connect(site(&server, server.port)).await?;
    fails(session.probe().await, "only a real file");
    fails(file.send(&session).await, "permissions and the secret");
    Ok(())
}
