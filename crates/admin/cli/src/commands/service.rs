//! Saves and changes the settings and secrets of integrations, for `flotilla integration` and the nouns of single kinds.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use flotilla_api::{
    Done, IntegrationPatch, IntegrationRequest, IntegrationView, Password, SecretChanges, SecretPart, Service,
};
use flotilla_client::Client;
use flotilla_config::text;
use flotilla_model::Integration;
use flotilla_settings::Settings;
use serde_json::{Value, json};

use super::added::Saving;
use super::certificate::read_file;
use super::differences::{self, settings_of, with_heading};
use super::dropped::{self, Dropped};
use super::integration::{IntegrationNoun, read_authorities};
use super::{call, settings};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::exit::{USAGE, coded};
use crate::output::{Format, answer, remark};
use crate::saved_text::read_text;
use crate::standard_input::read_line;

const SECRET_BYTES_MAX: u64 = 32 << 10;

#[derive(Debug, Args)]
pub(crate) struct ServiceArguments {
    #[arg(value_parser = Integration::SERVICES)]
    pub(super) kind: String,
    #[command(flatten)]
    pub(super) settings: ServiceSettingArguments,
}

#[derive(Debug, Args)]
pub(crate) struct ServiceSettingArguments {
    #[command(flatten)]
    target: ServiceSecretArguments,
    /// All settings, such as `user=acme`: see `flotilla site settings` or `flotilla integration settings KIND`.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Address, such as `sftp://host/folder`; may be repeated. If one does not respond, the next is tried.
    #[arg(long = "server", value_name = "URL")]
    servers: Vec<String>,
    /// PEM file with the CA of the servers' certificates, if the system does not trust it.
    #[arg(long)]
    server_ca: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct ChangeArguments {
    #[command(flatten)]
    target: ServiceSecretArguments,
    /// The settings to change, such as `skip_checksum=true`. A list is replaced as a whole.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Reset a setting to its default; may be repeated.
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    /// Address that replaces the stored ones; may be repeated.
    #[arg(long = "server", value_name = "URL")]
    servers: Vec<String>,
    /// PEM file with the CA of the servers' certificates, replacing the stored one.
    #[arg(long)]
    server_ca: Option<PathBuf>,
    /// Remove the stored CA.
    #[arg(long, conflicts_with = "server_ca")]
    no_server_ca: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ServiceSecretArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    name: String,
    /// Read the password or token from the first line of standard input. Without a new secret, the stored one is kept.
    #[arg(long)]
    secret_stdin: bool,
    /// Read the secret from a file, such as a private SSH key.
    #[arg(long, value_name = "FILE", conflicts_with = "secret_stdin")]
    secret_file: Option<PathBuf>,
    /// Store one part of the secret and keep the others; may be repeated. The parts are `password`, `private_key`, `proxy_password`,
    /// `session_token`, `api_key`, `client_certificate` and `scim_token`. With `-` as FILE, a password or token is the next line of standard input.
    #[arg(long = "secret-part", value_name = "PART=FILE", value_parser = part_and_file)]
    secret_parts: Vec<(SecretPart, PathBuf)>,
    /// Remove one part of the secret; may be repeated.
    #[arg(long = "remove-secret-part", value_name = "PART")]
    removed_parts: Vec<SecretPart>,
    /// Read the passphrase of the new SSH key or client certificate from standard input, after the other secrets.
    #[arg(long)]
    passphrase_stdin: bool,
}

fn part_and_file(text: &str) -> Result<(SecretPart, PathBuf)> {
    let (part, file) = text.split_once('=').context("expected PART=FILE, or PART=- for standard input")?;
    Ok((part.parse::<SecretPart>().map_err(anyhow::Error::msg)?, file.into()))
}

fn read_secret(file: &Path) -> Result<Password> {
    Ok(Password::new(read_text(file, SECRET_BYTES_MAX)?.replace("\r\n", "\n").trim_end_matches('\n')))
}

fn read_part(part: SecretPart, file: &Path) -> Result<Password> {
    if part == SecretPart::ClientCertificate {
        let read = read_file(file)?;
        // PKCS#12 is binary.
        let is_binary = read.bytes().starts_with(&[0x30]) && std::str::from_utf8(read.bytes()).is_err();
        let pem = text::decode(read.bytes()).ok().filter(|_| !is_binary);
        return Ok(pem.map_or_else(|| Password::from(&read), Password::new));
    }
    if file == Path::new("-") && !part.is_file() {
        return Ok(Password::new(read_line(&format!("the part {part}"))?));
    }
    // Do not print the name of a missing file: it may be a password typed by mistake.
    ensure!(
        file == Path::new("-") || file.exists(),
        "the file for {part} does not exist; write {part}=FILE or {part}=-"
    );
    read_secret(file)
}

impl ServiceSecretArguments {
    fn has_secrets(&self) -> bool {
        self.secret_stdin
            || self.secret_file.is_some()
            || !self.secret_parts.is_empty()
            || !self.removed_parts.is_empty()
    }

