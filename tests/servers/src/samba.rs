//! Samba with one share, `files`. It needs root.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::Daemon;

pub struct Samba {
    pub port: u16,
    pub root: PathBuf,
    _process: Daemon,
    folder: TempDir,
}

impl Samba {
    pub const USER: &str = "root";
    pub const PASSWORD: &str = "correct horse";

    /// `options` are further lines of the section `global`.
    pub async fn start(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let root = folder.path().join("files");
        fs::create_dir(&root)?;
        let places =
            ["private dir", "lock directory", "state directory", "cache directory", "pid directory", "ncalrpc dir"];
        let places = places.map(|key| format!("{key} = {}\n", path.display())).concat();
        let settings = format!(
            "[global]\nsmb ports = {port}\ninterfaces = 127.0.0.1\nbind interfaces only = yes\nload printers = no\nnetbios name = files\n\
             {places}{options}\n[files]\npath = {}\nread only = no\n",
            root.display()
        );
        fs::write(path.join("smb.conf"), settings)?;
        fs::write(path.join("password"), format!("{0}\n{0}\n", Self::PASSWORD))?;
        let mut add = Command::new("smbpasswd");
        add.args(["-s", "-c"])
            .arg(path.join("smb.conf"))
            .args(["-a", Self::USER])
            .stdin(fs::File::open(path.join("password"))?);
        let added = add.output()?;
        ensure!(added.status.success(), "{added:?}");
        let mut command = Command::new("/usr/sbin/smbd");
        // At its end, smbd signals its whole process group.
        command
            .args(["--foreground", "--no-process-group", "--debug-stdout", "-s"])
            .arg(path.join("smb.conf"))
            .process_group(0);
        let mut process = Daemon::on_port(&mut command, port, &path.join("log")).await?;
        process.signal = "TERM";
        Ok(Self { port, root, _process: process, folder })
    }

    /// Samba's own client, with encryption.
    pub fn client(&self, commands: &str) -> Command {
        let mut client = Command::new("smbclient");
        let login = format!("{}%{}", Self::USER, Self::PASSWORD);
        client.args([
            "//127.0.0.1/files",
            "--client-protection=encrypt",
            "-p",
            &self.port.to_string(),
            "-U",
            &login,
            "-c",
            commands,
        ]);
        client.arg("-s").arg(self.folder.path().join("smb.conf"));
        client
    }
}
