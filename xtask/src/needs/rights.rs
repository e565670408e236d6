//! Privileges that cannot be installed. Containers withhold some of them even from root, so each probe tries the operation itself, in
//! namespaces that end with the probe. That takes milliseconds.

use std::fs::File;
use std::process::Command;

use super::MissingPart;
use super::debian::Probe;
use crate::skipped::repeat_as_root;
use crate::step::works;

#[derive(Clone, Copy)]
pub(super) enum Right {
    /// Network namespaces on a bridge of this machine.
    Networks,
    /// A mount namespace. An ordinary user gets one inside a user namespace, unless the system forbids those.
    Mounts,
    Fuse,
    /// Changing the owner and group of files.
    Ownership,
}

impl Right {
    pub(super) fn check(self) -> Result<(), MissingPart> {
        let as_root = repeat_as_root();
        let (is_granted, cause, remedy) = match self {
            Self::Networks => {
                (can_make_networks(), "only root can create them (a container must be privileged)", as_root.as_str())
            }
            Self::Mounts => {
                (can_mount(), "this user may not create one (a container must be privileged)", as_root.as_str())
            }
            Self::Fuse => (
                File::options().read(true).write(true).open("/dev/fuse").is_ok(),
                "this user cannot open /dev/fuse",
                "sudo modprobe fuse; sudo chmod 666 /dev/fuse",
            ),
            Self::Ownership => (is_root(), "only root can change the owner of a file", as_root.as_str()),
        };
        if is_granted {
            return Ok(());
        }
        Err(MissingPart { cause: cause.to_owned(), remedy: remedy.to_owned(), debian_packages: Vec::new() })
    }
}

pub(super) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn can_make_networks() -> bool {
    let mut probe = Command::new("unshare");
    probe.args(["--mount", "--net"]);
    // A missing `ip` is reported as a separate need.
    probe.args(if Probe::Program("ip").succeeds() {
        &["ip", "link", "add", "probe", "type", "bridge"][..]
    } else {
        &["true"]
    });
    works(probe)
}

/// The same steps as in `tests/servers/src/sshd.rs`.
fn can_mount() -> bool {
    let mut probe = Command::new("unshare");
    if !is_root() {
        probe.args(["--map-user=54321", "--map-group=54321", "--keep-caps"]);
    }
    probe.args(["--mount", "mount", "--bind", "/etc/passwd", "/etc/passwd"]);
    works(probe)
}
