//! `flotilla receipt`

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use flotilla_client::Client;
use serde_json::json;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};
use crate::whole_file::WholeFile;

#[derive(Debug, Args)]
pub(crate) struct ReceiptFileArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// File to write; it must not exist yet.
    #[arg(long)]
    out: PathBuf,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ReceiptCommand {
    /// Save the signed receipt of an uploaded or fetched file, with its steps, deliveries and downloads.
    Transfer {
        #[command(flatten)]
        file: ReceiptFileArguments,
        /// The id that `flotilla transfer list` shows.
        id: u64,
    },
    /// Save the signed receipt of a download or a failed upload.
    Activity {
        #[command(flatten)]
        file: ReceiptFileArguments,
        /// The id that `flotilla activity list` shows.
        id: u64,
    },
    /// Save the receipt (MDN) of an AS2 message.
    As2 {
        #[command(flatten)]
        file: ReceiptFileArguments,
        /// The id that `flotilla transfer list` shows.
        id: u64,
        /// The message, as `flotilla transfer show` names it. Needed only if the transfer has several receipts.
        #[arg(long)]
        message: Option<String>,
    },
    /// Save the certificate that verifies signed receipts.
    Certificate {
        #[command(flatten)]
        file: ReceiptFileArguments,
    },
}

pub(super) async fn run(command: ReceiptCommand, format: Format) -> Result<()> {
    let (contents, out) = match command {
        ReceiptCommand::Transfer { file, id } => {
            (call(connect(&file.connection)?.transfer_receipt(id).await)?, file.out)
        }
        ReceiptCommand::Activity { file, id } => {
            (call(connect(&file.connection)?.activity_receipt(id).await)?, file.out)
        }
        ReceiptCommand::As2 { file, id, message } => {
            let client = connect(&file.connection)?;
            let name = match message {
                Some(name) => name,
                None => only_receipt(&client, id).await?,
            };
            (call(client.as2_receipt(id, &name).await)?, file.out)
        }
        ReceiptCommand::Certificate { file } => {
            (call(connect(&file.connection)?.receipt_certificate().await)?, file.out)
        }
    };
    save(&out, &contents)?;
    let name = out.display().to_string();
    answer(format, &json!({ "file": name }), |_| format!("{name} written"))
}

async fn only_receipt(client: &Client, id: u64) -> Result<String> {
    let messages = call(client.transfer(id).await)?.as2_messages;
    let names: Vec<String> = messages.into_iter().filter(|one| one.has_receipt).map(|one| one.name).collect();
    match names.as_slice() {
        [] => bail!("transfer {id} has no AS2 receipt: none was requested, none has arrived, or it was removed"),
        [name] => Ok(name.clone()),
        _ => bail!("transfer {id} has several AS2 receipts: choose one of {} with --message", names.join(", ")),
    }
}

fn save(name: &Path, contents: &[u8]) -> Result<()> {
    let mut file = WholeFile::begin(name)?;
    file.write_all(contents)?;
    file.finish()
}
