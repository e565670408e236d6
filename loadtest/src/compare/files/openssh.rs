//! OpenSSH with `internal-sftp`.

use std::fs;
use std::path::Path;
use std::process::Command as StdCommand;

use anyhow::{Context, Result};
use flotilla_local_cluster::free_base_port;
use tokio::process::Command;

use super::sftp::{ClientSettings, Sftp, make_key};
use super::{FileServer, Processes, Upload};
use crate::daemon::Daemon;

pub(super) struct OpenSsh {
    daemon: Daemon,
    client: Sftp,
}

pub(super) fn about(manner: ClientSettings) -> Result<String> {
    let output = StdCommand::new("ssh").arg("-V").output().context("cannot run ssh")?;
    let version = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    let settings = match manner {
        ClientSettings::Defaults => "default cipher, public keys, one copy, nothing synced",
        ClientSettings::Synced => "AES-GCM, public keys, one copy, synced",
    };
    Ok(format!("{version}; internal-sftp, {settings}"))
}

impl OpenSsh {
    pub(super) async fn start(dir: &Path, manner: ClientSettings) -> Result<Self> {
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
            dir.join("known_hosts"),
            format!("[127.0.0.1]:{port} {}", fs::read_to_string(dir.join("host.pub"))?),
        )?;
        fs::write(
            dir.join("sshd_config"),
            format!(
                "Port {port}\nListenAddress 127.0.0.1\nHostKey {at}/host\nAuthorizedKeysFile {at}/authorized_keys\nPidFile none\n\
                 PasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\nUsePAM no\n\
                 StrictModes no\nMaxStartups 100\nSubsystem sftp internal-sftp\nUseDNS no\n"
            ),
        )?;
        // sshd uses this folder as the chroot for its sessions. Debian creates it only when it starts the service.
        fs::create_dir_all("/run/sshd").context("cannot create /run/sshd")?;
        // sshd requires an absolute path, because it re-executes itself for each connection.
        let mut command = StdCommand::new("/usr/sbin/sshd");
        command.args(["-D", "-e", "-f"]).arg(dir.join("sshd_config"));
        let daemon = Daemon::start(command, port, &dir.join("sshd.log")).await?;
        let folder = format!("{at}/files/");
        Ok(Self { daemon, client: Sftp::new(dir, &port.to_string(), &user, folder, manner)? })
    }
}

impl FileServer for OpenSsh {
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command> {
        self.client.upload(client, files)
    }

    fn download(&self, name: &str) -> Result<Command> {
        self.client.download(name)
    }

    fn processes(&self) -> Processes {
        Processes::of(vec![self.daemon.process_id()])
    }
}
