//! The file notification that is sent to webhook receivers. It is defined here because a dry run shows the exact text that the step sends.

use flotilla_model::{AccountName, EventKind, FileSubject};
use serde::Serialize;

/// The context for sealing a webhook's key. The admin server seals the key, and the node that runs the step opens it.
pub const WEBHOOK_KEY_CONTEXT: &[u8] = b"flotilla v1 webhook key";

/// The request body of the webhook.
#[derive(Serialize)]
struct Notice<'a> {
    event: u64,
    kind: &'a str,
    transfer: u64,
    account: &'a str,
    path: &'a str,
    size_bytes: u64,
    sha256: String,
    received_ms: u64,
}

/// The JSON notice for a received file.
pub fn webhook_notice(
    event: u64,
    account: &AccountName,
    file: &FileSubject,
    received_ms: u64,
) -> Result<Vec<u8>, serde_json::Error> {
    serde_json::to_vec(&Notice {
        event,
        kind: EventKind::FILE_RECEIVED,
        transfer: file.transfer.0,
        account: account.as_str(),
        path: file.path.as_str(),
        size_bytes: file.length,
        sha256: file.sha256.to_string(),
        received_ms,
    })
}
