//! Programs and privileges that checks need. Missing programs are installed if possible; the rest are reported together with the
//! tests that cannot run.
//!
//! | file | subject |
//! |---|---|
//! | `table` | every need, and its tests |
//! | `long` | the tests that need more time than CI has |
//! | `filter` | a selection of tests, as a nextest filterset |
//! | `debian` | Debian's packages: probes and apt |
//! | `tools` | packages from PyPI, npm and conda-forge, in `target/tools` |
//! | `rights` | namespaces, FUSE and root access |

mod debian;
mod filter;
pub(crate) mod long;
mod rights;
mod table;
mod tools;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::skipped::LeftOut;
use crate::step::{describe, output_of};
use debian::{Package, Probe};
use filter::{TestNames, Tests};
use rights::Right;
use tools::{Installer, Tools};

/// The checks that are about to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// All tests, the packages and the linters.
    All,
    /// The tests that start no cluster of real nodes.
    Quick,
    /// Tests of one Cargo package, by their full names.
    Tests { package: &'a str, names: &'a [String] },
}

/// A requirement that this machine does not meet.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct UnmetNeed {
    pub(crate) left_out: LeftOut,
    /// A filterset of the tests that cannot run. `None` if the need belongs to another step, which then fails with the same `left_out`.
    pub(crate) tests: Option<String>,
    /// Packages to install. Empty if the need is a privilege, or if pip or npm failed.
    pub(crate) debian_packages: Vec<String>,
    affected: Vec<Tests>,
}

impl UnmetNeed {
    /// Whether this unmet requirement keeps a test from running.
    pub(crate) fn leaves_out(&self, package: &str, test: &str) -> bool {
        self.affected.iter().any(|tests| tests.package == package && tests.contains(test))
    }
}

struct Need<'a> {
    /// Completes the phrase "the tests with …" in messages.
    name: &'a str,
    source: Source<'a>,
    /// Empty if the need belongs to a step other than the tests.
    tests: &'a [Tests],
}

enum Source<'a> {
    Debian(&'a [Package<'a>]),
    Tools(Tools<'a>),
    Right(Right),
}

/// The part of an [`UnmetNeed`] that depends on where the missing item comes from.
#[derive(Debug)]
struct MissingPart {
    cause: String,
    remedy: String,
    debian_packages: Vec<String>,
}

/// Installs what `scope` needs, as far as this user's privileges allow, and returns the unmet requirements.
pub(crate) fn supply(scope: Scope<'_>) -> Vec<UnmetNeed> {
    supply_all(&table::needs().filter(|need| need.is_in(scope)).collect::<Vec<_>>())
}

/// One command that installs the missing Debian packages for all these needs, if there are any.
pub(crate) fn install_command(unmet: &[UnmetNeed]) -> Option<String> {
    let packages: BTreeSet<&str> = unmet.iter().flat_map(|need| &need.debian_packages).map(String::as_str).collect();
    (!packages.is_empty()).then(|| debian::install_command(packages))
}

/// Runs `cargo nextest list`, which compiles the tests if necessary. Cargo's messages go to the terminal.
pub(crate) fn list_tests(mut list: Command) -> Result<TestNames> {
    let json = output_of(list.args(["--message-format", "json"]))?;
    filter::parse_list(&json).with_context(|| format!("unexpected output from {}", describe(&list)))
}

/// Fails if the table names a test or a module that does not exist. `list` is `cargo nextest list` for the whole workspace.
pub(crate) fn check_filters(list: Command) -> Result<()> {
    let existing = list_tests(list)?;
    let all = table::needs().flat_map(|need| need.tests).chain(long::TESTS);
    let stale: BTreeSet<String> = all.flat_map(|tests| tests.stale_names(&existing)).collect();
    ensure!(
        stale.is_empty(),
        "xtask/src/needs names tests that do not exist; rename or remove them there:\n{}",
        Vec::from_iter(stale).join("\n")
    );
    Ok(())
}

