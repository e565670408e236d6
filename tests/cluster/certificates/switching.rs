//! Importing certificates, and switching the cluster to them.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use flotilla_api::CertificateView;
use flotilla_local_cluster::tls_client_config;
use flotilla_pki::Fingerprint;
use reqwest::tls::TlsInfo;

use super::{CertificateFiles, FILE_PASSWORD, certificate, reconnects, refused, run, switch};
use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

#[tokio::test]
async fn a_certificate_is_distributed_as_p12_and_activated_under_load() -> Result<()> {
    let scene = Scene::start(3).await?;
    let files = CertificateFiles::new()?;
    scene.partner("alice", &["checksum"]).await?;
    let file = files.text("mesh.p12");
    let password = files.text("password");
    run(&scene, 0, &["cert", "generate", "--alias", "mesh", "--shared", "--key", "rsa-2048"]).await?;
    let export = ["cert", "export", "--alias", "mesh", "--out", &file, "--file-password", &password];
    let told = run(&scene, 0, &export).await?;
    assert!(refused(&scene, 0, &export).await?.contains("cannot create"), "a file that is there is not written over");
    let shown = files.openssl("pkcs12 -in mesh.p12 -passin file:password -nokeys")?;
    assert!(shown.contains("BEGIN CERTIFICATE"), "{shown}");

    // Two nodes do not have the certificate yet. The error names them, and nothing changes.
    let said = refused(&scene, 1, &["param", "set", "Cluster.Crypto.Alias", "mesh"]).await?;
    assert!(said.contains("node 2 ") && said.contains("node 3 ") && !said.contains("node 1 "), "{said}");
    assert!(said.contains("has no certificate mesh"), "{said}");
    assert_eq!(scene.node_status(0).await?.certificate.alias, "flotilla-cluster");

    std::fs::write(files.path("wrong"), "another password\n")?;
    let wrong = files.text("wrong");
    let import =
        |node, password| ["cert", "import", "--node", node, &file, "--alias", "mesh", "--file-password", password];
    let said = refused(&scene, 0, &import("2", &wrong)).await?;
    assert!(said.contains("password is wrong"), "{said}");
    for node in ["2", "3"] {
        let taken: CertificateView = serde_json::from_value(run(&scene, 0, &import(node, &password)).await?)?;
        assert_eq!(Some(taken.fingerprint.as_str()), told["fingerprint"].as_str());
        assert_eq!((taken.bound_to, taken.refusal), (None, None));
    }
    let said = refused(&scene, 0, &import("2", &password)).await?;
    assert!(said.contains("the alias mesh already exists"), "{said}");

    let before = reconnects(&scene).await?;
    let load = SteadyLoad::start(&scene, 1);
    load.more(20).await?;
    switch(&scene, "mesh").await?;
    load.more(20).await?;
    // Switch back to the nodes' own certificates.
    switch(&scene, "flotilla-cluster").await?;
    load.more(20).await?;
    load.finish().await?;
    assert_eq!(reconnects(&scene).await?, before, "connections move, they do not break");
    let said = refused(&scene, 0, &["cert", "delete", "--alias", "flotilla-cluster"]).await?;
    assert!(said.contains("Cluster.Crypto.Alias selects it"), "{said}");
    run(&scene, 2, &["cert", "delete", "--node", "1", "--alias", "mesh"]).await?;
    let audit = run(&scene, 0, &["audit", "list", "--operation", "certificate"]).await?.to_string();
    for operation in ["certificate.generate", "certificate.export", "certificate.import", "certificate.delete"] {
        assert!(audit.contains(operation), "{operation}: {audit}");
    }
    assert!(!audit.contains(FILE_PASSWORD));
    Ok(())
}

