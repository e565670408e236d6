//! Files exchanged with the programs that operators have: OpenSSL and Java's keytool, both ways; NSS and BouncyCastle. The programs are started; a
//! missing one is a failure that names its package.
//!
//! | file | subject |
//! |---|---|
//! | `openssl`, `keytool`, `programs` | other programs |
//! | `forms`, `ber`, `requests` | their files |

#![allow(clippy::unwrap_used, reason = "test code")]

mod ber;
#[path = "../common/mod.rs"]
mod common;
mod forms;
mod keytool;
mod openssl;
mod programs;
mod requests;
