//! Partners and administrators from an OpenLDAP server.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use super::slapd::{BIND_DN, BIND_PASSWORD, Slapd, dn_of, group_dn, succeed, text};
use crate::common::{DEADLINE, Scene};

async fn connect(scene: &Scene, slapd: &Slapd) -> Result<()> {
    let server = format!("ldap://127.0.0.1:{}", slapd.port);
    let ca = text(&slapd.certificate());
    // The first server in the list is down.
    let arguments = [
        "integration",
        "set-directory",
        "corp",
        "--server",
        "ldaps://127.0.0.1:1",
        "--server",
        &server,
        "--bind-dn",
        BIND_DN,
        "--password-stdin",
        "--base-dn",
        "ou=people,dc=example,dc=org",
        "--server-ca",
        &ca,
        "--partners",
        &format!("{} => banks", group_dn("all-partners")),
        "--role",
        &format!("operator => {}", group_dn("ops")),
    ];
    scene.cluster.command_with_input(0, &arguments, &format!("{BIND_PASSWORD}\n")).await?;
    scene.converged().await
}

pub(super) async fn log_in(scene: &Scene, node: usize, name: &str, password: &str) -> Result<StatusCode> {
    let request = scene.cluster.client().get(scene.file_url(node, "")).basic_auth(name, Some(password));
    Ok(request.send().await?.status())
}

/// Password guesses are blocked before the directory would lock the user.
async fn check_guesses_are_blocked(scene: &Scene) -> Result<()> {
    for _ in 0..2 {
        assert_eq!(log_in(scene, 0, "bob", "guess").await?, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(log_in(scene, 1, "bob", "guess").await?, StatusCode::UNAUTHORIZED);
    scene.converged().await?;
    assert_eq!(log_in(scene, 2, "bob", "guess").await?, StatusCode::TOO_MANY_REQUESTS);
    Ok(())
}

#[tokio::test]
async fn directory_users_can_log_in_until_the_directory_locks_them_out() -> Result<()> {
    let groups: [(&str, &[&str]); 3] = [
        ("partners", &[&dn_of("ann"), &dn_of("bob"), &dn_of("carol")]),
        // A nested group.
        ("all-partners", &[&group_dn("partners")]),
        ("ops", &[&dn_of("olga")]),
    ];
    let mut slapd = Slapd::start(&["ann", "bob", "carol", "dave", "olga"], &groups).await?;
    let scene = Scene::start(3).await?;
    let command = async |arguments: &[&str]| scene.cluster.command(0, arguments).await;
    command(&["group", "set", "banks", "--quota-files", "7"]).await?;
    scene.partner("carol", &[]).await?;
    command(&["param", "set", "Directories.refreshInterval", "10"]).await?;
    connect(&scene, &slapd).await?;

    // Every node logs in to the running server and reports a failure for the other one.
    let checks = command(&["integration", "test", "corp"]).await.unwrap_err().to_string();
    assert!(checks.contains("3 of 6 logins failed at corp, the first from node 1: "), "{checks}");

    // A further login cannot take the name of a user who has not logged in yet.
    let taken = command(&["account", "login", "add", "carol", "ann", "--kind", "program", "--keys-only"])
        .await
        .unwrap_err()
        .to_string();
    assert!(taken.contains("a user of a directory has the name ann"), "{taken}");

    // The account is created at the first login, through any node.
    assert_eq!(log_in(&scene, 1, "ann", "pw-ann").await?, StatusCode::OK);
    assert_eq!(log_in(&scene, 2, "ANN", "pw-ann").await?, StatusCode::OK);
    let ann = command(&["account", "show", "ann"]).await?;
    assert_eq!((&ann["groups"][0], &ann["in_force"]["quota_files"]), (&"banks".into(), &7.into()));
    for (name, password) in
        [("ann", "pw-bob"), ("ann", ""), ("dave", "pw-dave"), ("carol", "pw-carol"), ("nobody", "x"), ("*", "x")]
    {
        assert_eq!(log_in(&scene, 0, name, password).await?, StatusCode::UNAUTHORIZED, "{name} {password}");
    }

    check_guesses_are_blocked(&scene).await?;

    // Administrators get the role of their group.
    let status = async |name: &str, password: &str| {
        let url = format!("{}/api/v2.0/accounts", scene.cluster.nodes[1].admin_url());
        anyhow::Ok(scene.cluster.client().get(url).basic_auth(name, Some(password)).send().await?.status())
    };
    assert_eq!(status("olga", "pw-olga").await?, StatusCode::OK);
    assert_eq!(status("olga", "pw-ann").await?, StatusCode::UNAUTHORIZED);
    assert_eq!(status("ann", "pw-ann").await?, StatusCode::UNAUTHORIZED, "she is no administrator");
    let people = command(&["admin", "list"]).await?;
    let olga = people.as_array().context("no list")?.iter().find(|row| row["name"] == "olga").context("no olga")?;
    assert_eq!(olga["role"], "operator");

    // While the directory is down, logins that need it are unavailable, but local accounts still work.
    slapd.stop();
    assert_eq!(log_in(&scene, 0, "dave", "pw-dave").await?, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(log_in(&scene, 0, "carol", crate::common::PASSWORD).await?, StatusCode::OK, "a local account");
    slapd.run().await?;

    // A user who is locked in the directory loses access, even with a key.
    slapd.modify(&dn_of("ann"), "add: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z\n")?;
    slapd.modify(&group_dn("ops"), "replace: member\nmember: uid=dave,ou=people,dc=example,dc=org\n")?;
    wait_until("the users lose access", DEADLINE, async || {
        let ann = log_in(&scene, 1, "ann", "pw-ann").await?;
        let olga = status("olga", "pw-olga").await?;
        Ok((ann == StatusCode::UNAUTHORIZED && olga == StatusCode::UNAUTHORIZED).then_some(()))
    })
    .await?;
    assert_eq!(command(&["admin", "show", "olga"]).await?["source"]["integration"], "corp");
    let rows = command(&["audit", "list"]).await?.to_string();
    assert!(rows.contains("directory corp"), "{rows}");
    Ok(())
}

#[tokio::test]
async fn an_ssh_key_from_the_directory_works_for_sftp() -> Result<()> {
    let slapd = Slapd::start(&["ann"], &[("all-partners", &[&dn_of("ann")])]).await?;
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    let refused = connect(&scene, &slapd).await.unwrap_err().to_string();
    assert!(refused.contains("there is no group"), "{refused}");
    scene.cluster.command(0, &["group", "set", "banks"]).await?;
    connect(&scene, &slapd).await?;
    // One check fails because a server is down, and another because this directory has no operators group.
    let checks = scene.cluster.command(0, &["integration", "test", "corp"]).await.unwrap_err().to_string();
    assert!(checks.contains("2 of 3 logins failed"), "{checks}");
    let key = folder.path().join("key");
    succeed(std::process::Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key))?;
    let public = std::fs::read_to_string(key.with_extension("pub"))?;
    slapd.modify(&dn_of("ann"), &format!("add: sshPublicKey\nsshPublicKey: {}\n", public.trim()))?;
    let address = scene.cluster.nodes[0].sftp_address();
    let port = address.rsplit(':').next().unwrap_or_default().to_owned();
    let mut sftp = tokio::process::Command::new("sftp");
    sftp.args(["-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "BatchMode=yes", "-i"])
        .arg(&key);
    sftp.args(["-P", &port, "-b", "/dev/null", "ann@127.0.0.1"]);
    let output = sftp.output().await?;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
