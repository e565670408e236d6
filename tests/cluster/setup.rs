//! Creating a cluster: the behaviour and error messages of `init`, `token`, `join` and `run`.

use std::process::{Command, Output};

use anyhow::{Result, ensure};
use flotilla_api::CertificateView;
use flotilla_local_cluster::{NodePorts, free_base_port};
use flotilla_pki::ClusterSecret;
use serde_json::Value;

use crate::common::{Scene, binary, flotilla};

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test]
async fn a_single_node_works_on_its_own() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &["checksum"]).await?;
    let id = scene.upload(0, "alice", "a", b"a".to_vec()).await?;
    let row = scene.ended(0, id).await?;
    assert_eq!((row.state.as_str(), row.replicas.len()), ("Processed", 1));
    // After a kill and a restart, the node still has everything.
    scene.cluster.nodes[0].kill()?;
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    assert_eq!(scene.get(0, "alice", "a").await?.1, b"a");
    assert_eq!(scene.transfer(0, id).await?, row);
    Ok(())
}

#[tokio::test]
async fn a_folder_can_be_initialised_only_once() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let place = dir.path().join("n").display().to_string();
    let made = flotilla(&["init", "--dir", &place, "--name", "localhost"])?;
    assert!(made.status.success(), "{}", stderr(&made));
    let printed = String::from_utf8_lossy(&made.stdout);
    assert!(printed.contains("password"), "{printed}");
    let again = flotilla(&["init", "--dir", &place, "--name", "localhost"])?;
    assert!(!again.status.success());
    assert!(stderr(&again).contains("is already the folder of a node"), "{}", stderr(&again));
    for secret in ["pki/taeh", "pki/ca.key", "admin.token", "bootstrap.json"] {
        use std::os::unix::fs::PermissionsExt;
        let mode = std::fs::metadata(dir.path().join("n").join(secret))?.permissions().mode();
        assert_eq!(mode & 0o077, 0, "{secret} is readable by others");
    }
    Ok(())
}

#[test]
fn an_interrupted_init_can_be_rerun_and_keeps_the_secret_and_ca() -> Result<()> {
    let place = tempfile::tempdir()?;
    let folder = place.path().join("flotilla");
    let file = place.path().join("taeh");
    let dir = folder.display().to_string();
    let run = |arguments: &[&str]| -> Result<Value> {
        let output = flotilla(&[&["--json"], arguments].concat())?;
        ensure!(output.status.success(), "{arguments:?}: {}", stderr(&output));
        Ok(serde_json::from_slice(&output.stdout)?)
    };
    let secret = ClusterSecret::generate()?;
    std::fs::write(&file, secret.to_text().as_bytes())?;
    run(&["taeh", "import", "--dir", &dir, &file.display().to_string()])?;
    let authority = run(&["ca", "generate", "--dir", &dir, "--common-name", "by hand"])?;
    // Each round is interrupted one file earlier.
    let written_last = ["flotilla.toml", "identity.json", "bootstrap.json", "pki/local/flotilla-cluster.pem"];
    for missing in (0..=written_last.len()).map(|count| &written_last[..count]) {
        missing.iter().try_for_each(|file| std::fs::remove_file(folder.join(file)))?;
        let made = run(&["init", "--dir", &dir, "--name", "localhost"])?;
        assert_eq!(made["secret_fingerprint"], secret.fingerprint(), "without {missing:?}");
        assert_eq!(made["authority_fingerprint"], authority["fingerprint"], "without {missing:?}");
    }
    Ok(())
}

