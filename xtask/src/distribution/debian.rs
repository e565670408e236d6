//! Builds the package for Debian and its derivatives with `dpkg-deb`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use super::contents::{InstallPaths, lay_out, put};
use super::{FOLDER, VERSION, work_folder};
use crate::step::{output_of, run};

const SCRIPTS: [(&str, &str); 3] = [
    ("postinst", include_str!("debian/postinst.sh")),
    ("prerm", include_str!("debian/prerm.sh")),
    ("postrm", include_str!("debian/postrm.sh")),
];

pub(super) fn make(program: &Path, is_fast: bool) -> Result<()> {
    let root = work_folder("debian")?;
    lay_out(program, &root, &InstallPaths::DEBIAN)?;
    let architecture = String::from_utf8(output_of(Command::new("dpkg").arg("--print-architecture"))?)?;
    let architecture = architecture.trim();
    let size_kib =
        output_of(Command::new("du").args(["--summarize", "--apparent-size", "--block-size=1K"]).arg(&root))?;
    let size_kib = String::from_utf8(size_kib)?.split_whitespace().next().context("du printed nothing")?.to_owned();
    let (major, minor) = libc_version(program)?;
    let control = format!(
        "Package: flotilla\n\
         Version: {VERSION}\n\
         Architecture: {architecture}\n\
         Maintainer: The Flotilla developers <flotilla@localhost>\n\
         Section: net\n\
         Priority: optional\n\
         Installed-Size: {size_kib}\n\
         Depends: libc6 (>= {major}.{minor}), libgcc-s1, passwd\n\
         Recommends: ca-certificates\n\
         Description: active/active cluster of secure file-transfer servers\n \
         Partners send and fetch files through any node. Acknowledged files are on disk\n \
         on two nodes. This package contains the server and its command line.\n"
    );
    put(&root.join("DEBIAN/control"), control.as_bytes(), 0o644)?;
    for (name, script) in SCRIPTS {
        put(&root.join("DEBIAN").join(name), script.as_bytes(), 0o755)?;
    }
    let mut dpkg = Command::new("dpkg-deb");
    dpkg.args(["--root-owner-group", if is_fast { "-Zgzip" } else { "-Zxz" }, if is_fast { "-z1" } else { "-z6" }]);
    dpkg.arg("--build").arg(&root).arg(format!("{FOLDER}/flotilla_{VERSION}_{architecture}.deb"));
    run("Debian package", dpkg)?;
    Ok(fs::remove_dir_all(&root)?)
}

/// The oldest C library version that provides every function the program calls.
fn libc_version(program: &Path) -> Result<(u32, u32)> {
    let text = String::from_utf8(output_of(Command::new("objdump").arg("-p").arg(program))?)?;
    newest_version(&text).context("the program references no version of the C library")
}

fn newest_version(text: &str) -> Option<(u32, u32)> {
    let versions = text.split_whitespace().filter_map(|word| word.strip_prefix("GLIBC_"));
    versions
        .filter_map(|version| {
            let mut parts = version.split('.').map(str::parse);
            Some((parts.next()?.ok()?, parts.next()?.ok()?))
        })
        .max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        let text = "  required from libc.so.6:\n    0x09691a75 0x00 07 GLIBC_2.2.5\n    0x06969194 0x00 05 GLIBC_2.34\n    0 0 0 GLIBC_2.9";
        assert_eq!(newest_version(text), Some((2, 34)));
        assert_eq!(newest_version("GLIBC_PRIVATE GCC_3.0"), None);
    }
}
