//! Multi-part secrets, from the command line through to real servers, and changes that preserve the other settings.

use anyhow::Result;
use flotilla_test_servers::{nginx::Nginx, rsyslog::Rsyslog, sshd::Sshd, tinyproxy::Tinyproxy};
use serde_json::json;

use super::shell;
use crate::common::{Scene, binary};

#[tokio::test]
async fn each_credential_of_a_site_can_be_set_separately() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::start(1), Sshd::start("AuthenticationMethods publickey,password"))?;
    let proxy = Tinyproxy::start_with(sshd.port, "BasicAuth gate hush").await?;
    let folder = sshd.folder.path();
    shell(folder, "rm client; ssh-keygen -q -t ecdsa -m PEM -N 'pass word' -f client").await?;
    let set = format!(
        "integration set site bank --server sftp://127.0.0.1:{} user={} host_keys={}",
        sshd.port,
        Sshd::USER,
        sshd.fingerprint
    );
    let with_key = format!("{set} --secret-file {}/client", folder.display());
    assert!(scene.refusal(&with_key).await?.contains("provide its passphrase"));
    scene.run_with_secret(&format!("{with_key} --passphrase-stdin"), "pass word").await?;
    assert!(scene.refusal("integration test bank").await?.contains("requires a second credential"));
    scene.run_with_secret("integration set-secret bank --secret-part password=-", Sshd::PASSWORD).await?;
    scene.run("integration test bank").await?;

    scene.run(&format!("integration change bank proxy=http://127.0.0.1:{} timeout=20s", proxy.port)).await?;
    assert!(scene.refusal("integration test bank").await?.contains("proxy_user"));
    scene.run_with_secret("integration change bank proxy_user=gate --secret-part proxy_password=-", "hush").await?;
    scene.run("integration change bank skip_checksum=true --unset timeout").await?;
    scene.run("integration test bank").await?;
    let shown = scene.run("integration show bank").await?;
    assert_eq!(shown["secret_parts"], json!(["password", "private_key", "proxy_password"]));
    let settings = &shown["service"]["site"];
    assert_eq!(json!([settings["skip_checksum"], settings["timeout"]]), json!([true, null]));
    assert!(!scene.run("route export").await?.to_string().contains("hush"));

    let config = scene.cluster.nodes[0].config_file();
    let said = shell(folder, &format!("{} {set} --config {} 2>&1", binary().display(), config.display())).await?;
    let said = String::from_utf8(said)?;
    assert!(said.contains("no longer has skip_checksum=true") && said.contains("no longer has proxy_user"), "{said}");
    Ok(())
}

#[tokio::test]
async fn webdav_and_syslog_get_a_client_certificate() -> Result<()> {
    let (scene, rsyslog) = tokio::try_join!(Scene::start(1), Rsyslog::start("x509/certvalid"))?;
    let folder = rsyslog.folder.path();
    let at = rsyslog.folder.path().display();
    let nginx = Nginx::start(&format!("ssl_verify_client on; ssl_client_certificate {at}/ca.pem;")).await?;
    std::fs::write(folder.join("nginx.pem"), nginx.certificate.pem())?;
    // The server's certificate has no usage restrictions, so it also works as a client certificate.
    let forms = "cat server.pem server.key > client.pem
        openssl pkcs12 -export -in client.pem -passout pass:phrase -out client.p12";
    shell(folder, forms).await?;
    let site = format!("site dav --server https://127.0.0.1:{} user={}", nginx.port, Nginx::USER);
    scene
        .run_with_secret(&format!("integration set {site} --server-ca {at}/nginx.pem --secret-stdin"), Nginx::PASSWORD)
        .await?;
    scene.run(&format!("integration set tracking siem --server {} --server-ca {at}/ca.pem", rsyslog.url)).await?;
    for (name, file) in [("dav", "client.p12 --passphrase-stdin"), ("siem", "client.pem")] {
        let test = format!("integration test {name}");
        let store = format!("integration change {name} --secret-part");
        scene.refusal(&test).await?;
        assert!(
            scene.refusal(&format!("{store} client_certificate={at}/server.pem")).await?.contains("no private key")
        );
        scene.run_with_secret(&format!("{store} client_certificate={at}/{file}"), "phrase").await?;
        scene.run(&test).await?;
        scene.shows(&format!("integration show {name}"), "valid until").await?;
        scene.run(&format!("integration change {name} --remove-secret-part client_certificate")).await?;
        scene.refusal(&test).await?;
    }
    Ok(())
}
