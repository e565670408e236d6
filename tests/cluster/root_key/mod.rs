//! Nodes whose cluster secret is wrapped under a root key.

mod vault;

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Diagnosis, FindingLevel};
use flotilla_local_cluster::{Layout, LocalNode, wait_until};
use flotilla_pki::{TrustStore, trusting_client_config, write_private};
use reqwest::StatusCode;

use crate::common::{DEADLINE, Scene, binary, flotilla};

fn text(path: &Path) -> &str {
    path.to_str().unwrap_or_default()
}

fn files_below(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(files_below(&path)?);
        } else if !path.to_string_lossy().contains("/progress-") {
            // A running node renames its progress mark at any time.
            files.insert(path.clone(), fs::read(path)?);
        }
    }
    Ok(files)
}

/// Runs a command that must succeed, and returns its output.
fn succeeds(arguments: &[&str]) -> Result<String> {
    let output = flotilla(arguments)?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs a command that must fail with this exit code and message.
fn fails(arguments: &[&str], code: i32, expected: &str) -> Result<()> {
    let output = flotilla(arguments)?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.code() == Some(code) && said.contains(expected), "{arguments:?}: {}: {said}", output.status);
    Ok(())
}

fn does_not_start(node: &LocalNode, code: i32, expected: &str) -> Result<()> {
    let before = files_below(&node.dir)?;
    fails(&["run", "--config", text(&node.config_file())], code, expected)?;
    ensure!(files_below(&node.dir)? == before, "the refused start has changed the folder");
    Ok(())
}

/// Checks that the folder of a stopped node holds neither this exported secret nor a private key in clear text.
fn reveals_nothing(dir: &Path, exported: &str) -> Result<()> {
    let digits = exported.lines().nth(1).context("the export has no secret")?;
    for (path, bytes) in files_below(dir)? {
        let contents = String::from_utf8_lossy(&bytes);
        let is_clear = [digits, "flotilla-cluster-secret v1", "PRIVATE KEY"].iter().any(|mark| contents.contains(mark));
        ensure!(!is_clear, "{} has a secret in clear text", path.display());
    }
    Ok(())
}

async fn doctor(scene: &Scene, index: usize) -> Result<Vec<FindingLevel>> {
    let found = flotilla(&["doctor", "--json", "--config", text(&scene.cluster.nodes[index].config_file())])?;
    let found: Diagnosis = serde_json::from_slice(&found.stdout)?;
    Ok(found.items.iter().filter(|item| item.check == "root key").map(|item| item.level).collect())
}

async fn restart(scene: &mut Scene, index: usize, environment: &[(String, String)]) -> Result<()> {
    if scene.cluster.nodes[index].process_id().is_some() {
        scene.cluster.nodes[index].stop(DEADLINE).await?;
    }
    scene.cluster.start_node_with(index, environment)?;
    scene.cluster.wait_ready(index).await
}

#[tokio::test]
async fn a_running_cluster_needs_no_root_key_and_a_start_needs_the_right_one() -> Result<()> {
    let mut scene = Scene::start_with_root_keys(2).await?;
    scene.cluster.add_witness().await?;
    wait_until("all nodes report their root key", DEADLINE, async || {
        Ok((doctor(&scene, 0).await? == [FindingLevel::Ok; 3]).then_some(()))
    })
    .await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "order", b"an order".to_vec()).await?;
    let key = Layout::root_key_file(&scene.cluster.nodes[1].dir).context("no key file")?;
    let right = fs::read(&key)?;
    let config = scene.cluster.nodes[1].config_file();
    fs::remove_file(&key)?;
    assert_eq!(doctor(&scene, 1).await?, [FindingLevel::Ok, FindingLevel::Warning, FindingLevel::Ok]);
    scene.cluster.command(1, &["taeh", "rotate"]).await?;
    let exported = succeeds(&["taeh", "export", "--config", text(&config)])?;

    scene.cluster.nodes[1].kill()?;
    does_not_start(&scene.cluster.nodes[1], 2, "No such file")?;
    fails(&["status", "--config", text(&config)], 3, "the other nodes cannot be asked")?;
    write_private(&key, "07".repeat(32).as_bytes())?;
    does_not_start(&scene.cluster.nodes[1], 2, "wrong root key")?;
    write_private(&key, &right)?;
    let dir = scene.cluster.nodes[1].dir.clone();
    assert_eq!(succeeds(&["taeh", "export", "--dir", text(&dir)])?, exported);
    succeeds(&["ca", "export", "--dir", text(&dir)])?;
    wait_until("another node responds", DEADLINE, async || {
        Ok(scene.cluster.command(1, &["account", "list"]).await.ok())
    })
    .await?;

    restart(&mut scene, 1, &[]).await?;
    scene.cluster.command(1, &["root-key", "rotate"]).await?;
    assert_ne!(fs::read(&key)?, right);
    restart(&mut scene, 1, &[]).await?;
    assert_eq!(scene.get(1, "alice", "order").await?, (StatusCode::OK, b"an order".to_vec()));
    scene.cluster.stop().await?;
    scene.cluster.nodes.iter().try_for_each(|node| reveals_nothing(&node.dir, &exported))
}

