//! `cargo xtask test`: the checks that must pass, ordered so that failures show up early.

mod one_package;
mod record;
mod runner;
mod stopwatch;
mod test_times;

use anyhow::Result;
use clap::Args;

use crate::cargo_tools::NEXTEST;
use crate::needs::{self, Scope};
use crate::{build, demo, deny, distribution, docs, format, parts, scripts, tidy};
use record::Record;
use runner::Runner;

/// Leaves out the tests that start clusters, real or simulated, or their networks.
const QUICK: &str = "not (kind(test) & (package(=flotilla) | package(=flotilla-loadtest))) \
                     & not package(=flotilla-tests) & not package(=flotilla-local-cluster)";

#[derive(Args)]
pub(crate) struct Options {
    /// Run only the format check, lints and the tests that do not start a cluster of real nodes
    #[arg(long, conflicts_with = "package")]
    quick: bool,
    /// Also run the long tests, which CI leaves out
    #[arg(long, conflicts_with_all = ["quick", "package"])]
    long: bool,
    /// Run only the tests of this crate, such as flotilla-model
    #[arg(short, long, value_name = "CRATE")]
    package: Option<String>,
    /// Run only the crate's tests whose names contain this text
    #[arg(requires = "package")]
    filter: Option<String>,
}

pub(crate) fn test(options: &Options) -> Result<()> {
    let mut record = Record::new()?;
    let result = match &options.package {
        Some(package) => one_package::test(&mut record, package, options.filter.as_deref()),
        None => workspace(&mut record, options),
    };
    record.finish(result, is_ci())
}

fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| !matches!(value.as_str(), "" | "0" | "false"))
}

/// The tests come last, so that their summary is at the end of the output.
fn workspace(record: &mut Record, options: &Options) -> Result<()> {
    record.step("format", || format::format(true))?;
    record.step("tidy", tidy::check)?;
    let scope = if options.quick { Scope::Quick } else { Scope::All };
    let unmet = record.overlap("build and lint", build::with_tests()?, |record| {
        let unmet = record.timed("installations", || NEXTEST.program().map(|_| needs::supply(scope)))?;
        record.add_unmet(&unmet);
        if !options.quick {
            record.step("dependencies", deny::check)?;
            record.step("scripts", scripts::check)?;
        }
        Ok(unmet)
    })?;
    record.step("lint what plain cargo has built", build::lint_reused)?;

    let runner = Runner::new(["--workspace"])?;
    let mut wanted = if options.quick { QUICK } else { "all()" }.to_owned();
    if !options.long {
        needs::long::print();
        wanted += &format!(" & not ({})", needs::long::filterset());
    }
    if options.quick {
        return runner.run(record, &wanted, None, &unmet, |_| Ok(()));
    }

    record.step("shared libraries", build::check_shared_libraries)?;
    record.step("documentation", || docs::docs(true))?;
    record.step("test filters", || needs::check_filters(runner.command("list")))?;
    // This step compares times, so nothing runs beside it.
    record.step("parts", || parts::measure(parts::Run::Short))?;
    runner.run(record, &wanted, None, &unmet, |record| {
        record.step("demo", demo::check)?;
        record.step("packages", distribution::check_quickly)
    })
}
