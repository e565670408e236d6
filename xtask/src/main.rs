//! The development tasks of this repository, one command each: `cargo xtask --help`.
//!
//! `cargo xtask test` is what a fresh machine and CI run. Every task is a list of ordinary commands; they are printed, so
//! that any of them can be repeated by hand.
//!
//! | file | subject |
//! |---|---|
//! | `suite`, `build`, `format`, `tidy`, `scripts`, `deny`, `demo`, `parts` | `cargo xtask test` and its steps |
//! | `needs`, `cargo_tools`, `skipped` | programs that checks require, and checks that are skipped without them |
//! | `simulation`, `fuzz`, `api_test`, `upgrade_test`, `bench` | checks and measurements outside CI |
//! | `docs`, `pictures`, `distribution` | generated pages; their pictures; packages |
//! | `audit`, `licences` | advisories about the dependencies; their licence notices |
//! | `step` | one command of a task |
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool")]

mod api_test;
mod audit;
mod bench;
mod build;
mod cargo_tools;
mod demo;
mod deny;
mod distribution;
mod docs;
mod format;
mod fuzz;
mod licences;
mod needs;
mod parts;
mod pictures;
mod scripts;
mod simulation;
mod skipped;
mod step;
mod suite;
mod tidy;
mod upgrade_test;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
// Only its manifest matters.
use flotilla_features as _;

#[derive(Parser)]
#[command(name = "cargo xtask", about = "Development tasks for this repository")]
struct Arguments {
    #[command(subcommand)]
    command: XtaskCommand,
}

#[derive(Subcommand)]
enum XtaskCommand {
    /// Run everything that must pass: format, lints, dependencies, documentation, demo, tests
    Test(suite::Options),
    /// Format all code (--check only reports differences)
    Fmt {
        #[arg(long)]
        check: bool,
    },
    /// Run clippy on all targets, with warnings denied
    Lint,
    /// Check the rules that clippy cannot check: function length, public functions that only tests use, comment openings, file tables and
    /// crate layers
    Tidy,
    /// Run linters and type checkers on new JavaScript, Python and shell files
    Scripts,
    /// Check the licences, bans and sources of the dependencies
    Deny,
    /// Check the dependencies against RustSec's advisories; needs the network or a clone of the database
    Audit(audit::Options),
    /// Write docs/reference/licences.md and target/THIRD-PARTY-LICENSES, without a build
    Licences,
    /// Write the generated pages of the manual (--check only compares)
    Docs {
        #[arg(long)]
        check: bool,
    },
    /// Regenerate all pictures in docs/images from the demo's bank; needs Chromium
    Pictures,
    /// Run the demo cluster from start to finish, and check its JSON report
    Demo,
    /// Build a .deb, an .rpm, a .tar.gz, a container image and a Helm chart in target/packages
    Package(distribution::Options),
    /// Test a real node's REST interface against its OpenAPI document, using schemathesis
    ApiTest {
        /// Send hundreds of requests for each operation instead of a few
        #[arg(long)]
        long: bool,
        /// Random seed; the same seed sends the same requests
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Upgrade three nodes from an earlier release under load, downgrade them, then upgrade permanently; no request may fail
    UpgradeTest(upgrade_test::Arguments),
    /// Run the seeded simulation
    Sim(simulation::Options),
    /// Fuzz the parsers with libFuzzer; needs a C++ compiler
    Fuzz(fuzz::Options),
    /// Check the manual's sizing model against 5, 7, 20 and 100 simulated members
    Sizing,
    /// Benchmark components relative to a fixed reference workload; a short run is compared with the recorded ratios
    Parts {
        /// Run each benchmark briefly, using the test build
        #[arg(long)]
        short: bool,
        /// Record the ratios of a short run instead of checking them
        #[arg(long, requires = "short")]
        record: bool,
    },
    /// Run the load harness on an optimised build; arguments go to the harness: figures, events, compare, run SCENARIO
    Bench(bench::Options),
}

fn main() -> ExitCode {
    let result = step::enter_repository().and_then(|()| match Arguments::parse().command {
        XtaskCommand::Test(options) => suite::test(&options),
        XtaskCommand::Fmt { check } => format::format(check),
        XtaskCommand::Lint => format::lint(),
        XtaskCommand::Tidy => tidy::check(),
        XtaskCommand::Scripts => scripts::check(),
        XtaskCommand::Deny => deny::check(),
        XtaskCommand::Audit(options) => audit::check(&options),
        XtaskCommand::Licences => licences::write(),
        XtaskCommand::Docs { check } => docs::docs(check),
        XtaskCommand::Pictures => pictures::write(),
        XtaskCommand::ApiTest { long, seed } => api_test::check(long, seed),
        XtaskCommand::Demo => build::build().and_then(|()| demo::check()),
        XtaskCommand::Package(options) => distribution::package(&options),
        XtaskCommand::UpgradeTest(arguments) => upgrade_test::check(&arguments),
        XtaskCommand::Sim(options) => simulation::run(&options),
        XtaskCommand::Fuzz(options) => fuzz::run(&options),
        XtaskCommand::Sizing => bench::sizing(),
        XtaskCommand::Parts { short: false, .. } => parts::measure(parts::Run::Optimised),
        XtaskCommand::Parts { record: false, .. } => parts::measure(parts::Run::Short),
        XtaskCommand::Parts { .. } => parts::measure(parts::Run::ShortToRecord),
        XtaskCommand::Bench(options) => bench::bench(&options),
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nfailed: {error:#}");
            ExitCode::FAILURE
        }
    }
}
