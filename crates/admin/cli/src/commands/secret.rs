//! `flotilla secret`

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use flotilla_api::{SecretExport, SecretView};
use flotilla_client::Client;
use flotilla_host::secret::{folder_secret, import_secret};

use super::call;
use crate::cli::{ConnectionArguments, exit_codes};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer, list, print, remark};
use crate::progress::Progress;
use crate::saved_text::read_text;

#[derive(Debug, Subcommand)]
pub(crate) enum SecretCommand {
    /// Show the fingerprint of the cluster secret, and the progress of any rotation.
    #[command(alias = "show-fingerprint")]
    Show {
        #[command(flatten)]
        store: SecretStoreArguments,
    },
    /// Write the cluster secret to a file that only its owner can read, or to standard output.
    Export {
        #[command(flatten)]
        store: SecretStoreArguments,
        /// File to write; it must not exist yet.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Import a secret into a stopped node's folder (--dir), or rotate a running cluster to it.
    #[command(after_help = exit_codes::SECRET_CHANGE)]
    Import {
        #[command(flatten)]
        store: SecretStoreArguments,
        /// File written by `export`; `-` reads standard input.
        file: PathBuf,
        /// Replace the secret if the folder already has a different one.
        #[arg(long, requires = "dir")]
        replace: bool,
        /// Return as soon as the change has begun.
        #[arg(long, conflicts_with = "dir")]
        no_wait: bool,
    },
    /// Change the secret of the running cluster. Both the old and the new secret are accepted until every node has the new one.
    #[command(after_help = exit_codes::SECRET_CHANGE)]
    Rotate {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Return as soon as the change has begun.
        #[arg(long)]
        no_wait: bool,
    },
    /// Finish a rotation even if some nodes lack the new secret. They are cut off until you import it on them manually.
    Finish {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Confirm the operation.
        #[arg(long, required = true)]
        force: bool,
    },
}

/// Selects a cluster, or the folder of a stopped node.
#[derive(Debug, Args)]
pub(crate) struct SecretStoreArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// Use the folder of a stopped node instead of a cluster.
    #[arg(long, conflicts_with_all = ["config", "profile", "url"])]
    pub(crate) dir: Option<PathBuf>,
}

/// Far larger than any valid secret file.
const FILE_MAX_BYTES: u64 = 64 * 1024;
const POLL: Duration = Duration::from_millis(100);
/// A running node adopts the secret within about a second. A node that is down for longer needs an operator's decision.
const WAIT_MAX: Duration = Duration::from_secs(60);

pub(super) async fn run(command: SecretCommand, format: Format) -> Result<()> {
    match command {
        SecretCommand::Show { store } => show(&store, format).await,
        SecretCommand::Export { store, out } => export(&store, out.as_deref(), format).await,
        SecretCommand::Import { store, file, replace, no_wait } => {
            let text = read_text(&file, FILE_MAX_BYTES)?;
            match &store.dir {
                Some(dir) => {
                    let fingerprint = import_secret(dir, &text, replace).map_err(|error| coded(CHECK_FAILED, error))?;
                    let view = SecretView { fingerprint, previous: None, rotation: None };
                    answer(format, &view, |view| format!("{} has the secret {}", dir.display(), view.fingerprint))
                }
                None => rotate(&connect(&store.connection)?, Some(text.to_string()), no_wait, format).await,
            }
        }
        SecretCommand::Rotate { connection, no_wait } => rotate(&connect(&connection)?, None, no_wait, format).await,
        SecretCommand::Finish { connection, force } => {
            let client = connect(&connection)?;
            call(client.finish_rotation(force).await)?;
            report(&call(client.secret().await)?, format)
        }
    }
}

async fn show(store: &SecretStoreArguments, format: Format) -> Result<()> {
    let view = match &store.dir {
        Some(dir) => {
            let secret = folder_secret(dir).map_err(|error| coded(CHECK_FAILED, error))?;
            SecretView { fingerprint: secret.fingerprint(), previous: None, rotation: None }
        }
        None => call(connect(&store.connection)?.secret().await)?,
    };
    report(&view, format)
}

async fn export(store: &SecretStoreArguments, out: Option<&Path>, format: Format) -> Result<()> {
    let export = match &store.dir {
        Some(dir) => {
            let secret = folder_secret(dir).map_err(|error| coded(CHECK_FAILED, error))?;
            SecretExport { fingerprint: secret.fingerprint(), secret: secret.to_text().to_string() }
        }
        None => call(connect(&store.connection)?.export_secret().await)?,
    };
    match (out, format) {
        (Some(file), _) => {
            let mut options = File::options();
            let made = options.write(true).create_new(true).mode(0o600).open(file);
            let mut written = made.with_context(|| format!("cannot create {}", file.display()))?;
            written.write_all(export.secret.as_bytes()).and_then(|()| written.sync_all())?;
            let view = SecretView { fingerprint: export.fingerprint, previous: None, rotation: None };
            answer(format, &view, |view| {
                format!(
                    "secret {} written to {}: anybody who can read it can add a node to the cluster; delete it after use",
                    view.fingerprint,
                    file.display()
                )
            })
        }
        (None, Format::Text) => print(&export.secret),
        (None, Format::Json) => answer(format, &export, |_| String::new()),
    }
}

async fn rotate(client: &Client, secret: Option<String>, no_wait: bool, format: Format) -> Result<()> {
    call(client.rotate_secret(secret).await)?;
    remark("the data keys do not change: if the secret has leaked, see 'flotilla manual runbooks/leaked-secret'");
    if no_wait {
        return report(&call(client.secret().await)?, format);
    }
    let progress = Progress::on_terminal();
    let waited = tokio::time::timeout(WAIT_MAX, wait_finished(client, &progress)).await;
    progress.finish();
    match waited {
        Ok(view) => report(&view?, format),
        Err(_) => {
            let missing = call(client.secret().await)?.rotation.map(|row| row.missing).unwrap_or_default();
            Err(coded(
                CHECK_FAILED,
                format!(
                    "nodes {} do not have the new secret yet: both secrets are accepted until they do; bring them back, \
                     remove them, or cut them off with 'flotilla secret finish --force'",
                    list(&missing)
                ),
            ))
        }
    }
}

async fn wait_finished(client: &Client, progress: &Progress) -> Result<SecretView> {
    loop {
        let view = call(client.secret().await)?;
        let Some(row) = &view.rotation else { return Ok(view) };
        // This node completes its own last step shortly after the rotation finishes.
        if row.finished_at.is_some() && view.previous.is_none() {
            return Ok(view);
        }
        progress.say(&format!("{} of {} nodes have it", row.adopted.len(), row.adopted.len() + row.missing.len()));
        tokio::time::sleep(POLL).await;
    }
}

fn report(view: &SecretView, format: Format) -> Result<()> {
    answer(format, view, |view| {
        let mut text = format!("secret {}", view.fingerprint);
        if let Some(previous) = &view.previous {
            text += &format!(", and {previous} is accepted too");
        }
        if let Some(row) = &view.rotation {
            text += &match row.finished_at {
                Some(at) => format!("\nchanged from {} at {at}", row.previous),
                None => format!(
                    "\nchange to {} since {}: nodes {} have it, nodes {} do not yet",
                    row.fingerprint,
                    row.started_at,
                    list(&row.adopted),
                    list(&row.missing)
                ),
            };
        }
        text
    })
}
