//! Clients for virus scanners. A file is clean only if the scanner responds after it has received the last byte.
//!
//! The caller decides what happens to a file that is not scanned.
//!
//! | file | subject |
//! |---|---|
//! | `scanner` | the order of servers, and the acceptance test |
//! | `server` | addresses, validation of settings, connections |
//! | `source` | the contents of a file, counted and repeatable |
//! | `exchange` | sending and receiving at the same time |
//! | `icap` | RFC 3507 |
//! | `clamd` | `INSTREAM` of ClamAV |
//! | `findings` | threats, and reports that a file was not examined |
//! | `samples` | the files of the acceptance test |
//! | `fuzzing` | entry points for the fuzz targets |

mod clamd;
mod exchange;
mod findings;
pub mod fuzzing;
mod icap;
mod samples;
mod scanner;
mod server;
mod source;

use std::io;

pub use scanner::Scanner;
pub use server::check_scanner;

/// The contents of a file.
pub type Chunks = futures::stream::BoxStream<'static, io::Result<bytes::Bytes>>;

/// The name of an invalid integration field, and the reason.
pub type InvalidField = (&'static str, String);

/// The result of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Clean { detail: String },
    Infected { threat: String },
    NotScanned { reason: String },
}

/// A scan that produced no verdict. Every variant except `Contents` means that the scanner is down.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error("cannot read the file: {0}")]
    Contents(io::Error),
    #[error("{0}")]
    Settings(String),
    #[error("scanner {server} failed: {cause}")]
    Server { server: String, cause: io::Error },
    #[error("the scanner failed the test: {0}")]
    Unreliable(String),
}

/// Sanitises a server's text for a single log line.
fn printable(text: &str) -> String {
    text.trim().chars().filter(|character| !character.is_control()).take(200).collect()
}
