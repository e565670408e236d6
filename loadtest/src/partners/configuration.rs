//! Sets up the shared route, its accounts and their expectations with `flotilla apply`, and measures it and `flotilla export`.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};
use flotilla_api::{ConfigurationExport, ConfigurationReport};

use super::deadlines::{EXPECTATION, distant_deadline};
use super::setup::SHARED_ROUTE;
use super::{GROUP, account};
use crate::collector::Collector;
use crate::statistics::Figure;
use crate::testbed::{Testbed, password_hash};

fn file_for(accounts: u64) -> String {
    let step = r#"{ type = "rename", name = "{partner.number}-{name}" }"#;
    let mut text = format!("version = 1\n[groups.{GROUP}]\n");
    text += &format!("[shared_routes.{SHARED_ROUTE}]\ngroups = [\"{GROUP}\"]\nsteps = [{step}]\n");
    let cron = distant_deadline();
    for number in 0..accounts {
        let name = account(number);
        text += &format!("[accounts.{name}]\ngroups = [\"{GROUP}\"]\nvariables = [\"number={number}\"]\n");
        text += "password_hash = \"${secret:HASH}\"\n";
        text += &format!("[expectations.{name}.{EXPECTATION}]\nfolder = \"in\"\nnames = [\"*.csv\"]\n");
        text += &format!("time_zone = \"UTC\"\ncron = \"{cron}\"\n");
    }
    text
}

/// Each time includes the start of the program and the reading of its output.
pub(super) async fn apply_and_export(
    testbed: &Testbed,
    accounts: u64,
    dir: &Path,
    collector: &mut Collector,
) -> Result<()> {
    let hash = password_hash().await?;
    let [file, values] = ["partners.toml", "values.toml"].map(|name| dir.join(name).display().to_string());
    std::fs::write(&file, file_for(accounts))?;
    std::fs::write(&values, format!("HASH = \"{hash}\"\n"))?;
    let items = 2 * accounts + 2;
    for (name, expected) in [("first apply", (true, items, 0)), ("second apply", (false, 0, items))] {
        let begun = Instant::now();
        let answer = testbed.cluster.command(0, &["apply", &file, "--values", &values]).await?;
        collector.add(Figure::of(name, "s", vec![begun.elapsed().as_secs_f64()]));
        let report: ConfigurationReport = serde_json::from_value(answer)?;
        let found = (report.is_applied, report.changes.len() as u64, report.unchanged);
        ensure!(found == expected, "{name}: applied, changed and unchanged are {found:?} instead of {expected:?}");
    }
    let begun = Instant::now();
    let answer = testbed.cluster.command(0, &["export"]).await?;
    collector.add(Figure::of("export", "s", vec![begun.elapsed().as_secs_f64()]));
    let text = serde_json::from_value::<ConfigurationExport>(answer)?.text;
    for table in ["[accounts.partner-", "[expectations.partner-"] {
        let found = text.lines().filter(|line| line.starts_with(table)).count() as u64;
        ensure!(found == accounts, "the export has {found} tables {table}… instead of {accounts}");
    }
    Ok(())
}
