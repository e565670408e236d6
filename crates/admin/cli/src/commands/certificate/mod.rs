//! `flotilla cert`

pub(crate) mod arguments;
mod files;
mod target;
mod views;

use std::path::Path;

use anyhow::{Context, Result};
use flotilla_api::{
    CertificateView, ExportCertificate, ExportFormat, ExportedCertificate, GenerateCertificate, ImportCertificate,
    ImportReply, RequestCertificate, RevokeCertificate,
};
use serde_json::json;

use super::call;
use crate::cli::KeyStoreArguments;
use crate::commands::certificate::arguments::{CertificateCommand, FileFormat, PasswordArguments, SubjectArguments};
use crate::connection::connect;
use crate::exit::{USAGE, coded};
use crate::output::{Format, answer};

pub(super) use files::read_file;
pub(super) use target::PkiTarget;

pub(super) async fn run(command: CertificateCommand, format: Format) -> Result<()> {
    use CertificateCommand as C;
    match command {
        C::Generate { key_store, alias, shared, subject, lifetime, replace } => {
            let SubjectArguments { common_name, san, key } = subject;
            let request = GenerateCertificate {
                alias: alias.alias,
                node: None,
                is_shared: shared,
                common_name,
                names: san,
                algorithm: key,
                lifetime_s: lifetime.map(|lifetime| lifetime.0),
                replace,
            };
            show("was issued", &PkiTarget::of(&key_store)?.generate(request).await?, format)
        }
        C::List { key_store, list } => list.print(format, PkiTarget::of(&key_store)?.list().await?, views::table_of),
        C::Show { key_store, alias } => {
            answer(format, &PkiTarget::of(&key_store)?.show(alias.text()).await?, views::with_chain)
        }
        C::Export { key_store, alias, out, format: form, password, no_password } => {
            let export = export_of(form, &password, no_password)?;
            export_to(&PkiTarget::of(&key_store)?, &alias.alias, export, &out, format).await
        }
        C::Import { key_store, file, alias, password, no_password, replace } => {
            let contents = read_file(&file)?;
            let password = import_password(&file, contents.bytes(), &password, no_password)?;
            let request = ImportCertificate { alias, node: None, file: contents, password, replace };
            show("was imported", &PkiTarget::of(&key_store)?.import(request).await?, format)
        }
        C::Renew { key_store, alias } => {
            show("was renewed", &PkiTarget::of(&key_store)?.renew(alias.text()).await?, format)
        }
        C::Revoke { key_store, serial, alias, reason, force } => {
            let request = RevokeCertificate { serial, alias, reason, force, node: None };
            revoke(&key_store, request, format).await
        }
        C::Revocations { connection } => {
            let rows = call(connect(&connection)?.revocations().await)?;
            answer(format, &rows, |rows| views::revocations(rows))
        }
        C::Remove { key_store, alias } => {
            PkiTarget::of(&key_store)?.delete(alias.text()).await?;
            answer(format, &json!({ "deleted": alias.text() }), |_| format!("{} deleted", alias.text()))
        }
        C::Csr { key_store, alias, cancel: true, .. } => {
            PkiTarget::of(&key_store)?.delete_request(&alias.alias).await?;
            let given_up = |_: &_| format!("the request for {} was cancelled", alias.alias);
            answer(format, &json!({ "cancelled": alias.alias }), given_up)
        }
        C::Csr { key_store, alias, subject, out, cancel: false } => {
            let SubjectArguments { common_name, san, key } = subject;
            let request =
                RequestCertificate { alias: alias.alias, node: None, common_name, names: san, algorithm: key };
            request_to(&PkiTarget::of(&key_store)?, request, out.as_deref(), format).await
        }
        C::Requests { key_store } => {
            answer(format, &PkiTarget::of(&key_store)?.requests().await?, |rows| views::requests(rows))
        }
        C::ImportReply { key_store, alias, file } => {
            let reply = ImportReply { alias: alias.alias, node: None, file: read_file(&file)? };
            show("was taken", &PkiTarget::of(&key_store)?.import_reply(reply).await?, format)
        }
    }
}

fn show(what: &str, view: &CertificateView, format: Format) -> Result<()> {
    answer(format, view, |view| format!("{} {what}\n{}", view.alias, views::one(view)))
}

async fn export_to(
    target: &PkiTarget,
    alias: &str,
    export: ExportCertificate,
    out: &Path,
    format: Format,
) -> Result<()> {
    let exported = target.export(alias, export).await?;
    files::write_new(out, exported.file.bytes())?;
    // Write the key only to the file, because printed output ends up in logs.
    let told = ExportedCertificate { file: Default::default(), ..exported };
    answer(format, &told, |told| format!("{} (SHA-256 {}) written to {}", told.alias, told.fingerprint, out.display()))
}

fn export_of(form: FileFormat, password: &PasswordArguments, no_password: bool) -> Result<ExportCertificate> {
    let format = match form {
        FileFormat::P12 => ExportFormat::Pkcs12,
        FileFormat::P12Legacy => ExportFormat::Pkcs12Legacy,
        FileFormat::Pem => ExportFormat::Pem,
    };
    if no_password && form != FileFormat::Pem {
        return Err(coded(USAGE, "PKCS#12 needs a password; only --format pem works without one"));
    }
    let password = if no_password { None } else { Some(files::password(password)?) };
    Ok(ExportCertificate { format, password })
}

fn import_password(
    file: &Path,
    contents: &[u8],
    password: &PasswordArguments,
    no_password: bool,
) -> Result<Option<flotilla_api::Password>> {
    if no_password {
        // PKCS#12 always has a password. Some CAs and tools leave it empty.
        let is_pem = contents.windows(10).any(|window| window == b"-----BEGIN");
        return Ok((!is_pem).then(|| flotilla_api::Password::new("")));
    }
    if let Some(file) = &password.file_password {
        return files::password_in(file).map(Some);
    }
    if file == Path::new("-") {
        let both = "the file is read from standard input, so provide its password with --file-password";
        return Err(coded(USAGE, both));
    }
    files::password(password).map(Some)
}

async fn request_to(target: &PkiTarget, request: RequestCertificate, out: Option<&Path>, format: Format) -> Result<()> {
    let view = target.request(request).await?;
    if let Some(warning) = &view.warning {
        warn(warning);
    }
    let Some(out) = out else { return answer(format, &view, |view| view.request_pem.clone()) };
    std::fs::write(out, &view.request_pem).with_context(|| format!("cannot write {}", out.display()))?;
    answer(format, &view, |view| format!("the request for {} is in {}", view.alias, out.display()))
}

/// Prints to standard error, because standard output may be redirected to a file.
#[expect(clippy::print_stderr, reason = "for a person at a terminal")]
fn warn(text: &str) {
    eprintln!("warning: {text}");
}

async fn revoke(key_store: &KeyStoreArguments, mut request: RevokeCertificate, format: Format) -> Result<()> {
    let PkiTarget::Cluster(client, node) = PkiTarget::of(key_store)? else {
        return Err(coded(USAGE, "revocations are stored in the cluster's log, not in a node's folder"));
    };
    if request.alias.is_some() {
        request.node = match node {
            Some(node) => Some(node),
            None => Some(call(client.status().await)?.node),
        };
    }
    let done = call(client.revoke_certificate(&request).await)?;
    if request.serial.is_some() {
        crate::output::remark(
            "this applies to the serial number under every CA: replace other certificates that have it",
        );
    }
    answer(format, &done, |_| "revoked".to_owned())
}
