//! `flotilla integration set` and `set-secret`

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use flotilla_client::api::{IntegrationRequest, IntegrationView, Password, Service};
use flotilla_model::Integration;

use super::integration::read_authorities;
use super::{call, settings};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};
use crate::saved_text::read_text;
use crate::standard_input::read_line;

const SECRET_BYTES_MAX: u64 = 32 << 10;

#[derive(Debug, Args)]
pub(crate) struct ServiceArguments {
    #[arg(value_parser = Integration::SERVICES)]
    kind: String,
    #[command(flatten)]
    target: ServiceSecretArguments,
    /// All settings, such as `user=acme`: see `flotilla integration settings KIND`.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Address, such as `sftp://host/folder`; may be repeated. The next one is tried when one does not answer.
    #[arg(long = "server", value_name = "URL")]
    servers: Vec<String>,
    /// PEM file with the CA of the servers' certificates, if the system does not trust it.
    #[arg(long)]
    server_ca: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct ServiceSecretArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    name: String,
    /// Read the password or token from the first line of standard input. Without a new secret, the stored one is kept.
    #[arg(long)]
    secret_stdin: bool,
    /// Read the secret from a file, such as a private SSH key without a passphrase.
    #[arg(long, value_name = "FILE", conflicts_with = "secret_stdin")]
    secret_file: Option<PathBuf>,
}

impl ServiceSecretArguments {
    async fn put(&self, request: IntegrationRequest, format: Format) -> Result<()> {
        let password = match &self.secret_file {
            Some(file) => {
                Some(Password::new(read_text(file, SECRET_BYTES_MAX)?.replace("\r\n", "\n").trim_end_matches('\n')))
            }
            None => self.secret_stdin.then(|| read_line("the secret")).transpose()?.map(Password::new),
        };
        let name = &self.name;
        let done =
            call(connect(&self.connection)?.put_integration(name, &IntegrationRequest { password, ..request }).await)?;
        answer(format, &done, |_| format!("{name} is set; check it with 'flotilla integration test {name}'"))
    }
}

pub(super) async fn set(arguments: ServiceArguments, format: Format) -> Result<()> {
    let service = Some(Service::from_pairs(&arguments.kind, &settings::pairs(&arguments.kind, &arguments.settings)?)?);
    let authorities_pem = read_authorities(arguments.server_ca.as_deref())?;
    arguments
        .target
        .put(IntegrationRequest { urls: arguments.servers, authorities_pem, service, ..Default::default() }, format)
        .await
}

pub(super) async fn set_secret(target: &ServiceSecretArguments, format: Format) -> Result<()> {
    ensure!(target.secret_stdin || target.secret_file.is_some(), "give --secret-stdin or --secret-file");
    let IntegrationView { urls, authorities_pem, directory, sign_on, edge, service, .. } =
        call(connect(&target.connection)?.integration(&target.name).await)?;
    target
        .put(IntegrationRequest { urls, authorities_pem, password: None, directory, sign_on, edge, service }, format)
        .await
}