/// The tools that build and test Flotilla's own packages. Like the functions below, this fails with a [`LeftOut`].
pub(crate) fn packagers() -> Result<()> {
    require(&table::PACKAGERS)
}

/// The programs that the test of the chart needs. Returns the folder with Helm and Kubernetes.
pub(crate) fn kubernetes() -> Result<PathBuf> {
    require(&table::KUBERNETES_HOST)?;
    require(&table::KUBERNETES)?;
    Ok(Path::new(table::KUBERNETES_FOLDER).join("conda/bin").canonicalize()?)
}

/// Python with `venv`, which Debian packages separately.
pub(crate) fn python() -> Result<()> {
    require(&Need { name: "Python", source: Source::Debian(Installer::Pip.package().as_slice()), tests: &[] })
}

/// The protobuf compiler, which the etcd client needs to build.
pub(crate) fn protoc() -> Result<()> {
    require(&table::PROTOC)
}

/// A program on the `PATH`, from the Debian package `package`.
pub(crate) fn debian(program: &str, package: &str) -> Result<()> {
    let packages = [Package { name: package, probe: Probe::Program(program) }];
    require(&Need { name: program, source: Source::Debian(&packages), tests: &[] })
}

/// A virtual environment in `folder` with the `wanted` packages, such as `flask==3.1.3`.
pub(crate) fn pip(folder: &str, wanted: &[&str]) -> Result<()> {
    require_tools(Tools { installer: Installer::Pip, folder, wanted })
}

/// `folder/node_modules` with the `wanted` packages, such as `ssh2@2.0.0`.
pub(crate) fn npm(folder: &str, wanted: &[&str]) -> Result<()> {
    require_tools(Tools { installer: Installer::Npm, folder, wanted })
}

fn require_tools(tools: Tools<'_>) -> Result<()> {
    require(&Need { name: &tools.wanted.join(", "), source: Source::Tools(tools), tests: &[] })
}

fn require(need: &Need<'_>) -> Result<()> {
    supply_all(&[need]).pop().map_or(Ok(()), |unmet| Err(unmet.left_out.into()))
}

/// Debian packages are installed first, in one call, because pip, npm and the privilege probes depend on some of them.
fn supply_all(needs: &[&Need<'_>]) -> Vec<UnmetNeed> {
    debian::install(needs.iter().flat_map(|need| need.missing_packages()).map(|package| package.name).collect());
    needs.iter().filter_map(|need| need.complete().err().map(|lack| need.unmet(lack))).collect()
}

impl<'a> Need<'a> {
    fn is_in(&self, scope: Scope<'_>) -> bool {
        let mut all = self.tests.iter();
        match scope {
            Scope::All => true,
            Scope::Quick => all.any(|tests| !table::WITH_CLUSTERS.contains(&tests.package)),
            Scope::Tests { package, names } => {
                all.any(|tests| tests.package == package && names.iter().any(|name| tests.contains(name)))
            }
        }
    }

    fn missing_packages(&self) -> Vec<Package<'a>> {
        let packages = match &self.source {
            Source::Debian(packages) => packages.to_vec(),
            Source::Tools(tools) if !tools.are_installed() => Vec::from_iter(tools.installer.package()),
            Source::Tools(_) | Source::Right(_) => Vec::new(),
        };
        packages.into_iter().filter(|package| !package.probe.succeeds()).collect()
    }

    /// Completes the installation after apt has run.
    fn complete(&self) -> Result<(), MissingPart> {
        let missing = self.missing_packages();
        if !missing.is_empty() {
            return Err(debian::lack(&missing));
        }
        match &self.source {
            Source::Debian(_) => Ok(()),
            Source::Tools(tools) => tools.install(),
            Source::Right(right) => right.check(),
        }
    }

    fn unmet(&self, MissingPart { cause, remedy, debian_packages }: MissingPart) -> UnmetNeed {
        let tests = filter::filterset(self.tests);
        let checks = format!("the {} with {}", if tests.is_some() { "tests" } else { "checks" }, self.name);
        UnmetNeed { left_out: LeftOut { checks, cause, remedy }, tests, debian_packages, affected: self.tests.to_vec() }
    }
}

