//! Revoking certificates of running nodes.

use anyhow::Result;
use flotilla_api::{NodeStatus, RevocationView};
use flotilla_local_cluster::{https_client, wait_until};

use super::{CertificateFiles, certificate, done, flotilla, reconnects, refused, run};
use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

/// Gives every node a certificate from an external CA, and switches to it.
async fn switch_to_company(scene: &Scene, files: &CertificateFiles) -> Result<()> {
    files.make_company()?;
    let company = files.text("company.pem");
    run(scene, 0, &["ca", "import", &company]).await?;
    for node in ["1", "2", "3"] {
        let request = format!("{node}.csr");
        let reply = format!("{node}.pem");
        let csr =
            ["cert", "csr", "--node", node, "--alias", "company", "--out", &files.text(&request)].map(str::to_owned);
        run(scene, 0, &csr.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        files.company_signs(&request, &reply)?;
        let reply = files.text(&reply);
        run(scene, 0, &["cert", "import-reply", "--node", node, "--alias", "company", &reply]).await?;
    }
    run(scene, 0, &["param", "set", "Cluster.Crypto.Alias", "company"]).await?;
    // Clients of a node must now trust the company's CA too.
    let own = scene.cluster.nodes.iter().map(|node| node.dir.join("pki/ca.pem"));
    let client = https_client(&own.chain([files.path("company.pem")]).collect::<Vec<_>>())?;
    for node in &scene.cluster.nodes {
        wait_until("the node shows the company's certificate", DEADLINE, async || {
            let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
            let asked = client.get(format!("{}/api/v2.0/status", node.admin_url())).bearer_auth(token.trim());
            let status: NodeStatus = asked.send().await?.error_for_status()?.json().await?;
            Ok((status.certificate.alias == "company" && status.certificate.is_current).then_some(()))
        })
        .await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_revoked_node_is_cut_off_and_can_be_repaired_locally() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let files = CertificateFiles::new()?;
    switch_to_company(&scene, &files).await?;
    let victim = certificate(&scene, 3, "company").await?;
    let said = refused(&scene, 0, &["cert", "revoke", "--node", "3", "--alias", "company"]).await?;
    assert!(said.contains("node 3 presents the certificate company") && said.contains("--force"), "{said}");
    let connected = async |scene: &Scene, index: usize| -> Result<usize> {
        let links = scene.status_of(index).await?.nodes.into_iter().filter_map(|node| node.link);
        Ok(links.filter(|link| link.is_connected).count())
    };
    assert_eq!(connected(&scene, 0).await?, 2);
    run(&scene, 0, &["cert", "revoke", "--node", "3", "--alias", "company", "--reason", "stolen", "--force"]).await?;
    let rows: Vec<RevocationView> = serde_json::from_value(run(&scene, 0, &["cert", "revocations"]).await?)?;
    assert_eq!((rows[0].serial.as_str(), rows[0].reason.as_str()), (victim.serial.as_str(), "stolen"));
    // The node keeps running, so only the revocation can end its established links.
    for index in [0, 1] {
        wait_until("the node is cut off", DEADLINE, async || {
            let status = scene.status_of(index).await?;
            let link = status.nodes.into_iter().find(|node| node.node.0 == 3).and_then(|node| node.link);
            Ok(link.filter(|link| !link.is_connected && link.heard_ms_ago.is_some()))
        })
        .await?;
    }
    assert!(scene.cluster.nodes[2].has_ended()?.is_none(), "the revoked node has exited");

    // The certificate's CA is external, so an operator has to create a new request in the node's folder.
    scene.cluster.nodes[2].kill()?;
    let dir = scene.cluster.nodes[2].dir.display().to_string();
    let request = files.text("again.csr");
    let reply = files.text("again.pem");
    done(flotilla(&["cert", "csr", "--dir", &dir, "--alias", "company", "--out", &request])?)?;
    files.company_signs("again.csr", "again.pem")?;
    done(flotilla(&["cert", "import-reply", "--dir", &dir, "--alias", "company", &reply])?)?;
    scene.cluster.start_node(2)?;
    scene.settled().await?;
    wait_until("the log has its new certificate", DEADLINE, async || {
        let again = certificate(&scene, 3, "company").await?;
        Ok((again.serial != victim.serial && again.refusal.is_none()).then_some(()))
    })
    .await?;
    // The company's replies did not include its CA, which a new node needs to recognise the cluster.
    let index = scene.cluster.place_node()?;
    scene.cluster.join_through(index, 0).await?;
    scene.cluster.start_node(index)?;
    wait_until("the new node reports", DEADLINE, async || Ok(certificate(&scene, 4, "company").await.ok())).await?;
    let said = refused(&scene, index, &["status", "--wait", "1"]).await?;
    assert!(said.contains("lacks the certificate"), "{said}");
    Ok(())
}

#[tokio::test]
async fn revoking_a_certificate_after_its_renewal_causes_no_disruption() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let before = reconnects(&scene).await?;
    let load = SteadyLoad::start(&scene, 0);
    load.more(10).await?;
    for node in 1..=3 {
        let old = certificate(&scene, node, "flotilla-cluster").await?;
        run(&scene, 1, &["cert", "renew", "--node", &node.to_string(), "--alias", "flotilla-cluster"]).await?;
        let index = usize::try_from(node)? - 1;
        wait_until("the node shows its new certificate", DEADLINE, async || {
            Ok((scene.node_status(index).await?.certificate.fingerprint != old.fingerprint).then_some(()))
        })
        .await?;
        // The node replaces its connections one at a time, and a revocation cuts those that remain.
        load.more(10).await?;
        run(&scene, 1, &["cert", "revoke", "--serial", &old.serial, "--reason", "replaced"]).await?;
        let said = refused(&scene, 1, &["cert", "revoke", "--serial", &old.serial]).await?;
        assert!(said.contains("already revoked") || said.contains(&old.serial), "{said}");
        load.more(10).await?;
    }
    load.finish().await?;
    assert_eq!(reconnects(&scene).await?, before, "connections move, they do not break");
    Ok(())
}
