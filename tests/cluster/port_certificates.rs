//! Certificates for the user-facing ports. A public CA issues them for server use only, and no certificate may lock out the CLI.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{CertificateStatus, CertificateView, PortCertificate};
use flotilla_local_cluster::{tls_client_config, wait_until};
use flotilla_pki::{Authority, AuthorityParameters, Fingerprint, IssueParameters, KeyAlgorithm};
use reqwest::StatusCode;
use reqwest::tls::TlsInfo;

use crate::certificates::{CertificateFiles, certificate, refused, run};
use crate::common::{DEADLINE, Scene};

const SITE: &str = "files.example.test";

/// Issues a server certificate for these names from the mock public CA. One file holds the key, the certificate and the CA.
fn issue(files: &CertificateFiles, name: &str, names: &str) -> Result<String> {
    files.openssl(&format!(
        "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key -out {name}.csr -subj /CN={SITE}"
    ))?;
    std::fs::write(files.path("servers"), format!("subjectAltName={names}\nextendedKeyUsage=serverAuth\n"))?;
    files.openssl(&format!(
        "x509 -req -in {name}.csr -CA company.pem -CAkey company.key -CAcreateserial -out {name}.pem -days 20 -extfile servers"
    ))?;
    let parts = [format!("{name}.key"), format!("{name}.pem"), "company.pem".to_owned()];
    let parts = parts.iter().map(|part| std::fs::read(files.path(part))).collect::<std::io::Result<Vec<_>>>()?;
    std::fs::write(files.path(&format!("{name}-all.pem")), parts.concat())?;
    Ok(files.text(&format!("{name}-all.pem")))
}

/// The certificate seen by a partner that trusts only the mock public CA.
async fn seen_by_partner(scene: &Scene, files: &CertificateFiles, path: &str) -> Result<(StatusCode, String)> {
    let port = scene.cluster.nodes[0].ports.transfer;
    #[expect(clippy::disallowed_methods, reason = "a client for tests")]
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(tls_client_config(&[files.path("company.pem")])?)
        .tls_info(true)
        .no_proxy()
        .resolve(SITE, SocketAddr::from(([127, 0, 0, 1], port)));
    let answer = client.build()?.get(format!("https://{SITE}:{port}{path}")).send().await?;
    let shown = answer.extensions().get::<TlsInfo>().and_then(TlsInfo::peer_certificate).context("no certificate")?;
    Ok((answer.status(), Fingerprint::of(shown).to_string()))
}

async fn shown(scene: &Scene, port: &str) -> Result<PortCertificate> {
    let ports = scene.cluster.command(0, &["status"]).await?["node_status"]["certificate"]["ports"].clone();
    let ports: Vec<PortCertificate> = serde_json::from_value(ports)?;
    ports.into_iter().find(|one| one.port == port).context("the port is not told of")
}

async fn wait_shown(scene: &Scene, port: &str, alias: &str) -> Result<PortCertificate> {
    wait_until("the port shows the certificate of its alias", DEADLINE, async || {
        let shown = shown(scene, port).await?;
        Ok((shown.alias == alias && shown.wanted_alias == alias).then_some(shown))
    })
    .await
}

async fn a_new_node_waits_for_the_certificate(scene: &mut Scene, file: &str) -> Result<()> {
    let index = scene.cluster.place_node()?;
    scene.cluster.join_through(index, 0).await?;
    scene.cluster.start_node(index)?;
    let scene = &*scene;
    wait_until("the new node reports", DEADLINE, async || Ok(certificate(scene, 2, "flotilla-cluster").await.ok()))
        .await?;
    let said = refused(scene, index, &["status", "--wait", "1"]).await?;
    assert!(said.contains("lacks the certificate"), "{said}");
    assert!(scene.status_of(0).await?.nodes[index].certificate_fault.is_some());
    let import = ["cert", "import", "--node", "2", "--alias", "site", "--replace", "--no-password", file];
    wait_until("the certificate is imported", DEADLINE, async || run(scene, 0, &import).await.map(Some)).await?;
    run(scene, index, &["status", "--wait", "60"]).await.map(drop)
}

