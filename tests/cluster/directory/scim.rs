//! Users that a provider sends by SCIM, with real nodes, OpenSSH and `scim2-tester`.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::automation::shell;
use crate::common::Scene;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";
const TESTER: &str = r#"
import os, ssl, sys
from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import check_server
url, token, authority = sys.argv[1:]
client = SyncSCIMClient(Client(base_url=url, headers={"Authorization": "Bearer " + token}, verify=ssl.create_default_context(cafile=authority), timeout=60, trust_env=False))
client.discover()
results = check_server(client, seed=1, exclude_tags=None if "ALL_SCIM_CHECKS" in os.environ else {"patch"})
passed = [one for one in results if one.status.name in ("SUCCESS", "COMPLIANT", "ACCEPTABLE")]
failed = [f"{one.status.name} {one.title}: {one.reason}" for one in results if one not in passed and one.status.name != "SKIPPED"]
print(len(passed), "checks passed", *failed, sep="\n")
sys.exit(len(passed) < 30 or bool(failed))
"#;

/// Returns the command that applies the provider's file again.
async fn add_provider(scene: &Scene, folder: &Path) -> Result<String> {
    let metadata = include_str!("../../fuzz/seeds/saml/metadata.xml");
    let text = format!(
        "version = 1\n[groups.banks]\n[sign_on.corp]\nsaml = true\nclient_id = 'urn:flotilla'\nmetadata = \"\"\"{metadata}\"\"\"\n\
         scim_token = '${{secret:TOKEN}}'\npartners = [{{ members_of = 'Staff', group = 'banks' }}]\n\
         roles = [{{ members_of = 'Staff', role = 'operator' }}]\n"
    );
    fs::write(folder.join("values.toml"), format!("TOKEN = '{TOKEN}'"))?;
    fs::write(folder.join("cluster.toml"), text)?;
    let apply = format!("apply {0}/cluster.toml --values {0}/values.toml", folder.display());
    scene.run(&apply).await?;
    scene.converged().await.map(|()| apply)
}

fn endpoint(scene: &Scene, node: usize) -> String {
    format!("{}/scim/v2/corp", scene.cluster.nodes[node].transfer_url())
}

async fn send(scene: &Scene, method: Method, path: &str, body: Value) -> Result<Value> {
    let request = scene
        .cluster
        .client()
        .request(method, format!("{}/{path}", endpoint(scene, scene.cluster.nodes.len() - 1)))
        .header("expect", "100-continue");
    Ok(request.bearer_auth(TOKEN).json(&body).send().await?.error_for_status()?.json().await?)
}

#[tokio::test]
async fn a_deactivation_ends_sessions_keys_and_tokens_on_another_node() -> Result<()> {
    let scene = Scene::start(2).await?;
    let folder = tempfile::tempdir()?;
    let apply = add_provider(&scene, folder.path()).await?;
    let path = folder.path().display();
    let client = scene.cluster.client();
    let guess = client.get(format!("{}/Users", endpoint(&scene, 0))).bearer_auth(&TOKEN[1..]);
    assert_eq!(guess.send().await?.status(), StatusCode::UNAUTHORIZED);
    let ann = send(&scene, Method::POST, "Users", json!({"userName": "ann"})).await?;
    send(&scene, Method::POST, "Groups", json!({"displayName": "Staff", "members": [{"value": ann["id"]}]})).await?;
    scene.shows("account show ann", "banks").await?;
    for removal in ["account remove ann", "admin remove ann"] {
        assert!(scene.refusal(removal).await?.contains("corp still admits ann"));
    }
    shell(folder.path(), "ssh-keygen -q -t ed25519 -N '' -f key").await?;
    scene.run(&format!("account key add ann {path}/key.pub")).await?;
    let token = scene.run("api-token add robot --role operator --owner ann").await?;
    let accounts = format!("{}/api/v2.0/accounts", scene.cluster.nodes[0].admin_url());
    let by_token = || client.get(&accounts).bearer_auth(token["token"].as_str().unwrap_or_default()).send();
    assert_eq!(by_token().await?.status(), StatusCode::OK);
    let mut sftp = Command::new("sftp");
    sftp.args("-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -i key -b -".split(' '))
        .current_dir(folder.path());
    sftp.arg(format!("sftp://ann@{}", scene.cluster.nodes[0].sftp_address())).stdin(Stdio::piped()).kill_on_drop(true);
    let mut session = sftp.spawn()?;
    session.stdin.as_mut().context("no input")?.write_all(b"put key.pub kept\n").await?;
    scene.shows("file list --account ann", "kept").await?;
    fs::write(folder.path().join("other.toml"), "version = 1\n[groups.banks]\n")?;
    assert!(
        scene.run(&format!("apply {path}/other.toml --prune --dry-run")).await?["kept"]
            .to_string()
            .contains("sign_on.corp")
    );

    let user = format!("Users/{}", ann["id"].as_str().context("no id")?);
    send(&scene, Method::PUT, &user, json!({"userName": "ann", "active": false})).await?;
    scene.converged().await?;
    session.stdin.as_mut().context("no input")?.write_all(b"rm kept\n").await?;
    assert!(!session.wait().await?.success());
    assert_eq!(by_token().await?.status(), StatusCode::UNAUTHORIZED);
    assert!(String::from_utf8(sftp.output().await?.stderr)?.contains("Permission denied"));
    scene.shows("file list --account ann", "kept").await?;
    scene.shows("audit list", "sign-on corp").await?;

    scene.run("admin disable ann").await?;
    send(&scene, Method::PUT, &user, json!({"userName": "ann", "active": true})).await?;
    scene.converged().await?;
    assert_eq!(
        [&scene.run("account show ann").await?["state"], &scene.run("admin show ann").await?["state"]],
        ["enabled", "disabled"]
    );
    assert!(String::from_utf8(sftp.output().await?.stderr)?.contains("Permission denied"), "the key awaits a sign-on");

    scene.run(&format!("export --out {path}/export.toml")).await?;
    scene.run(&format!("apply {path}/export.toml")).await?;
    // A file does not bring back a token that was removed in an emergency.
    scene.run("integration set-secret corp --remove-secret-part scim_token").await?;
    assert!(scene.refusal(&apply).await?.contains("sign_on.corp"));
    assert!(send(&scene, Method::PUT, &user, json!({"userName": "ann", "active": true})).await.is_err());
    Ok(())
}

#[tokio::test]
async fn parallel_changes_of_a_group_succeed_and_scim2_tester_finds_no_fault() -> Result<()> {
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    add_provider(&scene, folder.path()).await?;
    let user = |number| send(&scene, Method::POST, "Users", json!({"userName": format!("user{number}")}));
    let group = send(&scene, Method::POST, "Groups", json!({"displayName": "Lunch"})).await?;
    let path = format!("Groups/{}?attributes=members", group["id"].as_str().context("no id")?);
    let join = |user: Value| {
        let operation = json!({"op": "add", "path": "members", "value": [{"value": user["id"]}]});
        send(&scene, Method::PATCH, &path, json!({"Operations": [operation]}))
    };
    try_join_all(try_join_all((0..40).map(user)).await?.into_iter().map(join)).await?;
    assert_eq!(send(&scene, Method::GET, &path, Value::Null).await?["members"].as_array().map(Vec::len), Some(40));

    let mut python = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/scim/bin/python"));
    python.args(["-c", TESTER, &endpoint(&scene, 0), TOKEN]).arg(scene.cluster.nodes[0].authority_file());
    ensure!(python.status().await?.success(), "see the output");
    Ok(())
}
