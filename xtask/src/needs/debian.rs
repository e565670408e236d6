//! Checks whether Debian packages are present, and installs them with apt. Only root installs; `sudo` is never called.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use super::{MissingPart, report_failure, rights};
use crate::step::{run_quietly, works};

/// Why apt failed to install each package, so that a later step does not try again. The lock also keeps threads from running apt at the
/// same time.
static FAILURES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Copy)]
pub(super) struct Package<'a> {
    pub(super) name: &'a str,
    pub(super) probe: Probe<'a>,
}

/// A check for a package. It looks where the tests look rather than at dpkg's records, so a program from another source counts too.
#[derive(Clone, Copy)]
pub(super) enum Probe<'a> {
    /// A program on the `PATH`.
    Program(&'a str),
    /// An absolute path. One of its folders may be `*`, for an architecture or a version.
    File(&'a str),
    /// The only probe that starts a program. It runs only before pip has to install something.
    PythonVenv,
}

impl<'a> Probe<'a> {
    pub(super) fn succeeds(self) -> bool {
        match self {
            Self::Program(name) => {
                let path = std::env::var_os("PATH").unwrap_or_default();
                std::env::split_paths(&path).any(|folder| is_program(&folder.join(name)))
            }
            Self::File(path) => match path.split_once("/*/") {
                Some((parent, rest)) => std::fs::read_dir(parent)
                    .into_iter()
                    .flatten()
                    .flatten()
                    .any(|entry| entry.path().join(rest).exists()),
                None => Path::new(path).exists(),
            },
            Self::PythonVenv => {
                let mut python = Command::new("python3");
                python.args(["-c", "import ensurepip, venv"]);
                works(python)
            }
        }
    }

    fn subject(self) -> &'a str {
        match self {
            Self::Program(name) | Self::File(name) => name,
            Self::PythonVenv => "python3 with venv",
        }
    }
}

fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// Installs the packages with a single apt call, if this user is root. [`lack`] reports any failure.
pub(super) fn install(mut packages: BTreeSet<&str>) {
    if packages.is_empty() || !rights::is_root() {
        return;
    }
    let mut failures = FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    packages.retain(|package| !failures.contains_key(*package));
    if packages.is_empty() {
        return;
    }
    println!("==> installing {}", Vec::from_iter(packages.iter().copied()).join(" "));
    // One unreachable repository fails the update, although the others may have every package.
    if let Err(error) = run_quietly("update the Debian package lists", apt(&["update"])) {
        report_failure(&error);
    }
    let mut command = apt(&["install", "-y", "--no-install-recommends"]);
    command.args(&packages);
    if let Err(error) = run_quietly("Debian packages", command) {
        let reason = report_failure(&error);
        failures.extend(packages.into_iter().map(|package| (package.to_owned(), reason.clone())));
    }
}

fn apt(arguments: &[&str]) -> Command {
    let mut command = Command::new("apt-get");
    // A fresh machine may still be installing its own updates.
    command.args(["-qq", "-o", "DPkg::Lock::Timeout=300"]).args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
    command
}

/// Describes packages whose probes still fail after [`install`].
pub(super) fn lack(missing: &[Package<'_>]) -> MissingPart {
    let subjects: Vec<&str> = missing.iter().map(|package| package.probe.subject()).collect();
    let mut cause = format!("{} {} missing", subjects.join(", "), if subjects.len() == 1 { "is" } else { "are" });
    let failures = FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(reason) = missing.iter().find_map(|package| failures.get(package.name)) {
        cause += &format!(", and apt-get failed ({reason})");
    }
    let names: BTreeSet<&str> = missing.iter().map(|package| package.name).collect();
    let debian_packages = names.iter().map(|name| (*name).to_owned()).collect();
    MissingPart { cause, remedy: install_command(names), debian_packages }
}

/// The command for a user who is not root.
pub(super) fn install_command(packages: BTreeSet<&str>) -> String {
    format!("sudo apt-get install --no-install-recommends {}", Vec::from_iter(packages).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_find_programs_and_files() {
        let file = |path: &str| Probe::File(&format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))).succeeds();
        assert!(file("src/main.rs") && file("src/*/debian.rs"));
        assert!(!file("src/absent.rs") && !file("src/*/absent.rs") && !file("absent/*/debian.rs"));
        assert!(Probe::Program("sh").succeeds() && !Probe::Program("absent-program").succeeds());
        assert!(!is_program(Path::new("/bin")) && !is_program(Path::new("/etc/passwd")));
    }
}