#[tokio::test]
async fn a_public_ca_certificate_for_partners_can_be_renewed_without_a_restart() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let files = CertificateFiles::new()?;
    files.make_company()?;
    let names = format!("DNS:{SITE}");
    let first = issue(&files, "first", &names)?;
    let taken = run(&scene, 0, &["cert", "import", "--alias", "site", "--no-password", &first]).await?;
    let taken: CertificateView = serde_json::from_value(taken)?;
    assert_eq!(
        (taken.usages.as_slice(), taken.good_for.join(" ")),
        (&["server".to_owned()][..], "administration partners".to_owned())
    );
    let said = refused(&scene, 0, &["param", "set", "Cluster.Crypto.Alias", "site"]).await?;
    assert!(said.contains("is not for clients"), "{said}");
    ensure!(seen_by_partner(&scene, &files, "/").await.is_err(), "the partner does not trust the nodes' own CA");

    run(&scene, 0, &["param", "set", "Gateway.Crypto.Alias", "site"]).await?;
    let on_port = wait_shown(&scene, "partners", "site").await?;
    assert_eq!(seen_by_partner(&scene, &files, "/").await?.1, taken.fingerprint);
    assert_eq!(on_port.fingerprint, taken.fingerprint);
    for port in ["cluster", "administration"] {
        assert_eq!(shown(&scene, port).await?.alias, "flotilla-cluster");
    }
    assert_eq!(certificate(&scene, 1, "site").await?.ports, ["partners"]);
    let said = refused(&scene, 0, &["cert", "delete", "--alias", "site"]).await?;
    assert!(said.contains("Gateway.Crypto.Alias selects it"), "{said}");

    // The new certificate is in use when the command returns, or shortly after.
    let second = issue(&files, "second", &names)?;
    let next = run(&scene, 0, &["cert", "import", "--alias", "site", "--replace", "--no-password", &second]).await?;
    let next = next["fingerprint"].as_str().context("no fingerprint")?.to_owned();
    wait_until("partners see the new certificate", DEADLINE, async || {
        Ok((seen_by_partner(&scene, &files, "/").await?.1 == next).then_some(()))
    })
    .await?;
    a_new_node_waits_for_the_certificate(&mut scene, &second).await?;
    run(&scene, 0, &["param", "unset", "Gateway.Crypto.Alias"]).await?;
    wait_shown(&scene, "partners", "flotilla-cluster").await.map(drop)
}

#[tokio::test]
async fn the_cli_reaches_its_node_regardless_of_the_admin_port_certificate() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let files = CertificateFiles::new()?;
    files.make_company()?;
    let elsewhere = issue(&files, "elsewhere", &format!("DNS:{SITE}"))?;
    run(&scene, 0, &["cert", "import", "--alias", "elsewhere", "--no-password", &elsewhere]).await?;
    let said = refused(&scene, 0, &["param", "set", "Admin.Crypto.Alias", "elsewhere"]).await?;
    assert!(said.contains("which operators use to reach the node"), "{said}");

    // This certificate comes from a CA that neither the node nor the cluster trusts.
    let console = issue(&files, "console", "DNS:localhost,IP:127.0.0.1")?;
    run(&scene, 0, &["cert", "import", "--alias", "console", "--no-password", &console]).await?;
    run(&scene, 0, &["param", "set", "Admin.Crypto.Alias", "console"]).await?;
    wait_shown(&scene, "administration", "console").await?;
    let said =
        refused(&scene, 0, &["cert", "import", "--alias", "console", "--replace", "--no-password", &elsewhere]).await?;
    assert!(said.contains("does not name"), "{said}");
    let key = ["cert", "generate", "--alias", "console", "--replace", "--key", "ed25519"];
    assert!(refused(&scene, 0, &key).await?.contains("browsers do not support"));
    // The partner port still presents a certificate from the node's own CA.
    assert!(refused(&scene, 0, &["ca", "renew", "--key", "ed25519"]).await?.contains("browsers do not support"));

    // A new node trusts only the server that issued its token, not every holder of a certificate from that CA.
    scene.cluster.add_node().await?;

    // A certificate imported into the folder of a stopped node is used regardless of the names in it.
    scene.cluster.nodes[0].kill()?;
    let dir = scene.cluster.nodes[0].dir.display().to_string();
    let import = ["cert", "import", "--dir", &dir, "--alias", "console", "--replace", "--no-password", &elsewhere];
    let done = crate::common::flotilla(&import)?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    scene.cluster.start_node(0)?;
    let fingerprint = wait_until("the node answers", DEADLINE, async || {
        Ok(shown(&scene, "administration").await.ok().filter(|shown| shown.alias == "console"))
    })
    .await?
    .fingerprint;
    wait_until("the log has the certificate that the port shows", DEADLINE, async || {
        Ok((certificate(&scene, 1, "console").await?.fingerprint == fingerprint).then_some(()))
    })
    .await?;
    wait_until("the new node has reported its certificate", DEADLINE, async || {
        Ok(certificate(&scene, 2, "flotilla-cluster").await.ok())
    })
    .await?;
    run(&scene, 0, &["param", "unset", "Admin.Crypto.Alias"]).await.map(drop)
}

