//! Command-line arguments of `flotilla-loadtest run` and `scenarios`.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::arguments::Binary;
use crate::report::run::Run;
use crate::scenario::{BuiltInScenario, LIBRARY, LoadKind, Scenario};
use crate::terminal;

#[derive(Debug, Args)]
pub(crate) struct RunScenarioArguments {
    /// Name of a built-in scenario (`scenarios` lists them), or the path of your own TOML file.
    scenario: String,
    #[command(flatten)]
    pub(crate) binary: Binary,
    /// Folder for the new cluster. By default, a temporary folder is used and removed afterwards.
    #[arg(long, conflicts_with = "admin_url")]
    pub(crate) dir: Option<PathBuf>,
    /// An older binary for the cluster to start on; the scenario upgrades it.
    #[arg(long, conflicts_with = "admin_url")]
    pub(crate) previous: Option<PathBuf>,
    /// Number of nodes to start. Overrides the scenario.
    #[arg(long, conflicts_with = "admin_url", value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Option<u16>,
    /// Admin URL of a node in an existing cluster. The load runs against that cluster instead of a new one. Nothing else should use the
    /// cluster during the run, or the event counts cannot be verified.
    #[arg(long, requires_all = ["user", "password_file", "ca_file"])]
    pub(crate) admin_url: Option<String>,
    /// Administrator of that cluster.
    #[arg(long, requires = "admin_url")]
    pub(crate) user: Option<String>,
    /// File with the administrator's password.
    #[arg(long, requires = "admin_url")]
    pub(crate) password_file: Option<PathBuf>,
    /// PEM file with a CA of that cluster; may be repeated.
    #[arg(long, requires = "admin_url")]
    pub(crate) ca_file: Vec<PathBuf>,
    /// Duration of the load in seconds. Overrides the scenario and scales all its times.
    #[arg(long)]
    seconds: Option<f64>,
    /// Seed for all random choices. Overrides the scenario.
    #[arg(long)]
    seed: Option<u64>,
    /// Multiplier for all rates.
    #[arg(long, default_value_t = 1.0)]
    rate: f64,
    /// Folder for run.json, report.html and the CSV files. [default: loadtest-SCENARIO-TIME]
    #[arg(long)]
    report: Option<PathBuf>,
    /// Replace an existing report.
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Print the contents of run.json instead of a summary.
    #[arg(long)]
    pub(crate) json: bool,
}

impl RunScenarioArguments {
    pub(crate) fn scenario(&self) -> Result<Scenario> {
        let mut scenario = Scenario::load(&self.scenario)?;
        if let Some(seconds) = self.seconds {
            ensure!((0.1..=604_800.0).contains(&seconds), "--seconds must be between 0.1 and 604800");
            scenario.stretch(seconds);
        }
        ensure!(self.rate > 0.0 && self.rate <= 1000.0, "--rate must be above 0 and at most 1000");
        scenario.scale(self.rate);
        scenario.seed = self.seed.unwrap_or(scenario.seed);
        scenario.cluster.nodes = self.nodes.unwrap_or(scenario.cluster.nodes);
        if self.admin_url.is_some() {
            let is_ours = scenario.timeline.iter().all(|moment| !moment.action.needs_own_cluster());
            ensure!(is_ours, "{} stops nodes, which only works on a cluster that the harness starts", scenario.name);
            let has_histories = scenario.loads.iter().any(|load| load.kind == LoadKind::History);
            ensure!(!has_histories, "history loads only work on a cluster that the harness starts");
        }
        scenario.check()?;
        Ok(scenario)
    }

    /// Called up front, so that the run does not fail after an hour of load.
    pub(crate) fn check_report_folder(&self) -> Result<()> {
        let Some(dir) = &self.report else { return Ok(()) };
        let is_free = self.overwrite || !dir.join("run.json").exists();
        ensure!(is_free, "{} already holds a report: choose another folder, or pass --overwrite", dir.display());
        Ok(())
    }

    pub(crate) fn report_dir(&self, run: &Run) -> PathBuf {
        let time: String = run.started_at.chars().take(19).filter(|c| c.is_ascii_alphanumeric()).collect();
        self.report.clone().unwrap_or_else(|| Path::new(&format!("loadtest-{}-{time}", run.scenario)).to_owned())
    }
}

/// Lists the built-in scenarios, or prints one.
pub(crate) fn list(print: Option<&str>) -> Result<()> {
    if let Some(name) = print {
        let shipped = LIBRARY.iter().find(|shipped| shipped.name == name);
        let shipped =
            shipped.with_context(|| format!("there is no scenario {name}; omit the name to list all scenarios"))?;
        return terminal::print(shipped.text);
    }
    let line = |shipped: &BuiltInScenario| {
        let scenario = Scenario::load(shipped.name)?;
        anyhow::Ok(format!("{:<16} {:>5.0} s  {}\n", shipped.name, scenario.duration_s, scenario.description))
    };
    terminal::print(&LIBRARY.iter().map(line).collect::<Result<String>>()?)
}
