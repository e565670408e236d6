//! Builds the RPM package with `rpmbuild`, which detects the required libraries automatically.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::contents::{InstallPaths, lay_out};
use super::{FOLDER, VERSION, work_folder};
use crate::step::run;

const SPEC: &str = "xtask/src/distribution/flotilla.spec";

pub(super) fn make(program: &Path, is_fast: bool) -> Result<()> {
    let root = work_folder("rpm")?;
    let top = work_folder("rpmbuild")?;
    lay_out(program, &root, &InstallPaths::RPM)?;
    let packages = fs::canonicalize(FOLDER)?;
    let mut rpmbuild = Command::new("rpmbuild");
    for (name, value) in [
        ("_topdir", top.display().to_string()),
        ("_rpmdir", packages.display().to_string()),
        ("_build_name_fmt", "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm".to_owned()),
        ("_binary_payload", if is_fast { "w1.gzdio" } else { "w6.xzdio" }.to_owned()),
        ("version_of_program", VERSION.to_owned()),
        ("contents", root.display().to_string()),
    ] {
        rpmbuild.arg("--define").arg(format!("{name} {value}"));
    }
    rpmbuild.args(["--quiet", "-bb", SPEC]);
    run("RPM package", rpmbuild)?;
    for folder in [root, top] {
        fs::remove_dir_all(folder)?;
    }
    Ok(())
}