/// Issues a certificate for all nodes from an external CA. The file includes its key.
fn issue_for_nodes(files: &CertificateFiles, company: &Authority, name: &str, lifetime: Duration) -> Result<String> {
    let parameters = IssueParameters {
        common_name: "all nodes".to_owned(),
        names: vec!["localhost".to_owned(), "127.0.0.1".to_owned()],
        node_id: None,
        lifetime,
        algorithm: KeyAlgorithm::default(),
    };
    let issued = company.issue("company".parse()?, &parameters)?;
    std::fs::write(files.path(name), issued.to_pem(None)?.as_bytes())?;
    Ok(files.text(name))
}

/// The certificate that a node presents to other nodes, queried on the node's own host.
async fn shown_to_nodes(scene: &Scene, index: usize) -> Result<CertificateStatus> {
    let status = scene.cluster.command(index, &["status"]).await?;
    Ok(serde_json::from_value(status["node_status"]["certificate"].clone())?)
}

#[tokio::test]
async fn an_expired_certificate_is_replaced_on_running_nodes() -> Result<()> {
    const LIFETIME: Duration = Duration::from_secs(60);
    let scene = Scene::start(2).await?;
    let files = CertificateFiles::new()?;
    let common_name = "company".to_owned();
    let lifetime = 60 * LIFETIME;
    let company =
        Authority::generate(&AuthorityParameters { common_name, lifetime, algorithm: KeyAlgorithm::default() })?;
    std::fs::write(files.path("company.pem"), company.certificate_pem())?;
    run(&scene, 0, &["ca", "import", &files.text("company.pem")]).await?;
    let short = issue_for_nodes(&files, &company, "short.pem", LIFETIME)?;
    for node in ["1", "2"] {
        run(&scene, 0, &["cert", "import", "--node", node, "--alias", "company", "--no-password", &short]).await?;
    }
    run(&scene, 0, &["param", "set", "Cluster.Crypto.Alias", "company"]).await?;
    for (alias, is_current) in [("company", true), ("flotilla-cluster", false)] {
        for index in 0..2 {
            wait_until("the node presents the valid certificate", LIFETIME + DEADLINE, async || {
                let shown = shown_to_nodes(&scene, index).await?;
                Ok((shown.alias == alias && shown.is_current == is_current).then_some(()))
            })
            .await?;
        }
    }
    // The nodes still have a majority, which importing a certificate requires.
    let long = issue_for_nodes(&files, &company, "long.pem", 30 * LIFETIME)?;
    for node in ["1", "2"] {
        let import = ["cert", "import", "--node", node, "--alias", "company", "--replace", "--no-password", &long];
        wait_until("the new certificate is imported", DEADLINE, async || Ok(run(&scene, 0, &import).await.ok()))
            .await?;
    }
    for index in 0..2 {
        wait_until("the node shows the new certificate", DEADLINE, async || {
            let shown = shown_to_nodes(&scene, index).await?;
            Ok((shown.alias == "company" && shown.is_current).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// Creates a certificate on node 1, copies it to node 2, and returns its fingerprint.
async fn share(scene: &Scene, files: &CertificateFiles, alias: &str, lifetime: &str) -> Result<String> {
    let file = files.text(alias);
    let made = run(scene, 0, &["cert", "generate", "--alias", alias, "--shared", "--lifetime", lifetime]).await?;
    run(scene, 0, &["cert", "export", "--alias", alias, "--format", "pem", "--no-password", "--out", &file]).await?;
    run(scene, 0, &["cert", "import", "--node", "2", "--alias", alias, "--no-password", &file]).await?;
    made["fingerprint"].as_str().map(str::to_owned).context("no fingerprint")
}

/// Waits until both nodes have the same renewed certificate.
async fn succeeded(scene: &Scene, alias: &str, former: &str) -> Result<()> {
    wait_until("both nodes have the same new certificate", 2 * DEADLINE, async || {
        let rows: Vec<CertificateView> = serde_json::from_value(run(scene, 0, &["cert", "list"]).await?)?;
        let mut fingerprints = rows.into_iter().filter(|row| row.alias == alias).map(|row| row.fingerprint);
        let first = fingerprints.next();
        let second = fingerprints.next();
        Ok((first.is_some() && first == second && first.as_deref() != Some(former)).then_some(()))
    })
    .await
}

#[tokio::test]
async fn a_shared_certificate_stays_shared_after_renewal() -> Result<()> {
    let scene = Scene::start(2).await?;
    let files = CertificateFiles::new()?;
    let former = share(&scene, &files, "by-hand", "30d").await?;
    run(&scene, 0, &["cert", "renew", "--alias", "by-hand"]).await?;
    succeeded(&scene, "by-hand", &former).await?;
    let former = share(&scene, &files, "by-itself", "60s").await?;
    succeeded(&scene, "by-itself", &former).await
}
