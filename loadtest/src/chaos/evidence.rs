//! Evidence saved after a breach: the scenario, the measurements and checks, the nodes' logs, the received webhooks, the
//! failed histories, and how to reproduce it.

use std::fmt::Write;
use std::path::Path;

use anyhow::{Context, Result};

use super::generator::Plan;
use super::{Round, SharedCluster};
use crate::report::run::Check;

pub(super) fn keep(
    folder: &Path,
    ground: &SharedCluster,
    plan: &Plan,
    repeat: &str,
    round: &Round,
    breaches: &[Check],
) -> Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    let write = |name: &str, text: &str| {
        let file = folder.join(name);
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    };
    write("scenario.toml", &plan.scenario)?;
    write("breaches.txt", &story(repeat, plan, ground.rounds, round, breaches))?;
    if let Ok(run) = &round.run {
        write("run.json", &serde_json::to_string_pretty(run)?)?;
    }
    for (load, protocol) in ground.loads.iter().filter_map(|load| load.protocol()) {
        write(&format!("webhooks-{load}.txt"), &protocol)?;
    }
    let histories: Vec<String> =
        ground.former.iter().chain(&ground.loads).flat_map(|load| load.histories().1).collect();
    if !histories.is_empty() {
        write("histories.txt", &histories.join("\n"))?;
    }
    let Some(own) = &ground.site.cluster else { return Ok(()) };
    own.keep_logs(folder)
}

fn story(repeat: &str, plan: &Plan, rounds: u32, round: &Round, breaches: &[Check]) -> String {
    let mut text = format!(
        "{}: round {rounds} on this cluster\n\nTo reproduce:\n  {repeat}\n  flotilla-loadtest run scenario.toml\n\nBreaches:\n",
        plan.names()
    );
    // Writing to a string does not fail.
    for breach in breaches {
        let _ = writeln!(text, "- {}: {}", breach.name, breach.detail);
    }
    if let Ok(run) = &round.run {
        text.push_str("\nActions performed:\n");
        for mark in &run.marks {
            let until = mark.until_s.map_or_else(String::new, |until| format!(" to {until:.1}"));
            let _ = writeln!(text, "- {:.1}{until} s: {}", mark.at_s, mark.text);
        }
    }
    text
}
