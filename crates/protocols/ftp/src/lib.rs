//! FTPS for partners: FTP (RFC 959, 3659) over TLS (RFC 4217).
//!
//! [`Ftp`] accepts control connections, and opens a port for each transfer. Logins, the file space and uploads come from
//! [`flotilla_file_space`], as for every protocol. Active mode is refused: it would let clients make the server connect to other hosts.
//!
//! | file | subject |
//! |---|---|
//! | `server` | listening, and setting up a session for each connection |
//! | `control` | the control connection |
//! | `command` | command parsing |
//! | `session` | the command loop of one client |
//! | `handlers` | commands about names and folders |
//! | `listing`, `list_argument`, `pattern` | listings, and their options and wildcards |
//! | `data_connection` | connections that carry a file or a listing |
//! | `download`, `upload` | file transfers |
//! | `fuzzing` | entry points for the fuzz targets |

mod command;
mod control;
mod data_connection;
mod download;
pub mod fuzzing;
mod handlers;
mod list_argument;
mod listing;
mod pattern;
mod server;
mod session;
mod upload;

pub use server::{Dependencies, Ftp, FtpConfig, Metrics, StartError};
