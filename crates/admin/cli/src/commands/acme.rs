//! `flotilla acme`

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand, ValueEnum};
use flotilla_api::{
    AcmeCertificateRequest, AcmeCertificateView, AcmeChallengeName, AcmeExternalAccountRequest, Password,
};
use serde_json::json;

use super::added::Saving;
use super::call;
use super::dropped::{self, Dropped};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};
use crate::saved_text::read_text;

#[derive(Debug, Subcommand)]
pub(crate) enum AcmeCommand {
    /// Order a certificate from a public CA and renew it automatically. By ordering, you agree to the CA's terms of service.
    #[command(alias = "set")]
    Order(AcmeOrderArguments),
    /// Like `order`, but refuses a certificate name that has already been ordered.
    Add(AcmeOrderArguments),
    /// Show the certificates ordered from public CAs, and their status.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one certificate, including the CA's reason if it refused the order.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        alias: String,
    },
    /// Order a new certificate now, with a new key.
    Renew {
        #[command(flatten)]
        connection: ConnectionArguments,
        alias: String,
    },
    /// Stop renewing a certificate. The nodes keep it until it expires.
    #[command(alias = "forget")]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        alias: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AcmeOrderArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// The name under which each node stores the certificate.
    #[arg(long)]
    pub(crate) alias: String,
    /// The CA's directory, such as https://acme-v02.api.letsencrypt.org/directory.
    #[arg(long, value_name = "URL")]
    pub(crate) directory: String,
    /// DNS name or IP address that partners connect to; may be repeated.
    #[arg(long = "name", value_name = "NAME", required = true)]
    pub(crate) names: Vec<String>,
    /// E-mail address for the CA; may be repeated.
    #[arg(long = "contact", value_name = "ADDRESS")]
    pub(crate) contacts: Vec<String>,
    /// How the CA validates the names.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) challenge: AcmeChallengeArgument,
    /// Certificate profile of the CA, such as shortlived. [default: the CA's default; for an IP address, shortlived if the CA offers it]
    #[arg(long, value_name = "NAME")]
    pub(crate) certificate_profile: Option<String>,
    /// Key ID of an external account, for CAs that require one.
    #[arg(long, value_name = "ID", requires = "external_account_key")]
    pub(crate) external_account: Option<String>,
    /// File with the external account's key, as provided by the CA.
    #[arg(long, value_name = "FILE", requires = "external_account")]
    pub(crate) external_account_key: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum AcmeChallengeArgument {
    /// With a TLS handshake on the partners' port, which the CA must reach on port 443.
    #[default]
    #[value(name = "tls-alpn-01")]
    TlsAlpn01,
    /// Over plain HTTP on the nodes' `gateway.acme_listen`, which the CA must reach on port 80.
    #[value(name = "http-01")]
    Http01,
}

/// Far larger than any key.
const KEY_MAX_BYTES: u64 = 64 * 1024;

pub(super) async fn run(command: AcmeCommand, format: Format) -> Result<()> {
    match command {
        AcmeCommand::Order(arguments) => order(arguments, Saving::Set, format).await,
        AcmeCommand::Add(arguments) => order(arguments, Saving::Add, format).await,
        AcmeCommand::List { connection, list } => {
            list.print(format, call(connect(&connection)?.acme_certificates().await)?, table_of)
        }
        AcmeCommand::Show { connection, alias } => {
            answer(format, &call(connect(&connection)?.acme_certificate(&alias).await)?, one)
        }
        AcmeCommand::Renew { connection, alias } => {
            let done = call(connect(&connection)?.renew_acme_certificate(&alias).await)?;
            answer(format, &done, |_| {
                format!("a new certificate for {alias} is being ordered: see 'flotilla acme show {alias}'")
            })
        }
        AcmeCommand::Remove { connection, alias } => {
            let done = call(connect(&connection)?.forget_acme_certificate(&alias).await)?;
            answer(format, &done, |_| {
                format!("{alias} is no longer renewed; the nodes keep the certificate until it expires")
            })
        }
    }
}

