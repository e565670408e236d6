//! The program with everything that belongs beside it, where each system looks for it.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::step::{describe, run};

/// The unit of the book, for a program in `/usr/local/bin`.
const UNIT: &str = "docs/examples/flotilla.service";

/// Where a kind of package puts things, below the folder that it is unpacked to.
pub(super) struct Place {
    prefix: &'static str,
    /// The path of the program that the unit starts.
    program: &'static str,
    zsh_completions: &'static str,
    licence: &'static str,
}

impl Place {
    pub(super) const DEBIAN: Self = Self {
        prefix: "usr",
        program: "/usr/bin/flotilla",
        zsh_completions: "share/zsh/vendor-completions",
        licence: "share/doc/flotilla/copyright",
    };
    pub(super) const RPM: Self = Self {
        prefix: "usr",
        program: "/usr/bin/flotilla",
        zsh_completions: "share/zsh/site-functions",
        licence: "share/licenses/flotilla/LICENSE",
    };
    pub(super) const ARCHIVE: Self = Self {
        prefix: "",
        program: "/usr/local/bin/flotilla",
        zsh_completions: "share/zsh/site-functions",
        licence: "share/doc/flotilla/LICENSE",
    };
}

pub(super) fn lay_out(program: &Path, root: &Path, place: &Place) -> Result<()> {
    let root = root.join(place.prefix);
    put(&root.join("bin/flotilla"), &fs::read(program)?, 0o755)?;
    let unit =
        fs::read_to_string(UNIT)?.replace("ExecStart=/usr/local/bin/flotilla", &format!("ExecStart={}", place.program));
    ensure!(unit.contains(&format!("ExecStart={} run", place.program)), "{UNIT} starts another program");
    put(&root.join("lib/systemd/system/flotilla.service"), unit.as_bytes(), 0o644)?;
    put(&root.join(place.licence), &fs::read("LICENSE")?, 0o644)?;
    for (shell, file) in [
        ("bash", "share/bash-completion/completions/flotilla".to_owned()),
        ("zsh", format!("{}/_flotilla", place.zsh_completions)),
        ("fish", "share/fish/vendor_completions.d/flotilla.fish".to_owned()),
    ] {
        put(&root.join(file), &output_of(Command::new(program).args(["completions", shell]))?, 0o644)?;
    }
    let pages = root.join("share/man/man1");
    let mut man = Command::new(program);
    run("manual", {
        man.arg("man").arg("--out").arg(&pages);
        man
    })?;
    let mut gzip = Command::new("gzip");
    run("manual", {
        gzip.args(["-9", "--no-name", "--recursive"]).arg(&pages);
        gzip
    })
}

/// Makes the file and its folders, whatever mask the caller has.
pub(super) fn put(file: &Path, bytes: &[u8], mode: u32) -> Result<()> {
    let folder = file.parent().context("a file has a folder")?;
    fs::create_dir_all(folder)?;
    fs::write(file, bytes).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(fs::set_permissions(file, Permissions::from_mode(mode))?)
}

pub(super) fn output_of(command: &mut Command) -> Result<Vec<u8>> {
    let output = command.stderr(Stdio::inherit()).output().with_context(|| describe(command))?;
    ensure!(output.status.success(), "{} ended with {}", describe(command), output.status);
    Ok(output.stdout)
}
