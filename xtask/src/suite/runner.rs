//! Runs tests with nextest. Their order and time limits are in `.config/nextest.toml`.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use super::record::Record;
use super::test_times::TestTimes;
use crate::build::with_clippy;
use crate::cargo_tools::NEXTEST;
use crate::needs::UnmetNeed;
use crate::step::like_cargo;

pub(super) struct Runner {
    nextest: PathBuf,
    /// Cargo's arguments that select packages and targets.
    selection: Vec<String>,
}

impl Runner {
    pub(super) fn new(selection: impl IntoIterator<Item = impl Into<String>>) -> Result<Self> {
        Ok(Self { nextest: NEXTEST.program()?, selection: selection.into_iter().map(Into::into).collect() })
    }

    pub(super) fn command(&self, subcommand: &str) -> Command {
        let mut command = with_clippy(like_cargo(&self.nextest));
        command.args(["nextest", subcommand, "--locked"]).args(&self.selection);
        command
    }

    /// Runs the tests that match the filterset and contain `name`, except those with an unmet requirement. The steps of
    /// `meanwhile` run beside them.
    pub(super) fn run(
        &self,
        record: &mut Record,
        wanted: &str,
        name: Option<&str>,
        unmet: &[UnmetNeed],
        meanwhile: impl FnOnce(&mut Record) -> Result<()>,
    ) -> Result<()> {
        let mut command = self.command("run");
        // Tests with real nodes spend much of their time waiting.
        let threads = std::thread::available_parallelism()?.get() + 2;
        command.args(["--test-threads", &threads.to_string()]);
        command.args(["-E", &filterset(wanted, unmet.iter().filter_map(|need| need.tests.as_deref()))]).args(name);
        let times = TestTimes::create()?;
        times.collect_from(&mut command);
        let result = record.overlap("tests", command, meanwhile);
        result.and(times.print_slowest())
    }
}

fn filterset<'a>(wanted: &str, left_out: impl Iterator<Item = &'a str>) -> String {
    left_out.fold(format!("({wanted})"), |kept, tests| format!("{kept} & not ({tests})"))
}
