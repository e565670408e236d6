//! System programs that tests call: installed with apt when missing, or named when that cannot be done.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::step::{run, works};

/// Program, or file, and the Debian package that brings it.
const PROGRAMS: &[(&str, &str)] = &[
    // Uploads and downloads as partners do them.
    ("curl", "curl"),
    // Second opinion on keys, certificates and TLS.
    ("openssl", "openssl"),
    // PKCS#12 files of Java programs.
    ("keytool", "default-jre-headless"),
    // The same in BER, as the programs around these two libraries write them.
    ("pk12util", "libnss3-tools"),
    ("/usr/share/java/bcprov.jar", "libbcprov-java"),
    // Keys in a form that is refused with advice.
    ("ssh-keygen", "openssh-client"),
    // A CA that speaks ACME, and the name server that it asks.
    ("pebble", "pebble"),
    // WebDAV and listings as another program understands them.
    ("rclone", "rclone"),
    // SFTP as partners speak it; JSch of 2016 as a program in Java.
    ("sftp", "openssh-client"),
    ("lftp", "lftp"),
    ("psftp", "putty-tools"),
    ("sshfs", "sshfs"),
    ("/usr/share/java/jsch.jar", "libjsch-java"),
    ("javac", "default-jdk-headless"),
    // The public test suite of WebDAV.
    ("litmus", "litmus"),
    // Directories of people: OpenLDAP, and a domain controller.
    ("/usr/sbin/slapd", "slapd"),
    ("/usr/bin/ldapmodify", "ldap-utils"),
    ("/usr/sbin/samba", "samba-ad-dc"),
    ("/usr/share/doc/samba-dsdb-modules", "samba-dsdb-modules"),
    ("/usr/share/samba/setup/provision.ldif", "samba-ad-provision"),
    ("/usr/sbin/winbindd", "winbind"),
    // Load balancers in front of the nodes.
    ("haproxy", "haproxy"),
    ("nginx", "nginx-light"),
    // The web console in a real browser.
    ("chromium", "chromium"),
    ("chromedriver", "chromium-driver"),
    // Fetches the checker of its accessibility.
    ("npm", "npm"),
    // Network namespaces, for nodes that are cut off.
    ("ip", "iproute2"),
    // Cables that drop a part of the packets.
    ("nft", "nftables"),
    // Nodes whose clock is wrong.
    ("faketime", "faketime"),
    // Partners' servers, and a proxy on the way to them.
    ("/usr/sbin/sshd", "openssh-server"),
    ("/usr/lib/nginx/modules/ngx_http_dav_ext_module.so", "libnginx-mod-http-dav-ext"),
    ("/usr/bin/tinyproxy", "tinyproxy-bin"),
    // Virus scanners.
    ("/usr/bin/c-icap", "c-icap"),
    ("/etc/c-icap/virus_scan.conf", "libc-icap-mod-virus-scan"),
    ("/usr/sbin/clamd", "clamav-daemon"),
    // Readers of the tracking feed.
    ("/var/lib/dpkg/info/postgresql.list", "postgresql"),
    ("/var/lib/dpkg/info/rsyslog-gnutls.list", "rsyslog-gnutls"),
    // OpenPGP and archives as partners' programs write and read them.
    ("/usr/bin/gpg-agent", "gnupg"),
    ("/usr/bin/zip", "zip"),
    ("/usr/bin/unzip", "unzip"),
    ("/usr/bin/zstd", "zstd"),
    // Manual pages as they will be read.
    ("groff", "groff-base"),
];

/// The tools that make and try Flotilla's own packages.
const PACKAGERS: [(&str, &str); 4] = [
    // Made by it; `dpkg-deb` is part of Debian.
    ("rpmbuild", "rpm"),
    // The same for the container image.
    ("umoci", "umoci"),
    // Judges the unit.
    ("systemd-analyze", "systemd"),
    // Uploads and downloads.
    ("curl", "curl"),
];

pub(crate) fn install_missing() -> Result<()> {
    install_of(PROGRAMS)
}

pub(crate) fn install_packagers() -> Result<()> {
    install_of(&PACKAGERS)
}

fn install_of(programs: &[(&str, &'static str)]) -> Result<()> {
    let missing: Vec<&str> =
        programs.iter().filter(|(program, _)| !is_present(program)).map(|(_, package)| *package).collect();
    install(&missing)
}

/// Python with its folders of packages (venv), which Debian has apart.
pub(crate) fn install_python() -> Result<()> {
    let mut probe = Command::new("python3");
    probe.args(["-c", "import ensurepip, venv"]);
    if works(probe) { Ok(()) } else { install(&["python3-venv"]) }
}

/// Installs the compiler that the client of etcd is built with.
pub(crate) fn install_protoc() -> Result<()> {
    if is_present("protoc") { Ok(()) } else { install(&["protobuf-compiler", "libprotobuf-dev"]) }
}

fn install(packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let by_hand = || format!("these programs are missing; install them and call again: {}", packages.join(" "));
    run("package lists", apt(&["update", "-qq"])).with_context(by_hand)?;
    run("packages", apt(&[&["install", "-y", "-qq", "--no-install-recommends"], packages].concat()))
        .with_context(by_hand)
}

fn apt(arguments: &[&str]) -> Command {
    let mut command = Command::new("apt-get");
    command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
    command
}

fn is_present(program: &str) -> bool {
    if program.starts_with('/') {
        return Path::new(program).exists();
    }
    let mut command = Command::new(program);
    command.arg(match program {
        "openssl" => "version",
        "keytool" | "pebble" => "-help",
        "ip" => "-Version",
        // These fail whatever they are asked for, unless they get work.
        "pk12util" | "ssh-keygen" | "sftp" | "psftp" => return command.arg("-?").output().is_ok(),
        _ => "--version",
    });
    works(command)
}
