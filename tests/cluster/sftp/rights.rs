//! Partner rights, networks and expiry, which work the same over SFTP and HTTPS.

use anyhow::Result;
use flotilla_api::{ActivityView, Page};
use reqwest::{Method, StatusCode};

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::browser::Browser;
use crate::common::PASSWORD;

const LOCK: &str = r#"<D:lockinfo xmlns:D="DAV:"><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockinfo>"#;

/// A partner who may upload to one folder, download from another one, and do nothing else.
async fn limited() -> Result<PartnerFolder> {
    let workdir = PartnerFolder::start(1).await?;
    workdir.file("file", 100)?;
    workdir.sftp(0, "mkdir in\nmkdir out\nput file out/prices\nput file top\n").await?;
    let rights = ["--rights", "/=none", "--rights", "in=upload-only", "--rights", "/out/=download-only"];
    workdir.scene.cluster.command(0, &[&["account", "set", ACCOUNT], &rights[..]].concat()).await?;
    Ok(workdir)
}

#[tokio::test]
async fn folder_rights_are_enforced_over_https() -> Result<()> {
    let workdir = limited().await?;
    let http = async |method: &str, path: &str, headers: &[(&str, &str)]| -> Result<u16> {
        let request = workdir
            .scene
            .cluster
            .client()
            .request(Method::from_bytes(method.as_bytes())?, workdir.scene.file_url(0, path));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = match method {
            "PUT" => request.body("new"),
            "LOCK" => request.body(LOCK),
            _ => request,
        };
        Ok(request.basic_auth(ACCOUNT, Some(PASSWORD)).send().await?.status().as_u16())
    };
    let to = |path: &str| workdir.scene.file_url(0, path);
    let tus = [("tus-resumable", "1.0.0"), ("upload-length", "3"), ("upload-metadata", "filename b3V0L3g=")];
    for (method, path, headers, expected) in [
        ("PUT", "in/a", &[][..], 201),
        ("PUT", "in/a", &[], 204),
        ("GET", "in/a", &[], 403),
        ("DELETE", "in/a", &[], 403),
        ("MOVE", "in/a", &[("destination", &*to("in/b"))], 403),
        ("MOVE", "in/a", &[("destination", &*to("out/b"))], 403),
        // Many clients finish an upload with a rename like this.
        ("PUT", "in/c.filepart", &[], 201),
        ("MOVE", "in/c.filepart", &[("destination", &*to("in/c"))], 201),
        ("MOVE", "in", &[("destination", &*to("mine"))], 403),
        ("DELETE", "in/", &[], 403),
        ("GET", "in/", &[], 200),
        ("GET", "", &[], 403),
        ("PROPFIND", "", &[("depth", "1")], 403),
        ("PROPFIND", "", &[("depth", "0")], 207),
        ("GET", "out/prices", &[], 200),
        ("PUT", "out/prices", &[], 403),
        ("PUT", "out/new/a", &[], 403),
        ("MKCOL", "out/new", &[], 403),
        ("MKCOL", "in/new", &[], 201),
        ("LOCK", "out/prices", &[], 403),
        ("COPY", "out/prices", &[("destination", &*to("in/prices"))], 201),
        ("COPY", "in/prices", &[("destination", &*to("in/again"))], 403),
        ("GET", "top", &[], 403),
        ("PUT", "further", &[], 403),
    ] {
        assert_eq!(http(method, path, headers).await?, expected, "{method} {path} {headers:?}");
    }
    let uploads = workdir.scene.file_url(0, "").replace("/files/", "/uploads/");
    let request = tus
        .iter()
        .fold(workdir.scene.cluster.client().post(uploads), |request, (name, value)| request.header(*name, *value));
    assert_eq!(request.basic_auth(ACCOUNT, Some(PASSWORD)).send().await?.status(), StatusCode::FORBIDDEN);

    workdir.scene.cluster.command(0, &["account", "set", ACCOUNT, "--rights", "all"]).await?;
    assert_eq!((http("GET", "", &[]).await?, http("DELETE", "in/", &[]).await?), (200, 204));
    Ok(())
}

