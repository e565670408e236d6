//! `flotilla pgp`. Keys are integrations; these commands read and write the files that OpenPGP programs use.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::Subcommand;
use flotilla_api::{IntegrationRequest, IntegrationView, Password, Service};
use flotilla_config::{PgpKeySettings, text};
use flotilla_model::Integration;
use flotilla_openpgp::{PrivateKey, PublicKey, is_private_key};
use zeroize::Zeroizing;

use super::call;
use super::certificate::read_file;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, or_dash, table};
use crate::standard_input::read_line;

#[derive(Debug, Subcommand)]
pub(crate) enum PgpCommand {
    /// Show all keys with their fingerprints and expiry dates. Use `integration remove` to remove a key.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Generate a private key inside the cluster.
    Generate {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Name and address in the key, such as `'ACME <files@acme.example>'`.
        #[arg(long)]
        user_id: String,
    },
    /// Add a partner's public key, or one of your private keys.
    Import {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// A key file, as written by `gpg --export` or `gpg --export-secret-keys`.
        file: PathBuf,
        /// Read the passphrase of a private key from the first line of standard input.
        #[arg(long)]
        passphrase_stdin: bool,
    },
    /// Print the public key, for your partners.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
}

async fn store(
    connection: &ConnectionArguments,
    name: &str,
    key: PublicKey,
    private: Option<PrivateKey>,
    format: Format,
) -> Result<()> {
    let password = private.map(|key| key.armored()).transpose()?.map(|text| Password::new(text.as_str()));
    let service = Some(Service::PgpKey(PgpKeySettings { public_key: key.armored()? }));
    let client = connect(connection)?;
    super::service::replace(&client, name, &IntegrationRequest { password, service, ..Default::default() }).await?;
    answer(format, &call(client.integration(name).await)?, |row| format!("{name}: {}", or_dash(row.detail.as_ref())))
}

pub(super) async fn run(command: PgpCommand, format: Format) -> Result<()> {
    match command {
        PgpCommand::List { connection } => {
            let mut rows = call(connect(&connection)?.integrations().await)?;
            rows.retain(|row| row.kind == Integration::PGP_KEY);
            let line =
                |row: &IntegrationView| [row.name.clone(), or_dash(row.detail.as_ref()), or_dash(row.failure.as_ref())];
            answer(format, &rows, |rows| table(["name", "key", "warning"], rows.iter().map(line)))
        }
        PgpCommand::Generate { connection, name, user_id } => {
            let key = PrivateKey::generate(&user_id, flotilla_clock::now_ms())?;
            store(&connection, &name, key.public(), Some(key), format).await
        }
        PgpCommand::Import { connection, name, file, passphrase_stdin } => {
            let (read, place) = (read_file(&file)?, || file.display().to_string());
            // PowerShell saves the output of gpg as UTF-16.
            let armored =
                text::decode(read.bytes()).ok().map(Zeroizing::new).filter(|text| text.contains("-----BEGIN PGP"));
            let bytes = armored.as_ref().map_or(read.bytes(), |text| text.as_bytes());
            if !is_private_key(bytes) {
                return store(&connection, &name, PublicKey::parse(bytes).with_context(place)?, None, format).await;
            }
            let passphrase = passphrase_stdin.then(|| read_line("the passphrase")).transpose()?;
            let key = PrivateKey::parse(bytes, passphrase.as_deref()).with_context(place)?;
            store(&connection, &name, key.public(), Some(key), format).await
        }
        PgpCommand::Export { connection, name } => {
            match call(connect(&connection)?.integration(&name).await)?.service {
                Some(Service::PgpKey(key)) => answer(format, &key, |key| key.public_key.clone()),
                _ => bail!("{name} is not an OpenPGP key"),
            }
        }
    }
}
