//! Builds Debian and RPM packages, an archive for all other systems, a container image and its Helm chart.
//!
//! | file | subject |
//! |---|---|
//! | `contents` | the program with its unit, manual, man pages and completions, as they are installed |
//! | `debian`, `rpm` | the `.deb`, whose scripts are in `debian/`, and the `.rpm`, built from `flotilla.spec` |
//! | `image`, `chart` | the container image and the Helm chart |
//! | `check` | installs, uses and removes each of them on a copy of this system |
//! | `source` | `cargo install` from a Git repository |
//!
//! The systems' own tools build the packages, so no packaging tool has to be compiled.

mod chart;
mod check;
mod contents;
mod debian;
mod image;
mod rpm;
mod source;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use clap::Args;

use crate::build::{built, built_with};
use crate::needs;
use crate::step::{cargo, run};
use contents::InstallPaths;

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
const FOLDER: &str = "target/packages";

#[derive(Args)]
pub(crate) struct Options {
    /// Use this existing binary instead of a new release build
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Compress less, which is faster but gives larger packages
    #[arg(long)]
    fast: bool,
    /// Afterwards, install, use and remove each package on a copy of this system (requires root)
    #[arg(long)]
    check: bool,
    /// Only check that `cargo install` works from a Git repository; this compiles everything
    #[arg(long, conflicts_with_all = ["binary", "fast", "check"])]
    check_source: bool,
}

pub(crate) fn package(options: &Options) -> Result<()> {
    if options.check_source {
        return source::check();
    }
    needs::packagers()?;
    let program = match &options.binary {
        Some(binary) => stripped(binary)?,
        None => {
            run("build", cargo(&["build", "--locked", "--release", "--bin", "flotilla"]))?;
            stripped(&built_with("release", "flotilla")?)?
        }
    };
    make_all(&program, options.fast)?;
    if options.check { check_all(false) } else { Ok(()) }
}

/// Builds and checks the packages with the binary that was already built for the tests.
pub(crate) fn check_quickly() -> Result<()> {
    needs::packagers()?;
    make_all(&stripped(&built("flotilla")?)?, true)?;
    check_all(true)
}

fn check_all(is_short: bool) -> Result<()> {
    check::check(Path::new(FOLDER))?;
    chart::check(is_short)
}

fn make_all(program: &Path, is_fast: bool) -> Result<()> {
    debian::make(program, is_fast)?;
    rpm::make(program, is_fast)?;
    archive(program, is_fast)?;
    image::make(program)?;
    chart::make()?;
    fs::remove_dir_all(Path::new(FOLDER).join("work"))?;
    for file in fs::read_dir(FOLDER)? {
        let file = file?;
        if file.file_type()?.is_file() {
            println!("{:>12} bytes  {}", file.metadata()?.len(), file.path().display());
        }
    }
    Ok(())
}

/// Creates a stripped copy of the binary in a freshly emptied folder.
fn stripped(binary: &Path) -> Result<PathBuf> {
    if Path::new(FOLDER).exists() {
        fs::remove_dir_all(FOLDER).with_context(|| format!("cannot empty {FOLDER}"))?;
    }
    let program = work_folder("program")?.join("flotilla");
    let mut strip = Command::new("strip");
    strip.arg("-o").arg(&program).arg(binary);
    run("strip", strip)?;
    Ok(program)
}

/// A staging folder for a package's contents.
fn work_folder(name: &str) -> Result<PathBuf> {
    let folder = Path::new(FOLDER).join("work").join(name);
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    // Return an absolute path, because the tools change their working directory.
    Ok(folder.canonicalize()?)
}

/// Builds the archive for any system, to be unpacked over `/usr/local`.
fn archive(program: &Path, is_fast: bool) -> Result<()> {
    let name = format!("flotilla-{VERSION}-linux-{}", std::env::consts::ARCH);
    let work = work_folder("archive")?;
    contents::lay_out(program, &work.join(&name), &InstallPaths::ARCHIVE)?;
    let compress = if is_fast { "gzip -1" } else { "gzip -9" };
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--sort=name", "--use-compress-program", compress]);
    tar.arg("-cf").arg(format!("{FOLDER}/{name}.tar.gz")).arg("-C").arg(&work).arg(&name);
    run("archive", tar)
}
