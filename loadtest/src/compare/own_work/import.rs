//! Imports accounts with password hashes from a CSV file, and lists them.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};
use bytes::Bytes;

use super::timed;
use crate::compare::Values;
use crate::compare::sizes::Sizes;
use crate::partner::Partner;
use crate::testbed::{Testbed, password_hash};

pub(in crate::compare) async fn measure(testbed: &Testbed, dir: &Path, sizes: &Sizes) -> Result<Values> {
    let hash = password_hash().await?;
    let mut text = "name,password_hash\n".to_owned();
    for number in 0..sizes.accounts {
        writeln!(text, "partner-{number},\"{hash}\"")?;
    }
    let file = dir.join("accounts.csv").display().to_string();
    fs::write(&file, text)?;

    let before = testbed.settled().await?.accounts;
    let import = async { testbed.cluster.command(0, &["account", "import", &file]).await.map(drop) };
    let spent = timed(testbed, import).await?;
    let added = testbed.settled().await?.accounts - before;
    ensure!(added == sizes.accounts, "{added} accounts were imported instead of {}", sizes.accounts);
    for number in [0, sizes.accounts - 1] {
        let partner = Partner::of(testbed, 0, &format!("partner-{number}"))?;
        partner.put("first-file", Bytes::from_static(b"imported\n")).await?;
    }
    let begun = Instant::now();
    testbed.cluster.command(0, &["account", "list"]).await?;
    Ok(Values::from([
        ("list_s".to_owned(), begun.elapsed().as_secs_f64()),
        ("import_s".to_owned(), spent.seconds),
        ("import_servers_s".to_owned(), spent.nodes_s),
        ("resident_mib".to_owned(), testbed.resident_mib(0)?),
    ]))
}
