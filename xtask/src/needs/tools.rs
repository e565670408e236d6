//! Packages from PyPI, npm, conda-forge and Debian. Any user can install them into `target/tools`, and they are never shipped.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::debian::{Package, Probe};
use super::{MissingPart, report_failure};
use crate::step::run_quietly;

#[derive(Clone, Copy)]
pub(super) enum Installer {
    Pip,
    Npm,
    /// For programs that Debian does not package. They land in the subfolder `conda`.
    Micromamba,
    /// For Debian packages that conflict with installed ones. They are unpacked without their dependencies, in the system's version.
    Dpkg,
}

impl Installer {
    /// Debian does not package micromamba.
    pub(super) fn package(self) -> Option<Package<'static>> {
        match self {
            Self::Pip => Some(Package { name: "python3-venv", probe: Probe::PythonVenv }),
            Self::Npm => Some(Package { name: "npm", probe: Probe::Program("npm") }),
            Self::Micromamba | Self::Dpkg => None,
        }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Tools<'a> {
    pub(super) installer: Installer,
    pub(super) folder: &'a str,
    /// Packages with pinned versions, so that a new release cannot fail an old commit.
    pub(super) wanted: &'a [&'a str],
}

impl Tools<'_> {
    pub(super) fn are_installed(&self) -> bool {
        // `bin/python` is a link, which breaks when the system's Python is replaced.
        let contents = match self.installer {
            Installer::Pip => "bin/python",
            Installer::Npm => "node_modules",
            Installer::Micromamba => "conda/bin",
            Installer::Dpkg => "usr",
        };
        Path::new(self.folder).join(contents).exists()
            && fs::read_to_string(self.marker()).is_ok_and(|installed| installed == self.wanted.join(" "))
    }

    /// Installs the packages unless they are already installed. The installer itself must be present.
    pub(super) fn install(&self) -> Result<(), MissingPart> {
        if self.are_installed() {
            return Ok(());
        }
        self.run_installer().map_err(|error| MissingPart {
            cause: format!("the installation into {} failed ({})", self.folder, report_failure(&error)),
            remedy: self.steps().iter().map(|(_, command)| shell_line(command)).collect::<Vec<_>>().join(" && "),
            debian_packages: Vec::new(),
        })
    }

    /// A file with the list of packages, written after a complete installation.
    fn marker(&self) -> PathBuf {
        Path::new(self.folder).join("installed")
    }

    fn run_installer(&self) -> Result<()> {
        let record =
            |text: &str| fs::write(self.marker(), text).with_context(|| format!("cannot write to {}", self.folder));
        fs::create_dir_all(self.folder).with_context(|| format!("cannot create {}", self.folder))?;
        // An interrupted installation must not be mistaken for the previous, complete one.
        record("")?;
        println!("==> installing {}", self.wanted.join(" "));
        for (name, command) in self.steps() {
            run_quietly(&name, command)?;
        }
        record(&self.wanted.join(" "))
    }

    fn steps(&self) -> Vec<(String, Command)> {
        let install = format!("install {}", self.wanted.join(", "));
        match self.installer {
            Installer::Pip => {
                let mut venv = Command::new("python3");
                venv.args(["-m", "venv", "--clear", self.folder]);
                let mut pip = Command::new(Path::new(self.folder).join("bin/pip"));
                pip.args(["install", "--quiet", "--disable-pip-version-check"]).args(self.wanted);
                vec![(format!("Python in {}", self.folder), venv), (install, pip)]
            }
            Installer::Npm => {
                let mut npm = Command::new("npm");
                npm.args(["install", "--loglevel=error", "--no-audit", "--no-fund", "--prefix", self.folder]);
                npm.args(self.wanted);
                vec![(install, npm)]
            }
            Installer::Micromamba => {
                let mut micromamba = Command::new("micromamba");
                micromamba.args([
                    "create",
                    "--yes",
                    "--quiet",
                    "--override-channels",
                    "--channel",
                    "conda-forge",
                    "--prefix",
                ]);
                micromamba.arg(Path::new(".").join(self.folder).join("conda")).args(self.wanted);
                vec![(install, micromamba)]
            }
            Installer::Dpkg => {
                let folder = self.folder;
                let packages = self.wanted.join(" ");
                let unpack = r#"for file in *.deb; do dpkg-deb --extract "$file" . && rm "$file"; done"#;
                let mut shell = Command::new("sh");
                shell.arg("-c").arg(format!("cd {folder} && apt-get -qq download {packages} && {unpack}"));
                vec![(install, shell)]
            }
        }
    }
}

/// Unlike `step::describe`, this keeps the program's folder: the `pip` on the `PATH` would install somewhere else.
fn shell_line(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args()).map(|word| word.to_string_lossy());
    let quoted = words.map(|word| if word.contains(['[', ' ']) { format!("'{word}'") } else { word.into_owned() });
    quoted.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_versions_or_missing_contents_count_as_not_installed() {
        let folder = std::env::temp_dir().join(format!("flotilla-tools-{}", std::process::id()));
        let tools = Tools { installer: Installer::Npm, folder: folder.to_str().unwrap(), wanted: &["a@1", "b@2"] };
        fs::create_dir_all(folder.join("node_modules")).unwrap();
        assert!(!tools.are_installed());
        fs::write(tools.marker(), "a@1 b@2").unwrap();
        assert!(tools.are_installed());
        assert!(!Tools { wanted: &["a@1", "b@3"], ..tools }.are_installed());
        fs::remove_dir(folder.join("node_modules")).unwrap();
        assert!(!tools.are_installed());
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_failed_installation_reports_its_reason_and_its_commands() {
        let tools = Tools { installer: Installer::Pip, folder: "/dev/null/x", wanted: &["a[b]==1"] };
        let lack = tools.install().unwrap_err();
        assert!(lack.cause.contains("cannot create /dev/null/x: Not a directory"), "{}", lack.cause);
        assert!(lack.remedy.contains("&& /dev/null/x/bin/pip install") && lack.remedy.ends_with(" 'a[b]==1'"));
    }
}
