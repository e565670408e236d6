//! `flotilla import` writes files that the real `apply` accepts. The SecureTransport here is a mock with the habits that its documents name.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use reqwest::StatusCode;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::common::{PASSWORD, Scene, binary};

const SERVER: &str = include_str!("../../crates/admin/importer/src/securetransport/example.json");
const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
const HASH: &str = "$5$flotilla$1rPhsp4XAwLZX3iz1WFYiFM2eONqRWaNhPMBavLiVU0";

/// The mock needs a `Referer`, has at most two entries on a page, and ignores all filters.
fn respond(head: &str) -> Result<(u16, String)> {
    let login = format!("authorization: Basic {}\r\n", STANDARD.encode("admin:secret"));
    if !head.starts_with("GET ") || !head.contains("\r\nreferer: ") {
        return Ok((403, String::new()));
    }
    if !head.contains(&login) {
        return Ok((401, String::new()));
    }
    let target = head.split(' ').nth(1).and_then(|target| target.strip_prefix("/api/v2.0/")?.split_once('?'));
    let Some((list, query)) = target else { return Ok((404, String::new())) };
    if list == "certificates/c1" && query.contains("exportSSHPublicKey=true") && head.contains("multipart/mixed") {
        return Ok((
            200,
            format!("--b\r\nContent-Type: application/json\r\n\r\n{{}}\r\n--b\r\n\r\n{KEY}\r\n--b--\r\n"),
        ));
    }
    let offset: usize = query.split('&').find_map(|pair| pair.strip_prefix("offset=")).unwrap_or("0").parse()?;
    let server: Value = serde_json::from_str(SERVER)?;
    let all = server[list].as_array().context("no such list")?;
    let page: Vec<_> = all.iter().skip(offset).take(2).collect();
    Ok((200, json!({"resultSet": {"returnCount": page.len(), "totalCount": all.len()}, "result": page}).to_string()))
}

async fn serve(acceptor: &TlsAcceptor, stream: TcpStream) -> Result<()> {
    let mut stream = BufReader::new(acceptor.accept(stream).await?);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(stream.read_line(&mut head).await? > 0, "the request is incomplete");
    }
    let (status, body) = respond(&head)?;
    let response = format!("HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await?;
    Ok(stream.shutdown().await?)
}

/// Writes `ca.pem`, and returns the mock's address. The mock ends with the test's runtime.
async fn start_mock(folder: &Path) -> Result<String> {
    let mut authority = CertificateParams::new(Vec::new())?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "old CA");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(vec!["127.0.0.1".to_owned()])?.signed_by(&key, &authority)?;
    std::fs::write(folder.join("ca.pem"), authority.pem())?;
    let tls = rustls::ServerConfig::builder_with_provider(flotilla_pki::crypto_provider());
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let tls = tls.with_safe_default_protocol_versions()?.with_no_client_auth();
    let acceptor = TlsAcceptor::from(Arc::new(tls.with_single_cert(vec![certificate.der().clone()], key)?));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("https://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            // The client reports a failed exchange.
            let _ = serve(&acceptor, stream).await;
        }
    });
    Ok(url)
}

/// Runs `flotilla import` in the folder. Returns its exit code and both outputs.
async fn import(folder: &Path, arguments: &str, password: &str) -> Result<(Option<i32>, String)> {
    std::fs::write(folder.join("password"), password)?;
    let mut command = tokio::process::Command::new(binary());
    command.arg("import").args(arguments.split(' ')).current_dir(folder);
    let output = command.stdin(Stdio::from(std::fs::File::open(folder.join("password"))?)).output().await?;
    Ok((output.status.code(), String::from_utf8([output.stdout, output.stderr].concat())?))
}

