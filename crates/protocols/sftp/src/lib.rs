//! SFTP, version 3, for partners (draft-ietf-secsh-filexfer-02, with OpenSSH's extensions).
//!
//! [`Sftp`] accepts SSH connections, and serves the `sftp` subsystem on them. Everything else that SSH can do is refused; only `id`
//! gets a fixed answer. Logins, the file space and uploads come from [`flotilla_file_space`], as for every protocol.
//!
//! | file | subject |
//! |---|---|
//! | `server` | listening, host keys and the connection lifecycle |
//! | `algorithms`, `legacy` | the algorithms that the server offers, and the port for weak ones |
//! | `connection` | one SSH connection: login and channels |
//! | `greeting` | the client's version and algorithms |
//! | `login` | keys, certificates and one-time codes |
//! | `offered_keys` | refused keys, until it is known whether the login failed |
//! | `session` | the request loop of one channel |
//! | `wire`, `attributes`, `responses` | incoming and outgoing SFTP packets |
//! | `download`, `read_ranges` | reading files |
//! | `upload` | writing files |
//! | `window` | the bytes that a client may send ahead |
//! | `extensions` | OpenSSH's protocol extensions |
//! | `fuzzing` | entry points for the fuzz targets |

mod algorithms;
mod attributes;
mod connection;
mod download;
mod extensions;
pub mod fuzzing;
mod greeting;
mod legacy;
mod login;
mod offered_keys;
mod read_ranges;
mod responses;
mod server;
mod session;
mod upload;
mod window;
mod wire;

pub use server::{Dependencies, Metrics, Sftp};