#[tokio::test]
async fn folder_rights_are_enforced_over_sftp() -> Result<()> {
    let workdir = limited().await?;
    workdir.sftp(0, "mkdir in/new\n").await?;
    for (commands, is_allowed) in [
        ("put file in/d", true),
        ("put -p file in/d", true),
        ("get in/d back", false),
        ("rm in/d", false),
        ("rename in/d in/e", false),
        ("rename in mine", false),
        ("rmdir in/new", false),
        ("ls in", true),
        ("ls out", true),
        ("ls /", false),
        ("get out/prices back", true),
        ("put file out/prices", false),
        ("mkdir out/new", false),
        ("put file further", false),
    ] {
        let ended = workdir.sftp_with(0, &[], &format!("{commands}\n")).await?;
        assert_eq!(ended.is_success, is_allowed, "{commands}: {}", ended.text);
    }
    Ok(())
}

#[tokio::test]
async fn logins_are_limited_by_expiry_and_source_network() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let command = async |arguments: &[&str]| workdir.scene.cluster.command(0, arguments).await;
    let set = async |arguments: &[&str]| command(&[&["account", "set", ACCOUNT], arguments].concat()).await;
    let by_key = ["-o", "PreferredAuthentications=publickey"];
    // Prompt only once, because failed password attempts are limited.
    let by_password = ["-o", "PreferredAuthentications=password", "-o", "NumberOfPasswordPrompts=1"];
    // Over SFTP by key and by password, and over HTTPS.
    let enters = async || -> Result<[bool; 3]> {
        Ok([
            workdir.sftp_with(0, &by_key, "ls\n").await?.is_success,
            workdir.sftp_with(0, &by_password, "ls\n").await?.is_success,
            workdir.scene.get(0, ACCOUNT, "").await?.0 == StatusCode::OK,
        ])
    };
    for (arguments, expected) in [
        (&["--protocol", "sftp"][..], [true, true, false]),
        (&["--protocol", "https"], [false, false, true]),
        (&["--protocol", "all", "--from", "192.0.2.0/24", "--from", "192.0.2.7"], [false; 3]),
        (&["--from", "127.0.0.0/8"], [true; 3]),
        (&["--expires", "2020-12-31"], [false; 3]),
        (&["--expires", "never", "--from", "anywhere"], [true; 3]),
    ] {
        set(arguments).await?;
        assert_eq!(enters().await?, expected, "{arguments:?}");
    }

    // A group's settings apply to accounts that have none of their own.
    command(&["group", "set", "banks", "--expires", "2020-12-31", "--quota-files", "5"]).await?;
    set(&["--group", "banks"]).await?;
    assert_eq!(enters().await?, [false; 3]);
    set(&["--expires", "2999-12-31"]).await?;
    assert_eq!(enters().await?, [true; 3]);
    let shown = command(&["account", "show", ACCOUNT]).await?;
    assert_eq!((&shown["groups"][0], &shown["in_force"]["quota_files"]), (&"banks".into(), &5.into()));
    let refused = command(&["group", "remove", "banks"]).await.unwrap_err().to_string();
    assert!(refused.contains("the account bank is in it"), "{refused}");

    // Administrators see the reason, but the partner does not.
    let logins = format!("activity list --account {ACCOUNT} --kind login");
    let has_both = |rows: &Page<ActivityView>| {
        let has = |reason: &str| rows.items.iter().any(|row| row.failure.as_deref() == Some(reason));
        has("the account has expired") && has("the account may not use this protocol")
    };
    workdir.scene.wait_for("the reason is recorded", 0, &logins, has_both).await.map(drop)
}

#[tokio::test]
async fn the_partners_page_offers_only_what_is_allowed() -> Result<()> {
    let workdir = limited().await?;
    let browser = Browser::start().await?;
    let page = workdir.scene.cluster.nodes[0].transfer_url();
    browser.open(&format!("{page}/web/login")).await?;
    browser.fill("[name=name]", ACCOUNT).await?;
    browser.fill("[name=password]", PASSWORD).await?;
    browser.click("main button").await?;
    // The top folder lists only the folders to which the partner has rights.
    browser.reads("#files", "in/").await?;
    assert!(!browser.text().await?.contains("top"), "a file that the partner may not see");
    browser.click("a[href$='/out/']").await?;
    browser.reads("#files", "prices").await?;
    assert!(browser.has("#send[hidden]").await? && browser.has("a[download=prices]").await?);
    browser.open(&format!("{page}/web/files/in/")).await?;
    browser.find("#send").await?;
    assert!(!browser.has("#send[hidden]").await?);
    Ok(())
}