#[tokio::test]
async fn certificates_that_would_cut_a_node_off_are_refused() -> Result<()> {
    let scene = Scene::start(3).await?;
    let files = CertificateFiles::new()?;
    files.make_company()?;
    // The certificate is bound to its node, so no other node may import it.
    let bound = files.text("bound.p12");
    let password = files.text("password");
    run(&scene, 0, &["cert", "export", "--alias", "flotilla-cluster", "--out", &bound, "--file-password", &password])
        .await?;
    let import = ["cert", "import", "--node", "2", "--alias", "other", "--file-password", &password, &bound];
    let said = refused(&scene, 0, &import).await?;
    assert!(said.contains("bound to node 1") && said.contains("--shared"), "{said}");
    // A certificate from a CA that the cluster does not trust can be stored, but not used.
    files.openssl(
        "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout leaf.key -out leaf.csr -subj /CN=leaf",
    )?;
    files.company_signs("leaf.csr", "leaf.pem")?;
    let pem = [std::fs::read(files.path("leaf.key"))?, std::fs::read(files.path("leaf.pem"))?].concat();
    std::fs::write(files.path("both.pem"), pem)?;
    let both = files.text("both.pem");
    for node in ["1", "2", "3"] {
        run(&scene, 0, &["cert", "import", "--node", node, "--alias", "company", "--no-password", &both]).await?;
    }
    let said = refused(&scene, 0, &["param", "set", "Cluster.Crypto.Alias", "company"]).await?;
    assert!(said.contains("a CA that the cluster does not trust") && said.contains("node 3 "), "{said}");
    let replace = ["cert", "import", "--alias", "flotilla-cluster", "--replace", "--no-password", &both];
    let said = refused(&scene, 0, &replace).await?;
    assert!(said.contains("would be refused by this node's own trust") && said.contains("ca import"), "{said}");
    let company = files.text("company.pem");
    run(&scene, 0, &["ca", "import", &company]).await?;
    let serial = certificate(&scene, 2, "company").await?.serial;
    run(&scene, 0, &["cert", "revoke", "--serial", &serial, "--reason", "a try"]).await?;
    let said = refused(&scene, 0, &["param", "set", "Cluster.Crypto.Alias", "company"]).await?;
    assert!(said.contains("is revoked") && said.contains("node 1 "), "{said}");
    // Each kind of invalid file has its own error.
    let cases: [(&str, &[u8], &str); 3] = [
        ("key.pem", &std::fs::read(files.path("leaf.key"))?, "holds a private key and no certificate"),
        ("certificate.pem", &std::fs::read(files.path("leaf.pem"))?, "holds no private key"),
        ("junk", b"junk", "neither PKCS#12 (.p12, .pfx) nor PEM"),
    ];
    for (name, bytes, expected) in cases {
        std::fs::write(files.path(name), bytes)?;
        let file = files.text(name);
        let said = refused(&scene, 0, &["cert", "import", "--alias", "x", "--no-password", &file]).await?;
        assert!(said.contains(expected), "{said}");
    }
    scene.settled().await?;
    Ok(())
}

#[tokio::test]
async fn a_node_presents_the_cluster_certificate_from_its_first_connection() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    // This alias sorts before the alias of the active certificate.
    run(&scene, 0, &["cert", "generate", "--alias", "another"]).await?;
    let expected = certificate(&scene, 1, "flotilla-cluster").await?.fingerprint;
    let tls = tls_client_config(&[scene.cluster.nodes[0].authority_file()])?;
    for _ in 0..3 {
        scene.cluster.nodes[0].kill()?;
        scene.cluster.start_node(0)?;
        #[expect(clippy::disallowed_methods, reason = "a client for tests")]
        let client = reqwest::Client::builder().tls_backend_preconfigured(tls.clone()).tls_info(true).build()?;
        let url = scene.cluster.nodes[0].transfer_url();
        let deadline = Instant::now() + DEADLINE;
        let first = loop {
            match client.get(&url).send().await {
                Ok(answer) => break answer,
                Err(error) => ensure!(error.is_connect() && Instant::now() < deadline, "{error:?}"),
            }
        };
        let shown =
            first.extensions().get::<TlsInfo>().and_then(TlsInfo::peer_certificate).context("no certificate")?;
        assert_eq!(Fingerprint::of(shown).to_string(), expected, "{}", scene.cluster.nodes[0].log_tail(30));
    }
    Ok(())
}
