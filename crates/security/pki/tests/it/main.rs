//! Certificates, keys and TLS through the crate's public interface.
//!
//! | file | subject |
//! |---|---|
//! | `store`, `root_key` | a node's folder of keys |
//! | `credentials`, `handshake`, `https`, `outbound_trust` | what TLS presents and trusts |
//! | `interop` | files of other programs |
//! | `common` | certificates and handshakes for these tests |

#![allow(clippy::unwrap_used, reason = "test code")]

mod common;
mod credentials;
mod handshake;
mod https;
mod interop;
mod outbound_trust;
mod root_key;
mod store;
