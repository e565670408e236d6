//! The partners' side: four kinds of client, whose configuration is written once.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use flotilla_test_servers::old_host::{OldHost, OldUser};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::automation::shell;

const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/automation/moving_in");
const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/sftp-clients/python/bin/python");
const JSCH: &str = "/usr/share/java/jsch.jar";
/// The names of the first partners, one for each client.
const AWKWARD_NAMES: [&str; 4] = ["a+b", "CORP\\ann", "Müller GmbH", "Ann Smith"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    Sftp,
    /// Over FTPS.
    Lftp,
    Paramiko,
    Jsch,
}

pub(super) struct Partner {
    pub(super) name: String,
    /// The name of its home folder, which is also part of the names of its files.
    pub(super) id: String,
    pub(super) client: Client,
    /// `None` if it logs in with a key.
    pub(super) password: Option<String>,
    /// The extension of its payments.
    pub(super) format: &'static str,
    /// Has `key`, `known_hosts`, `home`, the next payments in `send`, and a folder for the downloads of each round.
    pub(super) folder: PathBuf,
}

/// The errors of one round, by the partner's name.
pub(super) type Failures = BTreeMap<String, String>;

/// Standard output. If the program fails, the error has its standard error.
async fn with_input(command: &mut Command, input: &str) -> Result<String> {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    child.stdin.take().context("no input")?.write_all(input.as_bytes()).await?;
    let output = child.wait_with_output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

pub(super) fn names_in(folder: &Path) -> Result<Vec<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

impl Partner {
    pub(super) async fn create(number: usize, parent: &Path) -> Result<Self> {
        let id = format!("p{number:02}");
        let client = [Client::Sftp, Client::Lftp, Client::Paramiko, Client::Jsch][number % 4];
        let name = AWKWARD_NAMES.get(number).map_or_else(|| id.clone(), |name| (*name).to_owned());
        let password = (client == Client::Lftp || (number / 4).is_multiple_of(2)).then(|| format!("secret{number}"));
        let folder = parent.join(&id);
        fs::create_dir_all(folder.join("send"))?;
        let kind = if client == Client::Jsch { "ecdsa -m PEM" } else { "ed25519" };
        let answer = password.as_deref().unwrap_or_default();
        let script =
            format!("ssh-keygen -q -N '' -t {kind} -f key; printf '#!/bin/sh\\necho {answer}\\n' > ask; chmod +x ask");
        shell(&folder, &script).await?;
        Ok(Self { name, id, client, password, format: if number.is_multiple_of(3) { "xml" } else { "csv" }, folder })
    }

    pub(super) fn old_user(&self) -> Result<OldUser> {
        let key = self.password.is_none().then(|| fs::read_to_string(self.folder.join("key.pub"))).transpose()?;
        Ok(OldUser {
            name: self.name.clone(),
            home: self.id.clone(),
            password: self.password.clone(),
            is_partner: true,
            key,
        })
    }

    /// Notes the old host's keys, its CA and the path of the home there.
    pub(super) fn meet(&self, host: &OldHost, port: u16) -> Result<()> {
        // JSch uses the first line that matches the host, regardless of its algorithm.
        let kinds = &OldHost::HOST_KEYS[usize::from(self.client == Client::Jsch)..];
        let mut known = String::new();
        for kind in kinds {
            known += &format!(
                "[127.0.0.1]:{port} {}",
                fs::read_to_string(host.path(&format!("etc/ssh/ssh_host_{kind}_key.pub")))?
            );
        }
        fs::write(self.folder.join("known_hosts"), known)?;
        fs::copy(host.path("ca.pem"), self.folder.join("ca.pem"))?;
        Ok(fs::write(self.folder.join("home"), host.path("home").join(&self.id).display().to_string())?)
    }

    pub(super) fn known_hosts(&self) -> Result<String> {
        Ok(fs::read_to_string(self.folder.join("known_hosts"))?)
    }

    /// The commands that send each payment under a temporary name, by its absolute path.
    fn uploads(&self, [put, rename]: [&str; 2]) -> Result<String> {
        let home = fs::read_to_string(self.folder.join("home"))?;
        let upload = |name: String| {
            format!("put send/{name} {put} {home}/in/{name}.part\n{rename} {home}/in/{name}.part {home}/in/{name}\n")
        };
        Ok(names_in(&self.folder.join("send"))?.into_iter().map(upload).collect())
    }

    /// The removals are written once the downloads have ended, so that one session does both.
    async fn visit_with_sftp(&self, port: u16, round: &str) -> Result<()> {
        let batch = format!("{}-get out/*.txt {round}/\n!ls {round} > {round}.pipe\n", self.uploads(["", "rename"])?);
        let script = format!(
            "mkfifo {round}.pipe; {{ cat; timeout 100 sed 's|^|rm out/|' {round}.pipe; }} | sftp -F none -oBatchMode=no \
             -oStrictHostKeyChecking=yes -oUserKnownHostsFile=known_hosts -oIdentitiesOnly=yes -oNumberOfPasswordPrompts=1 \
             -i key -b - -oUser={} -P{port} 127.0.0.1",
            self.name
        );
        let mut command = Command::new("bash");
        command.args(["-c", &script]).env("SSH_ASKPASS", self.folder.join("ask")).env("SSH_ASKPASS_REQUIRE", "force");
        with_input(command.current_dir(&self.folder), &batch).await.map(drop)
    }

    async fn visit_with_lftp(&self, port: u16, round: &str) -> Result<()> {
        let script = format!(
            "set cmd:fail-exit yes\nset net:max-retries 1\nset ftp:ssl-force yes\nset ftp:ssl-protect-data yes\nset ssl:ca-file ca.pem\n\
             {}mirror --Remove-source-files --no-perms out {round}\n",
            self.uploads(["-o", "mv"])?
        );
        let mut command = Command::new("lftp");
        command.args(["--norc", "--env-password", "-u", &self.name, &format!("ftp://127.0.0.1:{port}")]);
        command.env("LFTP_PASSWORD", self.password.as_deref().unwrap_or_default()).env("HOME", &self.folder);
        with_input(command.current_dir(&self.folder), &script).await.map(drop)
    }
}

/// Compiles the Java client into `folder`.
pub(super) async fn compile(folder: &Path) -> Result<()> {
    shell(folder, &format!("javac -cp {JSCH} -d . '{HERE}/Partners.java'")).await.map(drop)
}

/// Each partner sends what is in its folder `send`, and moves its statements into the folder `round`. The kinds of client run side by side.
pub(super) async fn visit(
    partners: &[Partner],
    classes: &Path,
    [sftp, ftps]: [u16; 2],
    round: &str,
) -> Result<Failures> {
    let using = |client| partners.iter().filter(move |partner| partner.client == client);
    let with_library = async |client, mut command: Command| {
        let line = |one: &Partner| {
            format!("{}\t{}\t{}\n", one.name, one.password.as_deref().unwrap_or_default(), one.folder.display())
        };
        let output =
            with_input(command.arg(sftp.to_string()).arg(round), &using(client).map(line).collect::<String>()).await?;
        let failures = output.lines().map(|line| line.split_once('\t').unwrap_or((line, "")));
        anyhow::Ok(failures.map(|(name, error)| (name.to_owned(), error.to_owned())).collect::<Failures>())
    };
    let with_program = async |client| {
        let mut failures = Failures::new();
        for partner in using(client) {
            let result = match client {
                Client::Sftp => partner.visit_with_sftp(sftp, round).await,
                _ => partner.visit_with_lftp(ftps, round).await,
            };
            failures.extend(result.err().map(|error| (partner.name.clone(), format!("{error:#}"))));
        }
        anyhow::Ok(failures)
    };
    let mut python = Command::new(PYTHON);
    let mut java = Command::new("java");
    python.arg(format!("{HERE}/partners.py")).env("PYTHONUTF8", "1");
    java.args([
        "-XX:TieredStopAtLevel=1",
        "-XX:+UseSerialGC",
        "-cp",
        &format!("{JSCH}:{}", classes.display()),
        "Partners",
    ]);
    let all = tokio::try_join!(
        with_program(Client::Sftp),
        with_program(Client::Lftp),
        with_library(Client::Paramiko, python),
        with_library(Client::Jsch, java)
    )?;
    Ok(<[Failures; 4]>::from(all).into_iter().flatten().collect())
}
