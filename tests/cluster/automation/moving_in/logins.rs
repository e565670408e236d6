//! Passwords that are learned over FTPS and HTTPS, and the rules that protect partners at the old server.

use std::path::Path;

use anyhow::Result;
use flotilla_pki::Fingerprint;
use flotilla_test_servers::nginx::Nginx;
use flotilla_test_servers::sshd::Sshd;
use flotilla_test_servers::vsftpd::Vsftpd;
use reqwest::StatusCode;

use crate::automation::shell;
use crate::common::Scene;

impl Scene {
    /// `alice` had the name `partner` on the old server.
    async fn learning_from(&self, url: &str, pin: &str) -> Result<()> {
        self.run_with_secret(&format!("site add old --server {url} user=mover {pin} --secret-stdin"), "unused").await?;
        self.run(
            "account add alice --alias partner --alias 'Müller GmbH' --password-from old --password-until 2099-12-31",
        )
        .await?;
        self.converged().await
    }

    async fn logs_in(&self, index: usize, name: &str, password: &str) -> Result<StatusCode> {
        let url = format!("{}/files/", self.cluster.nodes[index].transfer_url());
        Ok(self.cluster.client().get(url).basic_auth(name, Some(password)).send().await?.status())
    }
}

fn pin_of(certificate: &[u8]) -> String {
    format!("certificates={}", Fingerprint::of(certificate))
}

async fn failures_in(log: &Path) -> Result<usize> {
    Ok(tokio::fs::read_to_string(log).await?.lines().filter(|line| *line == "partner 401").count())
}

#[tokio::test]
async fn all_nodes_together_send_two_wrong_passwords_and_none_twice() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let log = folder.path().join("access");
    let options = format!("access_log {} logins; autoindex on;", log.display());
    let (scene, old) = tokio::try_join!(Scene::start(3), Nginx::start(&options))?;
    scene.learning_from(&format!("https://127.0.0.1:{}", old.port), &pin_of(old.certificate.der())).await?;
    let same = tokio::try_join!(
        scene.logs_in(0, "alice", "typo"),
        scene.logs_in(1, "partner", "typo"),
        scene.logs_in(2, "alice", "typo")
    )?;
    assert_eq!((<[StatusCode; 3]>::from(same), failures_in(&log).await?), ([StatusCode::UNAUTHORIZED; 3], 1));
    for (index, password) in [(1, "second"), (2, "third"), (0, Nginx::PASSWORD)] {
        assert_eq!(scene.logs_in(index, "alice", password).await?, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(failures_in(&log).await?, 2);
    scene.shows("migration status --waiting", "\"password\":\"stopped\"").await?;

    scene.run("migration retry-password alice").await?;
    assert_eq!(scene.logs_in(1, "Müller GmbH", Nginx::PASSWORD).await?, StatusCode::OK);
    drop(old);
    assert_eq!(scene.logs_in(2, "alice", Nginx::PASSWORD).await?, StatusCode::OK);
    assert_eq!(scene.logs_in(2, "alice", "typo").await?, StatusCode::UNAUTHORIZED);
    scene.shows("audit list", "account.learn-password").await.map(drop)
}

#[tokio::test]
async fn a_login_on_the_page_records_its_alias() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("account set alice --alias 'Alice B'").await?;
    let request = scene.cluster.client().post(format!("{}/web/login", scene.cluster.nodes[0].transfer_url()));
    let form = format!("name=Alice+B&password={}", crate::common::PASSWORD);
    request.header("content-type", "application/x-www-form-urlencoded").body(form).send().await?;
    scene.shows("activity list --kind login", "\"sent_name\":\"Alice B\"").await.map(drop)
}

#[tokio::test]
async fn a_server_that_accepts_everything_teaches_no_password() -> Result<()> {
    let (scene, old) = tokio::try_join!(Scene::start(1), Nginx::start("location / { auth_basic off; autoindex on; }"))?;
    scene.learning_from(&format!("https://127.0.0.1:{}", old.port), &pin_of(old.certificate.der())).await?;
    assert_eq!(scene.logs_in(0, "alice", "anything").await?, StatusCode::SERVICE_UNAVAILABLE);
    scene.shows("migration status", "has accepted a made-up name").await.map(drop)
}

#[tokio::test]
async fn a_user_whom_the_server_admits_without_a_password_teaches_none() -> Result<()> {
    let (scene, old) = tokio::try_join!(Scene::start(1), Sshd::start("PermitEmptyPasswords yes"))?;
    // `passwd` is mounted, so it is changed in place.
    let script = r#"users=$(sed -E 's/^partner:[^:]*/partner:/' passwd); echo "$users" > passwd; sed -i 's/nodelay/& nullok/' pam.d/sshd"#;
    shell(old.folder.path(), script).await?;
    scene.learning_from(&format!("sftp://127.0.0.1:{}", old.port), &format!("host_keys={}", old.fingerprint)).await?;
    assert_eq!(scene.logs_in(0, "alice", "anything").await?, StatusCode::SERVICE_UNAVAILABLE);
    scene.shows("migration status", "without a password").await.map(drop)
}

#[tokio::test]
async fn an_ftps_server_is_asked_only_if_it_has_the_pinned_certificate() -> Result<()> {
    let (scene, old) = tokio::try_join!(Scene::start(1), Vsftpd::start())?;
    scene.learning_from(&format!("ftpes://127.0.0.1:{}", old.port), &pin_of(b"another")).await?;
    // More often than the limit, because a password that was not sent does not count.
    for _ in 0..3 {
        assert_eq!(scene.logs_in(0, "alice", Vsftpd::PASSWORD).await?, StatusCode::SERVICE_UNAVAILABLE);
    }
    let pin = pin_of(&shell(old.folder.path(), "openssl x509 -in server.pem -outform der").await?);
    scene.run(&format!("site set old --server ftpes://127.0.0.1:{} user=mover {pin}", old.port)).await?;
    assert_eq!(scene.logs_in(0, "alice", "typo").await?, StatusCode::UNAUTHORIZED);
    assert_eq!(scene.logs_in(0, "alice", Vsftpd::PASSWORD).await?, StatusCode::OK);
    Ok(())
}
