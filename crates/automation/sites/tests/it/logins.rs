//! Algorithms, logins and proxies, against OpenSSH, nginx and tinyproxy.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use flotilla_sites::{SiteConfig, SiteError};
use flotilla_test_servers::{nginx::Nginx, sshd::Sshd, tinyproxy::Tinyproxy};
use futures::future::try_join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::support::{TestFile, changed, config, connect, fails, test, tls};

fn file(server: &Sshd, name: &str) -> String {
    std::fs::read_to_string(server.folder.path().join(name)).expect("a file of the server")
}

/// `key` names a file in the server's folder, or is empty.
fn site(server: &Sshd, key: &str, password: &str) -> SiteConfig {
    let mut site = config(format!("sftp://127.0.0.1:{}", server.port), Sshd::USER, password);
    site.settings.host_keys = vec![server.fingerprint.clone()];
    site.further_secrets.private_key = if key.is_empty() { String::new() } else { file(server, key) }.into();
    site
}

#[track_caller]
fn is_rejected(result: Result<String>, expected: &str) {
    let error = result.expect_err("the login is rejected");
    assert!(matches!(error.downcast_ref(), Some(SiteError::LoginRejected(_))), "{error:?}");
    assert!(error.to_string().contains(expected), "expected {expected:?}, got {error}");
}

#[tokio::test]
async fn ssh_supports_nist_curves_and_small_groups_by_default() -> Result<()> {
    let moduli = tempfile::NamedTempFile::new()?;
    let all = std::fs::read_to_string("/etc/ssh/moduli")?;
    std::fs::write(&moduli, all.lines().filter(|line| line.contains(" 2047 ")).collect::<Vec<_>>().join("\n"))?;
    let options = [
        "KexAlgorithms ecdh-sha2-nistp256\nCiphers aes128-gcm@openssh.com".to_owned(),
        "KexAlgorithms ecdh-sha2-nistp384".to_owned(),
        "KexAlgorithms ecdh-sha2-nistp521".to_owned(),
        "KexAlgorithms diffie-hellman-group16-sha512".to_owned(),
        format!("KexAlgorithms diffie-hellman-group-exchange-sha256\nModuliFile {}", moduli.path().display()),
    ];
    for server in try_join_all(options.iter().map(|options| Sshd::start(options))).await? {
        test(site(&server, "client", "")).await?;
        // Without a prime of the requested size, OpenSSH falls back to a fixed group.
        ensure!(!file(&server, "log").contains("no suitable primes"), "{}", file(&server, "log"));
    }
    Ok(())
}

#[tokio::test]
async fn ssh_refusals_suggest_the_servers_older_algorithms() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let key = folder.path().join("rsa");
    ensure!(
        Command::new("ssh-keygen")
            .args(["-q", "-t", "rsa", "-b", "2048", "-N", "", "-f"])
            .arg(&key)
            .status()?
            .success()
    );
    let public = std::fs::read_to_string(key.with_extension("pub"))?;
    let server = Sshd::start(&format!(
        "KexAlgorithms diffie-hellman-group1-sha1,diffie-hellman-group14-sha1\nCiphers 3des-cbc,aes128-cbc\nMACs hmac-sha1\n\
         HostKey {}\nHostKeyAlgorithms ssh-rsa\nPubkeyAcceptedAlgorithms ssh-rsa",
        key.display()
    ))
    .await?;
    std::fs::write(server.folder.path().join("client.pub"), &public)?;
    let allowing = |older: &[&str]| {
        changed(site(&server, &key.to_string_lossy(), ""), |site| {
            site.settings.host_keys = vec![public.clone()];
            site.settings.older_algorithms = older.iter().map(|name| (*name).to_owned()).collect();
        })
    };
    let needed = ["diffie-hellman-group14-sha1", "ssh-rsa", "aes128-cbc", "hmac-sha1"];
    let lists =
        ["diffie-hellman-group1-sha1, diffie-hellman-group14-sha1", "ssh-rsa", "3des-cbc, aes128-cbc", "hmac-sha1"];
    for (count, list) in lists.iter().enumerate() {
        let refusal = test(allowing(&needed[..count])).await.unwrap_err().to_string();
        let setting = format!("`older_algorithms={}`", needed[..=count].join(","));
        assert!(refusal.contains(&format!(": {list};")) && refusal.contains(&setting), "{refusal}");
    }
    TestFile::new("file", 100_000).send(&connect(allowing(&needed)).await?).await?;
    fails(test(allowing(&["none"])).await, "is not one of");
    fails(test(site(&Sshd::start("Ciphers 3des-cbc").await?, "client", "")).await, "3des-cbc; none is supported");
    Ok(())
}

