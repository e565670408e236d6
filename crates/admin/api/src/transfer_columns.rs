//! The transfer log as CSV, the same in the console and on the command line.

use crate::TransferView;

/// The columns of the CSV export. New ones are added at the end, because spreadsheets refer to them by position.
pub const COLUMNS: [&str; 14] = [
    "transfer",
    "account",
    "path",
    "bytes",
    "state",
    "received",
    "ended",
    "protocol",
    "remote",
    "sha256",
    "failure",
    "undelivered",
    "undelivered_reason",
    "login",
];

pub fn cells(row: TransferView) -> [String; 14] {
    [
        row.id.to_string(),
        row.account,
        row.path,
        row.size_bytes.to_string(),
        row.state,
        row.stored_at.to_string(),
        row.ended_at.map_or_else(String::new, |at| at.to_string()),
        row.protocol,
        row.remote,
        row.sha256,
        row.failure.unwrap_or_default(),
        row.undelivered.unwrap_or_default(),
        row.undelivered_reason.unwrap_or_default(),
        row.login.unwrap_or_default(),
    ]
}
