//! ProFTPD with explicit TLS. As by default, data connections must resume the TLS session, and files can be neither replaced nor appended
//! to.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};
use crate::sshd::{PASSWORD_HASH, Sshd};

const SETTINGS: &str = "LoadModule mod_tls.c
ServerType standalone
DefaultServer on
DefaultAddress 127.0.0.1
SocketBindTight on
UseIPv6 off
UseReverseDNS off
ControlsEngine off
DelayEngine off
DelayTable none
WtmpLog off
TransferLog none
AuthOrder mod_auth_file.c
RequireValidShell off
UseFtpUsers off
RootLogin on
TLSEngine on
TLSRequired on
TLSProtocol TLSv1.2 TLSv1.3
";

pub struct Proftpd {
    pub port: u16,
    /// The user's home folder. The server shows it under this path.
    pub root: PathBuf,
    /// The CA of the server's certificate, in PEM.
    pub authority: String,
    _process: Daemon,
    _folder: TempDir,
}

impl Proftpd {
    pub const USER: &str = Sshd::USER;
    pub const PASSWORD: &str = Sshd::PASSWORD;

    /// `options` are extra configuration lines.
    pub async fn start(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let at = folder.path().display();
        let root = path.join("home");
        let authority = write_certificates(path)?;
        let owner = fs::metadata(path)?;
        fs::create_dir(&root)?;
        let user = Self::USER;
        let ids = format!("{}:{}", owner.uid(), owner.gid());
        fs::write(path.join("passwd"), format!("{user}:{PASSWORD_HASH}:{ids}::{at}/home:/bin/sh\n"))?;
        for secret in ["passwd", "server.key"] {
            fs::set_permissions(path.join(secret), fs::Permissions::from_mode(0o600))?;
        }
        // Debian's package conflicts with vsftpd, so it is only unpacked.
        let unpacked = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/proftpd/usr");
        let config = format!(
            "ModulePath {}/lib/proftpd\n{SETTINGS}Port {port}\nPidFile {at}/pid\nScoreboardFile {at}/scoreboard\n\
             AuthUserFile {at}/passwd\nTLSECCertificateFile {at}/server.pem\nTLSECCertificateKeyFile {at}/server.key\n{options}\n",
            unpacked.display()
        );
        fs::write(path.join("config"), config)?;
        let mut command = Command::new(unpacked.join("sbin/proftpd"));
        command.args(["--nodaemon", "--config"]).arg(path.join("config"));
        let _process = Daemon::on_port(&mut command, port, &path.join("log")).await?;
        Ok(Self { port, root, authority, _process, _folder: folder })
    }
}
