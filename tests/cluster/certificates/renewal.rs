//! Renewing certificates and CAs, automatically and on request.

use anyhow::Result;
use flotilla_api::AuthorityView;
use flotilla_local_cluster::wait_until;

use super::{certificate, reconnects, refused, run, switch};
use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

async fn authorities(scene: &Scene, node: u64) -> Result<Vec<AuthorityView>> {
    Ok(serde_json::from_value(run(scene, 0, &["ca", "list", "--node", &node.to_string()]).await?)?)
}

#[tokio::test]
async fn short_lived_certificates_are_renewed_before_they_expire() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    for node in ["1", "2", "3"] {
        run(&scene, 0, &["cert", "generate", "--node", node, "--alias", "short", "--lifetime", "15s"]).await?;
    }
    let before = reconnects(&scene).await?;
    switch(&scene, "short").await?;
    let load = SteadyLoad::start(&scene, 2);
    let mut seen = Vec::new();
    for index in 0..3 {
        seen.push(scene.node_status(index).await?.certificate.fingerprint);
    }
    for (index, first) in seen.into_iter().enumerate() {
        // Wait for the third certificate, which means two renewals.
        let mut fingerprints = vec![first];
        wait_until("certificates are renewed and renewed again", DEADLINE, async || {
            let shown = scene.node_status(index).await?.certificate;
            if !fingerprints.contains(&shown.fingerprint) {
                fingerprints.push(shown.fingerprint);
            }
            Ok((fingerprints.len() >= 3).then_some(()))
        })
        .await?;
    }
    load.more(5).await?;
    load.finish().await?;
    assert_eq!(reconnects(&scene).await?, before, "connections move, they do not break");
    let metrics = scene.metrics(0).await?;
    assert!(metrics.contains("flotilla_certificate_current 1"), "{metrics}");
    // A node that was down for longer than its certificate's lifetime also recovers.
    scene.cluster.nodes[2].kill()?;
    let ends = certificate(&scene, 3, "short").await?.not_after.as_second();
    wait_until("the node's certificate has expired", DEADLINE, async || {
        let now = flotilla_clock::machine_ms() / 1000;
        Ok((now > u64::try_from(ends)?).then_some(()))
    })
    .await?;
    scene.cluster.start_node(2)?;
    scene.settled().await?;
    // Switch back to long-lived certificates, so that the test shuts down cleanly.
    switch(&scene, "flotilla-cluster").await
}

#[tokio::test]
async fn the_old_ca_stays_trusted_after_a_renewal_until_it_is_removed() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = SteadyLoad::start(&scene, 0);
    let old = authorities(&scene, 2).await?;
    assert_eq!((old.len(), old[0].name.as_str(), old[0].live_certificates), (1, "ca", 1));
    let said = refused(&scene, 0, &["ca", "generate", "--node", "2"]).await?;
    assert!(said.contains("ca renew"), "{said}");
    let said = refused(&scene, 0, &["ca", "remove", &old[0].fingerprint]).await?;
    assert!(said.contains("node 2") || said.contains("member"), "{said}");
    run(&scene, 0, &["ca", "renew", "--node", "2", "--key", "rsa-2048"]).await?;
    let rows = authorities(&scene, 2).await?;
    let names: Vec<&str> = rows.iter().map(|row| row.name.as_str()).collect();
    let former = format!("ca-old-{}", old[0].serial);
    assert_eq!(names, ["ca", &former]);
    assert_eq!((rows[0].key.as_str(), rows[1].live_certificates), ("rsa-2048", 1));
    let said = refused(&scene, 0, &["ca", "remove", &former]).await?;
    assert!(said.contains("flotilla-cluster") || said.contains("certificate"), "{said}");
    // Replace the certificate with one from the new CA. Nothing depends on the old CA after that.
    let before = scene.node_status(1).await?.certificate.fingerprint;
    run(&scene, 0, &["cert", "renew", "--node", "2", "--alias", "flotilla-cluster"]).await?;
    wait_until("the node shows its new certificate", DEADLINE, async || {
        Ok((scene.node_status(1).await?.certificate.fingerprint != before).then_some(()))
    })
    .await?;
    assert_eq!(certificate(&scene, 2, "flotilla-cluster").await?.authority.as_ref(), Some(&rows[0].fingerprint));
    run(&scene, 0, &["ca", "remove", &former]).await?;
    load.more(20).await?;
    load.finish().await?;
    assert_eq!(authorities(&scene, 2).await?.len(), 1);
    let kept = scene.cluster.nodes[1].dir.join("pki/trust").join(format!("{former}.pem"));
    wait_until("the file is removed from the node's folder", DEADLINE, async || Ok((!kept.exists()).then_some(())))
        .await?;
    Ok(())
}

#[tokio::test]
async fn a_short_lived_ca_is_renewed_automatically() -> Result<()> {
    let scene = Scene::start(3).await?;
    run(&scene, 0, &["ca", "renew", "--node", "3", "--lifetime", "30s"]).await?;
    let short = authorities(&scene, 3).await?[0].fingerprint.clone();
    run(&scene, 0, &["cert", "renew", "--node", "3", "--alias", "flotilla-cluster"]).await?;
    let issued = certificate(&scene, 3, "flotilla-cluster").await?;
    assert!(issued.not_after <= authorities(&scene, 3).await?[0].not_after, "no certificate outlives its CA");
    wait_until("the CA is renewed", DEADLINE, async || {
        Ok((authorities(&scene, 3).await?[0].fingerprint != short).then_some(()))
    })
    .await?;
    let newer = wait_until("the node's certificate is renewed too", DEADLINE, async || {
        let shown = certificate(&scene, 3, "flotilla-cluster").await?;
        Ok((shown.fingerprint != issued.fingerprint).then_some(shown))
    })
    .await?;
    assert_ne!(newer.authority.as_ref(), Some(&short));
    scene.settled().await?;
    Ok(())
}