fn write_host(root: &Path) -> Result<()> {
    let passwd = "root:x:0:0::/root:/bin/sh\nann:x:1000:900::/home/ann:/bin/sh\nAnn:x:1001:900::/in:/bin/false\n\
                  CORP\\bob:x:1002:900::/srv/bob:/bin/false\n";
    let shadow = format!("ann:{HASH}:20000:::::40000:\nAnn:*:20000::::::\nCORP\\bob:abJnggxhB/yWI:20000::::::\n");
    let config = "Include conf.d/*\nDenyUsers Ann@192.0.2.*\nMatch User Ann\nChrootDirectory /srv/%u\nForceCommand internal-sftp -R\n";
    for (path, text) in [
        ("etc/passwd", passwd),
        ("etc/shadow", &shadow),
        ("etc/group", "root:x:0:\nsftp:x:900:\n"),
        ("etc/ssh/sshd_config", config),
        ("etc/ssh/conf.d/sftp", "Subsystem sftp internal-sftp\nAuthorizedKeysFile /etc/ssh/keys/%u\n"),
        ("etc/ssh/keys/Ann", &format!("from=\"10.*\",expiry-time=\"20991231\" {KEY} erp\n")),
        ("srv/Ann/in/a.csv", ""),
        ("srv/bob/a.csv", ""),
        ("home/ann/a.csv", ""),
        ("bin/sh", ""),
        ("bin/false", ""),
    ] {
        std::fs::create_dir_all(root.join(path).parent().context("no folder")?)?;
        std::fs::write(root.join(path), text)?;
        for part in Path::new(path).ancestors() {
            std::fs::set_permissions(root.join(part), PermissionsExt::from_mode(0o755))?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn both_imports_are_applied_and_a_translated_route_renames_files() -> Result<()> {
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    let at = folder.path();
    let url = start_mock(folder.path()).await?;
    let path = |name: &str| at.join(name).display().to_string();
    let run = async |arguments: &[&str]| scene.cluster.command(0, arguments).await;
    write_host(&at.join("host"))?;
    let site = "version = 1\n[sites.old]\nurls = ['sftp://127.0.0.1:1']\nuser = 'probe'\npassword = '${secret:OLD}'\n\
                host_keys = ['SHA256:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8']\n";
    std::fs::write(at.join("site.toml"), site)?;
    std::fs::write(at.join("entered.toml"), "OLD = 'unused'\nPASSWORD_MUELLER_GMBH_BANK = 'entered again'\n")?;

    let learning = "--password-from old --password-until 2099-12-31";
    let of_host = format!("openssh --root host --unix-group sftp --out ssh.toml --values hashes.toml {learning}");
    let (code, report) = import(at, &format!("{of_host} --report report.txt"), "").await?;
    ensure!(code == Some(0) && report == std::fs::read_to_string(at.join("report.txt"))?, "{report}");
    assert_eq!(at.join("hashes.toml").metadata()?.permissions().mode() & 0o777, 0o600);
    ensure!(import(at, &of_host, "").await?.1.contains("already exists"));
    let entered = path("entered.toml");
    let hashes = path("hashes.toml");
    run(&["apply", &path("site.toml"), &path("ssh.toml"), "--values", &hashes, "--values", &entered]).await?;
    let exported = run(&["export"]).await?;
    let file: Value = toml::from_str(exported["text"].as_str().context("no text")?)?;
    assert_eq!(file["accounts"]["ann-2"]["aliases"], json!(["ann"]), "{file}");
    assert_eq!(file["accounts"]["corp-bob"]["password_from"], "old");

    let of_server = format!("securetransport --url {url} --user admin --password-stdin --save saved --out st.toml");
    let common = "--time-zone Europe/Berlin --group st --no-server-rules --json";
    for (more, password, expected) in [("", "secret", "certificate"), (" --ca ca.pem", "wrong", "refused the password")]
    {
        let (code, error) = import(at, &format!("{of_server}{more}"), password).await?;
        ensure!(code == Some(1) && error.contains(expected) && !at.join("st.toml").exists(), "{error}");
    }
    let (code, report) = import(at, &format!("{of_server} --ca ca.pem {common}"), "secret").await?;
    ensure!(code == Some(5) && report.contains("\"cannot_move\"") && report.contains("PeSIT"), "{report}");
    assert_eq!(import(at, &format!("securetransport --answers saved --out again.toml {common}"), "").await?.1, report);
    let written = std::fs::read_to_string(at.join("st.toml"))?;
    ensure!(written == std::fs::read_to_string(at.join("again.toml"))? && written.contains(KEY), "{written}");
    std::fs::remove_file(at.join("saved/routes-000002.json"))?;
    let (code, error) = import(at, "securetransport --answers saved --out third.toml", "").await?;
    ensure!(code == Some(2) && error.contains("only 2 of the 4 routes"), "{error}");

    run(&["apply", &path("st.toml"), "--values", &entered]).await?;
    run(&["group", "set", "st", "--flow", "moved"]).await?;
    for account in ["mueller-gmbh", "ledger"] {
        scene.cluster.command_with_input(0, &["account", "set", account, "--password-stdin"], PASSWORD).await?;
    }
    for (sent, renamed) in [("order_north_7.csv", "NORTH-ord.csv"), ("order_south", "SOUTH-ord")] {
        let transfer = scene.upload(0, "Müller GmbH", &format!("in/{sent}"), b"hello".to_vec()).await?;
        assert_eq!(scene.ended(0, transfer).await?.state, "Processed");
        let delivered = scene.get(0, "ledger", &format!("from/Acme Ltd/{renamed}")).await?;
        assert_eq!(delivered, (StatusCode::OK, b"hello".to_vec()), "{sent}");
    }
    Ok(())
}
