//! The record of a run: how long each step took, and which checks were left out.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::needs::{self, UnmetNeed};
use crate::skipped::LeftOut;

pub(super) struct Record {
    started: Instant,
    times: Vec<(&'static str, Duration)>,
    left_out: Vec<LeftOut>,
    /// One command that installs all missing Debian packages.
    install_all: Option<String>,
}

impl Record {
    pub(super) fn new() -> Self {
        Self { started: Instant::now(), times: Vec::new(), left_out: Vec::new(), install_all: None }
    }

    /// Times a step. A step that cannot run on this machine is recorded and does not end the run.
    pub(super) fn step(&mut self, name: &'static str, work: impl FnOnce() -> Result<()>) -> Result<()> {
        let started = Instant::now();
        let result = work();
        self.add_time(name, started.elapsed());
        result.or_else(|error| error.downcast().map(|left_out| self.add_left_out(left_out)))
    }

    fn add_left_out(&mut self, left_out: LeftOut) {
        if !self.left_out.contains(&left_out) {
            self.left_out.push(left_out);
        }
    }

    pub(super) fn add_time(&mut self, name: &'static str, time: Duration) {
        self.times.push((name, time));
    }

    pub(super) fn add_unmet(&mut self, unmet: &[UnmetNeed]) {
        unmet.iter().for_each(|need| self.add_left_out(need.left_out.clone()));
        self.install_all = needs::install_command(unmet);
    }

    pub(super) fn print_times(&self) {
        println!("\n==> times so far");
        for (name, time) in &self.times {
            println!("{:>8.0} s  {name}", time.as_secs_f64());
        }
    }

    /// Lists the skipped checks, even after a failure. In CI, any skipped check fails the run.
    pub(super) fn finish(self, result: Result<()>, is_ci: bool) -> Result<()> {
        println!("\n==> total time: {:.0} s", self.started.elapsed().as_secs_f64());
        if self.left_out.is_empty() {
            return result;
        }
        println!("\n==> LEFT OUT");
        for left_out in &self.left_out {
            println!("- {left_out}");
        }
        if let Some(command) = self.install_all.as_ref().filter(|_| self.left_out.len() > 1) {
            println!("\nThis command installs all missing packages:\n    {command}");
        }
        result?;
        if is_ci {
            bail!("the checks listed above were left out, which counts as a failure when the CI variable is set");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use anyhow::{Context, anyhow};

    use super::*;

    fn with_a_step_left_out() -> Record {
        let left_out = LeftOut { checks: "packages".into(), cause: "no rpm".into(), remedy: "install rpm".into() };
        let mut record = Record::new();
        record.step("packages", || Err(left_out).context("while packing")).unwrap();
        record
    }

    #[test]
    fn a_skipped_check_fails_the_run_only_in_ci() {
        assert!(with_a_step_left_out().finish(Ok(()), false).is_ok());
        assert!(with_a_step_left_out().finish(Ok(()), true).unwrap_err().to_string().contains("left out"));
        assert!(Record::new().finish(Ok(()), true).is_ok());
    }

    #[test]
    fn a_failure_is_never_mistaken_for_a_skipped_check() {
        let mut record = with_a_step_left_out();
        let failure = record.step("demo", || Err(anyhow!("it broke")));
        assert_eq!(record.finish(failure, false).unwrap_err().to_string(), "it broke");
    }
}
