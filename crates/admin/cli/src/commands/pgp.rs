//! `flotilla pgp`. Keys are integrations; these commands read and write the files that OpenPGP programs use.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use flotilla_api::{IntegrationRequest, IntegrationView, Password, Service};
use flotilla_config::{PgpKeySettings, text};
use flotilla_openpgp::{PrivateKey, PublicKey, is_private_key};
use zeroize::Zeroizing;

use super::added::Saving;
use super::certificate::read_file;
use super::integration::{IntegrationNoun, IntegrationTarget};
use super::{call, service};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};
use crate::standard_input::read_line;

#[derive(Debug, Subcommand)]
pub(crate) enum PgpCommand {
    /// Show all keys with their fingerprints and expiry dates.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one key with its fingerprint and expiry date.
    Show(IntegrationTarget),
    /// Add a partner's public key, or one of your private keys.
    Add(PgpImportArguments),
    /// Generate a private key inside the cluster. It replaces a public key of the same name, but no private key.
    Generate {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Name and address in the key, such as `'ACME <files@acme.example>'`.
        #[arg(long)]
        user_id: String,
    },
    /// Replace a key with the one in a file, or add it.
    #[command(alias = "set")]
    Import(PgpImportArguments),
    /// Print the public key, for your partners.
    Export(IntegrationTarget),
    /// Remove a key that nothing uses. A private key cannot be brought back.
    Remove(IntegrationTarget),
}

#[derive(Debug, Args)]
pub(crate) struct PgpImportArguments {
    #[command(flatten)]
    target: IntegrationTarget,
    /// A key file, as written by `gpg --export` or `gpg --export-secret-keys`.
    file: PathBuf,
    /// Read the passphrase of a private key from the first line of standard input.
    #[arg(long)]
    passphrase_stdin: bool,
}

async fn store(
    target: &IntegrationTarget,
    key: PublicKey,
    private: Option<PrivateKey>,
    saving: Saving,
    format: Format,
) -> Result<()> {
    let password = private.map(|key| key.armored()).transpose()?.map(|text| Password::new(text.as_str()));
    let service = Some(Service::PgpKey(PgpKeySettings { public_key: key.armored()? }));
    let client = connect(&target.connection)?;
    let name = &target.name;
    let request = IntegrationRequest { password, service, ..Default::default() };
    service::store(IntegrationNoun::Pgp, &client, name, &request, saving).await?;
    answer(format, &call(client.integration(name).await)?, one)
}

async fn import(arguments: PgpImportArguments, saving: Saving, format: Format) -> Result<()> {
    let PgpImportArguments { target, file, passphrase_stdin } = arguments;
    let read = read_file(&file)?;
    let place = || file.display().to_string();
    // PowerShell saves the output of gpg as UTF-16.
    let armored = text::decode(read.bytes()).ok().map(Zeroizing::new).filter(|text| text.contains("-----BEGIN PGP"));
    let bytes = armored.as_ref().map_or(read.bytes(), |text| text.as_bytes());
    if !is_private_key(bytes) {
        return store(&target, PublicKey::parse(bytes).with_context(place)?, None, saving, format).await;
    }
    let passphrase = passphrase_stdin.then(|| read_line("the passphrase")).transpose()?;
    let key = PrivateKey::parse(bytes, passphrase.as_deref()).with_context(place)?;
    store(&target, key.public(), Some(key), saving, format).await
}

pub(super) async fn run(command: PgpCommand, format: Format) -> Result<()> {
    let noun = IntegrationNoun::Pgp;
    match command {
        PgpCommand::List { connection, list } => list.print(format, noun.rows(&connection).await?, table_of),
        PgpCommand::Show(target) => {
            let row = noun.find(&connect(&target.connection)?, &target.name).await?;
            let warning = row.failure.as_ref().map(|failure| format!("\nwarning: {failure}")).unwrap_or_default();
            answer(format, &row, |row| one(row) + &warning)
        }
        PgpCommand::Add(arguments) => import(arguments, Saving::Add, format).await,
        PgpCommand::Generate { connection, name, user_id } => {
            let key = PrivateKey::generate(&user_id, flotilla_clock::now_ms())?;
            store(&IntegrationTarget { connection, name }, key.public(), Some(key), Saving::Set, format).await
        }
        PgpCommand::Import(arguments) => import(arguments, Saving::Set, format).await,
        PgpCommand::Export(IntegrationTarget { connection, name }) => {
            match call(connect(&connection)?.integration(&name).await)?.service {
                Some(Service::PgpKey(key)) => answer(format, &key, |key| key.public_key.clone()),
                _ => bail!("{name} is not an OpenPGP key"),
            }
        }
        PgpCommand::Remove(target) => noun.remove(&target, format).await,
    }
}

fn one(row: &IntegrationView) -> String {
    format!("{}: {}", row.name, or_dash(row.detail.as_ref()))
}

fn table_of(rows: &[IntegrationView]) -> Table {
    let line = |row: &IntegrationView| [row.name.clone(), or_dash(row.detail.as_ref()), or_dash(row.failure.as_ref())];
    Table::new(["name", "key", "warning"], rows.iter().map(line))
}
