//! Generates the pages with the settings of steps and services from the program's own help.

use std::process::Command;

use anyhow::{Result, ensure};
use serde::Deserialize;

use crate::build::built;

const STEPS: &str = "# Steps

The settings of the steps of [routes](../how-to/accounts-and-routes.md) and [schedules](../how-to/schedules.md). On the command line a step is its
kind and its settings, such as `--step 'send site=bank folder=in replaces'`. In REST and in exported files it is an object with the kind as `type`.

- `DURATION` is a number of milliseconds. The command line and the console also accept a unit, such as `10s`.
- A setting that ends in `…` is repeated for each value: `--step 'command program=scan.sh arguments=--deep arguments=\"a, b\"'`.
- The command line reads the key of a webhook with `--webhook-key-stdin`. Responses in REST have `has_key` instead of `key` and `keep_key`.
";

const SERVICES: &str = "# Services

The settings of `flotilla integration set KIND NAME KEY=VALUE…`. Each call replaces all settings and keeps the stored secret.
`flotilla integration change NAME KEY=VALUE…` changes individual settings and keeps the rest.
In REST they are `service.KIND` of `PUT` and `PATCH /integrations/NAME`.
";

#[derive(Deserialize)]
struct HelpRow {
    name: String,
    help: String,
}

fn rows(command: [&str; 2], kind: Option<&str>) -> Result<Vec<HelpRow>> {
    let output = Command::new(built("flotilla")?).args(command).args(kind).arg("--json").output()?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn page(head: &str, command: [&str; 2]) -> Result<String> {
    let mut page = head.to_owned();
    for kind in rows(command, None)? {
        page += &format!("\n## {}\n\n{}\n", kind.name, kind.help);
        for (position, row) in rows(command, Some(&kind.name))?.iter().skip(1).enumerate() {
            if position == 0 {
                page += "\n| setting | meaning |\n|---|---|\n";
            }
            page += &format!("| `{}` | {} |\n", row.name.replace('|', "\\|"), row.help);
        }
    }
    Ok(page)
}

pub(super) fn steps() -> Result<String> {
    page(STEPS, ["route", "steps"])
}

pub(super) fn services() -> Result<String> {
    page(SERVICES, ["integration", "settings"])
}
