//! `flotilla account key`, `flotilla account second-factor`, `flotilla host-key`

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{Password, SshHostKeyRequest, SshHostKeyView, SshKeyView, SshKeysRequest};
use flotilla_client::Client;
use jiff::Timestamp;

use super::call;
use super::dropped::{self, Dropped};
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, remark};
use crate::saved_text::read_text;

/// Enough for a hundred RSA keys.
const TEXT_MAX_BYTES: u64 = 256 * 1024;

#[derive(Debug, Subcommand)]
pub(crate) enum AccountKeyCommand {
    /// Show the SSH keys that a partner uses to log in over SFTP.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Add one SSH key, or all keys in an authorized_keys file with their restrictions.
    Add(AccountKeyAddArguments),
    /// Remove an SSH key and end the sessions that it opened.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The key's fingerprint or label.
        key: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AccountKeyAddArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    pub(crate) name: String,
    /// A .pub file or an authorized_keys file; `-` reads standard input.
    pub(crate) file: PathBuf,
    /// A display name that replaces the key's comment.
    #[arg(long)]
    pub(crate) label: Option<String>,
    /// Address or network from which the key is accepted; may be repeated.
    #[arg(long = "from", value_name = "NETWORK", value_delimiter = ',')]
    pub(crate) networks: Vec<String>,
    /// The key's last day, such as 2027-12-31, or a time or duration, such as 90d.
    #[arg(long, value_name = "TIME", value_parser = units::expiry)]
    pub(crate) expires: Option<Timestamp>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AccountFactorCommand {
    /// Generate the secret for a partner's one-time codes. It is printed only once.
    #[command(aliases = ["enroll", "add"])]
    Enrol {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Confirm the partner's authenticator with a code. From then on, SFTP logins require a code.
    Confirm {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Code that the authenticator shows.
        code: String,
    },
    /// Remove the second factor.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum HostKeyCommand {
    /// Show the keys that SFTP clients use to recognise the cluster.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Print known_hosts lines for this address, such as [files.example.org]:8022.
        #[arg(long, value_name = "ADDRESS")]
        known_hosts: Option<String>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Import the host key of another server, so that its partners notice no change.
    #[command(alias = "set")]
    Import {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The private key, such as /etc/ssh/ssh_host_rsa_key, or a PKCS#12 file; `-` reads standard input.
        file: PathBuf,
        /// Read the file's passphrase from the first line of standard input.
        #[arg(long)]
        passphrase_stdin: bool,
    },
    /// Stop offering the host key for an algorithm.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The algorithm, such as ssh-rsa.
        algorithm: String,
    },
}

pub(super) async fn keys(command: AccountKeyCommand, format: Format) -> Result<()> {
    match command {
        AccountKeyCommand::List { connection, name, list } => {
            list.print(format, call(connect(&connection)?.ssh_keys(&name).await)?, table_of)
        }
        AccountKeyCommand::Add(arguments) => {
            let request = SshKeysRequest {
                public_keys: read_text(&arguments.file, TEXT_MAX_BYTES)?.to_string(),
                label: arguments.label,
                expires_at: arguments.expires,
                networks: arguments.networks,
            };
            let rows = call(connect(&arguments.connection)?.add_ssh_keys(&arguments.name, &request).await)?;
            if rows.iter().any(|row| row.expires_at.is_some() || !row.networks.is_empty()) {
                remark("note: a partner who can use its page can add keys without limits, so limit the account too");
            }
            answer(format, &rows, |rows| table_of(rows).to_string())
        }
        AccountKeyCommand::Remove { connection, name, key } => {
            let client = connect(&connection)?;
            let id = id_of(&client, &name, &key).await?;
            let done = call(client.remove_ssh_key(&name, &id).await)?;
            answer(format, &done, |_| format!("the key {key} of {name} was removed"))
        }
    }
}

async fn id_of(client: &Client, name: &str, key: &str) -> Result<String> {
    let rows = call(client.ssh_keys(name).await)?;
    let is_meant = |row: &&SshKeyView| [&row.fingerprint, &row.id, &row.label].into_iter().any(|text| text == key);
    let found: Vec<_> = rows.iter().filter(is_meant).collect();
    ensure!(!found.is_empty(), "{name} has no key {key:?}: see 'flotilla account key list {name}'");
    ensure!(found.len() == 1, "{name} has several keys that match {key:?}: specify the fingerprint");
    Ok(found[0].id.clone())
}

fn table_of(rows: &[SshKeyView]) -> Table {
    let line = |row: &SshKeyView| {
        [
            // Earlier releases accepted line breaks.
            row.label.replace('\n', " "),
            row.public_key.split(' ').next().unwrap_or_default().to_owned(),
            row.fingerprint.clone(),
            if row.networks.is_empty() { "everywhere".to_owned() } else { row.networks.join(" ") },
            or_dash(row.expires_at),
            or_dash(row.used_at),
        ]
    };
    Table::new(["label", "algorithm", "fingerprint", "accepted from", "expires", "last used"], rows.iter().map(line))
}

pub(super) async fn factor(command: AccountFactorCommand, format: Format) -> Result<()> {
    match command {
        AccountFactorCommand::Enrol { connection, name } => {
            let made = call(connect(&connection)?.enrol_partner_factor(&name).await)?;
            answer(format, &made, |made| {
                let next = format!("Shown once. Then: flotilla account second-factor confirm {name} CODE");
                format!("{}\n\nor enter it manually: {}\n\n{next}", made.uri, made.secret)
            })
        }
        AccountFactorCommand::Confirm { connection, name, code } => {
            let done = call(connect(&connection)?.confirm_partner_factor(&name, &code).await)?;
            answer(format, &done, |_| {
                format!(
                    "from now on {name} needs a code after the password, and after a key unless --code-for is only https"
                )
            })
        }
        AccountFactorCommand::Remove { connection, name } => {
            let done = call(connect(&connection)?.remove_partner_factor(&name).await)?;
            answer(format, &done, |_| {
                format!("the second factor of {name} was removed; anybody who knows the password can set up a new one")
            })
        }
    }
}

pub(super) async fn host_keys(command: HostKeyCommand, format: Format) -> Result<()> {
    match command {
        HostKeyCommand::List { connection, known_hosts, list } => {
            let rows = call(connect(&connection)?.ssh_host_keys().await)?;
            list.print(format, rows, |rows: &[SshHostKeyView]| match &known_hosts {
                Some(address) => {
                    let lines: Vec<_> = rows.iter().map(|row| format!("{address} {}", row.public_key)).collect();
                    Table::of_text(lines.join("\n"))
                }
                None => table_of_host_keys(rows),
            })
        }
        HostKeyCommand::Import { connection, file, passphrase_stdin } => {
            let request = SshHostKeyRequest { private_key: host_key_in(&file, passphrase_stdin)? };
            let client = connect(&connection)?;
            let loss = ask_about_host_key(&client, &request).await?;
            let done = loss.report(call(client.import_ssh_host_key(&request).await))?;
            remark("note: the host keys of other algorithms stay in use; after a leak, replace or remove them too");
            answer(format, &done, |_| "new connections now get this host key: see 'flotilla host-key list'".to_owned())
        }
        HostKeyCommand::Remove { connection, algorithm } => {
            let done = call(connect(&connection)?.remove_ssh_host_key(&algorithm).await)?;
            answer(format, &done, |_| format!("the host key {algorithm} is no longer offered to clients"))
        }
    }
}

async fn ask_about_host_key(client: &Client, request: &SshHostKeyRequest) -> Result<Dropped> {
    let mut parts = Vec::new();
    if let Some((algorithm, fingerprint)) = flotilla_ssh_keys::identify_host_key(request.private_key.as_str()) {
        let rows = dropped::stored(client.ssh_host_keys().await)?.unwrap_or_default();
        let replaced = rows.iter().filter(|row| row.algorithm == algorithm && row.fingerprint != fingerprint);
        parts.extend(replaced.map(|row| format!("the host key {algorithm} {}", row.fingerprint)));
    }
    Dropped::ask(
        "the cluster",
        parts,
        "each algorithm has one key: partners that know the old one must accept the new one",
    )
}

/// The node reads a key without a passphrase itself, and names what is wrong with any other text.
fn host_key_in(file: &std::path::Path, passphrase_stdin: bool) -> Result<Password> {
    anyhow::ensure!(
        !passphrase_stdin || file.as_os_str() != "-",
        "only one of the key and its passphrase can come from standard input"
    );
    let bytes = crate::saved_text::read_bytes(file, TEXT_MAX_BYTES)?;
    // PKCS#12 begins with the tag of a sequence, and a length in its long form.
    if !passphrase_stdin && !matches!(**bytes, [0x30, 0x80..=0x84, ..]) {
        return Ok(Password::new(crate::saved_text::decode(file, &bytes)?.as_str()));
    }
    let passphrase = passphrase_stdin.then(|| crate::standard_input::read_line("passphrase")).transpose()?;
    let opened = flotilla_integrations::open_host_key_file(&bytes, passphrase.as_deref());
    let hint = if passphrase_stdin { "" } else { "; give a passphrase with --passphrase-stdin" };
    Ok(Password::new(opened.map_err(|error| anyhow::anyhow!("{}: {}{hint}", file.display(), error.message))?.as_str()))
}

fn table_of_host_keys(rows: &[SshHostKeyView]) -> Table {
    let line = |row: &SshHostKeyView| {
        [row.algorithm.clone(), row.fingerprint.clone(), row.added_by.clone(), row.added_at.to_string()]
    };
    Table::new(["algorithm", "fingerprint", "added by", "added"], rows.iter().map(line))
}
