//! The container image. It holds only the program, the libraries that it loads, the system's CAs, and their licences. `umoci` builds it
//! without a daemon or a registry.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use rustix::fs::{XattrFlags, setxattr};

use super::contents::{put, put_licences};
use super::{FOLDER, VERSION, work_folder};
use crate::step::{output_of, run};

/// The container's user id, chosen not to exist on any host.
const USER: u32 = 10_001;
/// Without root, `umoci` reads a file's owner from an extended attribute: a protobuf message with [`USER`] in fields 1 and 2.
const ROOTLESS_OWNER: [u8; 6] = [0x08, 0x91, 0x4e, 0x10, 0x91, 0x4e];
const DATA: &str = "var/lib/flotilla";
/// The mount point of a volume for the root key. `init` does not use it by default, because without a volume the key would be lost.
const KEYS: &str = "keys";
/// For webhooks and public CAs.
const AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The Debian packages that the libraries and the CAs are copied from.
const SYSTEM_PACKAGES: [&str; 3] = ["libc6", "libgcc-s1", "ca-certificates"];
/// The licence texts in `/usr/share/common-licenses` that apply to the copied files. The packages' own notices only refer to these texts.
const SYSTEM_LICENCES: [&str; 4] = ["GPL-2", "GPL-3", "LGPL-2.1", "MPL-2.0"];

pub(super) fn make(program: &Path) -> Result<()> {
    let work = work_folder("image")?;
    let layout = work.join("layout");
    let bundle = work.join("bundle");
    // Tools that load the image use this name.
    let image = format!("{}:flotilla:{VERSION}", layout.display());
    umoci(&["init", "--layout", &layout.display().to_string()])?;
    umoci(&["new", "--image", &image])?;
    let is_root = rustix::process::geteuid().is_root();
    let unpacked = bundle.display().to_string();
    let unpack = ["unpack", "--image", &image, &unpacked];
    if is_root {
        umoci(&unpack)?
    } else {
        umoci(&[&unpack[..1], &["--rootless"], &unpack[1..]].concat())?
    }
    fill(program, &bundle.join("rootfs"), is_root)?;
    umoci(&["repack", "--image", &image, &unpacked])?;
    let user = format!("{USER}:{USER}");
    let arguments = ["--config.entrypoint", "/usr/bin/flotilla", "--config.cmd", "run", "--config.user", &user];
    let places = ["--config.workingdir", "/var/lib/flotilla", "--config.volume", "/var/lib/flotilla"];
    let ports = ["8443/tcp", "8444/tcp", "44431/tcp"].map(|port| ["--config.exposedports", port]).concat();
    umoci(&[&["config", "--image", &image], &arguments[..], &places[..], &ports[..]].concat())?;
    // Removes the layers that the steps have left behind.
    umoci(&["gc", "--layout", &layout.display().to_string()])?;
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--sort=name", "-cf"]).arg(format!("{FOLDER}/flotilla-{VERSION}-image.tar"));
    run("image", {
        tar.arg("-C").arg(&layout).arg(".");
        tar
    })?;
    Ok(fs::remove_dir_all(&work)?)
}

fn fill(program: &Path, root: &Path, is_root: bool) -> Result<()> {
    put(&root.join("usr/bin/flotilla"), &fs::read(program)?, 0o755)?;
    let libraries = String::from_utf8(output_of(Command::new("ldd").arg(program))?)?;
    for library in paths(&libraries) {
        put(&root.join(library.trim_start_matches('/')), &fs::read(library)?, 0o755)?;
    }
    let authorities = fs::read(AUTHORITIES).with_context(|| format!("{AUTHORITIES} (Debian: ca-certificates)"))?;
    put(&root.join(AUTHORITIES.trim_start_matches('/')), &authorities, 0o644)?;
    put_licences(&root.join("usr/share/doc/flotilla/LICENSE"))?;
    put_system_licences(root)?;
    let users = format!("root:x:0:0::/:/\nflotilla:x:{USER}:{USER}::/{DATA}:/\n");
    put(&root.join("etc/passwd"), users.as_bytes(), 0o644)?;
    put(&root.join("etc/group"), format!("root:x:0:\nflotilla:x:{USER}:\n").as_bytes(), 0o644)?;
    for (folder, mode, owner) in [("tmp", 0o1777, 0), (DATA, 0o700, USER), (KEYS, 0o700, USER)] {
        let folder = root.join(folder);
        fs::create_dir_all(&folder)?;
        if is_root {
            chown(&folder, Some(owner), Some(owner))?;
        } else if owner == USER {
            setxattr(&folder, "user.rootlesscontainers", &ROOTLESS_OWNER, XattrFlags::empty())
                .with_context(|| format!("cannot record the owner of {}; build the image as root", folder.display()))?;
        }
        fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
    }
    Ok(())
}

/// Copies the notices of the system's files, and records where to get their sources.
fn put_system_licences(root: &Path) -> Result<()> {
    let notices = SYSTEM_PACKAGES.map(|package| format!("usr/share/doc/{package}/copyright"));
    let texts = SYSTEM_LICENCES.map(|licence| format!("usr/share/common-licenses/{licence}"));
    for file in notices.iter().chain(&texts) {
        let text = fs::read(Path::new("/").join(file))
            .with_context(|| format!("cannot read /{file}; build the image on Debian or Ubuntu"))?;
        put(&root.join(file), &text, 0o644)?;
    }
    let mut query = Command::new("dpkg-query");
    query.args(["--show", "--showformat", "${Package}: apt-get source ${source:Package}=${source:Version}\\n"]);
    let sources = String::from_utf8(output_of(query.args(SYSTEM_PACKAGES))?)?;
    let release = fs::read_to_string("/etc/os-release").context("cannot read /etc/os-release")?;
    let system = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    let system = system.context("/etc/os-release has no PRETTY_NAME")?;
    let text = format!("This image contains unchanged files from these packages of {system}.\n\n{sources}");
    put(&root.join("usr/share/doc/flotilla/SYSTEM-PACKAGES"), text.as_bytes(), 0o644)
}

/// Parses lines like `libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x…)` and `/lib64/ld-linux-x86-64.so.2 (0x…)`. The vDSO has no file.
fn paths(libraries: &str) -> impl Iterator<Item = &str> {
    libraries.lines().filter_map(|line| line.split_whitespace().find(|word| word.starts_with('/')))
}

fn umoci(arguments: &[&str]) -> Result<()> {
    let mut command = Command::new("umoci");
    command.args(arguments);
    run("image", command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_built_without_root_has_the_same_owner() {
        for start in [1, 4] {
            assert_eq!(u32::from(ROOTLESS_OWNER[start] & 0x7f) + 128 * u32::from(ROOTLESS_OWNER[start + 1]), USER);
        }
    }

    #[test]
    fn only_libraries_with_a_file_are_listed() {
        let text = "\tlinux-vdso.so.1 (0x00007ffd)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f01)\n\t/lib64/ld-linux-x86-64.so.2 (0x00007f02)\n";
        let expected = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"];
        assert_eq!(paths(text).collect::<Vec<_>>(), expected);
    }
}
