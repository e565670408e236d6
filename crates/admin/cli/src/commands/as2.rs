//! `flotilla as2`. Partners and identities are integrations; these commands add what files of certificates and keys need.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{As2CertificateView, IntegrationRequest, IntegrationView, NewAs2Identity, Password, Service};
use flotilla_client::Client;
use flotilla_model::Integration;
use flotilla_pki::{certificates_to_pem, read_certificates};

use super::certificate::read_file;
use super::integration::{IntegrationNoun, IntegrationTarget, SitePauseArguments, read_authorities};
use super::service::{self, ChangeArguments};
use super::{call, settings, sheet};
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, remark};
use crate::standard_input::read_line;

/// A shorter start of a fingerprint could select a certificate by accident.
const FINGERPRINT_DIGITS_MIN: usize = 8;

#[derive(Debug, Args)]
pub(crate) struct As2PartnerArguments {
    #[command(flatten)]
    target: IntegrationTarget,
    /// Further settings, such as `receipt=async`: see `flotilla integration settings as2-partner`.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// The partner's AS2 name. Names are case-sensitive.
    #[arg(long, value_name = "NAME")]
    their_name: String,
    /// Your AS2 name.
    #[arg(long, value_name = "NAME")]
    our_name: String,
    /// The partner's AS2 URL; may be repeated. Omit it for a partner that only sends.
    #[arg(long = "server", value_name = "URL")]
    servers: Vec<String>,
    /// The partner's certificate, as PEM, DER or PKCS#7; may be repeated.
    #[arg(long = "certificate", value_name = "FILE")]
    certificates: Vec<PathBuf>,
    /// The account that receives the partner's files. [default: a new account with the partner's name]
    #[arg(long)]
    account: Option<String>,
    /// One of your identities; may be repeated. [default: those of another partner with the same --our-name, or a new one]
    #[arg(long = "identity", value_name = "NAME")]
    identities: Vec<String>,
    /// PEM file with the CA of the partner's HTTPS server, if the system does not trust it.
    #[arg(long)]
    server_ca: Option<PathBuf>,
    /// Read the password for the partner's server from the first line of standard input. Needs the setting `user=NAME`.
    #[arg(long)]
    secret_stdin: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum As2Command {
    /// Show all partners and identities.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show the settings and certificates of a partner or an identity.
    Show(IntegrationTarget),
    /// Add a partner and, if needed, its account and your identity.
    Add(Box<As2PartnerArguments>),
    /// Change settings, addresses or the password of a partner, and keep the rest.
    #[command(alias = "change")]
    Set(Box<ChangeArguments>),
    /// Test the connection from every node to a partner.
    Test(IntegrationTarget),
    /// Make files wait instead of sending them to a partner. The partner's own messages are still accepted.
    Pause(SitePauseArguments),
    /// End the pause of a partner, and send its waiting files in their order.
    Resume(IntegrationTarget),
    /// Remove a partner or an identity that nothing uses. A partner's account and its files stay.
    Remove(IntegrationTarget),
    /// Print the names, addresses, algorithms and certificates that a partner needs.
    Sheet {
        #[command(flatten)]
        target: IntegrationTarget,
        /// Write the sheet to this file, which must not exist yet.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Add a certificate to a partner, and keep its other ones.
    AddCertificate {
        #[command(flatten)]
        target: IntegrationTarget,
        /// PEM, DER or PKCS#7.
        file: PathBuf,
    },
    /// Remove one of a partner's certificates.
    RemoveCertificate {
        #[command(flatten)]
        target: IntegrationTarget,
        /// The SHA-256 fingerprint, or at least its first 8 digits.
        fingerprint: String,
    },
    /// Print the certificate of an identity, or those of a partner, as PEM.
    ExportCertificate(IntegrationTarget),
    /// Generate an identity inside the cluster: a key with a self-signed certificate.
    GenerateIdentity {
        #[command(flatten)]
        target: IntegrationTarget,
        /// The name in the certificate, such as your company or your AS2 name.
        #[arg(long, value_name = "NAME")]
        common_name: String,
        /// The size of the RSA key: 2048, 3072 or 4096. [default: 2048]
        #[arg(long)]
        bits: Option<u32>,
        /// How long the certificate is valid, in days. [default: 1095]
        #[arg(long, value_parser = units::days_u32)]
        days: Option<u32>,
    },
    /// Add an identity from your own certificate and RSA key.
    ImportIdentity {
        #[command(flatten)]
        target: IntegrationTarget,
        /// PKCS#12 (.p12, .pfx), or PEM with the key.
        file: PathBuf,
        /// The key's certificate, if the file does not contain it.
        #[arg(long, value_name = "FILE")]
        certificate: Option<PathBuf>,
        /// Read the file's passphrase from the first line of standard input.
        #[arg(long)]
        passphrase_stdin: bool,
    },
}

const NOUN: IntegrationNoun = IntegrationNoun::As2;

/// All certificates of the files, as PEM.
fn read_all(files: &[PathBuf]) -> Result<String> {
    let mut pem = String::new();
    for file in files {
        let read = read_certificates(read_file(file)?.bytes()).with_context(|| file.display().to_string())?;
        pem += &certificates_to_pem(&read);
    }
    Ok(pem)
}

fn table_of(rows: &[IntegrationView]) -> Table {
    let line = |row: &IntegrationView| {
        let problem = row.failure.as_ref().or(row.availability.as_ref().map(|availability| &availability.summary));
        [row.name.clone(), row.kind.clone(), or_dash(row.detail.as_ref()), or_dash(problem)]
    };
    Table::new(["name", "kind", "details", "problem"], rows.iter().map(line))
}

fn in_words(view: &IntegrationView) -> String {
    let mut lines = vec![format!("{} {}", view.kind, view.name)];
    lines.extend(view.urls.iter().map(|url| format!("  url: {url}")));
    let settings = view.service.iter().flat_map(Service::pairs).filter(|(name, _)| !name.starts_with("certificate"));
    lines.extend(settings.map(|(name, value)| format!("  {name}: {value}")));
    lines.extend(
        view.as2_certificates.iter().map(|one| format!("  certificate: {}, serial {}", one.in_words(), one.serial)),
    );
    lines.extend(view.warnings.iter().map(|warning| format!("  warning: {warning}")));
    lines.extend(view.failure.iter().map(|problem| format!("  problem: {problem}")));
    lines.join("\n")
}

/// Shows what was stored. `sent` are the partner's certificates in the request.
async fn show_stored(client: &Client, name: &str, sent: &str, format: Format) -> Result<()> {
    let view = NOUN.find(client, name).await.with_context(|| format!("{name} was saved, but cannot be shown"))?;
    if sent.matches("-----BEGIN").count() > view.as2_certificates.len() {
        remark("the certificates of issuers and repeated certificates were not stored");
    }
    if !sent.is_empty() && view.as2_certificates.iter().any(|one| one.issuer != one.subject) {
        remark("the CA's revocation list is not fetched: enter a revocation with 'flotilla cert revoke --serial'");
    }
    answer(format, &view, in_words)
}

async fn add(arguments: As2PartnerArguments, format: Format) -> Result<()> {
    let As2PartnerArguments { target, settings: words, servers: urls, certificates, identities, .. } = arguments;
    let certificates = read_all(&certificates)?;
    let mut pairs = settings::pairs(Integration::AS2_PARTNER, &words)?;
    let given = [
        ("their_name", arguments.their_name),
        ("our_name", arguments.our_name),
        ("account", arguments.account.unwrap_or_default()),
        ("identities", identities.join(",")),
        ("certificates", certificates.clone()),
    ];
    pairs.extend(given.map(|(name, value)| (name.to_owned(), value)));
    let service = Some(Service::from_pairs(Integration::AS2_PARTNER, &pairs)?);
    let authorities_pem = read_authorities(arguments.server_ca.as_deref())?;
    let password = arguments.secret_stdin.then(|| read_line("the password")).transpose()?.map(Password::new);
    let client = connect(&target.connection)?;
    let name = &target.name;
    let request = IntegrationRequest { urls, authorities_pem, password, service, ..IntegrationRequest::default() };
    call(client.add_as2_partner(name, &request).await)?;
    show_stored(&client, name, &certificates, format).await?;
    remark(&format!("confirm the fingerprints with the partner, and send it 'flotilla as2 sheet {name}'"));
    Ok(())
}

/// Replaces a partner's certificates with the PEM text that `change` makes from the stored ones.
async fn change_certificates(
    target: &IntegrationTarget,
    format: Format,
    change: impl FnOnce(&[As2CertificateView]) -> Result<String>,
) -> Result<()> {
    let client = connect(&target.connection)?;
    let name = &target.name;
    let view = NOUN.find(&client, name).await?;
    ensure!(view.kind == Integration::AS2_PARTNER, "{name} is an identity; add a new identity for a new certificate");
    let version = view.version;
    let pem = change(&view.as2_certificates)?;
    let mut request = IntegrationRequest::from(view);
    if let Some(Service::As2Partner(partner)) = &mut request.service {
        partner.certificates.clone_from(&pem);
    }
    call(client.replace_integration(name, &request, version).await)?;
    show_stored(&client, name, &pem, format).await
}

fn pem_of(certificates: &[As2CertificateView]) -> String {
    certificates.iter().map(|certificate| certificate.pem.as_str()).collect()
}

fn without(stored: &[As2CertificateView], fingerprint: &str) -> Result<String> {
    let start = fingerprint.replace(':', "").to_ascii_lowercase();
    ensure!(start.len() >= FINGERPRINT_DIGITS_MIN, "give at least {FINGERPRINT_DIGITS_MIN} digits of the fingerprint");
    let (removed, kept): (Vec<_>, Vec<_>) = stored.iter().cloned().partition(|one| one.fingerprint.starts_with(&start));
    match removed.len() {
        0 => bail!("the partner has no certificate {start}; see 'flotilla as2 show'"),
        1 => Ok(pem_of(&kept)),
        _ => bail!("several fingerprints begin with {start}; give more digits"),
    }
}

pub(super) async fn run(command: As2Command, format: Format) -> Result<()> {
    match command {
        As2Command::List { connection, list } => list.print(format, NOUN.rows(&connection).await?, table_of),
        As2Command::Show(target) => {
            answer(format, &NOUN.find(&connect(&target.connection)?, &target.name).await?, in_words)
        }
        As2Command::Add(arguments) => add(*arguments, format).await,
        As2Command::Set(arguments) => service::change(NOUN, *arguments, format).await,
        As2Command::Test(target) => NOUN.test(&target, format).await,
        As2Command::Pause(arguments) => NOUN.pause(arguments, format).await,
        As2Command::Resume(target) => NOUN.resume(&target, format).await,
        As2Command::Remove(target) => NOUN.remove(&target, format).await,
        As2Command::Sheet { target, out } => {
            sheet::show(&call(connect(&target.connection)?.as2_sheet(&target.name).await)?, out, format)
        }
        As2Command::AddCertificate { target, file } => {
            let new = read_all(&[file])?;
            change_certificates(&target, format, |stored| Ok(pem_of(stored) + &new)).await
        }
        As2Command::RemoveCertificate { target, fingerprint } => {
            change_certificates(&target, format, |stored| without(stored, &fingerprint)).await
        }
        As2Command::ExportCertificate(target) => {
            let view = NOUN.find(&connect(&target.connection)?, &target.name).await?;
            answer(format, &view.as2_certificates, |all| pem_of(all))
        }
        As2Command::GenerateIdentity { target, common_name, bits, days } => {
            let client = connect(&target.connection)?;
            let request = NewAs2Identity { common_name, bits, valid_days: days };
            call(client.generate_as2_identity(&target.name, &request).await)?;
            show_stored(&client, &target.name, "", format).await
        }
        As2Command::ImportIdentity { target, file, certificate, passphrase_stdin } => {
            let file = read_file(&file)?;
            let certificate = read_all(certificate.as_slice())?;
            let passphrase = passphrase_stdin.then(|| read_line("the passphrase")).transpose()?.map(Password::new);
            let request = IntegrationRequest::of_as2_identity(&file, certificate, passphrase);
            let client = connect(&target.connection)?;
            service::store(NOUN, &client, &target.name, &request, super::added::Saving::Set).await?;
            show_stored(&client, &target.name, "", format).await
        }
    }
}
