//! The cargo plugins that the checks run. Missing ones are installed into `target/tools`, without root.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::step::{cargo, run_quietly, works};

pub(crate) struct CargoTool {
    name: &'static str,
    /// Pinned, so that a new release cannot fail an old commit.
    version: &'static str,
}

pub(crate) const DENY: CargoTool = CargoTool { name: "cargo-deny", version: "0.19.0" };
pub(crate) const NEXTEST: CargoTool = CargoTool { name: "cargo-nextest", version: "0.9.132" };

impl CargoTool {
    /// The program's path. If necessary, it is installed first: from conda-forge if `micromamba` is available, otherwise from source.
    pub(crate) fn program(&self) -> Result<PathBuf> {
        let folder = std::path::absolute(format!("target/tools/{}-{}", self.name, self.version))?;
        let own = folder.join("bin").join(self.name);
        if let Some(found) = [own.clone(), self.name.into()].into_iter().find(|program| runs(program)) {
            return Ok(found);
        }
        let step = format!("install {}", self.name);
        if runs(Path::new("micromamba")) {
            let mut download = Command::new("micromamba");
            download.args(["create", "--yes", "--override-channels", "--channel", "conda-forge", "--prefix"]);
            download.arg(&folder).arg(format!("{}={}", self.name, self.version));
            match run_quietly(&step, download) {
                Ok(()) => return Ok(own),
                Err(error) => println!("==> {error:#}\n==> compiling {} instead", self.name),
            }
        }
        let mut compile = cargo(&["install", self.name, "--version", self.version, "--locked", "--debug", "--root"]);
        compile.arg(&folder);
        println!("==> {step}: compiling takes a few minutes");
        run_quietly(&step, compile)?;
        Ok(own)
    }
}

fn runs(program: &Path) -> bool {
    let mut probe = Command::new(program);
    probe.arg("--version");
    works(probe)
}
