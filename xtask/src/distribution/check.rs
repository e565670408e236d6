//! Installs, uses and removes each package as an administrator would, on a throwaway copy of this system.
//!
//! The copy is an overlay on the system's own files, in separate namespaces. It touches no port, process or file of this machine, and does
//! not contain the checkout.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::skipped::{LeftOut, repeat_as_root};
use crate::step::{run, works};

const MACHINE: &str = include_str!("check/machine.sh");
const SCRIPT: &str = include_str!("check/use.sh");

pub(super) fn check(packages: &Path) -> Result<()> {
    if !can_copy_the_system() {
        bail!(LeftOut {
            checks: "the package installation tests".to_owned(),
            cause: "only root can mount a copy of the system".to_owned(),
            remedy: repeat_as_root(),
        });
    }
    let packages = packages.canonicalize()?;
    fs::write(packages.join("use.sh"), SCRIPT)?;
    for kind in ["deb", "rpm", "tar", "image"] {
        let mut machine = Command::new("unshare");
        machine.args(["--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", MACHINE, "machine"]);
        machine.arg(&packages).arg(std::env::current_dir()?).arg(kind);
        run(&format!("test the {kind}"), machine)?;
    }
    Ok(fs::remove_file(packages.join("use.sh"))?)
}

fn can_copy_the_system() -> bool {
    let mut probe = Command::new("unshare");
    probe.args(["--mount", "--net", "--pid", "--fork", "sh", "-c", "mount -t tmpfs probe /mnt"]);
    works(probe)
}
