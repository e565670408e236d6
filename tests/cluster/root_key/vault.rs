//! A root key in the transit engine of a real Vault.

use std::path::Path;

use anyhow::Result;
use flotilla_api::FindingLevel;
use flotilla_pki::write_private;
use flotilla_test_servers::vault::Vault;

use super::{doctor, does_not_start, fails, restart, reveals_nothing, succeeds, text};
use crate::common::Scene;

const KEY: &str = "teams/transit/keys/node-1";

fn options(vault: &Vault, token: &Path) -> Vec<String> {
    let ca = vault.ca_file();
    let values = [
        ("", &*vault.url),
        ("-key", "node-1"),
        ("-mount", Vault::MOUNT),
        ("-token-file", text(token)),
        ("-ca-file", text(&ca)),
    ];
    values.iter().map(|(ending, value)| format!("--root-key-vault{ending}={value}")).collect()
}

#[tokio::test]
async fn vault_is_needed_only_at_the_start_and_its_key_can_be_rotated() -> Result<()> {
    let mut vault = Vault::start().await?;
    let mut scene = Scene::start(1).await?;
    let place = tempfile::tempdir()?;
    let token = place.path().join("token");
    let config = scene.cluster.nodes[0].config_file();
    let options = options(&vault, &token);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let set = [&["root-key", "set", "--config", text(&config)], &options[..]].concat();
    let rotate = ["root-key", "rotate", "--config", text(&config)];
    scene.cluster.stop().await?;
    vault.run(&["write", "-force", KEY])?;
    write_private(&token, vault.token(&["encrypt/node-1"])?.as_bytes())?;
    fails(&set, 1, "that it may update teams/transit/decrypt/node-1")?;
    write_private(&token, format!("{}\n", vault.token(&["encrypt/node-1", "decrypt/node-1"])?).as_bytes())?;
    fails(&set[..set.len() - 1], 1, "certificate")?;
    assert!(succeeds(&set)?.contains("version 1 of a key in Vault"));
    restart(&mut scene, 0, &[]).await?;

    assert!(succeeds(&rotate)?.contains("Vault has no newer version"));
    vault.run(&["write", "-force", &format!("{KEY}/rotate")])?;
    assert!(succeeds(&rotate)?.contains("version 2 of a key in Vault"));
    vault.run(&["write", &format!("{KEY}/config"), "min_decryption_version=2", "deletion_allowed=true"])?;
    assert_eq!(doctor(&scene, 0).await?, [FindingLevel::Ok]);
    let valid = std::fs::read(&token)?;
    write_private(&token, b"hvs.expired")?;
    assert_eq!(doctor(&scene, 0).await?, [FindingLevel::Warning]);
    write_private(&token, &valid)?;
    vault.run(&["operator", "seal"])?;
    scene.cluster.command(0, &["taeh", "rotate"]).await?;
    let exported = succeeds(&["taeh", "export", "--config", text(&config)])?;
    scene.cluster.stop().await?;
    reveals_nothing(&scene.cluster.nodes[0].dir, &exported)?;
    does_not_start(&scene.cluster.nodes[0], 1, "Vault is sealed")?;
    vault.unseal()?;
    restart(&mut scene, 0, &[]).await?;
    scene.cluster.stop().await?;

    let other = place.path().join("other");
    succeeds(&[&["init", "--dir", text(&other), "--name", "127.0.0.1"], &options[..]].concat())?;
    reveals_nothing(&other, &succeeds(&["taeh", "export", "--dir", text(&other)])?)?;

    vault.run(&["delete", KEY])?;
    vault.run(&["write", "-force", KEY])?;
    does_not_start(&scene.cluster.nodes[0], 2, "wrong root key")?;
    vault.stop();
    does_not_start(&scene.cluster.nodes[0], 1, "the request failed")
}
