//! Importing accounts from a spreadsheet.

use anyhow::{Context, Result, ensure};
use reqwest::StatusCode;

use crate::common::Scene;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti ann@desk";

#[tokio::test]
async fn accounts_are_imported_once_and_their_partners_log_in() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner("carol", &[]).await?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("partners.csv");
    // The format that Excel saves in locales with a decimal comma.
    let table = format!("\u{feff}Name;Quota bytes;SSH keys\r\nann;10 GB;{KEY}\r\nbob;;\r\ncarol;1;\r\n");
    std::fs::write(&file, table)?;
    let file = file.display().to_string();
    let results = |rows: &serde_json::Value| {
        rows.as_array().into_iter().flatten().map(|row| row["result"].to_string()).collect::<Vec<_>>()
    };
    let planned = scene.cluster.command(0, &["account", "import", "--dry-run", &file]).await?;
    assert_eq!(results(&planned), [r#""would be created""#, r#""would be created""#, r#""exists""#]);
    let before = scene.cluster.command(0, &["account", "list"]).await?;
    assert_eq!(before.as_array().map(Vec::len), Some(1), "a dry run has created something");

    let rows = scene.cluster.command(0, &["account", "import", &file]).await?;
    assert_eq!(results(&rows), [r#""created""#, r#""created""#, r#""exists""#]);
    for (row, name) in [(&rows[0], "ann"), (&rows[1], "bob")] {
        let password = row["password"].as_str().context("no password")?;
        let request = scene.cluster.client().get(scene.file_url(0, "")).basic_auth(name, Some(password));
        assert_eq!(request.send().await?.status(), StatusCode::OK, "{name}");
    }
    let keys = scene.cluster.command(0, &["account", "key", "list", "ann"]).await?;
    assert_eq!(keys.as_array().map(Vec::len), Some(1));
    let again = scene.cluster.command(0, &["account", "import", &file]).await?;
    assert_eq!(results(&again), [r#""exists""#; 3]);

    std::fs::write(&file, "name,quota\ndora,1\n")?;
    let refused = scene.cluster.command(0, &["account", "import", &file]).await.unwrap_err().to_string();
    ensure!(refused.contains("nothing was imported") && refused.contains("unknown column \"quota\""), "{refused}");
    Ok(())
}

#[tokio::test]
async fn an_imported_password_hash_is_replaced_at_the_first_login() -> Result<()> {
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("backup.json");
    // The bcrypt hash of "correct horse".
    let backup = r#"{"users": [{"username": "ann", "status": 1, "permissions": {"/": ["list"]},
        "password": "$2y$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e"}]}"#;
    std::fs::write(&file, backup)?;
    let file = file.display().to_string();
    let open = scene.cluster.command(0, &["account", "import", &file, "--dry-run"]).await.unwrap_err().to_string();
    ensure!(open.contains("ann (disabled)") && open.contains("--no-server-rules"), "{open}");
    let rows = scene.cluster.command(0, &["account", "import", &file, "--no-server-rules"]).await?;
    ensure!(rows.to_string().contains("unread_rules"), "{rows}");
    let version = async || anyhow::Ok(scene.cluster.command(0, &["account", "show", "ann"]).await?["version"].as_u64());
    let log_in = async |name: &str, password: &str| {
        let request = scene.cluster.client().get(scene.file_url(0, "")).basic_auth(name, Some(password));
        anyhow::Ok(request.send().await?.status())
    };
    let brought = version().await?;
    assert_eq!(log_in("ann", "correct horsf").await?, StatusCode::UNAUTHORIZED);
    assert_eq!(version().await?, brought);
    assert_eq!(log_in("ANN", "correct horse").await?, StatusCode::OK, "case does not matter in names");
    let renewed = version().await?;
    assert_ne!(renewed, brought, "the hash is as it was");
    assert_eq!(log_in("ann", "correct horse").await?, StatusCode::OK);
    assert_eq!(version().await?, renewed);
    let similar = scene.cluster.command(0, &["account", "add", "Ann"]).await.unwrap_err().to_string();
    ensure!(similar.contains("an account named ann already exists"), "{similar}");
    Ok(())
}

#[tokio::test]
async fn a_table_of_key_only_accounts_is_imported_atomically() -> Result<()> {
    let scene = Scene::start(3).await?;
    let folder = tempfile::tempdir()?;
    let command = async |arguments: &[&str]| scene.cluster.command(1, arguments).await;
    let file = folder.path().join("partners.csv").display().to_string();
    // With these notes, the accounts need several log entries.
    let row = |number| format!("p{number};yes;;{KEY};{};in=upload-only, out=download-only\n", "n".repeat(1000));
    let rows: String = (0..800).map(row).collect();
    std::fs::write(&file, format!("name;keys_only;groups;ssh_keys;notes;rights\n{rows}zed;;machines;{KEY};;\n"))?;
    for arguments in [&["account", "import", &file, "--dry-run"][..], &["account", "import", &file]] {
        let refused = command(arguments).await.unwrap_err().to_string();
        ensure!(refused.contains("zed: there is no group machines"), "{refused}");
    }
    assert_eq!(command(&["account", "list"]).await?, serde_json::json!([]));

    command(&["group", "set", "machines", "--keys-only"]).await?;
    let created = command(&["account", "import", &file]).await?;
    let created = created.as_array().context("no list")?;
    assert!(created.iter().all(|row| row["result"] == "created" && row["password"].is_null() && row["ssh_keys"] == 1));
    assert!(command(&["account", "add", "amy", "--group", "machines"]).await?["password"].is_null());
    scene.converged().await?;
    let accounts = scene.cluster.command(2, &["account", "list"]).await?;
    assert_eq!((created.len(), accounts.as_array().map(Vec::len)), (801, Some(802)));
    assert_eq!(accounts[1]["in_force"]["rights"][1]["folder"], "out");
    Ok(())
}
