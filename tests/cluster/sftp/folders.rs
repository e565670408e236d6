//! Declared folders at a partner's first login, over every protocol.

use anyhow::Result;
use reqwest::Method;

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::common::PASSWORD;

#[tokio::test]
async fn declared_folders_exist_and_refuse_other_names_over_every_protocol() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let cluster = &workdir.scene.cluster;
    let folders = ["--folder", "in=send; names=*.pgp", "--folder", "box=both", "--rights", "out/new=download-only"];
    cluster.command(0, &[&["group", "add", "payers"], &folders[..]].concat()).await?;
    cluster.command(0, &["account", "set", ACCOUNT, "--group", "payers"]).await?;
    workdir.file("file", 100)?;
    let reason = "takes only files named *.pgp";

    let http = async |method: &str, path: &str| -> Result<(u16, String)> {
        let request = cluster.client().request(Method::from_bytes(method.as_bytes())?, workdir.scene.file_url(0, path));
        let request = request.header("depth", if method == "PROPFIND" { "1" } else { "infinity" });
        let request = request.body(if method == "PUT" { "bytes" } else { "" });
        let answer = request.basic_auth(ACCOUNT, Some(PASSWORD)).send().await?;
        Ok((answer.status().as_u16(), answer.text().await?))
    };
    for (method, path, status, text) in [
        ("GET", "", 200, "box"),
        ("GET", "out/new/", 200, ""),
        ("PROPFIND", "out/", 207, "/out/new/"),
        ("MKCOL", "out/new", 405, ""),
        ("DELETE", "box", 403, "is set up for this account"),
        ("PUT", "in/a.csv", 403, reason),
    ] {
        let answer = http(method, path).await?;
        assert!(answer.0 == status && answer.1.contains(text), "{method} {path}: {answer:?}");
    }

    let url = format!("ftp://{}", cluster.nodes[0].ftps_address());
    let user = format!("{ACCOUNT}:{PASSWORD}");
    let ftps = async |path: &str, arguments: &[&str]| {
        let url = format!("{url}/{path}");
        workdir.run("curl", &[&["-sSvk", "--ssl-reqd", "-u", &user, &url], arguments].concat(), "").await
    };
    for (path, arguments, is_success, text) in [
        ("out/", &["-l"][..], true, "new"),
        ("out/new/", &[], true, ""),
        ("", &["-Q", "RMD box"], false, "is set up for this account"),
        ("in/a.csv", &["-T", "file"], false, reason),
    ] {
        let ended = ftps(path, arguments).await?;
        assert!(ended.is_success == is_success && ended.text.contains(text), "{path}: {}", ended.text);
    }

    let listing =
        workdir.sftp(0, "ls -1\ncd out/new\nls\ncd /in\nput file a.part\nrename a.part a.pgp\nmkdir /box\n").await?;
    let names: Vec<_> = listing.lines().filter(|line| !line.starts_with("sftp>")).map(str::trim).take(3).collect();
    assert_eq!(names, ["box", "in", "out"]);
    for refused in
        ["put file in/b.csv", "put file in/c.part\nrename in/c.part in/c.csv", "rmdir box", "rename box mine"]
    {
        assert!(!workdir.sftp_with(0, &[], &format!("{refused}\n")).await?.is_success, "{refused}");
    }
    assert_eq!(workdir.transfers_of("in/a.pgp").await?.len(), 1);

    let sheet = cluster.command(0, &["account", "sheet", ACCOUNT]).await?.to_string();
    assert!(sheet.contains(&format!("port {}", workdir.port(0))) && sheet.contains("only *.pgp"), "{sheet}");
    Ok(())
}
