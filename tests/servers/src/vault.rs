//! Vault with TLS, storage in memory and a transit engine. It is set up with its own command line.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};

pub struct Vault {
    pub url: String,
    root_token: String,
    unseal_key: String,
    process: Option<Daemon>,
    folder: TempDir,
}

fn program(folder: &Path) -> Command {
    let mut command =
        Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/vault/conda/bin/vault"));
    command.env_clear().env("HOME", folder).env("DBUS_SESSION_BUS_ADDRESS", "/dev/null").current_dir(folder);
    command
}

impl Vault {
    /// Where the transit engine is mounted.
    pub const MOUNT: &str = "teams/transit";

    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        write_certificates(folder.path())?;
        let settings = format!(
            "disable_mlock = true\ndisable_clustering = true\napi_addr = \"https://127.0.0.1:{port}\"\nstorage \"inmem\" {{}}\n\
             listener \"tcp\" {{\naddress = \"127.0.0.1:{port}\"\ntls_cert_file = \"server.pem\"\ntls_key_file = \"server.key\"\n}}\n"
        );
        fs::write(folder.path().join("vault.hcl"), settings)?;
        let mut command = program(folder.path());
        command.args(["server", "-config=vault.hcl"]);
        let process = Some(Daemon::on_port(&mut command, port, &folder.path().join("log")).await?);
        let url = format!("https://127.0.0.1:{port}");
        let root_token = String::new();
        let unseal_key = String::new();
        let mut vault = Self { url, root_token, unseal_key, process, folder };
        let printed = vault.run(&["operator", "init", "-key-shares=1", "-key-threshold=1"])?;
        let value = |label: &str| printed.lines().find_map(|line| line.strip_prefix(label)).map(str::to_owned);
        vault.unseal_key = value("Unseal Key 1: ").context("Vault printed no unseal key")?;
        vault.root_token = value("Initial Root Token: ").context("Vault printed no token")?;
        vault.unseal()?;
        vault.run(&["secrets", "enable", "-path", Self::MOUNT, "transit"])?;
        Ok(vault)
    }

    pub fn ca_file(&self) -> PathBuf {
        self.folder.path().join("ca.pem")
    }

    /// Runs a command with the root token, and returns its output.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        let mut command = program(self.folder.path());
        command.env("VAULT_ADDR", &self.url).env("VAULT_CACERT", self.ca_file()).env("VAULT_TOKEN", &self.root_token);
        let output = command.args(arguments).output()?;
        ensure!(output.status.success(), "vault {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    /// A token that may only call these operations of the transit engine, such as `encrypt/*`.
    pub fn token(&self, operations: &[&str]) -> Result<String> {
        let rule = |path: &&str| format!("path \"{}/{path}\" {{ capabilities = [\"update\"] }}\n", Self::MOUNT);
        fs::write(self.folder.path().join("policy.hcl"), operations.iter().map(rule).collect::<String>())?;
        let name = operations.concat().replace(['/', '*'], "-");
        self.run(&["policy", "write", &name, "policy.hcl"])?;
        self.run(&["token", "create", "-field=token", "-policy", &name])
    }

    pub fn unseal(&self) -> Result<()> {
        self.run(&["operator", "unseal", &self.unseal_key]).map(drop)
    }

    /// Ends the server. The port stays reserved, and the CA's file stays.
    pub fn stop(&mut self) {
        self.process = None;
    }
}