async fn order(arguments: AcmeOrderArguments, saving: Saving, format: Format) -> Result<()> {
    let AcmeOrderArguments { connection, alias, directory, names, contacts, challenge, .. } = arguments;
    let external_account = match (arguments.external_account, arguments.external_account_key) {
        (Some(key_id), Some(file)) => {
            let key = read_text(&file, KEY_MAX_BYTES)?;
            Some(AcmeExternalAccountRequest { key_id, key: Password::new(key.trim()) })
        }
        _ => None,
    };
    let challenge = match challenge {
        AcmeChallengeArgument::TlsAlpn01 => AcmeChallengeName::TlsAlpn01,
        AcmeChallengeArgument::Http01 => AcmeChallengeName::Http01,
    };
    let profile = arguments.certificate_profile;
    let request =
        AcmeCertificateRequest { directory_url: directory, names, contacts, challenge, external_account, profile };
    let client = connect(&connection)?;
    // The operation takes no precondition.
    if saving == Saving::Add {
        let exists = call(client.acme_certificates().await)?.iter().any(|row| row.alias == alias);
        ensure!(!exists, "the certificate {alias} already exists: change it with 'flotilla acme order'");
    }
    let former = dropped::stored(client.acme_certificate(&alias).await)?;
    let parts = former.map(|former| lost_settings(&former, &request)).unwrap_or_default();
    let loss = Dropped::ask(&format!("the certificate {alias}"), parts, dropped::ALL_SETTINGS)?;
    let done = loss.report(call(client.order_acme_certificate(&alias, &request).await))?;
    answer(format, &done, |_| format!("the certificate {alias} is being ordered: see 'flotilla acme show {alias}'"))
}

fn lost_settings(old: &AcmeCertificateView, new: &AcmeCertificateRequest) -> Vec<String> {
    let names: Vec<String> = new.names.iter().map(|name| name.trim_end_matches('.').to_ascii_lowercase()).collect();
    let external_account = new.external_account.as_ref().map(|account| &account.key_id);
    let old = json!({
        "--directory": old.directory_url, "--name": old.names, "--contact": old.contacts,
        "--challenge": old.challenge, "--certificate-profile": old.profile, "--external-account": old.external_account_key_id,
    });
    let new = json!({
        "--directory": new.directory_url, "--name": names, "--contact": new.contacts,
        "--challenge": new.challenge, "--certificate-profile": new.profile, "--external-account": external_account,
    });
    dropped::of_settings(&old, &new)
}

fn state(view: &AcmeCertificateView) -> String {
    match (&view.failure, &view.not_after) {
        (Some(failure), _) => format!("refused, next try {}", failure.next_try_at),
        (None, Some(_)) => "issued".to_owned(),
        (None, None) => "being ordered".to_owned(),
    }
}

fn table_of(rows: &[AcmeCertificateView]) -> Table {
    let row = |view: &AcmeCertificateView| {
        [view.alias.clone(), view.names.join(" "), state(view), or_dash(view.not_after), or_dash(view.renewal_at)]
    };
    Table::new(["alias", "names", "state", "expires", "renewal"], rows.iter().map(row))
}

fn one(view: &AcmeCertificateView) -> String {
    let nodes: Vec<String> = view.nodes.iter().map(ToString::to_string).collect();
    let mut text = format!(
        "alias      {}\nstate      {}\nnames      {}\nCA         {}\ncontacts   {}\nexpires    {}\nrenewal    {}\nSHA-256    {}\n\
         nodes      {}",
        view.alias,
        state(view),
        view.names.join(" "),
        view.directory_url,
        or_dash(Some(view.contacts.join(" ")).filter(|text| !text.is_empty())),
        or_dash(view.not_after),
        or_dash(view.renewal_at),
        or_dash(view.fingerprint.as_ref()),
        or_dash(Some(nodes.join(" ")).filter(|text| !text.is_empty())),
    );
    if let Some(profile) = &view.profile {
        text += &format!("\nprofile    {profile}");
    }
    if let Some(failure) = &view.failure {
        text += &format!(
            "\nfailures   {}, the last at {}\nreason     {}",
            failure.count, failure.failed_at, failure.reason
        );
    }
    text
}
