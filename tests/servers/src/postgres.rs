//! PostgreSQL with TLS and SCRAM. The role `flotilla` owns the database `reports`.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};

pub const PASSWORD: &str = "database-password";
/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

pub struct Postgres {
    daemon: Option<Daemon>,
    pub url: String,
    pub authority_pem: String,
    port: u16,
    folder: TempDir,
}

impl Postgres {
    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let authority_pem = write_certificates(folder.path())?;
        let key = folder.path().join("server.key");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600))?;
        if key.metadata()?.uid() == 0 {
            for path in [folder.path(), &key, &folder.path().join("server.pem")] {
                chown(path, Some(NOBODY), Some(NOBODY))?;
            }
        }
        let url = format!("postgres://flotilla@127.0.0.1:{port}/reports");
        let mut server = Self { daemon: None, url, authority_pem, port, folder };
        let options = "-D data -U postgres -E UTF8 --no-locale --no-sync --auth-local=trust --auth-host=scram-sha-256";
        output(server.command("initdb")?.args(options.split(' '))).await?;
        server.restart().await?;
        let role = format!("create role flotilla login password '{PASSWORD}'");
        output(server.command("psql")?.args(["-X", "-c", &role, "-c", "create database reports owner flotilla"]))
            .await?;
        Ok(server)
    }

    /// Stops the server without a checkpoint, as in a crash.
    pub fn stop(&mut self) {
        self.daemon = None;
    }

    pub async fn restart(&mut self) -> Result<()> {
        self.stop();
        let mut command = self.command("postgres")?;
        command.args("-D data -h 127.0.0.1 -F -l -B 16MB -k".split(' ')).arg(self.folder.path());
        command.args(["--ssl_cert_file=../server.pem", "--ssl_key_file=../server.key"]);
        let log = self.folder.path().join("log");
        let is_ready = || fs::read_to_string(&log).is_ok_and(|text| text.contains("ready to accept connections"));
        self.daemon.insert(Daemon::start(&mut command, &log, is_ready).await?).signal = "QUIT";
        Ok(())
    }

    /// Runs SQL in `reports` as the superuser. Returns a line for each row, with `|` between columns.
    pub async fn sql(&self, statements: &str) -> Result<String> {
        output(self.command("psql")?.args(["-XAtq", "-d", "reports", "-c", statements])).await
    }

    fn command(&self, program: &str) -> Result<Command> {
        let versions = fs::read_dir("/usr/lib/postgresql").context("install postgresql")?;
        let newest = versions.flatten().map(|entry| entry.path()).max().context("install postgresql")?;
        let mut command = Command::new(newest.join("bin").join(program));
        let owner = self.folder.path().metadata()?;
        command.current_dir(&self.folder).uid(owner.uid()).gid(owner.gid()).env_clear();
        command.env("PGHOST", self.folder.path()).env("PGPORT", self.port.to_string()).env("PGUSER", "postgres");
        Ok(command)
    }
}

async fn output(command: &mut Command) -> Result<String> {
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let output = tokio::task::spawn_blocking(|| child.wait_with_output()).await??;
    ensure!(output.status.success(), "{:?}: {}", command.get_program(), String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
}
