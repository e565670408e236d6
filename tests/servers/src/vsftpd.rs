//! vsftpd with TLS. Its user exists only in a private mount namespace and cannot leave the home folder. Needs root.

use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};
use crate::sshd::{PASSWORD_HASH, Sshd};

const PREPARE: &str = r#"set -e
mkdir home empty pam.d
chmod 755 .; chown 54321:54321 home
{ grep -E '^(root|nobody):' /etc/passwd; echo "partner:$1:54321:54321::$PWD/home:/bin/sh"; } > passwd
printf 'auth required pam_unix.so nodelay\naccount required pam_permit.so\n' > pam.d/vsftpd
mount --bind passwd /etc/passwd
mount --bind pam.d /etc/pam.d
exec /usr/sbin/vsftpd "$PWD/config"
"#;

/// The last three lines let vsftpd run in containers.
const SETTINGS: &str = "listen=YES
anonymous_enable=NO
local_enable=YES
write_enable=YES
local_umask=022
chroot_local_user=YES
allow_writeable_chroot=YES
pam_service_name=vsftpd
ssl_enable=YES
ssl_ciphers=HIGH
require_ssl_reuse=NO
seccomp_sandbox=NO
isolate=NO
isolate_network=NO
";

pub struct Vsftpd {
    pub port: u16,
    /// The user's home folder.
    pub root: PathBuf,
    /// The CA of the server's certificate, in PEM.
    pub authority: String,
    _process: Daemon,
    /// Holds `ca.pem` and `server.pem`.
    pub folder: TempDir,
}

impl Vsftpd {
    pub const USER: &str = Sshd::USER;
    pub const PASSWORD: &str = Sshd::PASSWORD;

    pub async fn start() -> Result<Self> {
        Self::start_with("").await
    }

    /// `options` are extra configuration lines, which override earlier ones.
    pub async fn start_with(options: &str) -> Result<Self> {
        Self::start_at("127.0.0.1", options).await
    }

    /// Listens on another address of this machine. The certificate does not name that address.
    pub async fn start_at(address: &str, options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let at = folder.path().display();
        let authority = write_certificates(path)?;
        let config = format!(
            "{SETTINGS}listen_address={address}\nlisten_port={port}\nsecure_chroot_dir={at}/empty\n\
             rsa_cert_file={at}/server.pem\nrsa_private_key_file={at}/server.key\n{options}"
        );
        std::fs::write(path.join("config"), config)?;
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", PREPARE, "sh", PASSWORD_HASH]).current_dir(path);
        let _process =
            Daemon::start(&mut command, &path.join("log"), || TcpStream::connect((address, port)).is_ok()).await?;
        Ok(Self { port, root: path.join("home"), authority, _process, folder })
    }
}
