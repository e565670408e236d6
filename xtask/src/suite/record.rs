//! The record of a run: what each step has cost, and which checks were left out.

use std::process::Command;
use std::time::Instant;

use anyhow::{Result, anyhow, bail};

use super::stopwatch::{Cost, Stopwatch};
use crate::needs::{self, UnmetNeed};
use crate::skipped::LeftOut;
use crate::step::start;

pub(super) struct Record {
    whole_run: Stopwatch,
    steps: Vec<(String, Cost)>,
    left_out: Vec<LeftOut>,
    /// One command that installs all missing Debian packages.
    install_all: Option<String>,
}

impl Record {
    pub(super) fn new() -> Result<Self> {
        Ok(Self { whole_run: Stopwatch::start()?, steps: Vec::new(), left_out: Vec::new(), install_all: None })
    }

    pub(super) fn timed<T>(&mut self, name: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let stopwatch = Stopwatch::start()?;
        let result = work();
        self.steps.push((name.to_owned(), stopwatch.read()?));
        result
    }

    /// Times a check. A check that cannot run on this machine is recorded and does not end the run.
    pub(super) fn step(&mut self, name: &str, work: impl FnOnce() -> Result<()>) -> Result<()> {
        self.timed(name, work).or_else(|error| error.downcast().map(|left_out| self.add_left_out(left_out)))
    }

    /// Runs a long command, and other steps beside it. The command is awaited last, so that its processor time counts for no other step.
    pub(super) fn overlap<T>(
        &mut self,
        name: &str,
        command: Command,
        others: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let started = Instant::now();
        let first_other = self.steps.len();
        let running = start(name, command)?;
        let of_others = others(self).inspect_err(|error| println!("\n==> failed beside '{name}': {error:#}"));

        let stopwatch = Stopwatch::start()?;
        let of_command = running.wait();
        for (other, _) in &mut self.steps[first_other..] {
            other.insert_str(0, "  meanwhile: ");
        }
        self.steps.insert(first_other, (name.to_owned(), Cost { elapsed: started.elapsed(), ..stopwatch.read()? }));

        match (of_command, of_others) {
            (Err(first), Err(second)) => Err(anyhow!("{first:#}\n\nalso failed: {second:#}")),
            (of_command, of_others) => of_command.and(of_others),
        }
    }

    fn add_left_out(&mut self, left_out: LeftOut) {
        if !self.left_out.contains(&left_out) {
            self.left_out.push(left_out);
        }
    }

    pub(super) fn add_unmet(&mut self, unmet: &[UnmetNeed]) {
        unmet.iter().for_each(|need| self.add_left_out(need.left_out.clone()));
        self.install_all = needs::install_command(unmet);
    }

    fn print_times(&self) -> Result<()> {
        println!("\n==> steps\n{:>10} {:>10}", "elapsed", "processor");
        let total = ("total".to_owned(), self.whole_run.read()?);
        for (name, cost) in self.steps.iter().chain([&total]) {
            println!("{:>8.0} s {:>8.0} s  {name}", cost.elapsed.as_secs_f64(), cost.processor.as_secs_f64());
        }
        Ok(())
    }

    /// Lists the skipped checks, even after a failure. In CI, any skipped check fails the run.
    pub(super) fn finish(self, result: Result<()>, is_ci: bool) -> Result<()> {
        self.print_times()?;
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
    use anyhow::Context;

    use super::*;

    fn with_a_step_left_out() -> Record {
        let left_out = LeftOut { checks: "packages".into(), cause: "no rpm".into(), remedy: "install rpm".into() };
        let mut record = Record::new().unwrap();
        record.step("packages", || Err(left_out).context("while packing")).unwrap();
        record
    }

    #[test]
    fn a_skipped_check_fails_the_run_only_in_ci() {
        assert!(with_a_step_left_out().finish(Ok(()), false).is_ok());
        assert!(with_a_step_left_out().finish(Ok(()), true).unwrap_err().to_string().contains("left out"));
        assert!(Record::new().unwrap().finish(Ok(()), true).is_ok());
    }

    #[test]
    fn no_failure_of_overlapping_steps_is_lost() {
        let outcome = |program: &str, other: Result<()>| {
            let result = Record::new().unwrap().overlap("tests", Command::new(program), |_| other);
            result.map_err(|error| error.to_string())
        };
        assert_eq!(outcome("true", Ok(())), Ok(()));
        assert_eq!(outcome("true", Err(anyhow!("it broke"))).unwrap_err(), "it broke");
        assert!(outcome("false", Ok(())).unwrap_err().starts_with("tests exited"));
        let both = outcome("false", Err(anyhow!("it broke"))).unwrap_err();
        assert!(both.starts_with("tests exited") && both.ends_with("it broke"), "{both}");
    }

    #[test]
    fn overlapping_steps_keep_their_own_processor_times() {
        let mut one_second = Command::new("sh");
        one_second.args(["-c", "ulimit -t 1; while :; do :; done"]);
        let mut record = Record::new().unwrap();
        record.overlap("busy", one_second, |record| record.step("idle", || Ok(()))).unwrap_err();
        let was_busy: Vec<_> =
            record.steps.iter().map(|(name, cost)| (name.as_str(), cost.processor.as_millis() > 300)).collect();
        assert_eq!(was_busy, [("busy", true), ("  meanwhile: idle", false)]);
    }

    #[test]
    fn a_failure_is_never_mistaken_for_a_skipped_check() {
        let mut record = with_a_step_left_out();
        let failure = record.step("demo", || Err(anyhow!("it broke")));
        assert_eq!(record.finish(failure, false).unwrap_err().to_string(), "it broke");
    }
}
