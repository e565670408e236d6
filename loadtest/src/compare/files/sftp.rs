//! Runs OpenSSH's `sftp` client against OpenSSH's server and against Flotilla.

use std::fmt::Write;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command as StdCommand;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tokio::process::Command;

use super::{Download, FileServer, Processes, Upload};
use crate::testbed::{PLAIN_ACCOUNT, Testbed};

/// The client's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::compare) enum ClientSettings {
    /// The client's default cipher, and no sync on the server.
    Defaults,
    /// AES-GCM, a key exchange that every server has, and a sync before each file counts as sent.
    Synced,
    /// The client's default algorithms, and a sync before each file counts as sent.
    SyncedDefaults,
}

/// How `sftp` reaches a server.
pub(in crate::compare) struct Sftp {
    dir: PathBuf,
    /// The remote folder with a trailing slash, or an empty string.
    folder: String,
    manner: ClientSettings,
    /// A script that prints the password, for a login without a key.
    password_program: Option<PathBuf>,
}

impl Sftp {
    /// Creates a client that keeps its files in `dir`, including the key `user` and `known_hosts`.
    pub(super) fn new(
        dir: &Path,
        host: &str,
        port: &str,
        user: &str,
        folder: String,
        manner: ClientSettings,
    ) -> Result<Self> {
        let at = dir.display();
        let cipher = match manner {
            ClientSettings::Defaults | ClientSettings::SyncedDefaults => "",
            ClientSettings::Synced => "  Ciphers aes128-gcm@openssh.com\n  KexAlgorithms curve25519-sha256\n",
        };
        fs::write(
            dir.join("ssh_config"),
            format!(
                "Host server\n  HostName {host}\n  Port {port}\n  User {user}\n  IdentityFile {at}/user\n  IdentitiesOnly yes\n  \
                 UserKnownHostsFile {at}/known_hosts\n  StrictHostKeyChecking yes\n{cipher}"
            ),
        )?;
        Ok(Self { dir: dir.to_owned(), folder, manner, password_program: None })
    }

    pub(super) fn with_password(mut self, password: &str) -> Result<Self> {
        let program = self.dir.join("password");
        fs::write(&program, format!("#!/bin/sh\necho '{password}'\n"))?;
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700))?;
        self.password_program = Some(program);
        Ok(self)
    }

    pub(super) fn upload(&self, client: usize, files: &[Upload]) -> Result<Command> {
        let put = if self.manner == ClientSettings::Defaults { "put" } else { "put -f" };
        let mut batch = String::new();
        for Upload { source, name } in files {
            // Writing to a string does not fail.
            let _ = writeln!(batch, "{put} {} {}{name}", source.display(), self.folder);
        }
        self.command(&format!("upload-{client}"), &batch)
    }

    pub(super) fn download(&self, files: &[Download]) -> Result<Command> {
        let mut batch = String::new();
        for Download { name, target } in files {
            writeln!(batch, "get {}{name} {}", self.folder, target.display())?;
        }
        self.command("download", &batch)
    }

    /// One session that runs these commands. They are stored under `name`, which must differ between sessions that run together.
    pub(in crate::compare) fn command(&self, name: &str, batch: &str) -> Result<Command> {
        let file = self.dir.join(format!("batch-{name}"));
        fs::write(&file, batch).with_context(|| format!("cannot write {}", file.display()))?;
        let mut command = Command::new("sftp");
        if let Some(program) = &self.password_program {
            // The first value of an option counts, and `-b` would turn passwords off.
            command.args(["-oBatchMode=no", "-oPubkeyAuthentication=no"]);
            command.env("SSH_ASKPASS", program).env("SSH_ASKPASS_REQUIRE", "force");
        }
        command.arg("-q").arg("-F").arg(self.dir.join("ssh_config")).arg("-b").arg(file).arg("server");
        Ok(command)
    }
}

pub(super) fn make_key(file: &Path) -> Result<()> {
    let mut command = StdCommand::new("ssh-keygen");
    command.args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(file);
    ensure!(command.status().context("cannot run ssh-keygen")?.success(), "ssh-keygen failed to generate a key");
    Ok(())
}

/// Clients are spread over the nodes.
pub(super) struct Flotilla {
    nodes: Vec<Sftp>,
    process_ids: Vec<u32>,
}

impl Flotilla {
    pub(super) async fn of(testbed: &Testbed, dir: &Path, manner: ClientSettings) -> Result<Self> {
        let hosts = testbed.cluster.command(0, &["host-key", "list"]).await?;
        let hosts: Vec<&str> =
            hosts.as_array().into_iter().flatten().filter_map(|key| key["public_key"].as_str()).collect();
        let mut nodes = Vec::new();
        for (index, node) in testbed.cluster.nodes.iter().enumerate() {
            let dir = dir.join(format!("sftp-client-{index}"));
            fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
            make_key(&dir.join("user"))?;
            let key = dir.join("user.pub").display().to_string();
            let _: Value = testbed.cluster.command(0, &["account", "key", "add", PLAIN_ACCOUNT, &key]).await?;
            let address = node.sftp_address();
            let (host, port) = address.rsplit_once(':').context("no port")?;
            let lines = hosts.iter().map(|key| format!("[{host}]:{port} {key}\n"));
            fs::write(dir.join("known_hosts"), lines.collect::<String>())?;
            nodes.push(Sftp::new(&dir, host, port, PLAIN_ACCOUNT, String::new(), manner)?);
        }
        Ok(Self { nodes, process_ids: testbed.process_ids() })
    }

    pub(super) fn client(&self, number: usize) -> &Sftp {
        &self.nodes[number % self.nodes.len()]
    }
}

impl FileServer for Flotilla {
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command> {
        self.client(client).upload(client, files)
    }

    fn download(&self, files: &[Download]) -> Result<Command> {
        self.nodes[0].download(files)
    }

    fn processes(&self) -> Processes {
        Processes::of(self.process_ids.clone())
    }
}
