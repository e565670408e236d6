//! The checks that must pass, in the order of what fails soonest.

use anyhow::Result;

use crate::build::{build, checked_cargo};
use crate::step::{add_component, cargo, run, run_last, works};
use crate::{demo, deny, distribution, docs, needs, parts, tidy};

/// The clients of the rivals that Flotilla is compared with.
const PEERS: &str = "loadtest/peers/Cargo.toml";

/// Which tests run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tests {
    All,
    /// Without those that start clusters of real nodes, and without what looks at more than the code.
    Quick,
}

/// The tests come last, so that the run ends with the summary of their runner.
pub(crate) fn test(tests: Tests) -> Result<()> {
    format(true)?;
    tidy::check()?;
    for unmet in needs::supply(if tests == Tests::All { needs::Scope::All } else { needs::Scope::Quick }) {
        println!("==> missing for {}", unmet.left_out);
    }
    if tests == Tests::All {
        deny::check()?;
        docs::docs(true)?;
        demo::check()?;
        distribution::check_quickly()?;
        parts::measure(parts::Run::Short)?;
    }
    run_tests(tests)
}

pub(crate) fn format(check: bool) -> Result<()> {
    add_component("rustfmt", "fmt")?;
    let arguments: &[&str] = if check { &["fmt", "--all", "--check"] } else { &["fmt", "--all"] };
    run("format", cargo(arguments))?;
    // A workspace of its own.
    let peers = [&arguments[..1], &["--manifest-path", PEERS], &arguments[1..]].concat();
    run("format of the rivals' clients", cargo(&peers))
}

pub(crate) fn lint() -> Result<()> {
    add_component("clippy", "clippy")?;
    run("lint", cargo(&["clippy", "--locked", "--workspace", "--all-targets", "--", "-D", "warnings"]))
}

pub(crate) fn sizing() -> Result<()> {
    // Optimised: a hundred members in one process.
    let mut command = cargo(&["test", "--locked", "--profile", "dist", "-p", "flotilla-tests", "--test", "sizing"]);
    command.args(["--", "--nocapture"]).env("SIZING_MEMBERS", "5,7,20,100");
    run_last("sizing", command)
}

pub(crate) fn bench(arguments: &[String]) -> Result<()> {
    // The daemon first: the harness measures the one in the same profile's folder.
    run("build", cargo(&["build", "--locked", "--profile", "dist", "--bin", "flotilla"]))?;
    if arguments.first().is_some_and(|command| command == "compare") {
        needs::protoc()?;
        // Beside the harness, which looks for it there.
        let peers = ["build", "--locked", "--profile", "dist", "--manifest-path", PEERS, "--target-dir", "target"];
        run("the rivals' clients", cargo(&peers))?;
    }
    let mut command = cargo(&["run", "--locked", "--profile", "dist", "-p", "flotilla-loadtest", "--"]);
    command.args(arguments);
    run_last("bench", command)
}

/// With nextest where it is installed, which runs test binaries side by side; else with cargo itself.
fn run_tests(tests: Tests) -> Result<()> {
    // Tests with real processes start the daemon from the target folder.
    build()?;
    let left_out = match tests {
        Tests::All => tests_left_out(),
        Tests::Quick => None,
    };
    if !works(cargo(&["nextest", "--version"])) {
        let mut command = checked_cargo(&["test", "--locked", "--workspace"]);
        if tests == Tests::Quick {
            command.args(["--exclude", "flotilla", "--exclude", "flotilla-tests"]);
        }
        command.arg("--").args(left_out.iter().flat_map(|name| ["--skip", name]));
        return run_last("tests", command);
    }
    let mut command = checked_cargo(&["nextest", "run", "--locked", "--workspace"]);
    // One failure does not hide the next one.
    command.arg("--no-fail-fast");
    // Tests with real nodes spend much of their time waiting.
    let threads = std::thread::available_parallelism()?.get() + 1;
    command.args(["--test-threads", &threads.to_string()]);
    if tests == Tests::Quick {
        command.args([
            "-E",
            "not (kind(test) & (package(flotilla) | package(flotilla-loadtest))) & not package(flotilla-tests)",
        ]);
        return run_last("quick tests", command);
    }
    run("tests in documentation", checked_cargo(&["test", "--locked", "--workspace", "--doc", "--quiet"]))?;
    command.args(left_out.iter().flat_map(|name| ["-E".to_owned(), format!("not test({name})")]));
    run_last("tests", command)
}

/// Tests that cannot be run here, which is said.
fn tests_left_out() -> Option<&'static str> {
    if can_make_networks() {
        return None;
    }
    println!(
        "\n==> NOT RUN: the tests of nodes that are cut off (test(cable)): no network namespaces can be made here, \
         which takes the rights of root"
    );
    Some("cable")
}

fn can_make_networks() -> bool {
    let ip = |arguments: &[&str]| {
        let mut command = std::process::Command::new("ip");
        command.args(arguments);
        works(command)
    };
    let (bridge, namespace) = ("flotilla-probe", "flotilla-probe");
    let made = ip(&["link", "add", bridge, "type", "bridge"]) && ip(&["netns", "add", namespace]);
    // A namespace or bridge that was not made needs no removal.
    ip(&["netns", "delete", namespace]);
    ip(&["link", "delete", bridge]);
    made
}
