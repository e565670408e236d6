//! An account that holds the files of one case, and runs steps on them.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_closely;

use super::{DEADLINE, Spent, timed};
use crate::partner::Partner;
use crate::testbed::Testbed;

const SCHEDULE: &str = "measured";

pub(super) struct CaseAccount<'a> {
    testbed: &'a Testbed,
    name: &'a str,
    partner: Partner,
}

impl<'a> CaseAccount<'a> {
    pub(super) async fn add(testbed: &'a Testbed, name: &'a str) -> Result<Self> {
        testbed.add_account(name).await?;
        Ok(Self { testbed, name, partner: Partner::of(testbed, 0, name)? })
    }

    pub(super) async fn upload(&self, source: &Path, name: &str) -> Result<()> {
        self.partner.put(name, fs::read(source)?.into()).await
    }

    pub(super) async fn download(&self, name: &str, target: &Path) -> Result<()> {
        Ok(fs::write(target, self.partner.get(name).await?)?)
    }

    async fn set_schedule(&self, steps: &[&str]) -> Result<()> {
        let mut words = vec!["schedule", "set", self.name, SCHEDULE, "--every", "1h", "--paused"];
        words.extend(steps.iter().flat_map(|step| ["--step", *step]));
        self.testbed.cluster.command(0, &words).await.map(drop)
    }

    /// Runs the steps once as a schedule, and measures from the request until the run is complete. No attempt may fail.
    pub(super) async fn run(&self, steps: &[&str]) -> Result<Spent> {
        // Each round works on the same files. Earlier releases allow that without `repeats`, which they do not know.
        let repeating: Vec<_> =
            steps.iter().map(|step| if *step == "select" { "select repeats" } else { step }).collect();
        if self.set_schedule(&repeating).await.is_err() {
            self.set_schedule(steps).await?;
        }
        let client = self.testbed.administrator(0)?;
        let failed_before = failed_attempts(self.testbed).await?;
        rustix::fs::sync();
        let run = async {
            client.run_schedule(self.name, SCHEDULE).await?;
            let has_ended = async || {
                let schedules = client.schedules(Some(self.name.to_owned())).await?;
                let run = schedules.into_iter().find_map(|schedule| schedule.last_run);
                let queue = client.event_statistics().await?.queue;
                anyhow::Ok(run.filter(|run| run.state == "completed" || queue.dead + queue.outcome_unknown > 0))
            };
            let run = wait_closely(&format!("the run of {steps:?} has ended"), DEADLINE, has_ended).await?;
            ensure!(run.state == "completed", "the run of {steps:?} is {}: {:?}", run.state, run.results);
            anyhow::Ok(())
        };
        let spent = timed(self.testbed, run).await?;
        ensure!(failed_attempts(self.testbed).await? == failed_before, "an attempt of {steps:?} has failed");
        Ok(spent)
    }
}

/// The number of failed attempts since the cluster was created, whether they were repeated or not.
pub(super) async fn failed_attempts(testbed: &Testbed) -> Result<u64> {
    let statistics = testbed.administrator(0)?.event_statistics().await?;
    Ok(statistics.retried_total + statistics.failed_total)
}