/// The status of a request with the node's token from this address.
async fn with_token_from(node: &LocalNode, address: Ipv4Addr) -> Result<StatusCode> {
    let mut trust = TrustStore::new();
    trust.add_file(&fs::read(node.authority_file())?)?;
    #[expect(clippy::disallowed_methods, reason = "a client for tests")]
    let builder = reqwest::Client::builder().tls_backend_preconfigured(trusting_client_config(&trust)?);
    let client = builder.no_proxy().local_address(IpAddr::V4(address)).build()?;
    let token = fs::read_to_string(node.dir.join("admin.token"))?;
    Ok(client.get(format!("{}/api/v2.0/status", node.admin_url())).bearer_auth(token.trim()).send().await?.status())
}

#[tokio::test]
async fn an_existing_node_gets_a_root_key_changes_its_source_and_gives_it_up() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let keys = tempfile::tempdir()?;
    let other_host = Ipv4Addr::new(127, 0, 0, 9);
    let dir = scene.cluster.nodes[0].dir.clone();
    let config = scene.cluster.nodes[0].config_file();
    let original = (fs::read_to_string(dir.join("pki/taeh"))?, fs::read_to_string(&config)?);
    assert_eq!(doctor(&scene, 0).await?, [FindingLevel::Warning]);
    assert_eq!(with_token_from(&scene.cluster.nodes[0], other_host).await?, StatusCode::OK);

    let inside = dir.join("root.key");
    let said = succeeds(&["root-key", "set", "--config", text(&config), "--root-key-file", text(&inside)])?;
    assert!(said.contains("restart it") && said.contains("lies in the data folder"), "{said}");
    restart(&mut scene, 0, &[]).await?;
    assert_eq!(doctor(&scene, 0).await?, [FindingLevel::Warning]);
    assert_eq!(with_token_from(&scene.cluster.nodes[0], other_host).await?, StatusCode::UNAUTHORIZED);
    assert_eq!(with_token_from(&scene.cluster.nodes[0], Ipv4Addr::LOCALHOST).await?, StatusCode::OK);

    write_private(&keys.path().join("root-key"), &[0xf3; 32])?;
    let set = ["root-key", "set", "--config", text(&config), "--root-key-credential", "root-key"];
    fails(&set, 1, "CREDENTIALS_DIRECTORY is not set")?;
    ensure!(Command::new(binary()).args(set).env("CREDENTIALS_DIRECTORY", keys.path()).output()?.status.success());
    fs::remove_file(inside)?;
    restart(&mut scene, 0, &[("CREDENTIALS_DIRECTORY".to_owned(), text(keys.path()).to_owned())]).await?;
    assert_eq!(doctor(&scene, 0).await?, [FindingLevel::Ok]);

    let command = format!("/bin/cat '{}'", text(&keys.path().join("root-key")));
    scene.cluster.command(0, &["root-key", "set", "--root-key-command", &command]).await?;
    fails(&["root-key", "remove", "--config", text(&config)], 1, "stop it first")?;
    scene.cluster.stop().await?;
    reveals_nothing(&dir, &original.0)?;
    fs::write(dir.join("four-eyes.json"), r#"{"format_version":1,"is_on":true}"#)?;
    fails(&["root-key", "remove", "--config", text(&config)], 1, "add --emergency")?;
    fs::remove_file(dir.join("four-eyes.json"))?;
    succeeds(&["root-key", "remove", "--config", text(&config)])?;
    assert_eq!((fs::read_to_string(dir.join("pki/taeh"))?, fs::read_to_string(&config)?), original);
    assert!(!dir.join("pki/local-key").exists());
    restart(&mut scene, 0, &[]).await?;
    scene.shows("audit list", "/bin/cat").await?;
    scene.shows("audit list", "the cluster secret lies in clear text").await?;
    Ok(())
}

#[tokio::test]
async fn restore_and_recover_give_the_new_node_a_root_key_of_its_own() -> Result<()> {
    let mut scene = Scene::start_with_root_keys(1).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "order", vec![7; 100_000]).await?;
    let place = tempfile::tempdir()?;
    let dir = scene.cluster.nodes[0].dir.clone();
    let [archive, password, survivor] = ["archive", "password", "survivor"].map(|name| place.path().join(name));
    write_private(&password, b"a long password for the archive\n")?;
    let with_password = ["--archive-password-file", text(&password)];
    scene.cluster.command(0, &[&["backup", "--out", text(&archive)], &with_password[..]].concat()).await?;
    scene.cluster.stop().await?;
    let exported = succeeds(&["taeh", "export", "--dir", text(&dir)])?;
    fs::rename(&dir, &survivor)?;

    let ports = scene.cluster.nodes[0].ports;
    let [cluster, admin, transfer] = [ports.cluster, ports.admin, ports.transfer].map(|port| port.to_string());
    let mut location = vec!["--dir", text(&dir), "--name", "127.0.0.1", "--bind", "127.0.0.1"];
    location.extend(["--cluster-port", &cluster, "--admin-port", &admin, "--transfer-port", &transfer]);
    let recover = [&["recover", text(&survivor), "--yes"], &location[..]].concat();
    let restore = [&["restore", text(&archive)], &with_password[..], &location[..]].concat();
    fails(&recover, 2, "the survivor has a root key")?;
    for command in [recover, restore] {
        let key = place.path().join(format!("{}.key", command[0]));
        succeeds(&[&command[..], &["--root-key-file", text(&key)]].concat())?;
        reveals_nothing(&dir, &exported)?;
        scene.cluster.trust_all()?;
        restart(&mut scene, 0, &[]).await?;
        assert_eq!(scene.get(0, "alice", "order").await?, (StatusCode::OK, vec![7; 100_000]));
        scene.cluster.stop().await?;
        fs::remove_dir_all(&dir)?;
    }
    Ok(())
}
