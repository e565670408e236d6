//! `flotilla ca`

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Subcommand;
use flotilla_api::{AuthorityView, GenerateAuthority, RenewAuthority};
use flotilla_pki::{KeyAlgorithm, certificates_to_pem, read_certificates};
use serde_json::json;

use super::certificate::{PkiTarget, read_file};
use crate::cli::{KeyStoreArguments, Lifetime};
use crate::exit::{CHECK_FAILED, coded};
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, print, remark};

#[derive(Debug, Subcommand)]
pub(crate) enum AuthorityCommand {
    /// Create the internal CA of a node that has none.
    Generate {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Common name. [default: derived from the node's name]
        #[arg(long)]
        common_name: Option<String>,
        /// Key type: ecdsa-p256, ecdsa-p384, ed25519, rsa-2048, rsa-3072, rsa-4096.
        #[arg(long, default_value = "ecdsa-p256")]
        key: KeyAlgorithm,
        /// Validity period, such as 3650d, 12h, 30m or 90s.
        #[arg(long)]
        lifetime: Option<Lifetime>,
    },
    /// Show the trusted CAs.
    List {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one CA, with its certificate in PEM.
    Show {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Fingerprint, or `ca-old-…`. [default: the node's internal CA]
        name: Option<String>,
    },
    /// Write the certificate of a CA, in PEM.
    Export {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Fingerprint, or `ca-old-…`. [default: the node's internal CA]
        name: Option<String>,
        /// File to write instead of standard output.
        #[arg(long)]
        out: Option<PathBuf>,
        /// Export all trusted CAs.
        #[arg(long, conflicts_with = "name")]
        all: bool,
    },
    /// Trust the CA certificates in a file: PEM, DER or PKCS#7 (.p7b).
    #[command(visible_alias = "add")]
    Import {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// The file; `-` reads standard input.
        file: PathBuf,
    },
    /// Replace the internal CA of a node. The old one stays trusted as ca-old-SERIAL.
    Renew {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Use a different key type.
        #[arg(long)]
        key: Option<KeyAlgorithm>,
        /// Use a different lifetime, such as 3650d, 12h, 30m or 90s.
        #[arg(long)]
        lifetime: Option<Lifetime>,
    },
    /// Stop trusting a CA.
    Remove {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Fingerprint, or `ca-old-…`.
        name: String,
        /// Remove the CA even if it has unexpired certificates. Nodes that use them are disconnected.
        #[arg(long)]
        force: bool,
    },
}

pub(super) async fn run(command: AuthorityCommand, format: Format) -> Result<()> {
    use AuthorityCommand as C;
    match command {
        C::Generate { key_store, common_name, key, lifetime } => {
            let lifetime_s = lifetime.map(|lifetime| lifetime.0);
            let request = GenerateAuthority { node: None, common_name, algorithm: key, lifetime_s };
            let view = PkiTarget::of(&key_store)?.generate_authority(request).await?;
            answer(format, &view, |view| format!("{}\nSHA-256 {}", view.subject, view.fingerprint))
        }
        C::List { key_store, list } => {
            list.print(format, PkiTarget::of_all(&key_store)?.authorities().await?, table_of)
        }
        C::Show { key_store, name } => {
            let view = chosen_one(&PkiTarget::of(&key_store)?, name.as_deref()).await?;
            answer(format, &view, one)
        }
        C::Export { key_store, name, out, all } => {
            let target = if all { PkiTarget::of_all(&key_store)? } else { PkiTarget::of(&key_store)? };
            let rows = chosen(&target, name.as_deref(), all).await?;
            export(&rows, out.as_deref(), format)
        }
        C::Import { key_store, file } => {
            // Only the certificates leave this host, whatever else is in the file.
            let certificates = read_certificates(read_file(&file)?.bytes());
            let pem = certificates.map(|certificates| certificates_to_pem(&certificates));
            let pem = pem.map_err(|error| coded(CHECK_FAILED, format!("{}: {error}", file.display())))?;
            let rows = PkiTarget::of_all(&key_store)?.import_authorities(&pem).await?;
            remark("note: these CAs are trusted between the nodes; if one is public, run 'flotilla ca remove'");
            answer(format, &rows, |rows| format!("trusted\n{}", table_of(rows)))
        }
        C::Renew { key_store, key, lifetime } => {
            let lifetime_s = lifetime.map(|lifetime| lifetime.0);
            let request = RenewAuthority { node: None, algorithm: key, lifetime_s };
            let view = PkiTarget::of(&key_store)?.renew_authority(request).await?;
            answer(format, &view, |view| {
                let subject = &view.subject;
                let fingerprint = &view.fingerprint;
                format!("{subject}\nSHA-256 {fingerprint}\nthe old one stays trusted until you remove it")
            })
        }
        C::Remove { key_store, name, force } => {
            PkiTarget::of_all(&key_store)?.remove_authority(&name, force).await?;
            answer(format, &json!({ "removed": name }), |_| format!("{name} is no longer trusted"))
        }
    }
}

async fn chosen(target: &PkiTarget, name: Option<&str>, everything: bool) -> Result<Vec<AuthorityView>> {
    if everything {
        return target.authorities().await;
    }
    Ok(vec![chosen_one(target, name).await?])
}

async fn chosen_one(target: &PkiTarget, name: Option<&str>) -> Result<AuthorityView> {
    let found = match name {
        Some(name) => {
            let plain = name.replace(':', "").to_lowercase();
            let is_it = |view: &AuthorityView| view.name == name || view.fingerprint == plain;
            target.authorities().await?.into_iter().find(is_it)
        }
        None => target.own_authority().await?,
    };
    let missing = || {
        let name = name.map_or_else(|| "no internal CA".to_owned(), |name| format!("no CA {name}"));
        coded(CHECK_FAILED, format!("there is {name} here; see flotilla ca list"))
    };
    found.ok_or_else(missing)
}

fn one(view: &AuthorityView) -> String {
    let issuing = if view.is_current { "used by its node to issue certificates" } else { "trusted only" };
    format!(
        "name          {}\nnode          {}\nsubject       {}\nserial        {}\nSHA-256       {}\nvalid         {} to {}\n\
         key           {}\nstate         {issuing}\ncertificates  {} of nodes\n\n{}",
        view.name,
        or_dash(view.node),
        view.subject,
        view.serial,
        view.fingerprint,
        view.not_before,
        view.not_after,
        view.key,
        view.live_certificates,
        view.certificate_pem,
    )
}

fn export(rows: &[AuthorityView], out: Option<&Path>, format: Format) -> Result<()> {
    let pem: String = rows.iter().map(|view| view.certificate_pem.as_str()).collect();
    match (out, format) {
        (Some(out), _) => {
            std::fs::write(out, pem).with_context(|| format!("cannot write {}", out.display()))?;
            answer(format, &rows, |rows| format!("{} CA certificates written to {}", rows.len(), out.display()))
        }
        (None, Format::Text) => print(&pem),
        (None, Format::Json) => answer(format, &rows, |_| String::new()),
    }
}

fn table_of(rows: &[AuthorityView]) -> Table {
    let row = |view: &AuthorityView| {
        [
            or_dash(view.node),
            view.name.clone(),
            view.subject.clone(),
            view.not_after.to_string(),
            view.live_certificates.to_string(),
            view.fingerprint.clone(),
        ]
    };
    Table::new(["node", "name", "subject", "expires", "certificates", "SHA-256"], rows.iter().map(row))
}