/// Prints the whole output of a failed installation, and returns the line that gives its reason.
fn report_failure(error: &anyhow::Error) -> String {
    let text = format!("{error:#}");
    println!("==> {text}");
    let is_error =
        |line: &&str| ["E: ", "ERROR: ", "npm error ", "npm ERR! "].iter().any(|mark| line.starts_with(mark));
    text.lines().find(is_error).or(text.lines().next()).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    fn names(scope: Scope<'_>) -> Vec<&'static str> {
        table::needs().filter(|need| need.is_in(scope)).map(|need| need.name).collect()
    }

    /// The result for a need with these programs, each from a package of the same name. Nothing is installed.
    fn unmet(programs: &[&str], tests: &[Tests]) -> Option<UnmetNeed> {
        let packages: Vec<_> = programs.iter().map(|name| Package { name, probe: Probe::Program(name) }).collect();
        let need = Need { name: "X", source: Source::Debian(&packages), tests };
        need.complete().err().map(|lack| need.unmet(lack))
    }

    #[test]
    fn a_scope_includes_only_the_requirements_of_its_checks() {
        let of = |package, test: &str| names(Scope::Tests { package, names: &[test.to_owned()] });
        assert_eq!(of("flotilla-tracking", "database::any_test"), ["PostgreSQL"]);
        assert_eq!(of("flotilla-model", "database::any_test"), [""; 0]);
        assert_eq!(of("flotilla", "console::the_next_test"), ["Chromium"]);
        assert_eq!(of("flotilla", "console::pages_reject_anonymous_users_and_cross_site_requests"), [""; 0]);
        let quick = names(Scope::Quick);
        let all = names(Scope::All);
        assert!(quick.contains(&"ClamAV"));
        for name in ["Chromium", "network namespaces", "shellcheck", table::PACKAGERS.name] {
            assert!(all.contains(&name) && !quick.contains(&name), "{name}");
        }
    }

    #[test]
    fn a_missing_program_is_reported_with_its_package_and_affected_tests() {
        assert_eq!(unmet(&["sh"], &[]), None);
        let found = unmet(&["sh", "absent-a"], &[Tests::of("p", &["m::"])]).unwrap();
        assert_eq!(
            found.left_out.to_string(),
            "the tests with X: absent-a is missing\n    sudo apt-get install --no-install-recommends absent-a"
        );
        assert_eq!(found.tests.as_deref(), Some("(package(=p) & (test(/^m::/)))"));
        assert!(found.leaves_out("p", "m::a") && !found.leaves_out("p", "n::a") && !found.leaves_out("q", "m::a"));
    }

    #[test]
    fn one_command_installs_each_missing_package_once() {
        let all = [unmet(&["absent-b", "absent-a"], &[]).unwrap(), unmet(&["absent-b"], &[]).unwrap()];
        assert_eq!(install_command(&all).unwrap(), "sudo apt-get install --no-install-recommends absent-a absent-b");
        assert_eq!(install_command(&[]), None);
    }

    #[test]
    fn the_failure_reason_is_the_first_error_from_the_installer() {
        let apt = anyhow!("packages exited with 100\nReading lists\nE: Failed to fetch a\nE: Unable to fetch");
        assert_eq!(report_failure(&apt), "E: Failed to fetch a");
        assert_eq!(report_failure(&anyhow!("not found").context("cannot start")), "cannot start: not found");
    }

    #[test]
    fn the_filter_check_reports_missing_tests() {
        let mut list = Command::new("sh");
        let json = r#"{"rust-suites": {"a": {"package-name": "flotilla", "testcases": {"partner::a": {}}}}}"#;
        list.args(["-c", &format!("echo '{json}'")]);
        let error = check_filters(list).unwrap_err().to_string();
        assert!(error.contains("\nflotilla console::\n") && !error.contains("\nflotilla partner::\n"), "{error}");
    }
}
