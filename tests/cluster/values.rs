//! Typed times, the options of lists, and the export of transfers, through the real program.

use std::process::{Command, Output};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::common::{Scene, binary};

/// Runs a command on a computer that is 14 hours ahead of UTC.
fn run(scene: &Scene, line: &str) -> Result<Output> {
    run_in("<+14>-14", scene, line)
}

fn run_in(zone: &str, scene: &Scene, line: &str) -> Result<Output> {
    let mut command = Command::new(binary());
    command.args(line.split(' ')).arg("--config").arg(scene.cluster.nodes[0].config_file());
    Ok(command.env("TZ", zone).output()?)
}

/// Standard output and standard error of a command that must succeed.
fn printed(scene: &Scene, line: &str) -> Result<(String, String)> {
    let Output { status, stdout, stderr } = run(scene, line)?;
    let out = String::from_utf8(stdout)?;
    let remarks = String::from_utf8(stderr)?;
    ensure!(status.success(), "{line}: {remarks}");
    Ok((out, remarks))
}

fn json(scene: &Scene, line: &str) -> Result<Value> {
    Ok(serde_json::from_str(&printed(scene, &format!("{line} --json"))?.0)?)
}

fn column(csv: &str, name: &str) -> Result<Vec<String>> {
    let mut reader = csv::Reader::from_reader(csv.as_bytes());
    let place = reader.headers()?.iter().position(|heading| heading == name);
    reader.records().map(|row| Ok(row?[place.expect(name)].to_owned())).collect()
}

#[tokio::test]
async fn times_are_typed_and_lists_are_filtered_paged_and_exported() -> Result<()> {
    let scene = Scene::start(1).await?;
    for name in ["alice", "bob"] {
        scene.partner(name, &["checksum"]).await?;
    }
    for (account, path) in [("alice", "=1+1.csv"), ("bob", "b.xml"), ("alice", "c.csv"), ("alice", "d.xml")] {
        let transfer = scene.upload(0, account, path, vec![b'x'; 1234]).await?;
        scene.ended(0, transfer).await?;
    }
    check_times(&scene)?;
    check_lists(&scene)?;
    check_export(&scene).await
}

fn check_times(scene: &Scene) -> Result<()> {
    printed(scene, "account set bob --expires 2099-12-31")?;
    assert_eq!(json(scene, "account show bob")?["expires_at"], "2099-12-31T10:00:00Z");
    for (period, count) in [("--since 1d", 4), ("--since yesterday --until today", 4), ("--until 1d", 0)] {
        let found = json(scene, &format!("transfer list {period}"))?;
        assert_eq!(found["items"].as_array().map(Vec::len), Some(count), "{period}");
    }
    assert!(printed(scene, "transfer list --since 1d --until 2d")?.1.contains("the period is empty"));
    for line in ["audit list --since today", "account set bob --expires 2099-12-31"] {
        let remarks = String::from_utf8(run_in("Europe/Frankfurt", scene, line)?.stderr)?;
        assert!(remarks.contains("no known time zone"), "{line}: {remarks}");
    }
    assert_eq!(json(scene, "history --since 1d")?["every_ms"], json(scene, "history --last 1d")?["every_ms"]);
    assert_eq!(run(scene, "audit list --since 01/02/2026")?.status.code(), Some(2));
    Ok(())
}

fn check_lists(scene: &Scene) -> Result<()> {
    let (first, remarks) = printed(scene, "account list --limit 1 --csv")?;
    assert_eq!(column(&first, "used_bytes")?, ["3702"]);
    assert!(remarks.contains("--cursor 1"), "{remarks}");
    assert_eq!(json(scene, "account list --cursor 1")?[0]["name"], "bob");
    for (list, expected) in [("transfer", ["c.csv", "'=1+1.csv"]), ("file", ["'=1+1.csv", "c.csv"])] {
        let line = format!("{list} list --filter path=*.csv --limit 1");
        let (table, _) = printed(scene, &line)?;
        let cursor = table.rsplit_once("More: --cursor ").expect(&table).1.trim().trim_matches('\'');
        let first = column(&printed(scene, &format!("{line} --csv"))?.0, "path")?;
        let second = column(&printed(scene, &format!("{line} --csv --cursor {cursor}"))?.0, "path")?;
        assert_eq!([first, second].concat(), expected, "{list}");
    }
    for refused in ["account list --filter acount=bob", "queue list --csv --json", "transfer list --cursor x"] {
        assert_eq!(run(scene, refused)?.status.code(), Some(2), "{refused}");
    }
    Ok(())
}

fn check_same_columns(list: &str, export: &str) -> Result<()> {
    assert!(list.starts_with("\u{feff}id,account,path,") && export.starts_with("\u{feff}transfer,account,path,bytes,"));
    let [listed, exported] = [list, export].map(|text| {
        let header = text.trim_start_matches('\u{feff}').lines().next().unwrap_or_default();
        header.split(',').map(str::to_owned).collect::<std::collections::BTreeSet<_>>()
    });
    assert_eq!(listed, exported);
    assert_eq!(column(export, "size_bytes")?, column(export, "bytes")?);
    Ok(())
}

async fn check_export(scene: &Scene) -> Result<()> {
    let (csv, remarks) = printed(scene, "transfer export --account alice --since 1d --out -")?;
    assert_eq!(column(&csv, "path")?, ["'=1+1.csv", "c.csv", "d.xml"]);
    assert_eq!(remarks, "");
    check_same_columns(&printed(scene, "transfer list --account alice --csv")?.0, &csv)?;
    assert_eq!(json(scene, "transfer export --after 3")?["path"], "d.xml");
    assert!(printed(scene, "audit list --filter export")?.0.contains("an export of the transfer log of alice"));
    printed(scene, "param set TransferLog.maxRecords 100")?;
    for number in 0..97 {
        scene.upload(0, "alice", &format!("{number}.txt"), Vec::new()).await?;
    }
    assert_eq!(column(&printed(scene, "transfer export --since 1d")?.0, "transfer")?.len(), 101);
    printed(scene, "record erase bob --yes")?;
    assert_eq!(run(scene, "transfer export --since 1d")?.status.code(), Some(5));
    assert!(printed(scene, "transfer export")?.1.contains("were erased"));
    Ok(())
}
