//! OpenSSH with `internal-sftp`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command as StdCommand;

use anyhow::{Context, Result};
use flotilla_local_cluster::free_base_port;
use tokio::process::Command;

use super::sftp::{ClientSettings, Sftp, make_key};
use super::{Download, FileServer, Processes, Upload};
use crate::daemon::Daemon;

/// The server, which accepts the current user with the key `user` in `dir`.
pub(in crate::compare) struct Sshd {
    daemon: Daemon,
    pub(in crate::compare) dir: PathBuf,
    pub(in crate::compare) port: u16,
    pub(in crate::compare) user: String,
}

/// The server with its client.
pub(super) struct OpenSsh {
    server: Sshd,
    client: Sftp,
}

pub(in crate::compare) fn version() -> Result<String> {
    let output = StdCommand::new("ssh").arg("-V").output().context("cannot run ssh")?;
    Ok(String::from_utf8_lossy(&output.stderr).trim().to_owned())
}

pub(super) fn about(manner: ClientSettings) -> Result<String> {
    let version = version()?;
    let settings = match manner {
        ClientSettings::Defaults => "default cipher, public keys, one copy, nothing synced",
        ClientSettings::Synced => "AES-GCM, public keys, one copy, synced",
        ClientSettings::SyncedDefaults => "default algorithms, public keys, one copy, synced",
    };
    Ok(format!("{version}; internal-sftp, {settings}"))
}

impl Sshd {
    pub(in crate::compare) async fn start(dir: &Path) -> Result<Self> {
        let port = free_base_port(1)?;
        fs::create_dir_all(dir.join("files"))?;
        for key in ["host", "user"] {
            make_key(&dir.join(key))?;
        }
        let at = dir.display();
        let user = StdCommand::new("id").arg("-un").output()?;
        let user = String::from_utf8_lossy(&user.stdout).trim().to_owned();
        fs::copy(dir.join("user.pub"), dir.join("authorized_keys"))?;
        fs::write(
            dir.join("sshd_config"),
            format!(
                "Port {port}\nListenAddress 127.0.0.1\nHostKey {at}/host\nAuthorizedKeysFile {at}/authorized_keys\nPidFile none\n\
                 PasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\nUsePAM no\n\
                 StrictModes no\nMaxStartups 100\nSubsystem sftp internal-sftp\nUseDNS no\n"
            ),
        )?;
        // As root, sshd uses this folder as the chroot for its logins. Debian creates it only when it starts the service.
        if rustix::process::geteuid().is_root() {
            fs::create_dir_all("/run/sshd").context("cannot create /run/sshd")?;
        }
        // sshd requires an absolute path, because it re-executes itself for each connection.
        let mut command = StdCommand::new("/usr/sbin/sshd");
        command.args(["-D", "-e", "-f"]).arg(dir.join("sshd_config"));
        let daemon = Daemon::start(command, port, &dir.join("sshd.log")).await?;
        Ok(Self { daemon, dir: dir.to_owned(), port, user })
    }

    /// The folder for transferred files.
    pub(in crate::compare) fn files(&self) -> PathBuf {
        self.dir.join("files")
    }

    /// A client that reaches the server through `port`, which may be a relay's. It replaces any earlier client.
    pub(in crate::compare) fn client(&self, port: u16, manner: ClientSettings) -> Result<Sftp> {
        let host_key = fs::read_to_string(self.dir.join("host.pub"))?;
        fs::write(self.dir.join("known_hosts"), format!("[127.0.0.1]:{port} {host_key}"))?;
        Sftp::new(&self.dir, "127.0.0.1", &port.to_string(), &self.user, format!("{}/", self.files().display()), manner)
    }
}

impl OpenSsh {
    pub(super) async fn start(dir: &Path, manner: ClientSettings) -> Result<Self> {
        let server = Sshd::start(dir).await?;
        Ok(Self { client: server.client(server.port, manner)?, server })
    }
}

impl FileServer for OpenSsh {
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command> {
        self.client.upload(client, files)
    }

    fn download(&self, files: &[Download]) -> Result<Command> {
        self.client.download(files)
    }

    fn processes(&self) -> Processes {
        Processes::of(vec![self.server.daemon.process_id()])
    }
}
