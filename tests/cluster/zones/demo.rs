//! `flotilla demo --zones`

use anyhow::{Context, Result};
use flotilla_local_cluster::{NodePorts, free_base_port};
use serde_json::{Value, json};

use crate::common::flotilla;

#[test]
fn the_demo_keeps_every_file_through_the_loss_of_each_zone() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let base_port = free_base_port(5)?;
    let dir = folder.path().display().to_string();
    let port = base_port.to_string();
    let output = flotilla(&["demo", "--zones", "--once", "--json", "--dir", &dir, "--base-port", &port])?;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout)?;

    let nodes = report["nodes"].as_array().context("the report has no nodes")?;
    let zones: Value = nodes.iter().map(|node| node["zone"].clone()).collect();
    assert_eq!(zones, json!(["east", "east", "west", "west", null]));
    let loss = &report["zone_loss"];
    let counts =
        ["files_before", "files_read_after_loss", "files_uploaded_during_loss", "files_read_after_second_loss"];
    assert_eq!(counts.map(|name| loss[name].as_u64()), [20, 20, 10, 30].map(Some), "{loss}");
    assert!(loss["contents_short_of_zones"].as_u64() >= Some(10), "{loss}");
    assert_ne!(loss["lost_zone"], loss["second_lost_zone"]);
    assert!((1..=5).all(|number| NodePorts::of(base_port, number).first_busy().is_none()), "a node still runs");
    Ok(())
}