#[tokio::test]
async fn ssh_sends_key_and_password_in_the_order_the_server_requires() -> Result<()> {
    let orders = [
        "publickey,password",
        "password,publickey",
        "publickey,keyboard-interactive",
        "keyboard-interactive,publickey",
    ];
    let check = async |order: &str| {
        let server = Sshd::start(&format!("AuthenticationMethods {order}")).await?;
        test(site(&server, "client", Sshd::PASSWORD)).await?;
        let (first, second) = if order.starts_with("publickey") { ("key", "password") } else { ("password", "key") };
        let only = |proof| if proof == "key" { site(&server, "client", "") } else { site(&server, "", Sshd::PASSWORD) };
        let wanted = format!("accepted the {first} of \"partner\" and requires a second credential: a {second};");
        is_rejected(test(only(first)).await, &wanted);
        is_rejected(test(only(second)).await, &format!("for a {first};"));
        is_rejected(test(site(&server, "ca", Sshd::PASSWORD)).await, "rejected the key");
        is_rejected(test(site(&server, "client", "wrong")).await, "rejected the password");
        anyhow::Ok(())
    };
    try_join_all(orders.map(check)).await.map(drop)
}

#[tokio::test]
async fn ssh_sends_a_wrong_password_only_once() -> Result<()> {
    // With `MaxAuthTries 1`, the server hangs up instead of responding.
    for options in ["KbdInteractiveAuthentication yes", "PasswordAuthentication no", "MaxAuthTries 1"] {
        let server = Sshd::start(&format!("LogLevel VERBOSE\n{options}")).await?;
        is_rejected(test(site(&server, "", "wrong")).await, "rejected the password");
        let mut polls = tokio::time::interval(Duration::from_millis(20));
        let has_ended = async {
            while !file(&server, "log").contains("authenticating user partner") {
                polls.tick().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), has_ended).await?;
        let log = file(&server, "log");
        let attempts = log.matches("Failed password").count() + log.matches("Failed keyboard-interactive").count();
        assert_eq!(attempts, 1, "{options}: {log}");
    }
    Ok(())
}

#[tokio::test]
async fn ssh_keeps_two_slashes_at_the_start_of_a_path() -> Result<()> {
    let server = Sshd::start("").await?;
    for (path, asked) in [("//MILL.ORDERS", "\"//MILL.ORDERS\""), ("/MILL/", "\"/MILL\""), ("///MILL", "\"/MILL\"")] {
        fails(test(changed(site(&server, "client", ""), |site| site.urls[0] += path)).await, asked);
    }
    Ok(())
}

/// Sends over SFTP, WebDAV and S3. nginx stands in for a store that requires a signed session token.
#[tokio::test]
async fn every_kind_of_site_can_log_in_to_its_proxy() -> Result<()> {
    let store = "location /bucket { if ($http_x_amz_security_token != token) { return 400; }
        if ($http_authorization !~ x-amz-security-token) { return 400; } return 200 '<ListBucketResult/>'; }";
    let (sshd, nginx) = tokio::try_join!(Sshd::start(""), Nginx::start(store))?;
    let proxy = Tinyproxy::start_with(sshd.port, &format!("ConnectPort {}\nBasicAuth gate secret", nginx.port)).await?;
    let address = format!("https://127.0.0.1:{}", nginx.port);
    for kind in ["sftp", "webdav", "s3"] {
        let through = |user: Option<&str>, password: &str| {
            let mut site = match kind {
                "sftp" => site(&sshd, "client", ""),
                "webdav" => config(address.clone(), Nginx::USER, Nginx::PASSWORD),
                _ => changed(config("s3://bucket".into(), "id", "key"), |site| {
                    site.settings.endpoint = Some(address.clone())
                }),
            };
            let mut roots = rustls::RootCertStore::empty();
            roots.add_parsable_certificates([nginx.certificate.der().clone()]);
            site.tls = tls(roots);
            site.settings.proxy = Some(format!("http://127.0.0.1:{}", proxy.port));
            site.settings.proxy_user = user.map(str::to_owned);
            site.further_secrets.proxy_password = password.to_owned().into();
            site.further_secrets.session_token = "token".to_owned().into();
            site
        };
        test(through(Some("gate"), "secret")).await?;
        is_rejected(test(through(Some("gate"), "wrong")).await, "proxy_password");
        is_rejected(test(through(None, "")).await, "proxy_user");
        fails(test(through(Some("gate"), "")).await, "needs the `proxy_password` part");
    }
    Ok(())
}

#[tokio::test]
async fn client_certificate_alerts_count_as_rejected_logins() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    for (alert, expected) in [(116, "requires a client certificate"), (48, "rejected the client certificate")] {
        let refusing = async {
            let (mut stream, _) = listener.accept().await?;
            ensure!(stream.read(&mut [0; 4096]).await? > 0);
            stream.write_all(&[21, 3, 3, 0, 2, 2, alert]).await?;
            Ok(stream)
        };
        let (result, stream) =
            tokio::join!(test(config(format!("https://{}", listener.local_addr()?), "a", "b")), refusing);
        stream?;
        is_rejected(result, expected);
    }
    Ok(())
}

#[tokio::test]
async fn a_port_without_an_ssh_server_is_named() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let hang_up = async { listener.accept().await.map(drop) };
    let (result, accepted) = tokio::join!(test(config(format!("sftp://127.0.0.1:{port}"), "a", "b")), hang_up);
    accepted?;
    fails(result, &format!("127.0.0.1 port {port} closed the connection before the SSH handshake"));
    Ok(())
}