    /// Returns the request with the new secrets.
    fn with_secrets(&self, request: IntegrationRequest) -> Result<IntegrationRequest> {
        let password = match &self.secret_file {
            Some(file) => Some(read_secret(file)?),
            None => self.secret_stdin.then(|| read_line("the secret")).transpose()?.map(Password::new),
        };
        let mut secrets: SecretChanges = self.removed_parts.iter().map(|part| (*part, None)).collect();
        for (part, file) in &self.secret_parts {
            ensure!(secrets.insert(*part, Some(read_part(*part, file)?)).is_none(), "the part {part} is given twice");
        }
        let passphrase = self.passphrase_stdin.then(|| read_line("the passphrase")).transpose()?.map(Password::new);
        Ok(IntegrationRequest { password, secrets, passphrase, ..request })
    }
}

pub(super) fn report_saved(noun: IntegrationNoun, name: &str, done: &Done, format: Format) -> Result<()> {
    super::added::remark_on_kept(done);
    answer(format, done, |_| format!("{name} saved; check it with 'flotilla {} test {name}'", noun.word()))
}

/// Adds an integration, or replaces all of its settings and reports the stored values that were dropped.
pub(super) async fn store(
    noun: IntegrationNoun,
    client: &Client,
    name: &str,
    request: &IntegrationRequest,
    saving: Saving,
) -> Result<Done> {
    if let Some(version) = saving.precondition() {
        let result = client.replace_integration(name, request, version).await;
        return saving.answer(&format!("{} {name:?}", noun.thing()), &noun.change_command(), result);
    }
    let former = dropped::stored(client.integration(name).await)?;
    let missing = former.as_ref().map(|row| lost_by_export(row, request)).unwrap_or_default();
    if !missing.is_empty() {
        let loss = Dropped::ask(name, missing, "the file may be an older export of this key: import the latest one")?;
        return loss.report(call(client.put_integration(name, request).await));
    }
    let advice = match former.as_ref().map(|row| (&row.service, row.has_secret)) {
        // The node refuses to replace a private OpenPGP key with another key, so there is nothing to confirm.
        Some((Some(Service::PgpKey(_)), true)) if matches!(request.service, Some(Service::PgpKey(_))) => {
            return call(client.put_integration(name, request).await);
        }
        Some((Some(Service::PgpKey(_) | Service::As2Identity(_)), true)) => {
            "files that were encrypted for a replaced private key cannot be opened: to keep both keys, use another name"
        }
        Some((Some(Service::PgpKey(_)), false)) => "to keep both keys, use another name",
        _ => "use 'flotilla integration change' to keep the settings that you do not specify",
    };
    let former = former.map(|row| settings_of(&row.into())).unwrap_or_default();
    let parts = dropped::of_settings(&former, &settings_of(&with_certificate(request)));
    let loss = Dropped::ask(name, parts, advice)?;
    loss.report(call(client.put_integration(name, request).await))
}

/// The parts of a stored OpenPGP key that another export of the same key lacks.
fn lost_by_export(view: &IntegrationView, request: &IntegrationRequest) -> Vec<String> {
    let key_of = |service: Option<&Service>| match service {
        Some(Service::PgpKey(key)) => flotilla_openpgp::PublicKey::parse(key.public_key.as_bytes()).ok(),
        _ => None,
    };
    let keys = key_of(view.service.as_ref()).zip(key_of(request.service.as_ref()));
    keys.map(|(stored, export)| stored.missing_from(&export)).unwrap_or_default()
}

/// Completes an AS2 identity with the certificate in its key file, as the node will.
fn with_certificate(request: &IntegrationRequest) -> IntegrationRequest {
    let mut completed = request.clone();
    if let Some(Service::As2Identity(identity)) = &mut completed.service
        && let Some(file) = &request.password
    {
        // The node explains why a file cannot be opened.
        let _ = flotilla_integrations::open_as2_identity(identity, file, request.passphrase.as_ref());
    }
    completed
}

/// The entries, keys and certificates that a patch drops by giving new ones.
fn lost_by_patch(view: &IntegrationView, patch: &IntegrationPatch) -> Vec<String> {
    let mut given = patch.service.get(&view.kind).and_then(Value::as_object).cloned().unwrap_or_default();
    given.extend(patch.directory.clone());
    given.extend(patch.sign_on.clone());
    given.insert("urls".to_owned(), json!(patch.urls));
    given.insert("authorities_pem".to_owned(), json!(patch.authorities_pem));
    let mut former = settings_of(&view.clone().into());
    former.retain(|name, _| match given.get(name.as_str()) {
        Some(Value::Array(entries)) => !entries.is_empty(),
        Some(Value::String(text)) => text.contains("-----BEGIN"),
        _ => false,
    });
    dropped::of_settings(&former, &given)
}

/// Moves the addresses among the `KEY=VALUE` words to those of `--server`.
fn take_addresses(words: &mut Vec<String>, servers: &mut Vec<String>) {
    let is_address = |word: &mut String| word.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('='));
    servers.extend(words.extract_if(.., is_address));
}