#[test]
fn the_node_name_must_resolve_and_changing_it_updates_the_certificate() -> Result<()> {
    let place = tempfile::tempdir()?;
    let folder = place.path().join("flotilla");
    let dir = folder.display().to_string();
    let refused = flotilla(&["init", "--dir", &dir, "--name", "no-such-name.invalid"])?;
    assert!(!refused.status.success() && stderr(&refused).contains("does not resolve"), "{}", stderr(&refused));
    assert!(!folder.exists());
    flotilla(&["init", "--dir", &dir, "--name", "127.0.0.2"])?;
    let file = folder.join("flotilla.toml");
    std::fs::write(&file, std::fs::read_to_string(&file)?.replace("127.0.0.2", "127.0.0.3"))?;
    let renewed = flotilla(&["--json", "cert", "renew", "--dir", &dir, "--alias", "flotilla-cluster"])?;
    let renewed: CertificateView = serde_json::from_slice(&renewed.stdout)?;
    assert_eq!(renewed.subject, "CN=127.0.0.3");
    assert!(renewed.names.contains(&"127.0.0.3".to_owned()) && !renewed.names.contains(&"127.0.0.2".to_owned()));
    // Every command finds the node file here.
    let checked = Command::new(binary()).args(["run", "--check"]).current_dir(place.path()).output()?;
    assert!(checked.status.success(), "{}", stderr(&checked));
    for arguments in [&["run", "--check"][..], &["run"]] {
        let mut command = Command::new(binary());
        let refused = command.args(arguments).env("HTTPS_PROXY", "http://").current_dir(place.path()).output()?;
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
        assert!(stderr(&refused).contains("HTTPS_PROXY names no HTTP proxy"), "{refused:?}");
    }
    Ok(())
}

#[tokio::test]
async fn all_mistakes_in_the_node_file_are_reported_together() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let place = dir.path().join("n");
    flotilla(&["init", "--dir", &place.display().to_string(), "--name", "localhost"])?;
    let file = place.join("flotilla.toml");
    let text = std::fs::read_to_string(&file)?;
    let text =
        text.replace("name = \"localhost\"", "name = \"no such name\"").replace("[log]", "[log]\nformat = \"xml\"");
    std::fs::write(&file, text + "\n[nonsense]\nkey = 1\n")?;
    let run = flotilla(&["run", "--config", &file.display().to_string()])?;
    assert_eq!(run.status.code(), Some(2), "{}", stderr(&run));
    let said = stderr(&run);
    for part in ["node.name", "log.format", "nonsense", "fix:"] {
        assert!(said.contains(part), "{part} is missing in: {said}");
    }
    Ok(())
}

#[tokio::test]
async fn a_token_is_valid_for_only_one_node() -> Result<()> {
    let scene = Scene::start(1).await?;
    let token = scene.cluster.command(0, &["token", "create"]).await?["token"].as_str().unwrap_or_default().to_owned();
    let dir = tempfile::tempdir()?;
    let primary = &scene.cluster.nodes[0];
    let base_port = free_base_port(2)?;
    let join_by = |url: &str, name: &str, token: &str, number: u16| {
        let ports = NodePorts::of(base_port, number);
        let ports = [ports.cluster, ports.admin, ports.transfer].map(|port| port.to_string());
        let place = dir.path().join(name).display().to_string();
        flotilla(&[
            "join",
            "--dir",
            &place,
            "--name",
            "127.0.0.1",
            "--bind",
            "127.0.0.1",
            "--cluster-port",
            &ports[0],
            "--admin-port",
            &ports[1],
            "--transfer-port",
            &ports[2],
            "--primary",
            url,
            "--token",
            token,
        ])
    };
    let join = |name: &str, token: &str, number: u16| join_by(&primary.admin_url(), name, token, number);
    let at_partners = join_by(&primary.transfer_url(), "x", &token, 1)?;
    assert!(stderr(&at_partners).contains("a different service responds"), "{}", stderr(&at_partners));
    let nonsense = join("x", "nonsense", 1)?;
    assert!(!nonsense.status.success());
    assert!(stderr(&nonsense).contains("token"), "{}", stderr(&nonsense));
    let first = join("a", &token, 1)?;
    assert!(first.status.success(), "{}", stderr(&first));
    let second = join("b", &token, 2)?;
    assert!(!second.status.success());
    assert!(stderr(&second).contains("already been used"), "{}", stderr(&second));
    Ok(())
}
