//! A site over FTPS, from the command line through to a real server.

use anyhow::Result;
use flotilla_test_servers::pyftpdlib::Pyftpdlib;
use flotilla_test_servers::vsftpd::Vsftpd;
use serde_json::json;

use super::shell;
use crate::common::Scene;

#[tokio::test]
async fn files_are_sent_to_vsftpd_and_fetched_from_it() -> Result<()> {
    let (scene, server) = tokio::try_join!(Scene::automated(1, &[]), Vsftpd::start_with("require_ssl_reuse=YES\n"))?;
    let site = format!("site bank --server ftpes://127.0.0.1:{} user={}", server.port, Vsftpd::USER);
    scene.run_with_secret(&format!("integration set {site} --secret-stdin"), Vsftpd::PASSWORD).await?;
    let refusal = scene.refusal("integration test bank").await?;
    assert!(refusal.contains("add it to `certificates`"), "{refusal}");
    let authority = server.folder.path().join("ca.pem");
    scene.run(&format!("integration change bank --server-ca {} passive_ports=1024-65535", authority.display())).await?;
    assert_eq!(scene.run("integration test bank --probe --folder in").await?["settings"], json!([]));

    scene.run("route set alice --step 'send site=bank folder=in'").await?;
    assert_eq!(scene.process("pay.csv", "100").await?, "");
    assert_eq!(shell(&server.root, "find . -type f; cat in/pay.csv").await?, b"./in/pay.csv\n100");

    // The route now forwards each fetched file, with the other version of TLS.
    scene.run("integration change bank skip_tls13=true").await?;
    shell(
        &server.root,
        "mkdir -m 777 out; for name in 1 2 3 4 5 6; do echo $name > out/$name.csv; chmod 644 out/*; done",
    )
    .await?;
    let step = "fetch site=bank folder=out stable_for=0s deletes";
    scene.run(&format!("schedule set alice job --every 1h --paused --step '{step}'")).await?;
    scene.run("schedule run alice job").await?;
    scene.drained(0).await?;
    assert_eq!(shell(&server.root, "ls out; cat in/?.csv").await?, b"1\n2\n3\n4\n5\n6\n");
    let metrics = scene.metrics(0).await?;
    let logins = metrics.lines().find(|line| line.starts_with("flotilla_integration_logins_total{"));
    assert!(logins.is_some_and(|line| !line.ends_with(" 0")), "{logins:?}");
    Ok(())
}

#[tokio::test]
async fn a_link_that_is_listed_as_a_folder_repeats_no_file() -> Result<()> {
    let (scene, server) = tokio::try_join!(Scene::automated(1, &[]), Pyftpdlib::start("", &[]))?;
    let authority = server.root.join("ca.pem");
    std::fs::write(&authority, &server.authority)?;
    let site = format!("--server ftpes://127.0.0.1:{} user={}", server.port, Pyftpdlib::USER);
    let command = format!("integration set site bank {site} --server-ca {} --secret-stdin", authority.display());
    scene.run_with_secret(&command, Pyftpdlib::PASSWORD).await?;
    // Equal files in real folders are healthy, and so is a link to other contents.
    let tree = "mkdir -p out/real out/twin far; echo 1 > out/real/a; echo 1 > out/twin/a; echo 2 > far/a; \
                touch -r far/a out/*/a out/real/empty; ln -s real out/alias; ln -s ../far out/other";
    shell(&server.root, tree).await?;

    let step = "fetch site=bank folder=out recursive stable_for=0s";
    scene.run(&format!("schedule set alice job --every 1h --paused --step '{step}'")).await?;
    for _ in 0..2 {
        scene.run("schedule run alice job").await?;
        scene.drained(0).await?;
        assert_eq!(scene.paths("alice").await?, ["other/a", "real/a", "real/empty", "twin/a"]);
    }
    let dead = scene.run("queue list --state dead").await?.to_string();
    assert!(dead.contains("add the link's name to `exclude`"), "{dead}");
    Ok(())
}