pub(super) async fn save(
    noun: IntegrationNoun,
    kind: &str,
    arguments: ServiceSettingArguments,
    saving: Saving,
    format: Format,
) -> Result<()> {
    let ServiceSettingArguments { target, settings: mut words, servers: mut urls, server_ca } = arguments;
    take_addresses(&mut words, &mut urls);
    let service = Some(Service::from_pairs(kind, &settings::pairs(kind, &words)?)?);
    let authorities_pem = read_authorities(server_ca.as_deref())?;
    let request = target.with_secrets(IntegrationRequest { urls, authorities_pem, service, ..Default::default() })?;
    let client = connect(&target.connection)?;
    let done = store(noun, &client, &target.name, &request, saving).await?;
    read_back(&client, &target.name).await;
    report_saved(noun, &target.name, &done, format)
}

/// Reads an integration that has been saved, and prints its warnings. The change has been made, so a failure must not fail the command.
async fn read_back(client: &Client, name: &str) -> Option<IntegrationView> {
    let view = client.integration(name).await.ok()?;
    for warning in &view.warnings {
        remark(&format!("warning: {warning}"));
    }
    Some(view)
}

pub(super) async fn set_secret(target: &ServiceSecretArguments, format: Format) -> Result<()> {
    ensure!(target.has_secrets(), "specify --secret-stdin, --secret-file, --secret-part or --remove-secret-part");
    // Read the settings after the secret, because typing a secret takes time.
    let IntegrationRequest { password, secrets, passphrase, .. } = target.with_secrets(IntegrationRequest::default())?;
    let client = connect(&target.connection)?;
    let view = call(client.integration(&target.name).await)?;
    let version = view.version;
    let request = IntegrationRequest { password, secrets, passphrase, ..view.into() };
    let done = call(client.replace_integration(&target.name, &request, version).await)?;
    report_saved(IntegrationNoun::Integration, &target.name, &done, format)
}

impl ChangeArguments {
    fn patch(&self, view: &IntegrationView) -> Result<IntegrationPatch> {
        let authorities = self.server_ca.as_deref().map(|file| read_authorities(Some(file))).transpose()?;
        let mut patch = IntegrationPatch {
            urls: Some(self.servers.clone()).filter(|urls| !urls.is_empty()),
            authorities_pem: (authorities.is_some() || self.no_server_ca).then_some(authorities),
            ..IntegrationPatch::default()
        };
        if self.settings.is_empty() && self.unset.is_empty() {
            return Ok(patch);
        }
        let settings = Settings::of_integration(&view.kind)
            .context("use 'flotilla edge set' to change the settings of an Edge")?;
        let values = settings.patch(&settings.pairs(&self.settings)?, &self.unset)?;
        match (&view.directory, &view.sign_on) {
            (Some(_), _) => patch.directory = values,
            (_, Some(_)) => patch.sign_on = values,
            _ => patch.service = [(view.kind.clone(), values.into())].into_iter().collect(),
        }
        Ok(patch)
    }
}

pub(super) async fn change(noun: IntegrationNoun, mut arguments: ChangeArguments, format: Format) -> Result<()> {
    take_addresses(&mut arguments.settings, &mut arguments.servers);
    let client = connect(&arguments.target.connection)?;
    let name = &arguments.target.name;
    let before = noun.find(&client, name).await?;
    let patch = arguments.patch(&before)?;
    if patch == IntegrationPatch::default() && !arguments.target.has_secrets() {
        return Err(coded(USAGE, "specify the settings to change, such as skip_checksum=true"));
    }
    let IntegrationRequest { password, secrets, passphrase, .. } =
        arguments.target.with_secrets(IntegrationRequest::default())?;
    let patch = IntegrationPatch { password, secrets, passphrase, ..patch };
    let loss = Dropped::ask(name, lost_by_patch(&before, &patch), dropped::WHOLE_LIST)?;
    let done = loss.report(call(client.patch_integration(name, &patch).await))?;
    super::added::remark_on_kept(&done);
    if before.kind == "scanner" {
        remark(&format!("a scanner may pass large files unexamined: check it with 'flotilla integration test {name}'"));
    }
    let after = read_back(&client, name).await;
    let after =
        after.map(|view| IntegrationRequest { password: patch.password, secrets: patch.secrets, ..view.into() });
    let lines = after.map(|after| differences::of_integration(Some(&before.into()), Some(&after)));
    answer(format, &done, |_| with_heading(format!("{name} changed"), &lines.unwrap_or_default()))
}
