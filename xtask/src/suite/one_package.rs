//! `cargo xtask test -p CRATE [FILTER]`: compiles and runs the tests of one crate, with the libraries that all tests share.

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use super::record::Record;
use super::runner::Runner;
use crate::bench::LOAD_HARNESS;
use crate::build::{PROGRAM, add_clippy, build_only};
use crate::needs::{self, Scope};
use crate::step::cargo;

#[derive(Deserialize)]
struct Workspace {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    /// Whether `cargo test` runs this target.
    test: bool,
}

pub(super) fn test(record: &mut Record, package: &str, filter: Option<&str>) -> Result<()> {
    let metadata = cargo(&["metadata", "--no-deps", "--format-version", "1"]).output().context("cannot start cargo")?;
    ensure!(metadata.status.success(), "{}", String::from_utf8_lossy(&metadata.stderr));
    let runner = Runner::new(selection(&serde_json::from_slice(&metadata.stdout)?, package)?)?;
    add_clippy()?;
    let mut listed = record.timed("build and lint", || needs::list_tests(runner.command("list")))?;
    let mut names = listed.remove(package).unwrap_or_default();
    ensure!(!names.is_empty(), "the crate '{package}' has no tests");
    if let Some(filter) = filter {
        names.retain(|name| name.contains(filter));
        ensure!(!names.is_empty(), "no test in '{package}' has '{filter}' in its name");
    }
    let unmet = needs::supply(Scope::Tests { package, names: &names });
    record.add_unmet(&unmet);
    let can_run = |name: &String| !unmet.iter().any(|need| need.leaves_out(package, name));
    ensure!(names.iter().any(can_run), "no tests ran: all matching tests were skipped");
    // This crate's tests start the program, which is not one of its own targets.
    if package == LOAD_HARNESS {
        record.step("build the program", || build_only(&["-p", PROGRAM]))?;
    }
    runner.run(record, &format!("package(={package})"), filter, &unmet, |_| Ok(()))
}

/// The program is selected too, so that the libraries get their usual features. Naming the crate's targets avoids building the program.
fn selection(workspace: &Workspace, name: &str) -> Result<Vec<String>> {
    let Some(package) = workspace.packages.iter().find(|package| package.name == name) else {
        let mut names: Vec<&str> = workspace.packages.iter().map(|package| package.name.as_str()).collect();
        names.sort_unstable();
        bail!("there is no crate '{name}'; the crates are: {}", names.join(", "));
    };
    let argument = |target: &Target| match target.kind.first().map(String::as_str) {
        Some(kind @ ("bin" | "test" | "example" | "bench")) => format!("--{kind}={}", target.name),
        _ => "--lib".to_owned(),
    };
    let targets: Vec<String> = package.targets.iter().filter(|target| target.test).map(argument).collect();
    ensure!(!targets.is_empty(), "the crate '{name}' has no tests");
    Ok(["-p", name, "-p", PROGRAM].map(str::to_owned).into_iter().chain(targets).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_test_targets_of_one_crate_are_selected() {
        let target = |name: &str, kind: &str, test: bool| json!({"name": name, "kind": [kind], "test": test});
        let workspace: Workspace = serde_json::from_value(json!({"packages": [
            {"name": "mail", "targets": [target("mail", "lib", true), target("it", "test", true), target("cost", "example", false)]},
            {"name": "features", "targets": [target("features", "lib", false)]},
        ]}))
        .unwrap();
        assert_eq!(selection(&workspace, "mail").unwrap().join(" "), "-p mail -p flotilla --lib --test=it");
        assert_eq!(selection(&workspace, "features").unwrap_err().to_string(), "the crate 'features' has no tests");
        assert!(selection(&workspace, "male").unwrap_err().to_string().ends_with("the crates are: features, mail"));
    }
}
