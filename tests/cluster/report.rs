//! The monthly report counts what real uploads and routes do.

use anyhow::{Result, ensure};
use flotilla_api::MonthlyReport;

use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};

#[tokio::test]
async fn every_node_reports_the_same_month() -> Result<()> {
    let scene = Scene::start(3).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("404 Not Found"))?;
    scene.partner("bob", &[&format!("webhook={}", receiver.url)]).await?;
    scene.partner("alice", &["publish=bob:in"]).await?;
    for (number, account) in ["alice", "alice", "bob"].into_iter().enumerate() {
        let transfer = scene.upload(number, account, &format!("{number}.txt"), vec![b'x'; 1000]).await?;
        scene.ended(0, transfer).await?;
    }
    scene.converged().await?;
    for index in 0..3 {
        let report: MonthlyReport = serde_json::from_value(scene.cluster.command(index, &["report"]).await?)?;
        let rows = report.items.iter().map(|row| row.figures);
        let rows = rows.map(|row| [row.received_files, row.delivered_bytes, row.provided_files, row.failed_files]);
        assert_eq!(rows.collect::<Vec<_>>(), [[2, 2000, 0, 0], [1, 0, 2, 1]]);
        ensure!(!report.is_complete && report.notes.iter().any(|note| note.code == "records-begin-later"));
    }
    Ok(())
}
