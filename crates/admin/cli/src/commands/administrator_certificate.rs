//! `flotilla admin certificate`

use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Subcommand;
use flotilla_api::{AdministratorCertificateRequest, AdministratorCertificateView};
use flotilla_pki::{CertificateError, certificates_to_pem, read_certificates};

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum AdministratorCertificateCommand {
    /// Show an administrator's client certificates.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Register a client certificate with which the administrator can log in.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// PEM file with the certificate, without its key. If it holds a chain, the first certificate is used.
        file: PathBuf,
        /// The purpose of the certificate.
        #[arg(long)]
        description: Option<String>,
    },
    /// Remove a client certificate.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// SHA-256 of the certificate, as shown by `list`.
        fingerprint: String,
    },
}

pub(super) async fn run(command: AdministratorCertificateCommand, format: Format) -> Result<()> {
    match command {
        AdministratorCertificateCommand::List { connection, name, list } => {
            list.print(format, call(connect(&connection)?.administrator_certificates(&name).await)?, table_of)
        }
        AdministratorCertificateCommand::Add { connection, name, file, description } => {
            let text = std::fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
            let certificate_pem = certificates_of(&text).with_context(|| file.display().to_string())?;
            let request = AdministratorCertificateRequest { certificate_pem, description };
            let view = call(connect(&connection)?.add_administrator_certificate(&name, &request).await)?;
            answer(format, &view, |view| {
                format!(
                    "certificate {} ({}) can be used to log in as {name} until {}",
                    view.fingerprint, view.subject, view.not_after
                )
            })
        }
        AdministratorCertificateCommand::Remove { connection, name, fingerprint } => {
            let client = connect(&connection)?;
            let done = call(client.remove_administrator_certificate(&name, &fingerprint).await)?;
            answer(format, &done, |_| format!("certificate {fingerprint} is no longer accepted"))
        }
    }
}

/// Extracts only the certificates, since a private key in the file must not leave this host.
fn certificates_of(file: &[u8]) -> Result<String, CertificateError> {
    read_certificates(file).map(|certificates| certificates_to_pem(&certificates))
}

fn table_of(rows: &[AdministratorCertificateView]) -> Table {
    let line = |row: &AdministratorCertificateView| {
        [
            row.fingerprint.clone(),
            row.subject.clone(),
            if row.is_refused { "refused: former staff may hold it".to_owned() } else { row.not_after.to_string() },
            row.created_by.clone(),
            row.description.clone(),
        ]
    };
    Table::new(["SHA-256", "subject", "good until", "registered by", "for"], rows.iter().map(line))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use flotilla_pki::{Authority, AuthorityParameters, KeyAlgorithm};

    use super::*;

    #[test]
    fn a_private_key_in_the_file_is_not_sent() {
        let common_name = "ada".to_owned();
        let lifetime = Duration::from_secs(60);
        let parameters = AuthorityParameters { common_name, lifetime, algorithm: KeyAlgorithm::default() };
        let made = Authority::generate(&parameters).unwrap();
        let certificate = made.certificate_pem();
        let key = made.key().to_pem();
        let file = format!("{}{certificate}text\n{certificate}", key.as_str());
        assert_eq!(certificates_of(file.as_bytes()).unwrap(), certificate.repeat(2));
        assert_eq!(certificates_of(key.as_bytes()), Err(CertificateError::NoCertificate));
    }
}
